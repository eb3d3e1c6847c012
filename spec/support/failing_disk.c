/* spec/support/failing_disk.c - a disk that fails for good: preloaded into a node, it fails every write and sync of a file
 * once the file FAILS exists, with the number in it as errno. DIRECTORY_FAILS does that to the syncs of directories alone.
 * With NO_LINKS, it counts no links of any file, as some file systems of FUSE or of a network do.
 * See spec/live/disks_spec.lua. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <libaio.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int fails_by(const char *variable)
{
    const char *name = getenv(variable);
    FILE *file = name != NULL ? fopen(name, "re") : NULL;
    int error = 0;
    if (file == NULL)
        return 0;
    if (fscanf(file, "%d", &error) != 1)
        error = 0;
    fclose(file);
    errno = error;
    return error;
}

static int fails(void)
{
    return fails_by("FAILS");
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset)
{
    return fails() ? -1 : syscall(SYS_pwrite64, fd, data, size, offset);
}

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset)
{
    return pwrite(fd, data, size, offset);
}

int io_submit(io_context_t context, long count, struct iocb *requests[])
{
    const long result = fails() ? -1 : syscall(SYS_io_submit, context, count, requests);
    return result < 0 ? -errno : (int)result;
}

int fsync(int fd)
{
    struct stat info;
    const int is_directory = fstatat(fd, "", &info, AT_EMPTY_PATH) == 0 && S_ISDIR(info.st_mode);
    return fails() || (is_directory && fails_by("DIRECTORY_FAILS")) ? -1 : (int)syscall(SYS_fsync, fd);
}

int fstat(int fd, struct stat *info)
{
    const int result = fstatat(fd, "", info, AT_EMPTY_PATH);
    if (getenv("NO_LINKS") != NULL)
        info->st_nlink = 0;
    return result;
}

int fstat64(int fd, struct stat64 *info)
{
    return fstat(fd, (struct stat *)info);
}
