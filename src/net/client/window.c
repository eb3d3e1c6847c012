/* net/client/window.c - see net/client/window.h. */
#include "net/client/window.h"

enum {
    REQUEST_BYTES = 1024,              /* for the tables that hold a request, and for a small answer */
    UNKNOWN_ANSWER_BYTES = 128 * 1024, /* assumed until the first answer of a kind */
    AVERAGE_OF = 8                     /* about so many recent answers make the average */
};

void window_init(struct window *window, size_t bytes_max)
{
    *window = (struct window){.bytes_max = bytes_max};
}

size_t window_expected(const struct window *window, uint32_t kind)
{
    return window->expected[kind % WINDOW_KINDS];
}

uint32_t window_begin(struct window *window, size_t *charged, uint32_t kind, size_t args_bytes)
{
    const size_t expected = window_expected(window, kind);
    const uint32_t charge =
        (uint32_t)(REQUEST_BYTES + args_bytes + (expected > 0 ? expected : UNKNOWN_ANSWER_BYTES));
    window->clients += *charged == 0;
    window->bytes += charge;
    *charged += charge;
    return charge;
}

void window_end(struct window *window, size_t *charged, uint32_t charge)
{
    *charged -= charge;
    window->bytes -= charge;
    window->clients -= *charged == 0;
}

void window_learn(struct window *window, uint32_t kind, size_t answer_bytes)
{
    uint32_t *expected = &window->expected[kind % WINDOW_KINDS];
    const size_t average =
        *expected == 0 ? answer_bytes : (*expected * (size_t)(AVERAGE_OF - 1) + answer_bytes) / AVERAGE_OF;
    *expected = average > 0 ? (uint32_t)average : 1;
}

/* Once the total is used up, each client still gets a small equal part. So those that came first cannot stop the others. */
size_t window_allowance(const struct window *window)
{
    return window->bytes < window->bytes_max ? window->bytes_max / 2 : window->bytes_max / 8 / window->clients;
}
