/* storage/disk/disk.h - the interface to files.
 *
 * The real disk (disk_posix.c) and the simulated one implement the same functions. A disk is one data directory, and
 * names are plain file names in it. All calls block. Only one thread at a time may use a disk and its `error`. Other
 * threads open the same directory as another disk, without the lock, and use other files.
 */
#ifndef STORAGE_DISK_DISK_H
#define STORAGE_DISK_DISK_H

#include "base/slice.h"
#include "base/status.h"

enum {
    DISK_BLOCK_BYTES = 4096, /* offsets, sizes and addresses of direct files are multiples of it */
    DISK_NAME_MAX = 64
};

enum disk_flags {
    DISK_CREATE = 1,    /* make the file if it does not exist */
    DISK_EXCLUSIVE = 2, /* with CREATE: return EXISTS if the file exists */
    /* bypass the page cache; write_at is durable on return (the data, and the metadata it needs) */
    DISK_DIRECT = 4,
    /* For a file that is only read and synced: where the file system allows it, reads bypass the page cache, at any
     * offset and size. A sync then leaves the cache as it is. */
    DISK_PAST_CACHE = 8
};

struct disk_file;

struct disk {
    /* Opens a file for reading and writing. Returns OK, NOT_FOUND, EXISTS or IO. */
    enum status (*open)(struct disk *disk, const char *name, unsigned flags, struct disk_file **file);
    void (*close)(struct disk *disk, struct disk_file *file);
    /* Reads up to `size` bytes. `got` is less only at the end of the file. Returns OK; CORRUPT: the disk cannot read a
     * block in that range (EIO), which is damage of that block; or IO. */
    enum status (*read_at)(struct disk *disk, struct disk_file *file, uint64_t offset, void *data, size_t size,
                           size_t *got);
    /* Writes all bytes. Returns OK, NO_SPACE or IO. After an error, the contents of the range are unknown, and so is
     * everything written since the last sync. */
    enum status (*write_at)(struct disk *disk, struct disk_file *file, uint64_t offset, const void *data,
                            size_t size);
    /* Makes the whole file durable, whichever process wrote it. If the file was not written through this opening, later
     * reads return what is on the disk. After the first error on the open file, other than an unreadable block, every
     * sync returns that error. Do not trust the file after an error, even if it is opened again: reads may return data from the page
     * cache that never reached the disk. */
    enum status (*sync)(struct disk *disk, struct disk_file *file);
    enum status (*size)(struct disk *disk, struct disk_file *file, uint64_t *bytes);
    enum status (*resize)(struct disk *disk, struct disk_file *file, uint64_t bytes);
    /* Extends a file to `bytes` with zeros, and reserves their space without writing them. That is durable after a sync.
     * Returns OK, NO_SPACE or IO; UNSUPPORTED: the file system cannot do that. NULL on a disk that never can. */
    enum status (*allocate)(struct disk *disk, struct disk_file *file, uint64_t bytes);
    enum status (*rename)(struct disk *disk, const char *from, const char *to);
    /* Gives each of two closed files the other's name, atomically. UNSUPPORTED: the file system cannot do that. */
    enum status (*exchange)(struct disk *disk, const char *one, const char *other);
    enum status (*remove)(struct disk *disk, const char *name);
    /* Give the id of an open file, or of the file that has a name. No two files have the same id at one time, and a rename
     * keeps it. Once a removed file is closed, a new one may get its id. Some file systems give a name another id than its open
     * file, or a closed file a new one: only the ids of two open files prove that they differ.
     * Both return OK or IO; the second also NOT_FOUND. */
    enum status (*id_of_file)(struct disk *disk, struct disk_file *file, uint64_t *id);
    enum status (*id_of_name)(struct disk *disk, const char *name, uint64_t *id);
    /* True if nobody else can see the bytes of this closed file: it has no other name, is not a symbolic link, and is not
     * open anywhere. False if that is unknown. Only such a file may be truncated or overwritten to free or reuse it. */
    bool (*is_private)(struct disk *disk, const char *name);
    /* Calls `each` for every file name, in byte order; that of a subdirectory ends in a slash. If the directory cannot be read
     * completely, makes no calls. storage/names.h says which of the files are the node's own. */
    enum status (*list)(struct disk *disk, void (*each)(void *context, const char *name), void *context);
    /* Makes all creations, renames and removals durable. */
    enum status (*sync_directory)(struct disk *disk);
    /* Returns OK if `bytes` are free: the next part of a snapshot, and what snapshots leave for the log
     * (storage/snapshot/snapshot_file.h). Otherwise returns NO_SPACE or IO. */
    enum status (*room)(struct disk *disk, uint64_t bytes);
    /* Gives the bytes that files may still take on the volume, and the size of the volume. Returns OK or IO;
     * NOT_FOUND: the directory was removed. */
    enum status (*space)(struct disk *disk, uint64_t *free, uint64_t *total);
    /* Returns the text of the last error, with file name and system error: "log-00000001: No space left on device". */
    const char *(*error)(struct disk *disk);
    /* Releases the lock and all memory. No file may be open. */
    void (*free)(struct disk *disk);

    bool copies_on_write; /* even an overwrite needs free space (storage/disk/ballast.h) */
    /* The disk's user may set this. It pauses a write that must succeed on a full volume. False: let the write fail. */
    bool (*wait_for_space)(void *context);
    void *wait_context;
};

/* Returns OK if the name leads to this open file; EXISTS: it leads to another; NOT_FOUND: to none; IO: that is not known. */
enum status disk_has_name(struct disk *disk, struct disk_file *file, const char *name) MUST_USE;

/* Opens a real directory and takes its lock; the file LOCK names the holder. `create`: makes the directory if it does
 * not exist; its parent must exist. The name is durable on return. If such a new directory contains only the lock when
 * the disk is freed, it is removed. Returns OK, NOT_FOUND, LOCKED or IO. On failure, `why` gets a whole sentence that
 * says what to do. It waits for the lock as storage/disk/lock_file.h says. `lock` false: only for reading. */
enum status disk_posix_open(const char *path, bool create, bool lock, struct disk **disk,
                            struct buffer *why) MUST_USE;

/* From now on, new files on this disk are invisible until they are renamed. The rename does not replace an existing
 * file (EXISTS). If the process ends before it, nothing stays. On file systems that do not support this, files are made
 * as usual. */
void disk_posix_scratch(struct disk *disk);

/* True if disk_posix_open has made this disk. The functions below take only such a disk, and its files. */
bool disk_is_posix(const struct disk *disk);

/* For a caller that writes a direct file by system calls of its own. The first returns the file's descriptor, borrowed; -1:
 * the file uses the page cache. The second takes the errno of a write, and returns what write_at would have returned. */
int disk_posix_descriptor(const struct disk_file *file);
enum status disk_posix_write_failed(struct disk *disk, struct disk_file *file, int error) MUST_USE;

/* Makes a disk on which every name is the same file with these bytes, borrowed until the disk is freed. It has only open,
 * close, read_at, size, error and free. */
struct disk *disk_of_bytes(struct slice bytes);

#endif
