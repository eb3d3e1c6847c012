/* spec/support/counted_sends.c - preloaded into a node, it adds a byte to the file SENDS for each system call that writes
 * to a socket. See spec/live/sends_spec.lua. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static void count(void)
{
    const int fd = open(getenv("SENDS"), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0600);
    if (write(fd, "s", 1) != 1)
        abort();
    close(fd);
}

ssize_t send(int fd, const void *data, size_t size, int flags)
{
    count();
    return syscall(SYS_sendto, fd, data, size, flags, NULL, 0);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    count();
    return syscall(SYS_sendmsg, fd, message, flags);
}
