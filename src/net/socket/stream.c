/* net/socket/stream.c - see net/socket/stream.h. */
#include "net/socket/stream.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/platform.h"
#include "base/slice.h"
#include "net/tls/tls.h"

enum { PARTS_MAX = 64 };

/* Looks at the first byte, and leaves it in the socket. Returns what recv does. */
static ssize_t look(struct stream *stream)
{
    uint8_t first = 0;
    const ssize_t got = recv(stream->fd, &first, 1, MSG_PEEK);
    if (got <= 0)
        return got;
    if (first == TLS_FIRST_BYTE)
        stream->tls = tls_accept(stream->offers, stream->fd);
    tls_context_free(stream->offers);
    stream->offers = NULL;
    return got;
}

ssize_t stream_read(struct stream *stream, void *bytes, size_t size)
{
    if (stream->offers != NULL) {
        const ssize_t seen = look(stream);
        if (seen <= 0)
            return seen;
    }
    return stream->tls != NULL ? tls_read(stream->tls, bytes, size) : recv(stream->fd, bytes, size, 0);
}

ssize_t stream_write(struct stream *stream, const void *bytes, size_t size)
{
    return stream->tls != NULL ? tls_write(stream->tls, bytes, size) : send(stream->fd, bytes, size, MSG_NOSIGNAL);
}

ssize_t stream_write_parts(struct stream *stream, const struct slice *parts, size_t parts_count)
{
    struct iovec vector[PARTS_MAX];
    if (stream->tls != NULL || parts_count > PARTS_MAX)
        return 0;
    for (size_t i = 0; i < parts_count; i++) {
        vector[i].iov_base = (void *)(uintptr_t)parts[i].data;
        vector[i].iov_len = parts[i].size;
    }
    struct msghdr message = {.msg_iov = vector, .msg_iovlen = (uint16_t)parts_count}; /* int or size_t */
    return sendmsg(stream->fd, &message, MSG_NOSIGNAL);
}

bool stream_has_input(const struct stream *stream)
{
    return stream->tls != NULL && tls_has_input(stream->tls);
}

size_t stream_pending(const struct stream *stream)
{
    return stream->tls != NULL ? tls_pending(stream->tls) : 0;
}

bool stream_flush(struct stream *stream)
{
    return stream->tls == NULL || tls_flush(stream->tls);
}

bool stream_is_beginning(const struct stream *stream)
{
    return stream->tls != NULL && tls_is_beginning(stream->tls);
}

bool stream_finish(struct stream *stream)
{
    if (stream->tls != NULL)
        tls_finish(stream->tls);
    if (stream_pending(stream) > 0)
        return false;
    (void)shutdown(stream->fd, SHUT_WR);
    return true;
}

void stream_close(struct stream *stream)
{
    tls_free(stream->tls);
    tls_context_free(stream->offers);
    if (stream->fd >= 0)
        descriptor_close(stream->fd);
    *stream = (struct stream){.fd = -1};
}

static void set_option(int fd, int level, int name, int value)
{
    (void)setsockopt(fd, level, name, &value, sizeof value);
}

void stream_prepare(int fd)
{
    /* Each write here is a whole turn's output, which Nagle's algorithm would delay. */
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    platform_tune_tcp(fd, PLATFORM_TCP_IDLE_SECONDS, STREAM_IDLE_SECONDS);
    platform_tune_tcp(fd, PLATFORM_TCP_PROBE_SECONDS, STREAM_IDLE_PROBE_SECONDS);
    platform_tune_tcp(fd, PLATFORM_TCP_PROBES, STREAM_IDLE_PROBES);
}

void stream_expect(int fd, unsigned ms)
{
    platform_tune_tcp(fd, PLATFORM_TCP_TIMEOUT_MS, (int)ms);
}

void stream_bound_unsent(int fd, size_t bytes)
{
    platform_tune_tcp(fd, PLATFORM_TCP_UNSENT_BYTES, (int)bytes);
}

void stream_name(int fd, char *text, size_t size)
{
    struct sockaddr_storage address;
    socklen_t address_size = sizeof address;
    char host[INET6_ADDRSTRLEN] = "?";
    unsigned port = 0;
    bool is_v6 = false;
    if (getpeername(fd, (struct sockaddr *)&address, &address_size) == 0) {
        if (address.ss_family == AF_INET) {
            const struct sockaddr_in *v4 = (const struct sockaddr_in *)&address;
            inet_ntop(AF_INET, &v4->sin_addr, host, sizeof host);
            port = ntohs(v4->sin_port);
        } else if (address.ss_family == AF_INET6) {
            const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)&address;
            inet_ntop(AF_INET6, &v6->sin6_addr, host, sizeof host);
            port = ntohs(v6->sin6_port);
            is_v6 = true;
        }
    }
    (void)snprintf(text, size, is_v6 ? "[%s]:%u" : "%s:%u", host, port);
}

const char *stream_problem(const struct stream *stream)
{
    const char *problem = stream->tls != NULL ? tls_problem(stream->tls) : "";
    return problem[0] != 0 ? problem : strerror(errno);
}
