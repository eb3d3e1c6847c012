/* tools/bench/latency.c - see tools/bench/latency.h. */
#include "tools/bench/latency.h"

enum { STEPS_POWER = 6 }; /* of two: LATENCY_STEPS */

static size_t bucket_of(uint64_t ns)
{
    if (ns < LATENCY_STEPS)
        return (size_t)ns;
    const int power = 63 - __builtin_clzll(ns);
    const size_t bucket = (size_t)(power - STEPS_POWER + 1) * LATENCY_STEPS +
                          (size_t)((ns >> (power - STEPS_POWER)) & (LATENCY_STEPS - 1));
    return bucket < LATENCY_BUCKETS ? bucket : LATENCY_BUCKETS - 1;
}

uint64_t latency_of_bucket(size_t bucket)
{
    if (bucket < LATENCY_STEPS)
        return bucket;
    return (uint64_t)(LATENCY_STEPS + bucket % LATENCY_STEPS) << (bucket / LATENCY_STEPS - 1);
}

void latencies_add(struct latencies *latencies, uint64_t ns)
{
    latencies->counts[bucket_of(ns)]++;
    latencies->total++;
    if (ns > latencies->highest_ns)
        latencies->highest_ns = ns;
}

uint64_t latencies_at(const struct latencies *latencies, double share)
{
    uint64_t seen = 0;
    for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
        seen += latencies->counts[i];
        if (seen > 0 && (double)seen >= (double)latencies->total * share)
            return latency_of_bucket(i);
    }
    return 0;
}
