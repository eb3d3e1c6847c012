/* wire/log_seal.h - a seal: the digest that a majority had after an earlier entry (replica/state/seals.c).
 *
 * A seal is the payload of a NOOP, which versions before 0.4.0 ignore: four MessagePack integers, namely the index, the high
 * and low half of the digest, and the fingerprint. It describes committed entries, so it is true even if its own entry is
 * never committed.
 */
#ifndef WIRE_LOG_SEAL_H
#define WIRE_LOG_SEAL_H

#include "base/checksum.h"
#include "wire/entry.h"

struct log_seal {
    raft_index index; /* 0: there is no seal. */
    struct hash128 digest;
    uint64_t fingerprint; /* Names the dialect of old entries (script/old/dialect.h). */
};

void log_seal_pack(const struct log_seal *seal, struct buffer *payload);

/* Returns false, and leaves *seal unchanged, if the entry is not a seal. */
bool log_seal_read(const struct entry *entry, struct log_seal *seal);

bool log_seal_matches(const struct log_seal *seal, struct hash128 digest);

#endif
