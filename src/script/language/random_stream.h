/* script/language/random_stream.h - the random numbers of ctx.random, ctx.uuid and an unseeded math.random, from RULE_SECRET_RANDOM on.
 *
 * An entry, a part of one or a query has a key: the HMAC of what identifies it, under the cluster's secret
 * (machine/apply/secret.h). Each call inside it has a stream of its own, whose blocks are the SHA-256 of that key and two
 * counters, as in Hash_DRBG (NIST SP 800-90A). So no number tells anything about another. Nothing is computed before the
 * first draw. Private to script/.
 */
#ifndef SCRIPT_LANGUAGE_RANDOM_STREAM_H
#define SCRIPT_LANGUAGE_RANDOM_STREAM_H

#include "base/sha256.h"

struct vm;

struct random_stream {
    uint32_t number; /* among the streams of its key, in the order of their first draws */
    uint64_t drawn;  /* 0: the other fields are not valid yet */
    uint8_t block[SHA256_BYTES];
};

/* Returns the next 64 bits of the call in progress. Its entry must have a secret. */
uint64_t random_stream_draw(struct vm *vm);

#endif
