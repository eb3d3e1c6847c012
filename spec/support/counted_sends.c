/* spec/support/counted_sends.c - preloaded into a node, it adds a byte to the file SENDS for each system call that writes
 * to a socket: "e" for an event, otherwise "s". See spec/live/sends_spec.lua. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static void count(const char *mark)
{
    const int fd = open(getenv("SENDS"), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0600);
    if (write(fd, mark, 1) != 1)
        abort();
    close(fd);
}

ssize_t send(int fd, const void *data, size_t size, int flags)
{
    count(memmem(data, size, "tidelock.event", 14) != NULL ? "e" : "s");
    return syscall(SYS_sendto, fd, data, size, flags, NULL, 0);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    count("s");
    return syscall(SYS_sendmsg, fd, message, flags);
}
