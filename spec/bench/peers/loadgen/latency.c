/* spec/bench/peers/loadgen/latency.c - the latencies of a run: a histogram; and, for those who want it, every single one. */
#include <stdio.h>

#include "tools/bench/latency.h"
#include "loadgen.h"

static struct latencies latencies;

void latency_add(uint64_t ns)
{
    latencies_add(&latencies, ns);
}

double latency_us(double share)
{
    return (double)latencies_at(&latencies, share) / 1000;
}

double latency_max_us(void)
{
    return (double)latencies.highest_ns / 1000;
}

static struct buffer samples;

void sample_add(uint64_t due, uint64_t sent, uint64_t answered)
{
    char line[80];
    int size = snprintf(line, sizeof line, "%llu %llu %llu\n", (unsigned long long)due / 1000,
                        (unsigned long long)sent / 1000, (unsigned long long)answered / 1000);
    buffer_append(&samples, line, (size_t)size);
}

/* After the run: nothing is written to a disk while it is measured. */
bool samples_save(void)
{
    if (options.samples == NULL)
        return true;
    FILE *file = fopen(options.samples, "wb");
    bool done = file != NULL && fwrite(samples.data, 1, samples.size, file) == samples.size;
    done = file != NULL && fclose(file) == 0 && done;
    if (!done)
        fprintf(stderr, "loadgen: %s cannot be written\n", options.samples);
    return done;
}
