/* base/checksum_avx2.h - XXH3 once more, compiled for AVX2. Private to base/checksum.c.
 *
 * The results are the same, and long inputs take half the time. Call these only if the CPU has AVX2.
 */
#ifndef BASE_CHECKSUM_AVX2_H
#define BASE_CHECKSUM_AVX2_H

#include "base/checksum.h"

uint64_t avx2_hash64(const void *data, size_t size);
struct hash128 avx2_hash128(const void *data, size_t size, uint64_t seed);

/* `state` is an XXH3_state_t. */
void avx2_hash_add(void *state, const void *data, size_t size);

#endif
