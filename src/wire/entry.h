/* wire/entry.h - the encoding of a log entry: the same bytes in memory, on the network and on disk.
 *
 * A record is little-endian and 8-byte aligned. Zeros pad its end to a multiple of 8:
 *
 *      0 u32 crc32c of the rest     4 u32 bytes in all      8 u64 index      16 u64 term
 *     24 u64 chain                 32 u64 stamp_ms         40 u8 kind, u8 author bytes, u16 0, u32 body bytes
 *     48 the body: the payload, then the author
 *
 * From runtime 3 on, an entry of an audited kind has an author: "token:NAME", "key", "anonymous" or "cluster".
 *
 * chain is the XXH3-64 of the record from byte 8 to its end, while this field holds the previous record's chain (0
 * before entry 1). The crc is computed last. If two logs have the same (index, term, chain), they are equal up to that
 * entry.
 */
#ifndef WIRE_ENTRY_H
#define WIRE_ENTRY_H

#include "base/slice.h"
#include "base/status.h"
#include "raft/types.h"

enum {
    ENTRY_HEADER_BYTES = 48,
    ENTRY_BYTES_MAX = 16 * 1024 * 1024 /* a whole record; the limits on rows, arguments and batches are far lower */
};

/* The payloads are MessagePack values, one after another. A ticket is the list [session, seq, done_below]: with it a
 * command runs exactly once (machine/apply/session.h). A fourth element is the name of the client's token; then the
 * session may be "". From runtime 3 on, a sampled request has its traceparent as a fifth; then the name may be "", too.
 * The name may also be an end user's (wire/user.h), whose claims are a map as a sixth; then the traceparent may be "". */
enum entry_kind {
    ENTRY_NOOP = 1,          /* no payload: the first entry of a leader's term; or a seal (wire/log_seal.h) */
    ENTRY_CONFIGURATION = 2, /* the members from this entry on (wire/members.h); entry 1: the founding members */
    ENTRY_BUNDLE = 3,        /* a module and all that it requires (script/module/bundle.h) */
    ENTRY_COMMAND = 4,       /* text "mount.command", list of raw arguments [, ticket] */
    ENTRY_BATCH = 5,         /* list of [name, args] lists [, ticket]; all or nothing */
    /* list ["open", ttl_ms], ["keep", session] or ["end", session]; then the name of the client's token, if it has one.
     * From runtime 3 on: ["open", ttl_ms, name or "", suffix of the id] (machine/apply/session_id.h) */
    ENTRY_SESSION = 6,
    /* no payload: runs everything that is due at this entry's stamp (machine/apply/due.h) */
    ENTRY_DUE = 7,
    ENTRY_DEPLOY = 8,       /* map {kind, mount, expect, ...}, bundle (machine/code/deploy.h) */
    ENTRY_MIGRATE = 9,      /* text: the mount whose migration continues */
    ENTRY_LIMIT = 10,       /* list [name, value] */
    ENTRY_SKIP = 11,        /* list [index[, part]]: the entry at this index, or one part of a DUE, is refused */
    ENTRY_MEMBERSHIP = 12,  /* list [by, force, expected_id, [change, ...]] (machine/membership/membership.h) */
    ENTRY_OBSERVATION = 13, /* list [leader, [[id, silent_since_ms, lag, caught_up, parked], ...][, id]] */
    /* numbers: the limits runtime [, state_bytes [, call_bytes]] from this entry on; version 0.1.0 parks at it.
     * From runtime 10 on, the bytes of a new secret may follow (machine/apply/secret.h), which no tool may print */
    ENTRY_RUNTIME = 14,
    /* From runtime 3 on, a TOKEN may also be ["issuer", arguments] (machine/apply/issuers.h). */
    ENTRY_TOKEN = 15, /* list [name, hash, roles, ends_ms], or [name]: it is revoked (machine/apply/tokens.h) */
    ENTRY_TIME = 16,  /* no payload: cluster time becomes this stamp, even if that is earlier. From runtime 3 on */
    ENTRY_IMPORT =
        17, /* list [target, calls, before, after, rows] [, ticket] (machine/apply/import.h). From runtime 3 on */
    /* list [mount, "retry" or "cancel", id] (machine/apply/failed_timers.h). From runtime 5 on */
    ENTRY_FAILED_TIMER = 18,
    /* list [mount, "run" or "cancel", id] (machine/apply/pending_timers.h). From runtime 7 on */
    ENTRY_PENDING_TIMER = 19,
    ENTRY_KINDS
};

/* A decoded entry; its payload is borrowed from the record. */
struct entry {
    raft_index index;
    raft_term term;
    uint64_t chain;
    uint64_t stamp_ms; /* cluster time that the leader gave it */
    uint8_t kind;
    uint32_t size; /* bytes of the whole record */
    struct slice payload;
    struct slice author; /* empty: none */
};

/* True for the kinds whose changes the audit trail records (machine/apply/audit.h). */
static inline bool entry_is_audited(uint8_t kind)
{
    return kind == ENTRY_DEPLOY || kind == ENTRY_LIMIT || kind == ENTRY_SKIP || kind == ENTRY_MEMBERSHIP ||
           kind == ENTRY_TOKEN || kind == ENTRY_TIME;
}

/* Returns the bytes of a record with a body of this size, padding included. */
inline size_t entry_size(size_t payload_bytes)
{
    return (ENTRY_HEADER_BYTES + payload_bytes + 7) & ~(size_t)7;
}

/* Appends the record. Ignores entry->size and entry->chain, and sets them. */
void entry_encode(struct buffer *out, struct entry *entry, uint64_t previous_chain);

/* Decodes the record at the front of `bytes`. OK. INCOMPLETE. CORRUPT: wrong crc, size or padding. INVALID: the record
 * is whole, but its index, term or stamp is above RAFT_NUMBER_MAX. */
enum status entry_decode(struct slice bytes, struct entry *entry) MUST_USE;

/* Works like entry_decode, but skips the crc: for records that this process has already checked. Inline, because most
 * callers pass over many records and want one or two fields. */
MUST_USE inline enum status entry_peek(struct slice bytes, struct entry *entry)
{
    uint32_t size;
    uint32_t payload;
    if (bytes.size < ENTRY_HEADER_BYTES)
        return STATUS_INCOMPLETE;
    const uint8_t *at = bytes.data;
    memcpy(&size, at + 4, 4);
    memcpy(&payload, at + 44, 4);
    if (size > ENTRY_BYTES_MAX || payload > ENTRY_BYTES_MAX || size != entry_size(payload) || at[41] > payload)
        return STATUS_CORRUPT;
    if (bytes.size < size)
        return STATUS_INCOMPLETE;
    memcpy(&entry->index, at + 8, 8);
    memcpy(&entry->term, at + 16, 8);
    memcpy(&entry->chain, at + 24, 8);
    memcpy(&entry->stamp_ms, at + 32, 8);
    entry->kind = at[40];
    entry->size = size;
    entry->payload = slice_make(at + ENTRY_HEADER_BYTES, payload - at[41]);
    entry->author = slice_make(entry->payload.data + entry->payload.size, at[41]);
    return STATUS_OK;
}

/* Returns the chain that `record` must have after `previous_chain`. If it differs from entry->chain, the record is not
 * the successor. */
uint64_t entry_chain(struct slice record, uint64_t previous_chain);

/* Records that follow each other, as far as they were checked. */
struct entry_run {
    raft_index last;
    uint64_t chain; /* of that entry, if `chained` */
    bool chained;
    size_t bytes;         /* of the records that the last call has passed */
    struct buffer *skips; /* gets the payloads of entries SKIP; may be NULL */
};

/* Passes the records up to the entry `upto`, and checks crc, index and chain of each. False: the one after run->last
 * is damaged, or is not its successor. */
bool entry_follow(struct entry_run *run, struct slice records, raft_index upto);

/* Returns a word for the kind: "command"; "unknown" for other numbers. Static memory. */
const char *entry_kind_name(uint8_t kind);

#endif
