/* storage/log/overlap.c - see storage/log/overlap.h. */
#include "storage/log/overlap.h"

/* Moves a sixteenth toward the new time, however far that is. So a write that hangs counts like any slow one. */
static uint64_t toward(uint64_t median_us, uint64_t took_us)
{
    const uint64_t step = median_us / 16 + 1;
    if (median_us == 0)
        return took_us;
    if (took_us >= median_us)
        return took_us - median_us < step ? took_us : median_us + step;
    return median_us - took_us < step ? took_us : median_us - step;
}

void overlap_note(struct overlap *overlap, bool beside, uint64_t took_us)
{
    uint64_t *median_us = beside ? &overlap->beside_us : &overlap->alone_us;
    *median_us = toward(*median_us, took_us);
    overlap->untried = beside ? 0 : overlap->untried + 1;
}

/* An append that must wait for the other takes up to twice the time. */
bool overlap_pays(const struct overlap *overlap)
{
    return overlap->alone_us >= OVERLAP_SLOW_US &&
           (3 * overlap->beside_us < 4 * overlap->alone_us || overlap->untried >= OVERLAP_RETRY_WRITES);
}
