/* A replicated Lua service inside a C program. Each run adds 5 to a counter in the directory "data".
 *     cc counter.c $(pkg-config --cflags --libs tidelock) && ./a.out */
#include <stdio.h>
#include <tidelock.h>

static const struct tidelock_service counter = {
    .source = "return { name = 'counter', version = 2, state = { count = 'map' }, commands = {\n"
              "  add = { args = 'name n:int', run = function(ctx, name, n) return ctx.db.count:add(name, n) end },\n"
              "} }"};

static void on_answer(void *node, const struct tidelock_answer *answer)
{
    puts(answer->code == NULL ? answer->value : answer->message);
    tidelock_stop((struct tidelock *)node);
}

int main(void)
{
    struct tidelock_options options = {.size = sizeof options, .data = "data", .services = &counter, .services_count = 1};
    struct tidelock_error error;
    struct tidelock *node = tidelock_open(&options, &error);
    if (node == NULL) {
        fprintf(stderr, "%s\n", error.message);
        return error.code;
    }
    tidelock_call(node, "counter.add", "[\"apples\", 5]", NULL, on_answer, node);
    while (tidelock_poll(node, -1) >= 0)
        continue;
    tidelock_close(node);
}
