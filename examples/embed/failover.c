/* Three nodes in one process. The program closes the leader, and continues with the other two.
 *     cc failover.c $(pkg-config --cflags --libs tidelock)
 *     ./a.out ../kv.lua 1=127.0.0.1:7301,2=127.0.0.1:7302,3=127.0.0.1:7303 init     # "init" only for the first run */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <tidelock.h>

static char result[512];

static void on_answer(void *done, const struct tidelock_answer *answer)
{
    if (answer->code != NULL)
        fprintf(stderr, "%s: %s\n", answer->code, answer->message);
    snprintf(result, sizeof result, "%s", answer->code == NULL ? answer->value : "");
    *(bool *)done = true;
}

/* Returns the result as JSON. These requests are idempotent, so they can be repeated after any error. */
static const char *call(struct tidelock *node, const char *name, const char *args)
{
    for (int attempt = 0; attempt < 5; attempt++) {
        bool done = false;
        for (uint64_t id = tidelock_call(node, name, args, NULL, on_answer, &done); id != 0 && !done;)
            tidelock_poll(node, -1);
        if (done && result[0] != 0)
            return result;
    }
    exit(1);
}

int main(int argc, char **argv)
{
    const char *const data[] = {"data1", "data2", "data3"};
    const char *settings[] = {"trust-local", NULL};
    struct tidelock *nodes[3];
    struct tidelock_error error;
    const bool is_new = argc == 4 && strcmp(argv[3], "init") == 0;
    if (argc != 3 && !is_new)
        return fputs("usage: failover KV.LUA 1=HOST:PORT,2=HOST:PORT,3=HOST:PORT [init]\n", stderr), 2;
    for (unsigned i = 0; i < 3; i++) {
        struct tidelock_options options = {.size = sizeof options, .data = data[i], .id = i + 1, .election_ms = 300};
        options.service = argv[1];
        options.cluster = argv[2];
        options.settings = settings;
        if ((nodes[i] = tidelock_open(&options, &error)) == NULL) {
            fprintf(stderr, "%s\n", error.message);
            return error.code;
        }
    }
    bool done = false;
    if (is_new && tidelock_init(nodes[0], NULL, on_answer, &done) != 0)
        while (!done)
            tidelock_poll(nodes[0], -1);
    call(nodes[0], "kv.set", "[\"colour\", \"teal\"]");
    int leader = 0;
    while (leader == 0)
        leader = atoi(strstr(call(nodes[0], "tidelock.ping", NULL), "\"leader\":") + strlen("\"leader\":"));
    printf("closing node %d, the leader\n", leader);
    tidelock_close(nodes[leader - 1]);
    struct tidelock *one = nodes[leader % 3], *other = nodes[(leader + 1) % 3];
    call(one, "kv.set", "[\"shape\", \"round\"]");
    printf("colour: %s\n", call(other, "kv.get", "[\"colour\"]"));
    printf("shape: %s\n", call(other, "kv.get", "[\"shape\"]"));
    tidelock_close(one);
    tidelock_close(other);
}
