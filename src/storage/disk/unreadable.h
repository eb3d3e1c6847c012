/* storage/disk/unreadable.h - reads around blocks that the disk cannot read. Private to storage/.
 *
 * One bad block fails a whole read. Readers of segments read many blocks at once, also unused ones, so they use this
 * function. It reads a bad block as zeros, which the checksums then report like any other damage. Zeros also mean "never
 * written", so code that looks for the end of the log must ask which blocks were unreadable.
 */
#ifndef STORAGE_DISK_UNREADABLE_H
#define STORAGE_DISK_UNREADABLE_H

#include "storage/disk/disk.h"

/* Offsets of blocks in one file. A zeroed struct is empty. The owner frees `offsets`. */
struct unreadable {
    uint64_t *offsets;
    size_t count, capacity;
};

/* Works like read_at, for whole blocks, but never returns CORRUPT. `found` gets the unreadable blocks of this read; it may
 * be NULL. */
enum status unreadable_read_around(struct disk *disk, struct disk_file *file, uint64_t offset, uint8_t *blocks,
                                   size_t size, size_t *got, struct unreadable *found) MUST_USE;

/* Returns the offset of the first unreadable block in [from, to), or `to` if there is none. */
uint64_t unreadable_first(const struct unreadable *found, uint64_t from, uint64_t to);

/* True if the block at `offset` is unreadable. */
bool unreadable_at(const struct unreadable *found, uint64_t offset);

#endif
