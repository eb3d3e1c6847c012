/* base/sha256.c - see base/sha256.h. */
#include "base/sha256.h"

#include <string.h>

/* The functions of OpenSSL 1.1. Those of version 3 go through providers, which a machine's settings can take away: then
 * one replica would have no hash where the others have one. */
#define OPENSSL_API_COMPAT 0x10100000L
#include <openssl/sha.h>

void sha256(const void *data, size_t size, uint8_t hash[SHA256_BYTES])
{
    SHA256_CTX context;
    (void)SHA256_Init(&context);
    (void)SHA256_Update(&context, data, size);
    (void)SHA256_Final(hash, &context);
}

/* Hashes the key's block, with `pad` XORed into each byte, and then the data. */
static void hash_keyed(const uint8_t key[SHA256_CBLOCK], uint8_t pad, const void *data, size_t size,
                       uint8_t hash[SHA256_BYTES])
{
    SHA256_CTX context;
    uint8_t block[SHA256_CBLOCK];
    for (size_t i = 0; i < sizeof block; i++)
        block[i] = key[i] ^ pad;
    (void)SHA256_Init(&context);
    (void)SHA256_Update(&context, block, sizeof block);
    (void)SHA256_Update(&context, data, size);
    (void)SHA256_Final(hash, &context);
}

void sha256_hmac(const void *key, size_t key_size, const void *data, size_t size, uint8_t mac[SHA256_BYTES])
{
    uint8_t block[SHA256_CBLOCK] = {0};
    if (key_size > sizeof block)
        sha256(key, key_size, block);
    else if (key_size > 0)
        memcpy(block, key, key_size);
    hash_keyed(block, 0x36, data, size, mac);
    hash_keyed(block, 0x5C, mac, SHA256_BYTES, mac);
}
