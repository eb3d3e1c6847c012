/* tools/bench/zipf.c - see tools/bench/zipf.h.
 *
 * Rejection-inversion: a point is drawn from the area below the curve x^-exponent, by the inverse of its integral. The
 * number nearest to the point is the draw, unless the point lies where the curve's area of that number is larger than
 * its share: then another point is drawn. */
#include "tools/bench/zipf.h"

#include <math.h>

#include "base/check.h"

static double density(const struct zipf *zipf, double x)
{
    return exp(-zipf->exponent * log(x));
}

/* The integral of the density from 1 to x: (x^(1 - exponent) - 1) / (1 - exponent), or log(x) for the exponent 1. */
static double area(const struct zipf *zipf, double x)
{
    const double power = (1 - zipf->exponent) * log(x);
    return fabs(power) < 1e-8 ? log(x) * (1 + power / 2) : log(x) * expm1(power) / power;
}

static double area_inverse(const struct zipf *zipf, double value)
{
    const double scaled = fmax(value * (1 - zipf->exponent), -1); /* rounding may take it below */
    return exp(fabs(scaled) < 1e-8 ? value * (1 - scaled / 2) : value * log1p(scaled) / scaled);
}

void zipf_prepare(struct zipf *zipf, uint64_t most, double exponent)
{
    CHECK(most > 0 && exponent > 0);
    *zipf = (struct zipf){.exponent = exponent, .most = (double)most};
    zipf->area_begin = area(zipf, 1.5) - 1;
    zipf->area_end = area(zipf, zipf->most + 0.5);
    zipf->near = 2 - area_inverse(zipf, area(zipf, 2.5) - density(zipf, 2));
}

uint64_t zipf_draw(const struct zipf *zipf, struct prng *prng)
{
    for (;;) {
        const double share = (double)(prng_next(prng) >> 11) * 0x1p-53;
        const double value = zipf->area_end + share * (zipf->area_begin - zipf->area_end);
        const double x = area_inverse(zipf, value);
        const double number = fmin(fmax(floor(x + 0.5), 1), zipf->most);
        if (number - x <= zipf->near || value >= area(zipf, number + 0.5) - density(zipf, number))
            return (uint64_t)number;
    }
}
