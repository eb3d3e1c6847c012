/* base/checksum.h - CRC32C (Castagnoli) for damage, XXH3 for chains and digests.
 *
 * CRC32C uses the CPU's instruction if there is one (decided once, at first use), and XXH3 uses AVX2. The results
 * are the same without them.
 */
#ifndef BASE_CHECKSUM_H
#define BASE_CHECKSUM_H

#include <stddef.h>
#include <stdint.h>

struct hash128 {
    uint64_t lo;
    uint64_t hi;
};

/* CRC32C of `size` bytes, continued from `crc` (0 to begin): crc32c(crc32c(0, a), b) is the crc of a followed by b. */
uint32_t crc32c(uint32_t crc, const void *data, size_t size);

/* Computes crc32c without the CPU's instruction. A spec compares the two. */
uint32_t crc32c_software(uint32_t crc, const void *data, size_t size);

/* XXH3, 64 bits, seed 0. */
uint64_t hash64(const void *data, size_t size);

/* Returns hash64 of the two parts, one after the other. For less than 1 KiB, a copy and hash64 are faster. */
uint64_t hash64_joined(const void *front, size_t front_size, const void *rest, size_t rest_size);

/* hash64 of two and of three words. These need not look at a size. */
uint64_t hash64_of_two(uint64_t first, uint64_t second);
uint64_t hash64_of_three(uint64_t first, uint64_t second, uint64_t third);

/* XXH3, 128 bits, with a seed. */
struct hash128 hash128(const void *data, size_t size, uint64_t seed);

enum { HASH128_TEXT_BYTES = 33 /* with its zero */ };

/* Writes the hash as 32 hexadecimal digits. */
void hash128_text(struct hash128 hash, char text[HASH128_TEXT_BYTES]);

/* XXH3 over bytes that come in parts. */
struct hasher;

struct hasher *hasher_new(uint64_t seed);
void hasher_free(struct hasher *hasher);
/* Starts a new hash. */
void hasher_reset(struct hasher *hasher, uint64_t seed);
void hasher_add(struct hasher *hasher, const void *data, size_t size);
/* Returns the hash of all bytes added since the last reset. More bytes may follow. */
uint64_t hasher_sum64(const struct hasher *hasher);
struct hash128 hasher_sum128(const struct hasher *hasher);

#endif
