/* spec/support/hanging_disk.c - a disk that hangs: preloaded into a node, it holds the writes of the log while the file
 * HANGS exists, and makes the file HANGS.waits when it holds one. While the file SLOW exists, each takes 150 ms.
 * See spec/live/hanging_disk_spec.lua. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <libaio.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static void hold(int fd)
{
    const char *hangs = getenv("HANGS");
    const char *slow = getenv("SLOW");
    const int is_slow = slow != NULL && access(slow, F_OK) == 0;
    char link[64];
    char path[4096] = "";
    if (!is_slow && (hangs == NULL || access(hangs, F_OK) != 0))
        return;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) < 0 || strstr(path, "/log-") == NULL)
        return;
    if (is_slow) {
        usleep(150000);
        return;
    }
    snprintf(path, sizeof path, "%s.waits", hangs);
    close(open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
    while (access(hangs, F_OK) == 0)
        usleep(5000);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset)
{
    hold(fd);
    return syscall(SYS_pwrite64, fd, data, size, offset);
}

/* The system call can sleep, too. */
int io_submit(io_context_t context, long count, struct iocb *requests[])
{
    hold(requests[0]->aio_fildes);
    const long result = syscall(SYS_io_submit, context, count, requests);
    return result < 0 ? -errno : (int)result;
}

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset)
{
    hold(fd);
    return syscall(SYS_pwrite64, fd, data, size, offset);
}
