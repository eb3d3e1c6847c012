/* Three nodes that use no file and no port. The program tests its disk and its transport, and then cuts the power of all nodes.
 *     cc -pthread in_memory.c $(pkg-config --cflags --libs tidelock) && ./a.out init */
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "memory_disk.h"
#include "pair_transport.h"

static const struct tidelock_service notes = {
    .source = "return { name = 'notes', version = 1, state = { rows = 'map' },\n"
              "  commands = { set = function(ctx, key, value) ctx.db.rows:put(key, value) end },\n"
              "  queries = { get = function(ctx, key) return ctx.db.rows:get(key) end } }\n"};

static struct memory_disk disks[3];
static struct tidelock *nodes[3];
static struct tidelock_error error;

static void require(bool success)
{
    if (!success) {
        fprintf(stderr, "%s\n", error.message);
        exit(1);
    }
}

static void on_answer(void *done, const struct tidelock_answer *answer)
{
    snprintf(error.message, sizeof error.message, "%s", answer->code != NULL ? answer->message : "");
    if (answer->code == NULL)
        puts(answer->value);
    *(bool *)done = true;
}

/* Prints the result. These requests are idempotent, so they can be repeated after any error. */
static void call(struct tidelock *node, const char *name, const char *args)
{
    for (int attempt = 0; attempt == 0 || error.message[0] != 0; attempt++) {
        bool done = false;
        require(attempt < 10 && tidelock_call(node, name, args, NULL, on_answer, &done) != 0);
        while (!done)
            tidelock_poll(node, -1);
    }
}

static void open_all(void)
{
    const char *settings[] = {"trust-local", NULL}; /* only this program can reach the transport */
    for (unsigned i = 0; i < 3; i++) {
        const struct tidelock_options options = {
            .size = sizeof options,
            .id = i + 1,
            .cluster = "1=one:1,2=two:1,3=three:1",
            .services = &notes,
            .services_count = 1,
            .election_ms = 300,
            .memory_bytes = 256 << 20, /* without it, the node reads the process's limits from /proc and /sys */
            .disk = &disks[i].table,
            .dial = pair_dial,
            .settings = settings};
        require((nodes[i] = tidelock_open(&options, &error)) != NULL);
        pair_serve(i + 1, nodes[i]);
    }
}

static void cut_power(void)
{
    for (unsigned i = 0; i < 3; i++)
        memory_disk_fail(&disks[i], 0, LONG_MAX); /* so that closing saves nothing */
    for (unsigned i = 0; i < 3; i++) {
        pair_serve(i + 1, NULL);
        tidelock_close(nodes[i]);
        memory_disk_crash(&disks[i]);
        memory_disk_fail(&disks[i], 0, 0);
    }
}

static void serve_first(void *context, struct tidelock *node)
{
    (void)context;
    pair_serve(1, node);
}

int main(int argc, char **argv)
{
    if (argc != 2 || strcmp(argv[1], "init") != 0)
        return fputs("usage: in_memory init (its disks are in memory, so each run founds a cluster)\n", stderr), 2;
    for (unsigned i = 0; i < 3; i++)
        memory_disk_init(&disks[i]);
    require(tidelock_disk_check(&disks[0].table, memory_disk_crash, &error));
    require(tidelock_transport_check(pair_dial, serve_first, NULL, "one:1", &error));
    open_all();
    require(tidelock_init(nodes[0], NULL, NULL, NULL) != 0); /* the next call is repeated until the cluster serves */
    call(nodes[0], "notes.set", "[\"colour\", \"teal\"]");
    cut_power();
    open_all();
    call(nodes[2], "notes.get", "[\"colour\"]");
    cut_power();
    for (unsigned i = 0; i < 3; i++)
        memory_disk_free(&disks[i]);
}
