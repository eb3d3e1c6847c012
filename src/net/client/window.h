/* net/client/window.h - decides how many requests of a pipeline may be in progress.
 *
 * Each request is charged its arguments, its bookkeeping, and the expected size of its answer, which is the recent average for
 * requests of its kind. All clients share one total. It is well below the bounds at which a node answers BUSY, so a pipeline
 * waits in its socket instead. A client without requests in progress may always send one.
 */
#ifndef NET_CLIENT_WINDOW_H
#define NET_CLIENT_WINDOW_H

#include <stddef.h>
#include <stdint.h>

enum { WINDOW_KINDS = 512 };

struct window {
    size_t bytes_max;
    size_t bytes;                    /* charged to all clients */
    size_t clients;                  /* with requests in progress */
    uint32_t expected[WINDOW_KINDS]; /* size of the answers, by kind; 0: there was none yet */
};

void window_init(struct window *window, size_t bytes_max);

/* Returns the size that the next answer of this kind is expected to have; 0: unknown. */
size_t window_expected(const struct window *window, uint32_t kind);

/* Charges a request to the client whose sum is `*charged`. Returns the charge, for window_end. */
uint32_t window_begin(struct window *window, size_t *charged, uint32_t kind, size_t args_bytes);
void window_end(struct window *window, size_t *charged, uint32_t charge);

/* Notes the size of an answer. */
void window_learn(struct window *window, uint32_t kind, size_t answer_bytes);

/* Returns how much one client may be charged now, its unread answers included, and still send another request. */
size_t window_allowance(const struct window *window);

#endif
