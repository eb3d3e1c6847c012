/* storage/disk/nameless.h - files that get their name only once they are complete. If the process ends before that, nothing
 * of them stays.
 *
 * Private to storage/. The kernel keeps such a file (O_TMPFILE) while it is open. This list gives each one a temporary
 * name for the callers. If the file system does not support O_TMPFILE, or /proc is missing, ordinary files with these
 * names are used.
 */
#ifndef STORAGE_DISK_NAMELESS_H
#define STORAGE_DISK_NAMELESS_H

#include "storage/disk/disk.h"

struct nameless {
    struct nameless *next;
    int fd;
    char name[256]; /* also holds the name of a backup, which users choose */
};

/* Opens a file of the list, like openat. If there is none and `mode` has O_CREAT, makes one. Returns a descriptor; or
 * -1 with errno: ENOENT: no such file, EOPNOTSUPP: the file system does not support it. */
int nameless_open(struct nameless **list, int directory, const char *name, int mode);

/* Gives a file its final name, unless a file with this name exists. Returns true if `from` is in the list; then *failed
 * is 0, or not 0 with the error in errno. */
bool nameless_keep(struct nameless **list, int directory, const char *from, const char *to, int *failed);

/* Removes a file from the list. Returns false if there is none with this name. */
bool nameless_drop(struct nameless **list, const char *name);

#endif
