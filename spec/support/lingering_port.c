/* spec/support/lingering_port.c - preloaded into a node, it keeps the port open for a moment after the node has said
 * goodbye, as on a busy machine. The kernel accepts connections then that nobody reads. See spec/live/lua_client_spec.lua. */
#define _GNU_SOURCE
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int close(int fd)
{
    int listens = 0;
    socklen_t size = sizeof listens;
    if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) == 0 && listens)
        usleep(300000);
    return (int)syscall(SYS_close, fd);
}
