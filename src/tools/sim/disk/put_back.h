/* tools/sim/disk/put_back.h - undoes the damage on a simulated disk, as an operator does who has intact copies of the files.
 * The node must be down. */
#ifndef TOOLS_SIM_DISK_PUT_BACK_H
#define TOOLS_SIM_DISK_PUT_BACK_H

#include "storage/disk/disk.h"

struct directory;

/* Keeps the files of log and snapshots, before some are removed. The caller frees them; NULL may be freed. */
struct directory *put_back_keep(struct disk *disk);
void put_back_free(struct directory *kept);

/* Gives every file the bytes that a sound disk would hold. First `kept`, unless it is NULL, takes the place of all
 * files of log and snapshots, but for segments in which its log has gone on. */
void put_back_files(struct disk *disk, const struct directory *kept);

#endif
