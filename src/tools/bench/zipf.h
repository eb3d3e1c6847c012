/* tools/bench/zipf.h - draws numbers of which a few come often: k in proportion to 1 / k^exponent (Zipf's law). It needs no table. */
#ifndef TOOLS_BENCH_ZIPF_H
#define TOOLS_BENCH_ZIPF_H

#include <stdint.h>

#include "base/prng.h"

struct zipf {
    double exponent;
    double most;
    double area_begin; /* the area below x^-exponent that the draw is from */
    double area_end;
    double near; /* a point so near to its number is always accepted */
};

/* Prepares draws from 1 to `most`, which is at least 1. exponent > 0: 1.5 gives 1 in 2.6 draws the number 1. */
void zipf_prepare(struct zipf *zipf, uint64_t most, double exponent);

/* Returns a number in 1 .. most. */
uint64_t zipf_draw(const struct zipf *zipf, struct prng *prng);

#endif
