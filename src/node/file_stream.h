/* node/file_stream.h - reads one large file from front to end, without filling the page cache.
 *
 * Blocks that the cache has come from there. A thread reads the others directly, a few blocks ahead of the caller. The kernel's
 * own read-ahead would take as much fresh memory as the file has bytes, which costs more than the disk does.
 */
#ifndef NODE_FILE_STREAM_H
#define NODE_FILE_STREAM_H

#include "storage/disk/disk.h"

/* Makes a disk that reads the files of `disk`, a real one, in this way. It borrows `disk` until it is freed. It has only open,
 * close, read_at, size, error and free, and one open file at a time. Reads in another order, and reads that fail directly,
 * take the usual way. */
struct disk *file_stream_disk(struct disk *disk);

#endif
