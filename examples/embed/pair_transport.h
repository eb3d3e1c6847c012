/* A transport between nodes of one process, over socket pairs. A tunnel or a message bus would keep the second socket, and copy
 * its bytes to and from a socket pair at the other node. */
#include <errno.h>
#include <pthread.h>
#include <sys/socket.h>
#include <tidelock.h>
#include <unistd.h>

enum { PAIR_NODES = 8 };

static pthread_mutex_t pair_lock = PTHREAD_MUTEX_INITIALIZER;
static struct tidelock *pair_nodes[PAIR_NODES]; /* by id */

/* Call it after tidelock_open, and with NULL before tidelock_close, so that no other node uses a freed handle. */
static void pair_serve(uint64_t id, struct tidelock *node)
{
    pthread_mutex_lock(&pair_lock);
    pair_nodes[id] = node;
    pthread_mutex_unlock(&pair_lock);
}

/* For options.dial. */
static int pair_dial(void *context, uint64_t id, const char *address)
{
    int fds[2], result = -ECONNREFUSED;
    (void)context;
    (void)address;
    pthread_mutex_lock(&pair_lock);
    if (id < PAIR_NODES && pair_nodes[id] != NULL) {
        result = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) == 0 ? fds[0] : -errno;
        if (result >= 0 && !tidelock_accept(pair_nodes[id], fds[1])) {
            close(fds[0]);
            result = -ECONNREFUSED;
        }
    }
    pthread_mutex_unlock(&pair_lock);
    return result;
}
