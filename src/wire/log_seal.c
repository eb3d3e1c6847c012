/* wire/log_seal.c - see wire/log_seal.h. */
#include "wire/log_seal.h"

#include "wire/pack.h"

void log_seal_pack(const struct log_seal *seal, struct buffer *payload)
{
    pack_u64(payload, seal->index);
    pack_u64(payload, seal->digest.hi);
    pack_u64(payload, seal->digest.lo);
    pack_u64(payload, seal->fingerprint);
}

bool log_seal_read(const struct entry *entry, struct log_seal *seal)
{
    struct pack_reader reader = pack_reader_make(entry->payload);
    struct log_seal found;
    if (entry->kind != ENTRY_NOOP || pack_read_u64(&reader, &found.index) != STATUS_OK ||
        pack_read_u64(&reader, &found.digest.hi) != STATUS_OK ||
        pack_read_u64(&reader, &found.digest.lo) != STATUS_OK ||
        pack_read_u64(&reader, &found.fingerprint) != STATUS_OK || found.index >= entry->index)
        return false;
    *seal = found;
    return true;
}

bool log_seal_matches(const struct log_seal *seal, struct hash128 digest)
{
    return seal->digest.hi == digest.hi && seal->digest.lo == digest.lo;
}
