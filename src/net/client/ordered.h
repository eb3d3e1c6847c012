/* net/client/ordered.h - answers in the order of their requests, for protocols whose answers name no request (HTTP, RESP).
 *
 * Each request takes the next place. An answer whose turn has come is written straight to the output. Others wait here
 * until all earlier ones are complete.
 */
#ifndef NET_CLIENT_ORDERED_H
#define NET_CLIENT_ORDERED_H

#include "base/slice.h"

struct ordered_answer;

/* A zeroed struct has no places. The owner bounds count and bytes: client_waits (net/client/client.h). */
struct ordered {
    struct ordered_answer *ring;
    size_t capacity; /* a power of two, or 0 */
    uint64_t first;  /* the place whose turn it is */
    uint64_t next;   /* the place of the next request */
    size_t bytes;    /* of answers that wait */
};

/* Frees answers that wait. The struct can be used again. */
void ordered_close(struct ordered *ordered);

/* Gives the next request its place. */
uint64_t ordered_begin(struct ordered *ordered);

/* Returns where the answer at `place` is to be written now: `output`, or a buffer that waits. Valid until the next call of
 * a function here. An answer may be written in several parts. */
struct buffer *ordered_at(struct ordered *ordered, uint64_t place, struct buffer *output);

/* Call it after writing to the answer at `place`. Once it is complete, appends those behind it whose turn has come to
 * `output`. */
void ordered_written(struct ordered *ordered, uint64_t place, bool complete, struct buffer *output);

/* Number of answers that are not complete, or wait. */
size_t ordered_count(const struct ordered *ordered);

#endif
