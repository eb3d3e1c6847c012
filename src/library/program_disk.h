/* library/program_disk.h - a struct disk on top of the program's struct tidelock_disk. */
#ifndef LIBRARY_PROGRAM_DISK_H
#define LIBRARY_PROGRAM_DISK_H

#include "library/tidelock.h"
#include "storage/disk/disk.h"

/* Makes a disk for one thread. `table` is a struct tidelock_disk, borrowed until the disk is freed. */
struct disk *program_disk_open(const void *table);

#endif
