/* library/transport.c - tidelock_accept, and the conformance test for a program's transport. See library/tidelock.h.
 *
 * The test gives the transport a handle without a node. tidelock_accept writes the descriptors for such a handle into its
 * socket, from which the test takes them. So the test runs the transport unchanged, and holds both ends of each stream.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/platform.h"
#include "library/handle.h"

enum {
    STEP_MS = 5000,
    CHUNK_BYTES = 16 * 1024,
    PATTERN_BYTES = 251,            /* a prime, so that no lost or repeated chunk goes unnoticed */
    STREAM_BYTES = 4 * 1024 * 1024, /* more than socket buffers hold */
    LAST_BYTES = 1000
};

bool tidelock_accept(struct tidelock *node, int fd)
{
    if (node->node != NULL && handle_is_inherited(node)) {
        close(fd);
        return false;
    }
    if (node->node != NULL)
        return node_accept(node->node, fd);
    return send(node->socket, &fd, sizeof fd, MSG_NOSIGNAL) == sizeof fd;
}

static bool is_readable(int fd, int timeout_ms)
{
    int count = 0;
    while ((count = poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms)) < 0 && errno == EINTR)
        continue;
    return count > 0;
}

static bool is_stream(int fd)
{
    int type = 0;
    return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof type}) == 0 && type == SOCK_STREAM;
}

static bool ends(int fd)
{
    return is_readable(fd, STEP_MS) && recv(fd, &(char){0}, 1, MSG_DONTWAIT) <= 0;
}

/* Returns the next descriptor that the transport has passed to tidelock_accept, or -1. */
static int take_accepted(int queue, int timeout_ms)
{
    int fd = -1;
    return is_readable(queue, timeout_ms) && recv(queue, &fd, sizeof fd, 0) == sizeof fd ? fd : -1;
}

/* Sends `size` bytes, and compares what arrives. It reads only when it cannot write, so the transport meets backpressure.
 * `closes`: it closes *from after the last byte, and sets it to -1. */
static bool carries(int *from, int to, size_t size, bool closes)
{
    uint8_t pattern[CHUNK_BYTES + PATTERN_BYTES];
    uint8_t chunk[CHUNK_BYTES];
    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (uint8_t)(i % PATTERN_BYTES);
    for (size_t sent = 0, received = 0; received < size;) {
        struct pollfd fds[] = {{.fd = sent < size ? *from : -1, .events = POLLOUT}, {.fd = to, .events = POLLIN}};
        if (poll(fds, 2, STEP_MS) == 0)
            return false;
        const bool writes = fds[0].revents != 0;
        const size_t part = size - sent < CHUNK_BYTES ? size - sent : CHUNK_BYTES;
        const ssize_t done = writes ? send(*from, pattern + sent % PATTERN_BYTES, part, MSG_DONTWAIT | MSG_NOSIGNAL)
                                    : recv(to, chunk, sizeof chunk, MSG_DONTWAIT);
        if (done < 0 && (errno == EAGAIN || errno == EINTR))
            continue;
        if (done <= 0 || (!writes && memcmp(chunk, pattern + received % PATTERN_BYTES, (size_t)done) != 0))
            return false;
        *(writes ? &sent : &received) += (size_t)done;
        if (closes && writes && sent == size) {
            close(*from);
            *from = -1;
        }
    }
    return true;
}

/* Tests two streams, each given by its dialled and its accepted end. Returns the rule that is broken, or NULL. */
static const char *check_streams(int first[2], int second[2])
{
    static const uint8_t zeros[CHUNK_BYTES];
    if (!carries(&first[0], first[1], STREAM_BYTES, false) || !carries(&first[1], first[0], STREAM_BYTES, false))
        return "all bytes arrive unchanged and in order, in both directions";
    for (size_t sent = 0; sent < STREAM_BYTES; sent += CHUNK_BYTES)
        (void)send(first[0], zeros, CHUNK_BYTES, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (!carries(&second[0], second[1], STREAM_BYTES, false))
        return "a stream that is not read does not affect another";
    if (!carries(&second[0], second[1], LAST_BYTES, true) || !ends(second[1]))
        return "closing the dialled end closes the accepted end, after the remaining bytes";
    close(first[1]);
    first[1] = -1;
    return ends(first[0]) ? NULL : "closing the accepted end closes the dialled end";
}

bool tidelock_transport_check(int (*dial)(void *context, uint64_t id, const char *address),
                              void (*serve)(void *context, struct tidelock *node), void *context,
                              const char *address, struct tidelock_error *error)
{
    int queue[2];
    int streams[2][2] = {{-1, -1}, {-1, -1}};
    const char *rule = NULL;
    if (platform_socket_pair(queue) != 0) {
        if (error != NULL)
            *error = (struct tidelock_error){TIDELOCK_FAILED,
                                             "the test cannot open a socket; raise the limit of open files"};
        return false;
    }
    struct tidelock stand_in = {.socket = queue[1]};
    serve(context, &stand_in);
    for (int i = 0; i < 2 && rule == NULL; i++) {
        if (!is_stream(streams[i][0] = dial(context, 1, address)))
            rule = "dial returns a stream socket";
        else if (!is_stream(streams[i][1] = take_accepted(queue[0], STEP_MS)))
            rule = "each dial passes a stream socket to tidelock_accept";
    }
    rule = rule != NULL ? rule : check_streams(streams[0], streams[1]);
    serve(context, NULL);
    const int unserved = rule == NULL ? dial(context, 1, address) : -1;
    if (unserved >= 0 && !ends(unserved))
        rule = "a dial to a member that does not run fails, or its stream ends";
    const int fds[] = {streams[0][0], streams[0][1], streams[1][0], streams[1][1], unserved, queue[1]};
    for (size_t i = 0; i < sizeof fds / sizeof fds[0]; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    for (int surplus = -1; (surplus = take_accepted(queue[0], 0)) >= 0; close(surplus))
        rule = rule != NULL ? rule : "each dial passes only one socket to tidelock_accept";
    close(queue[0]);
    if (error != NULL) {
        *error = (struct tidelock_error){.code = rule != NULL ? TIDELOCK_FAILED : TIDELOCK_OK};
        if (rule != NULL)
            snprintf(error->message, sizeof error->message, "the transport breaks the rule that %s", rule);
    }
    return rule == NULL;
}
