/* history.c - histories of clients as text (tools/history/text.h), read and judged within a bound. */
#include "fuzz.h"
#include "tools/history/text.h"

static void honest(void)
{
    fuzz_honest_text("0 a inv 1 put x 1\n1.5 a ok 1\n2 b inv 2 get x\n3 b ok 2 =1\n");
    fuzz_honest_text("# two at once\n0 a inv 1 cas x nil v\n0 b inv 2 cas x nil w\n1 a ok 1 1\n2 b ok 2 0\n3 c inv "
                     "3 incr n -4\n4 c info 3\n");
    fuzz_honest_text("0 a inv 1 append x ab\n1 a ok 1\n2 a inv 2 del x\n3 a ok 2 1\n4 a inv 3 incr n "
                     "9223372036854775807\n5 a fail 3\n");
    fuzz_honest_text("0 a inv 1 incr n 5\n1 a info 1\n2 b inv 2 incr n 7\n3 b ok 2 12\n");
}

static void read_history(struct slice input)
{
    struct history_error error = {0};
    struct history_report report = {0};
    const struct history_limits limits = {.steps = 20000, .bytes = 16 * 1024 * 1024};
    struct history_text *lines = history_text_read(input, &error);
    if (lines == NULL) {
        CHECK(error.text[0] != 0);
        return;
    }
    history_check(history_text_history(lines), &limits, &report);
    for (uint32_t i = 0; i < history_events(history_text_history(lines)); i++)
        CHECK(history_text_line(lines, i) > 0);
    history_text_free(lines);
}

const struct fuzz_target fuzz_history = {"history", honest, read_history};
