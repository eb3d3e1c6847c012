/* tools/bench/latency.h - a histogram of latencies, exact to 1 in 64. It takes the same memory for any number of them. */
#ifndef TOOLS_BENCH_LATENCY_H
#define TOOLS_BENCH_LATENCY_H

#include <stddef.h>
#include <stdint.h>

enum {
    LATENCY_STEPS = 64,                   /* buckets for each power of two */
    LATENCY_BUCKETS = LATENCY_STEPS * 40, /* the last one also has all that took longer than nine hours */
};

/* A zeroed struct has none. */
struct latencies {
    uint64_t counts[LATENCY_BUCKETS];
    uint64_t total;
    uint64_t highest_ns;
};

void latencies_add(struct latencies *latencies, uint64_t ns);

/* Returns the latency in ns that `share` (0 to 1) of all did not exceed, or 1 in 64 less; 0: there are none. */
uint64_t latencies_at(const struct latencies *latencies, double share);

/* Returns the least latency in ns that `bucket` counts. */
uint64_t latency_of_bucket(size_t bucket);

#endif
