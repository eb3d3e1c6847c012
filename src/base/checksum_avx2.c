/* base/checksum_avx2.c - see base/checksum_avx2.h. */
#include "base/checksum_avx2.h"

#if defined(__x86_64__)
#include <immintrin.h>
#include <stdlib.h>
#include <string.h>

#if defined(__clang__)
#pragma clang attribute push(__attribute__((target("avx2"))), apply_to = function)
#else
#pragma GCC target("avx2")
#endif

#define XXH_INLINE_ALL
#define XXH_VECTOR XXH_AVX2
#include <xxhash.h>

uint64_t avx2_hash64(const void *data, size_t size)
{
    return XXH3_64bits(data, size);
}

struct hash128 avx2_hash128(const void *data, size_t size, uint64_t seed)
{
    const XXH128_hash_t hash = XXH3_128bits_withSeed(data, size, seed);
    return (struct hash128){.lo = hash.low64, .hi = hash.high64};
}

void avx2_hash_add(void *state, const void *data, size_t size)
{
    (void)XXH3_128bits_update(state, data, size);
}

#if defined(__clang__)
#pragma clang attribute pop
#endif
#endif
