/* storage/disk/nameless.c - see storage/disk/nameless.h. */
#include "storage/disk/nameless.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"

enum { PATH_BYTES = 32 };

static void path_of(int fd, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "/proc/self/fd/%d", fd);
}

static struct nameless **find(struct nameless **list, const char *name)
{
    while (*list != NULL && strcmp((*list)->name, name) != 0)
        list = &(*list)->next;
    return list;
}

bool nameless_drop(struct nameless **list, const char *name)
{
    struct nameless **at = find(list, name);
    struct nameless *file = *at;
    if (file == NULL)
        return false;
    *at = file->next;
    close(file->fd);
    mem_free(file);
    return true;
}

int nameless_open(struct nameless **list, int directory, const char *name, int mode)
{
    char path[PATH_BYTES];
    struct nameless *file = *find(list, name);
    if (file == NULL && (mode & O_CREAT) == 0) {
        errno = ENOENT;
        return -1;
    }
    if (file == NULL) {
        int fd = openat(directory, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0640);
        if (fd < 0) {
            errno = EOPNOTSUPP;
            return -1;
        }
        file = mem_zalloc(1, sizeof *file);
        file->fd = fd;
        file->next = *list;
        snprintf(file->name, sizeof file->name, "%s", name);
        *list = file;
    }
    path_of(file->fd, path);
    int fd = open(path, mode & ~(O_CREAT | O_EXCL));
    if (fd < 0) {
        (void)nameless_drop(list, name);
        errno = EOPNOTSUPP;
    }
    return fd;
}

bool nameless_keep(struct nameless **list, int directory, const char *from, const char *to, int *failed)
{
    char path[PATH_BYTES];
    const struct nameless *file = *find(list, from);
    if (file == NULL)
        return false;
    path_of(file->fd, path);
    *failed = linkat(AT_FDCWD, path, directory, to, AT_SYMLINK_FOLLOW);
    if (*failed == 0)
        (void)nameless_drop(list, from);
    return true;
}
