/* storage/disk/listing.h - the names of the files in a real data directory. Private to storage/. */
#ifndef STORAGE_DISK_LISTING_H
#define STORAGE_DISK_LISTING_H

#include <stdbool.h>

/* Works like `list` of storage/disk/disk.h, for the directory with the descriptor `of`. False: errno says why it failed. */
bool listing_read(int of, void (*each)(void *context, const char *name), void *context);

#endif
