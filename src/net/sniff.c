/* net/sniff.c - see net/sniff.h. */
#include "net/sniff.h"

#include <ctype.h>
#include <string.h>

#include <ev.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"
#include "base/trace.h"
#include "wire/message.h"

/* A connection whose protocol is not known yet. */
struct guest {
    struct net *net;
    struct connection *connection;
    const struct sniff_owner *owner;
    void *context;
    ev_timer silence;
};

static size_t on_received(void *owner, struct connection *connection, struct slice bytes, size_t *need,
                          bool *alive);
static void on_closed(void *owner, struct connection *connection, const char *why);

static const struct connection_owner guest_ops = {.received = on_received, .closed = on_closed};

enum {
    HELLO_BYTES_MAX = 64 * 1024,
    LINE_BYTES_MAX = 32 * 1024 /* of a first line; HTTP refuses one of this length itself */
};

/* The answer to any other protocol. It begins as an error of the Redis protocol does. */
static const char unknown_text[] = "-ERR this port speaks HTTP/1.1, MessagePack-RPC and the protocol of Redis: try "
                                   "curl HOST:PORT, redis-cli -p PORT, or "
                                   "tidelock status --to HOST:PORT\r\n";

/* A connection counts as a member's once its whole HELLO is there. Until then the limits on number and time of silent
 * connections apply to it. */
static enum sniff_protocol sniff_peer(struct slice bytes)
{
    struct message hello;
    size_t size = 0;
    if (message_decode(slice_make(bytes.data + 1, bytes.size - 1), &hello, &size) != STATUS_INCOMPLETE)
        return SNIFF_PEER; /* the link reports what is wrong with the frame */
    return size > HELLO_BYTES_MAX ? SNIFF_UNKNOWN : SNIFF_MORE;
}

/* Detects the protocols that begin with text, perhaps after empty lines. A request of HTTP has a line
 * "GET /v1/kv/get?key=a HTTP/1.1". No first line that names HTTP is taken for an inline command of Redis, so a web page cannot
 * make a browser send such commands. */
static enum sniff_protocol sniff_text(struct slice bytes)
{
    static const char version[] = " HTTP/";
    const size_t word = sizeof version - 1;
    const enum sniff_protocol incomplete = bytes.size > LINE_BYTES_MAX ? SNIFF_UNKNOWN : SNIFF_MORE;
    while (bytes.size > 0 && (bytes.data[0] == '\r' || bytes.data[0] == '\n'))
        bytes = slice_make(bytes.data + 1, bytes.size - 1);
    if (bytes.size == 0)
        return incomplete;
    if (bytes.data[0] == '*')
        return SNIFF_RESP;
    if (!isalpha(bytes.data[0]))
        return SNIFF_UNKNOWN;
    const uint8_t *end = memchr(bytes.data, '\n', bytes.size);
    if (end == NULL && bytes.size > LINE_BYTES_MAX &&
        platform_memmem(bytes.data, sizeof "OPTIONS /", " /", 2) != NULL)
        return SNIFF_HTTP; /* which answers with status 414 */
    if (end == NULL)
        return incomplete;
    size_t size = (size_t)(end - bytes.data);
    if (platform_memmem(bytes.data, size, version, word) == NULL)
        return SNIFF_RESP;
    while (size > 0 && strchr("\r0123456789.", bytes.data[size - 1]) != NULL)
        size--;
    return size > word && memcmp(bytes.data + size - word, version, word) == 0 ? SNIFF_HTTP : SNIFF_UNKNOWN;
}

enum sniff_protocol sniff(struct slice bytes)
{
    if (bytes.size == 0)
        return SNIFF_MORE;
    switch (bytes.data[0]) {
    case MESSAGE_MARK:
        return sniff_peer(bytes);
    case 0x93:
    case 0x94:
    case 0x95:
    case 0xDC:
    case 0xDD:
        return SNIFF_RPC;
    default:
        return sniff_text(bytes);
    }
}

static void on_silence(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    struct guest *guest = watcher->data;
    connection_close(guest->connection, "said nothing");
}

static void guest_free(struct guest *guest)
{
    ev_timer_stop(net_loop(guest->net), &guest->silence);
    mem_free(guest);
}

void sniff_accept(struct net *net, struct stream stream, double silence_seconds, const struct sniff_owner *owner,
                  void *context)
{
    struct guest *guest = mem_zalloc(1, sizeof *guest);
    guest->net = net;
    guest->owner = owner;
    guest->context = context;
    ev_timer_init(&guest->silence, on_silence, silence_seconds, 0.);
    guest->silence.data = guest;
    ev_timer_start(net_loop(net), &guest->silence);
    guest->connection = connection_new(net, stream, &guest_ops, guest, 0);
}

static size_t on_received(void *owner, struct connection *connection, struct slice bytes, size_t *need, bool *alive)
{
    struct guest *guest = owner;
    if (bytes.data[0] == MESSAGE_MARK && !guest->owner->admits_member(guest->context, connection)) {
        *alive = false;
        return bytes.size;
    }
    enum sniff_protocol protocol = sniff(bytes);
    if (protocol == SNIFF_MORE)
        return 0;
    if (protocol == SNIFF_UNKNOWN) {
        LOG(LOG_DEBUG, "net", "client %s: unknown protocol (first byte %02x)", connection_name(connection),
            bytes.data[0]);
        buffer_append_text(connection_output(connection), unknown_text);
        connection_queued(connection);
        *alive = false;
        return bytes.size;
    }
    if (!guest->owner->adopt(guest->context, connection, protocol)) {
        *alive = false;
        return bytes.size;
    }
    guest_free(guest);
    return connection_hand_over(connection, bytes, need, alive);
}

static void on_closed(void *owner, struct connection *connection, const char *why)
{
    LOG(LOG_DEBUG, "net", "client %s: %s", connection_name(connection), why);
    guest_free(owner);
}
