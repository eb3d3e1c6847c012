/* One node grows to three, deploys version 2, and replaces a member, while a thread writes. It uses no file and no port.
 *     cc -pthread grow.c $(pkg-config --cflags --libs tidelock) && ./a.out init */
#ifdef __cplusplus
#include <atomic>
using std::atomic_long;
#else
#include <stdatomic.h>
#endif
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "memory_disk.h"
#include "pair_transport.h"

#define SERVICE(version)                                                                                           \
    "return { name = 'notes', version = " #version ", state = { rows = 'map' },\n"                    \
    "  commands = { put = function(ctx, key) ctx.db.rows:put(key, " #version ") return " #version " end },\n"      \
    "  queries = { count = function(ctx) return ctx.db.rows:len() end } }\n"

static struct memory_disk disks[5];
static struct tidelock *nodes[5]; /* by id */
static atomic_long writes_to;     /* an id; 0 ends the writer */
static atomic_long written, version;

/* The result is the answer as a number, or -1 for an error. */
static void on_answer(void *result, const struct tidelock_answer *answer)
{
    *(atomic_long *)result = answer->code != NULL ? -1 : atol(answer->value);
}

/* Calls `name`, or deploys the source `args` if that is NULL. All of these requests are idempotent, so it repeats them.
 * The clock limits that, because the other thread's answers end each wait early. */
static long call(struct tidelock *node, const char *name, const char *args)
{
    const struct tidelock_service service = {.source = args};
    for (const time_t deadline = time(NULL) + 60; time(NULL) < deadline; tidelock_poll(node, 50)) {
        atomic_long result;
        result = -2;
        if ((name != NULL ? tidelock_call(node, name, args, NULL, on_answer, &result)
                          : tidelock_deploy(node, &service, NULL, on_answer, &result)) == 0)
            break;
        while (result == -2)
            tidelock_poll(node, 10); /* the other thread may run the callback */
        if (result >= 0)
            return result;
    }
    fprintf(stderr, "%s failed\n", args);
    exit(1);
}

static void *write_rows(void *unused)
{
    char args[32];
    for (long id; (id = writes_to) != 0; written++) {
        snprintf(args, sizeof args, "[%ld]", (long)written);
        version = call(nodes[id], "notes.put", args);
    }
    return unused;
}

static void write_through(unsigned id)
{
    writes_to = id;
    for (const long goal = written + 20; written < goal;)
        tidelock_poll(nodes[id], 10);
}

static void start(unsigned id, const char *address, const char *join)
{
    const char *settings[] = {"trust-local", NULL}; /* only this program can reach the transport */
    struct tidelock_error error;
    char invitation[80];
    snprintf(invitation, sizeof invitation, "[[{\"op\": \"add\", \"id\": %u, \"address\": \"%s\"}]]", id, address);
    if (join != NULL)
        call(nodes[1], "tidelock.members_change", invitation);
    memory_disk_init(&disks[id]);
    const struct tidelock_service service = {.source = SERVICE(1)};
    struct tidelock_options options = {.size = sizeof options, .id = id, .services = &service, .services_count = 1};
    options.advertise = address;
    options.join = join;
    options.disk = &disks[id].table;
    options.dial = pair_dial;
    options.settings = settings;
    options.election_ms = 300;
    options.memory_bytes = 256 << 20;
    if ((nodes[id] = tidelock_open(&options, &error)) == NULL) {
        fprintf(stderr, "%s\n", error.message);
        exit(1);
    }
    pair_serve(id, nodes[id]);
}

int main(int argc, char **argv)
{
    pthread_t writer;
    if (argc != 2 || strcmp(argv[1], "init") != 0)
        return fputs("usage: grow init (its disks are in memory, so each run founds a cluster)\n", stderr), 2;
    start(1, "one:1", NULL);
    tidelock_init(nodes[1], NULL, NULL, NULL); /* the writer repeats its call until the cluster serves */
    writes_to = 1;
    pthread_create(&writer, NULL, write_rows, NULL);
    write_through(1);
    start(2, "two:1", "1=one:1");
    start(3, "three:1", "1=one:1");
    call(nodes[1], "tidelock.members_change",
         "[[{\"op\": \"promote\", \"id\": 2}, {\"op\": \"promote\", \"id\": 3}]]");
    write_through(2);
    call(nodes[3], NULL, SERVICE(2));
    start(4, "four:1", "2=two:1,3=three:1");
    call(nodes[2], "tidelock.members_change", "[[{\"op\": \"replace\", \"id\": 1, \"with\": 4}]]");
    while (tidelock_poll(nodes[1], -1) >= 0) { /* a removed node stops by itself */
    }
    write_through(4);
    writes_to = 0;
    pthread_join(writer, NULL);
    for (unsigned id = 2; id <= 4; id++)
        printf("node %u: version %ld, %ld lost\n", id, (long)version,
               written - call(nodes[id], "notes.count", "[]"));
    for (unsigned id = 1; id <= 4; id++) {
        pair_serve(id, NULL);
        tidelock_close(nodes[id]);
        memory_disk_free(&disks[id]);
    }
}
