/* spec/support/held_reads.c - preloaded into a node, it holds the reads of the log while the file HOLD exists.
 * See spec/cli/dev_project_spec.lua. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t pread(int fd, void *data, size_t size, off_t offset)
{
    const char *hold = getenv("HOLD");
    char link[64];
    char path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (hold != NULL && readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/log-") != NULL)
        while (access(hold, F_OK) == 0)
            usleep(5000);
    return syscall(SYS_pread64, fd, data, size, offset);
}
