/* spec/bench/peers/loadgen/connection.c - one connection: requests go out, answers come in and are counted. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/memory.h"
#include "tools/bench/zipf.h"
#include "loadgen.h"

enum { DRAWS = 32 }; /* of a second key, until it differs from the first */

static uint64_t random_state = 88172645463325252u, key_number;

static void write_key(struct slice to, uint64_t number)
{
    uint8_t *key = (uint8_t *)(uintptr_t)to.data;
    for (size_t i = to.size - 1; i > 0; i--, number /= 10)
        key[i] = (uint8_t)('0' + number % 10);
    key[0] = 'k';
}

static uint64_t draw(void)
{
    static struct zipf zipf;
    static struct prng prng;
    if (options.zipf > 0) {
        if (zipf.most == 0) {
            prng_seed(&prng, 1);
            zipf_prepare(&zipf, options.keys, options.zipf);
        }
        return zipf_draw(&zipf, &prng) - 1;
    }
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return random_state % options.keys;
}

/* Makes request_key and request_value, and request_other if requests have two keys -> the key's number; the value changes a
 * little, so that no peer stores the same twice. */
static uint64_t next_key(uint64_t *other)
{
    uint64_t number = draw();
    number = options.key_first + (options.in_sequence ? key_number++ : number);
    write_key(request_key, number);
    if (options.pairs) {
        *other = draw();
        for (int i = 1; i < DRAWS && *other == number; i++)
            *other = draw();
        write_key(request_other, *other);
    }
    uint64_t letters = (random_state & 0x0f0f0f0f0f0f0f0fu) | 0x4040404040404040u;
    if (options.value == NULL && request_value.size >= sizeof letters)
        memcpy((uint8_t *)(uintptr_t)request_value.data, &letters, sizeof letters);
    return number;
}

uint64_t due_ns(uint64_t number)
{
    return counts.start_ns + number * 1000000000u / options.rate;
}

bool connection_open(struct connection *connection, int index)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int one = 1;
    connection->index = index;
    to.sin_port = htons((uint16_t)options.ports[index % options.ports_count]);
    if (options.first_host != 0)
        to.sin_addr.s_addr = htonl(options.first_host + (uint32_t)(index % options.ports_count));
    connection->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    if (connect(connection->fd, (struct sockaddr *)&to, sizeof to) != 0) {
        close(connection->fd);
        return false;
    }
    if (connection->sent_ns == NULL) {
        connection->sent_ns = mem_zalloc(RING, sizeof *connection->sent_ns);
        connection->keys = mem_zalloc(RING, sizeof *connection->keys);
        connection->others = mem_zalloc(RING, sizeof *connection->others);
    }
    buffer_clear(&connection->in);
    buffer_clear(&connection->out);
    connection->written = 0;
    connection->next_id = 0;
    connection->oldest_id = 0;
    connection->waiting = 0;
    if (options.trusted != NULL)
        tls_begin(connection);
    if (options.protocol->hello != NULL)
        options.protocol->hello(connection);
    (void)fcntl(connection->fd, F_SETFL, O_NONBLOCK);
    connection->up = true;
    return true;
}

static ssize_t receive(struct connection *connection)
{
    uint8_t *to = buffer_reserve(&connection->in, INPUT);
    ssize_t got = connection->tls != NULL ? tls_read(connection, to, INPUT) : read(connection->fd, to, INPUT);
    connection->in.size += got > 0 ? (size_t)got : 0;
    return got;
}

void connection_exchange(struct connection *connection)
{
    if (connection_flush(connection) != 0 || receive(connection) <= 0)
        die("the peer does not answer");
}

void connection_request(struct connection *connection)
{
    connection->keys[connection->next_id % RING] = next_key(&connection->others[connection->next_id % RING]);
    connection->sent_ns[connection->next_id % RING] = now_ns();
    options.protocol->request(connection);
    connection->next_id++;
    connection->waiting++;
    counts.sent++;
}

uint32_t connection_next_step(struct connection *connection, uint32_t id)
{
    uint32_t next = connection->next_id++;
    connection->sent_ns[next % RING] = connection->sent_ns[id % RING];
    connection->keys[next % RING] = connection->keys[id % RING];
    connection->others[next % RING] = connection->others[id % RING];
    write_key(request_key, connection->keys[id % RING]);
    write_key(request_other, connection->others[id % RING]);
    return next;
}

int connection_flush(struct connection *connection)
{
    while (connection->written < connection->out.size) {
        const uint8_t *from = connection->out.data + connection->written;
        size_t size = connection->out.size - connection->written;
        ssize_t put =
            connection->tls != NULL ? tls_write(connection, from, size) : write(connection->fd, from, size);
        if (put < 0)
            return errno == EAGAIN ? 1 : -1;
        connection->written += (size_t)put;
    }
    buffer_clear(&connection->out);
    connection->written = 0;
    return 0;
}

bool connection_receive(struct connection *connection)
{
    for (int i = 0; i < 16; i++) {
        ssize_t got = receive(connection);
        if (got < 0)
            return errno == EAGAIN;
        if (got == 0)
            return false;
        if (options.expected != NULL &&
            memmem(connection->in.data, connection->in.size, options.expected, strlen(options.expected)) != NULL)
            counts.seen = true;
        size_t used = options.protocol->answers(connection, buffer_slice(&connection->in));
        buffer_consume(&connection->in, used);
        if (got < INPUT)
            break;
    }
    return true;
}

void connection_answered(struct connection *connection, uint32_t id, bool ok)
{
    uint64_t now = now_ns();
    connection->waiting--;
    if (!ok) {
        counts.refused++;
        return;
    }
    if (options.probing && counts.first_port == 0 && (options.expected == NULL || counts.seen)) {
        counts.first_port = options.ports[connection->index % options.ports_count];
        counts.first_ns = now;
    }
    if (now > counts.end_ns)
        return;
    counts.answered++;
    counts.last_ns = now;
    uint64_t sent = connection->sent_ns[id % RING];
    if (options.event != NULL) {
        write_key(request_key, connection->keys[id % RING]);
        around_acknowledged(request_key, sent, now);
    }
    uint64_t number = (uint64_t)id * (uint64_t)options.connections + (uint64_t)connection->index;
    uint64_t due = options.rate > 0 ? due_ns(number) : sent;
    latency_add(now - due);
    if (options.samples != NULL)
        sample_add(due, sent, now);
}
