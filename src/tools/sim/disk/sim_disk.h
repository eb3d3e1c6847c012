/* tools/sim/disk/sim_disk.h - a disk in memory that breaks where it is told to (storage/disk/disk.h).
 *
 * It tells durable bytes from others. Operations that change something are numbered from 1; at one of them the machine
 * can crash (part of that write may be done), or the operation can fail. After a crash every unsynced sector of 512
 * bytes survives or not, by the seed, and so does every change of names that was not made durable. A sync that fails
 * gives up what it was to write: it can be read, and no later sync makes it durable.
 */
#ifndef TOOLS_SIM_DISK_SIM_DISK_H
#define TOOLS_SIM_DISK_SIM_DISK_H

#include "storage/disk/disk.h"

/* Makes an empty disk. Freed by disk->free, after its files were closed. */
struct disk *sim_disk_new(uint64_t seed);

/* Operations so far. */
uint64_t sim_disk_operations(const struct disk *disk);

/* The operation with this number is cut short by a crash: it and all later ones fail. 0: none. */
void sim_disk_crash_at(struct disk *disk, uint64_t operation);

/* The operation with this number, once, fails with `status` and does nothing. 0: none. */
void sim_disk_fail_at(struct disk *disk, uint64_t operation, enum status status);

/* The read that is so many away (1: the next one) fails, once. 0: none. */
void sim_disk_fail_read(struct disk *disk, uint64_t reads);

/* Each read of this file's first sector fails, as long as the file exists. */
void sim_disk_lose_first_sector(struct disk_file *file);

/* The file of this name cannot be opened, as without permission. "": all can. */
void sim_disk_deny(struct disk *disk, const char *name);

/* Calls the function once, when a file is next opened: something happens in the middle of a job. NULL: nothing does. */
void sim_disk_at_next_open(struct disk *disk, void (*function)(void *context), void *context);

/* While it is full, nothing new fits: files cannot be made, and cannot grow. Also after a restart. */
void sim_disk_full(struct disk *disk, bool full);

/* All files together take at most so many bytes from now on; 0: there is no bound. Also after a restart. If the caller
 * sets disk->copies_on_write, each write needs its size in free space, even if the file does not grow. */
void sim_disk_set_size(struct disk *disk, uint64_t bytes);

/* Destroy bytes that the disk had promised. The first flips one written bit (`which` says where; false: nothing is
 * there). The second loses the next write to a segment of the log or to the vote, from that operation on, but reports
 * success. The third writes elsewhere in the same segment. At most one of these a life. If the struck frame is the last
 * of the log at the end of that life, the disk repairs it: a node could not notice that loss. */
bool sim_disk_flip(struct disk *disk, uint64_t which);
void sim_disk_lose_write(struct disk *disk, uint64_t operation);
void sim_disk_misdirect_write(struct disk *disk, uint64_t operation);

/* Drops all faults that were still to come. */
void sim_disk_calm(struct disk *disk);

/* Crashes now, between two operations. */
void sim_disk_crash(struct disk *disk);

bool sim_disk_crashed(const struct disk *disk);

/* Whether the disk has failed a node since it was restarted: an operation failed, it was full all at once, or what it
 * had promised was destroyed. That it is small does not count. */
bool sim_disk_has_failed(const struct disk *disk);

/* Power comes back: writes that were not durable survive in part. Or only the process had ended, as `seed` says: then
 * all is as it was, also bytes that are in a cache alone; those may be lost with the next crash. Open files are gone
 * (close them first). */
void sim_disk_restart(struct disk *disk, uint64_t seed);

/* Makes a disk empty; makes it hold what another durably holds; one file of it. No file of `disk`, `to` may be open. */
void sim_disk_wipe(struct disk *disk);
void sim_disk_copy(struct disk *to, const struct disk *from);
void sim_disk_copy_file(struct disk *to, const struct disk *from, const char *name);

#endif
