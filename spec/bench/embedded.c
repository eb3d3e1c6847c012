/* An in-process call of libtidelock beside MessagePack-RPC on loopback: one node, one calling thread, alternating rounds.
 *
 *     make bench-embedded        (or: bench-embedded KV.LUA DATA SECONDS ROUNDS)
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "library/tidelock.h"
#include "node/thread.h"
#include "wire/pack.h"

enum way { LOOPBACK, MSGPACK, JSON, WAYS };
enum { ROUNDS_MAX = 99 };

struct workload {
    const char *name, *json, *msgpack;
};

struct round {
    const struct workload *workload;
    enum way way;
    uint64_t ends_us, sent, answered;
};

static struct tidelock *node;
static int connection;

static void submit(struct round *round);

static void on_answer(void *context, const struct tidelock_answer *answer)
{
    struct round *round = context;
    CHECK(answer->code == NULL);
    round->answered++;
    if (thread_clock_us() < round->ends_us)
        submit(round);
}

static void submit(struct round *round)
{
    const struct workload *workload = round->workload;
    const struct tidelock_request_options packed = {
        .size = sizeof packed, .msgpack = true, .args_size = strlen(workload->msgpack)};
    CHECK(tidelock_call(node, workload->name, round->way == JSON ? workload->json : workload->msgpack,
                        round->way == JSON ? NULL : &packed, on_answer, round) != 0);
    round->sent++;
}

/* A minimal client: it keeps no table of requests, and only checks that a response has no error. */
static void run_loopback(struct round *round, unsigned outstanding)
{
    struct buffer output = {0}, input = {0};
    do {
        for (; round->sent - round->answered < outstanding && thread_clock_us() < round->ends_us; round->sent++) {
            pack_array(&output, 4);
            pack_u64(&output, 0);
            pack_u64(&output, (uint32_t)round->sent);
            pack_name(&output, round->workload->name);
            buffer_append_text(&output, round->workload->msgpack);
        }
        if (round->answered == round->sent)
            break;
        CHECK(output.size == 0 || write(connection, output.data, output.size) == (ssize_t)output.size);
        buffer_clear(&output);
        const ssize_t got = read(connection, buffer_reserve(&input, 65536), 65536);
        CHECK(got > 0);
        input.size += (size_t)got;
        struct slice response;
        for (struct pack_reader rest = pack_reader_make(buffer_slice(&input)), next = rest;;
             rest = next, round->answered++) {
            if (pack_skip(&next, PACK_DEPTH_MAX, &response) != STATUS_OK) {
                buffer_consume(&input, (size_t)(rest.at - input.data));
                break;
            }
            struct pack_item item;
            for (int i = 0; i < 4; i++)
                CHECK(pack_read(&rest, &item) == STATUS_OK);
            CHECK(item.type == PACK_NIL);
        }
    } while (true);
    buffer_close(&output);
    buffer_close(&input);
}

/* Returns requests per second. */
static double measure(const struct workload *workload, enum way way, unsigned outstanding, double seconds)
{
    const uint64_t began_us = thread_clock_us();
    struct round round = {.workload = workload, .way = way, .ends_us = began_us + (uint64_t)(seconds * 1e6)};
    if (way == LOOPBACK)
        run_loopback(&round, outstanding);
    for (unsigned i = 0; i < outstanding && way != LOOPBACK; i++)
        submit(&round);
    while (round.answered < round.sent)
        CHECK(tidelock_poll(node, -1) >= 0);
    return (double)round.answered * 1e6 / (double)(thread_clock_us() - began_us);
}

static int compare(const void *left, const void *right)
{
    return (*(const double *)left > *(const double *)right) - (*(const double *)left < *(const double *)right);
}

static double median(double *values, int count)
{
    qsort(values, (size_t)count, sizeof *values, compare);
    return values[count / 2];
}

static void print_row(const struct workload *workload, unsigned outstanding, double seconds, int rounds)
{
    double rates[WAYS][ROUNDS_MAX], ratios[WAYS][ROUNDS_MAX];
    for (int round = 0; round < rounds; round++) {
        for (int turn = 0; turn < WAYS; turn++) {
            const enum way way = (enum way)((round + turn) % WAYS);
            rates[way][round] = measure(workload, way, outstanding, seconds);
        }
        for (int way = MSGPACK; way < WAYS; way++)
            ratios[way][round] = rates[way][round] / rates[LOOPBACK][round];
    }
    printf("| `%s` | %u | %.0f |", workload->name, outstanding, median(rates[LOOPBACK], rounds));
    for (int way = MSGPACK; way < WAYS; way++)
        printf(" %.0f (%.2f) |", median(rates[way], rounds), median(ratios[way], rounds));
    printf("\n");
}

int main(int argc, char **argv)
{
    static const struct workload workloads[] = {{"kv.set", "[\"key\",\"value\"]", "\x92\xa3key\xa5value"},
                                                {"kv.get", "[\"key\"]", "\x91\xa3key"}};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    const int on = 1;
    char listen[32];
    CHECK(argc == 5 && atoi(argv[4]) >= 1 && atoi(argv[4]) <= ROUNDS_MAX);
    const int reserved = socket(AF_INET, SOCK_STREAM, 0); /* holds a free port for the node */
    CHECK(setsockopt(reserved, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
          bind(reserved, (struct sockaddr *)&address, size) == 0 &&
          getsockname(reserved, (struct sockaddr *)&address, &size) == 0);
    snprintf(listen, sizeof listen, "127.0.0.1:%u", ntohs(address.sin_port));
    const struct tidelock_options options = {
        .size = sizeof options, .service = argv[1], .data = argv[2], .listen = listen};
    struct tidelock_error error;
    if ((node = tidelock_open(&options, &error)) == NULL)
        return fprintf(stderr, "%s\n", error.message), error.code;
    (void)measure(&workloads[0], JSON, 1, 0.1);
    connection = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(connect(connection, (struct sockaddr *)&address, size) == 0 &&
          setsockopt(connection, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0);
    puts("| Request | Outstanding | RPC on loopback | In process, MessagePack | In process, JSON "
         "|\n|---|---|---|---|---|");
    for (size_t i = 0; i < 4; i++)
        print_row(&workloads[i / 2], i % 2 == 0 ? 1 : 256, atof(argv[3]), atoi(argv[4]));
    close(connection);
    tidelock_close(node);
    return 0;
}
