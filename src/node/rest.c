/* node/rest.c - see node/rest.h. */
#include "node/rest.h"

#include <sys/resource.h>

#include "base/check.h"
#include "base/memory.h"

enum {
    BUSY_US_A_SECOND = 50000, /* of CPU */
    FAULTS_LEAST = 512,       /* fewer new pages are not worth the work */
    FREED_BYTES_LEAST = 1024 * 1024
};

static uint64_t microseconds(struct timeval time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

void rest_look(struct rest *rest, struct replica *replica, unsigned seconds, struct worker *const *threads,
               size_t count)
{
    struct rusage usage;
    CHECK_EQ(getrusage(RUSAGE_SELF, &usage), 0);
    const uint64_t cpu_us = microseconds(usage.ru_utime) + microseconds(usage.ru_stime);
    const bool busy = cpu_us - rest->cpu_us > (uint64_t)seconds * BUSY_US_A_SECOND;
    const uint64_t state_bytes = replica_state_bytes(replica);
    rest->cpu_us = cpu_us;
    if (state_bytes > rest->state_bytes)
        rest->state_bytes = state_bytes;
    if (busy)
        return;
    bool threads_have_freed = false;
    for (size_t i = 0; i < count; i++)
        threads_have_freed |= worker_rest(threads[i]);
    const uint64_t freed = replica_rest(replica) + (rest->state_bytes - state_bytes);
    if (!threads_have_freed && freed < FREED_BYTES_LEAST && (uint64_t)usage.ru_minflt - rest->faults < FAULTS_LEAST)
        return;
    rest->faults = (uint64_t)usage.ru_minflt;
    rest->state_bytes = state_bytes;
    mem_give_back_end();
    mem_give_back_all();
}
