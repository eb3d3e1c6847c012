/* base/sha256.h - SHA-256, by OpenSSL's libcrypto. */
#ifndef BASE_SHA256_H
#define BASE_SHA256_H

#include <stddef.h>
#include <stdint.h>

enum { SHA256_BYTES = 32 };

/* Writes the hash of `size` bytes at `data`. It cannot fail, whatever the machine's settings of OpenSSL are. */
void sha256(const void *data, size_t size, uint8_t hash[SHA256_BYTES]);

/* Writes the HMAC (RFC 2104) of `size` bytes at `data`. It cannot fail either. */
void sha256_hmac(const void *key, size_t key_size, const void *data, size_t size, uint8_t mac[SHA256_BYTES]);

#endif
