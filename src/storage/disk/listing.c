/* storage/disk/listing.c - see storage/disk/listing.h. */
#include "storage/disk/listing.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "storage/disk/disk.h"

static int by_name(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

/* The files that this process writes its own log to. */
struct outputs {
    struct stat files[2];
    size_t count;
};

static struct outputs find_outputs(void)
{
    struct outputs outputs = {0};
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
        outputs.count += fstat(fd, &outputs.files[outputs.count]) == 0;
    return outputs;
}

static bool is_own_output(const struct outputs *outputs, const struct stat *file)
{
    for (size_t i = 0; i < outputs->count; i++)
        if (outputs->files[i].st_dev == file->st_dev && outputs->files[i].st_ino == file->st_ino)
            return true;
    return false;
}

/* Returns the name as it is listed, which the caller frees; NULL: it is left out. lost+found belongs to the file system. */
static char *listed_name(const struct outputs *outputs, int directory, const char *name)
{
    struct stat file;
    if (name[0] == '.' || strlen(name) >= DISK_NAME_MAX || strcmp(name, "lost+found") == 0)
        return NULL;
    const bool known = fstatat(directory, name, &file, 0) == 0;
    if (known && is_own_output(outputs, &file))
        return NULL;
    char *listed = mem_alloc(DISK_NAME_MAX);
    snprintf(listed, DISK_NAME_MAX, "%.*s%s", DISK_NAME_MAX - 2, name, known && S_ISDIR(file.st_mode) ? "/" : "");
    return listed;
}

bool listing_read(int of, void (*each)(void *context, const char *name), void *context)
{
    int fd = openat(of, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = fd >= 0 ? fdopendir(fd) : NULL;
    if (directory == NULL) {
        const int error = errno;
        if (fd >= 0)
            close(fd);
        errno = error;
        return false;
    }
    const struct outputs outputs = find_outputs();
    char **names = NULL;
    size_t count = 0;
    int error = 0;
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (entry == NULL && errno != 0)
            error = errno;
        if (entry == NULL)
            break;
        char *name = listed_name(&outputs, fd, entry->d_name);
        if (name == NULL)
            continue;
        names = mem_realloc(names, (count + 1) * sizeof *names);
        names[count++] = name;
    }
    closedir(directory);
    if (count > 0)
        qsort(names, count, sizeof *names, by_name);
    for (size_t i = 0; i < count; i++) {
        if (error == 0)
            each(context, names[i]);
        mem_free(names[i]);
    }
    mem_free(names);
    errno = error;
    return error == 0;
}
