/* wire/message.h - messages between nodes: frames on a peer link.
 *
 * A link begins with the byte C1, then frames, little-endian:
 *
 *      0 u32 bytes in all (this header, body, records)     4 u32 crc32c of header from byte 8 and body
 *      8 u8 type   9 u8 flags 0   10 u16 0   12 u32 body bytes   16 body   then records (wire/entry.h), if any
 *
 * A frame with an index, term, round, time or count above RAFT_NUMBER_MAX is invalid, and closes its link. Only the
 * sender's wall clock may have any value (replica/shared/clock.c).
 *
 * Records have their own crc. Bodies are MessagePack lists. A newer version may add fields at the end, and an older
 * node skips them. A link carries messages one way, from the node that dialled it; answers other than echoes come on the link that the
 * other node dialled. The first frame each way is HELLO. A node that refuses the link sends the reason in GOODBYE and
 * closes. A node that sends a snapshot dials a second link to the same node, a bulk link. It carries only HELLO, ALIVE and
 * SNAPSHOT_PIECE, so that other messages do not wait behind a large file.
 */
#ifndef WIRE_MESSAGE_H
#define WIRE_MESSAGE_H

#include "base/checksum.h"
#include "base/slice.h"
#include "base/status.h"
#include "raft/types.h"
#include "wire/fetch.h"
#include "wire/lives.h"

enum {
    MESSAGE_MARK = 0xC1,
    MESSAGE_HEADER_BYTES = 16,
    MESSAGE_BYTES_MAX = 32 * 1024 * 1024,            /* a frame: room for one largest record */
    MESSAGE_BODY_MAX = 9 * 1024 * 1024,              /* a body: room for the largest answer */
    MESSAGE_VALUE_MAX = MESSAGE_BODY_MAX - 64 * 1024 /* a value in a body, with room for the other fields */
};

enum message_type {
    MESSAGE_HELLO = 1,
    MESSAGE_GOODBYE = 2,        /* text: why the link ends; the other side logs it */
    MESSAGE_RAFT = 3,           /* struct raft_message, with records for APPEND_ENTRIES */
    MESSAGE_FORWARD = 4,        /* a follower passes a client's request to the leader */
    MESSAGE_FORWARDED = 5,      /* the answer to FORWARD */
    MESSAGE_SNAPSHOT_PULL = 6,  /* a follower asks for the next bytes of a snapshot, and reports how much it has */
    MESSAGE_SNAPSHOT_PIECE = 7, /* bytes of a snapshot's file, on a bulk link */
    /* a node whose state differs from the majority's asks another node for sums over its rows */
    MESSAGE_COMPARE = 8,
    MESSAGE_COMPARED = 9, /* the answer to COMPARE */
    /* a parked node asks the leader for a snapshot of its state; with a file: the leader's offer */
    MESSAGE_REBUILD = 10,
    MESSAGE_READ = 11,    /* a follower asks the leader for the index at which a query may be answered */
    MESSAGE_READ_AT = 12, /* the answer to READ */
    MESSAGE_FETCH = 13,   /* a node with a damaged log asks for entries; or the answer, with records */
    MESSAGE_ALIVE = 14    /* a sign of life, or a question for one */
};

/* How far the formation of a cluster has come at the sender (replica/shared/formation.h). */
enum formation_state { FORMATION_NEW = 0, FORMATION_PINNED = 1, FORMATION_FORMED = 2 };

struct message_hello {
    uint32_t protocol_min;
    uint32_t protocol_max;
    uint64_t cluster_id; /* 0: not formed yet */
    node_id from;
    node_id to;
    uint64_t incarnation;   /* of the sender: random, made once with its data directory */
    uint8_t formation;      /* enum formation_state */
    uint64_t line_hash;     /* hash of the --cluster line as parsed; 0 when formed */
    uint64_t code_hash;     /* hash of all bundles given at formation; 0 when formed */
    uint64_t set_hash;      /* hash of the pinned set; 0 when FORMATION_NEW */
    struct slice address;   /* where the sender listens */
    bool bulk;              /* a link only for pieces of snapshots */
    uint64_t restored;      /* hash of the snapshot with which the cluster begins; 0: none, or already formed */
    uint64_t configuration; /* id of the configuration in force at the sender; 0: none yet */
    raft_term term;         /* the sender's current term; 0: none yet */
    struct lives lives;     /* the last starts of the sender's directory */
    uint64_t wall_ms;       /* the sender's wall clock */
    /* An entry that the sender knows to be committed, with its chain; if possible, one that the receiver also has. 0: none. */
    raft_index committed;
    uint64_t committed_chain;
    node_id leader; /* the leader that the sender follows, perhaps itself; 0: none */
    uint64_t build; /* the sender's fingerprint: LuaJIT, sandbox and number format */
    /* The runtime number of the sender's state, and the newest that the sender supports (script/language/runtime.h).
     * Of a version before 0.10.0, all fields but the protocols, cluster_id, `from` and `to` are 0. */
    uint64_t runtime, runtime_newest;
    bool ending; /* the sender is shutting down, and will not lead */
    /* The sender has answered all requests that the receiver forwarded to it, on this link or an older one. It accepts
     * no more. */
    bool ended;
    uint64_t lua_bytes;    /* as in the sender's identity (storage/identity.h) */
    uint64_t state_bytes;  /* the sender's memory for the state; 0: no limit */
    bool repairs;          /* the sender is repairing its log and makes progress, so elections wait for it */
    bool has_labels;       /* the sender was started with a zone or tags */
    uint64_t runtime_hold; /* the sender's option --runtime; 0: none */
    bool echoes;           /* the sender has deadlines for its links; if both sides do, the acceptor echoes */
};

enum alive_kind {
    ALIVE_ASK,     /* the dialler asks for an echo */
    ALIVE_ECHO,    /* the acceptor has read from this connection (replica/links/deadlines.c) */
    ALIVE_RECEIPT, /* a follower is receiving a large frame from its leader (replica/links/slow_frames.c) */
    ALIVE_DECLINE  /* a follower will not take over (replica/members/leadership_transfer.c) */
};

struct message_alive {
    enum alive_kind kind;
    uint64_t number; /* in a receipt: the follower's term; in a decline: the transfer */
};

/* State digests to compare, sent with AppendEntries and its answer (replica/state/digest_agreement.c). If all fields
 * are 0, nothing is sent. */
struct message_digests {
    /* from a leader: the index at which it asks for digests; from a follower: where it wants an agreement */
    raft_index asked;
    raft_index index; /* the index of `digest`: from a leader, the majority's digest; from a follower, its own */
    struct hash128 digest;
    /* From a leader: at `index` no digest can reach a majority any more. From a follower: it is parked. */
    bool none;
};

/* A follower's word about its disk, in each answer to AppendEntries. */
struct message_disk {
    raft_index snapshot; /* of the file that it could send if it led; 0: none */
    bool full;           /* it has no room for new entries */
    bool hung;           /* a write has been pending for too long (replica/shared/health.h) */
    bool slow;           /* its recent writes were slow (likewise) */
};

/* Identifies a snapshot's file. Two files are the same if `hash` and `head_hash` are equal. */
struct message_snapshot {
    raft_index index; /* 0: none */
    raft_term term;
    uint64_t bytes;
    struct hash128 hash; /* of the whole file (storage/snapshot/snapshot_file.h) */
    uint64_t head_hash;  /* XXH3-64 of the file's head: a receiver that restarted knows only this */
};

struct message_pull {
    raft_index index;
    struct hash128 hash;
    uint64_t offset; /* bytes that the follower has, and so where to continue; the whole size: it reads the file */
    uint64_t progress; /* grows while the follower makes progress, also while it reads the file */
    bool again;        /* the bytes sent from `offset` on were lost */
    bool bad;          /* the follower has the whole file, and it is damaged: the sender must check its own copy */
    bool borrows;      /* the file was offered in FETCH, so its owner need not lead */
};

struct message_piece {
    raft_index index;
    struct hash128 hash;
    uint64_t offset;
    uint32_t crc; /* CRC32C of the bytes */
};

/* Both nodes must compare their states at the same index. So the first question has no rows, only `at_least`, the first
 * index at which the other node may freeze its state. Its answer names the index that it chose, and both nodes compare
 * there (replica/state/divergence.c). */
struct message_compare {
    uint64_t number; /* of the comparison, chosen by the node that asks */
    raft_index at_least;
    bool end;        /* ends the comparison */
    struct slice lo; /* rows with lo <= key < hi */
    struct slice hi;
};

struct message_compared {
    uint64_t number;
    raft_index index;  /* at which the state is frozen; 0: the node cannot compare at the moment */
    struct slice told; /* nil, or the sums over the rows (machine/snapshot/compare.h) */
};

enum rebuild_word {
    REBUILD_SNAPSHOT, /* a parked node asks for a snapshot, or gets an offer */
    REBUILD_MAY_I,    /* a healthy node asks whether it may park for a rebuild */
    REBUILD_YES,
    REBUILD_NO
};

struct message_rebuild {
    /* The snapshot must include this index; 0: the sender needs no snapshot any more. In REBUILD_YES: the last index
     * that it may include; 0: any. */
    raft_index need;
    struct message_snapshot file; /* the file that is offered; index 0: this is a question */
    enum rebuild_word word;
    bool lost; /* in a question: the sender has no state at all */
};

struct message_read {
    uint64_t id;      /* chosen by the node that asks; it grows */
    raft_index index; /* in an answer: the read index; 0: this node does not lead */
    uint64_t now_ms;  /* cluster time at the leader */
    bool lease;       /* in a question: a lease is enough */
};

enum forward_flags {
    FORWARD_QUERY_ONLY = 1, /* refuse commands */
    FORWARD_BATCH = 2,
    FORWARD_DRY_RUN = 4,  /* run the command, then undo it */
    FORWARD_LEASE = 8,    /* a lease is enough for the query */
    FORWARD_BY_NAME = 16, /* the only argument is a map of all by name */
    /* enum request_anonymous (wire/request.h). */
    FORWARD_ANONYMOUS_OPEN = 32,
    FORWARD_ANONYMOUS_CLOSED = 64
};

struct message_forward {
    uint64_t id;         /* chosen by the sender; FORWARDED repeats it */
    uint32_t timeout_ms; /* how long the client still waits */
    uint32_t flags;
    struct slice name; /* "mount.command"; empty for a batch */
    struct slice args; /* one MessagePack value: the list of arguments, or the list of a batch */
    /* The list [session, seq, done_below] of a command with a session, as the entry stores it; empty: no session. */
    struct slice ticket;
    uint64_t user_mark; /* as in struct request; it needs a ticket. */
    /* The sender's span of a sampled request, or 0. It needs a ticket with a traceparent. */
    uint64_t span;
};

struct message_forwarded {
    uint64_t id;
    bool ok;
    bool definite;      /* for an error: the command certainly had no effect */
    uint64_t index;     /* index of the entry, or of the state that was read */
    struct slice value; /* ok: the MessagePack value; else the error map {code, message, data} */
    uint32_t cost;      /* the instructions of an end user's call; sent only if not 0 */
};

struct message {
    enum message_type type;
    union {
        struct message_hello hello;
        struct {
            struct slice text;
            /* the receiver must shut down: it was removed, or its directory is new or an older copy */
            bool end;
            raft_index removed; /* id of a committed configuration without the receiver; 0: another reason */
            bool starting;      /* the sender is reading its files, and elections wait for it */
        } goodbye;
        struct raft_message raft;
        struct message_forward forward;
        struct message_forwarded forwarded;
        struct message_pull pull;
        struct message_piece piece;
        struct message_compare compare;
        struct message_compared compared;
        struct message_rebuild rebuild;
        struct message_read read;
        struct message_fetch fetch;
        struct message_alive alive;
    };
    uint64_t wall_ms; /* in a RAFT message: the sender's wall clock, for cluster time (replica/shared/clock.c) */
    struct message_digests digests; /* in AppendEntries and its answer */
    /* In AppendEntries: the chain of the entry at prev_log_index; 0: not known. */
    uint64_t prev_chain;
    /* In AppendEntries: no majority has room, so the leader refuses commands. It needs a full follower for these last
     * entries. */
    bool closing;
    struct message_disk disk; /* in the answer to AppendEntries */
    bool is_automatic;        /* in TimeoutNow: no operator has asked for this transfer */
    bool is_optional;         /* in an automatic TimeoutNow: the leader could stay */
    uint64_t transfer;        /* in TimeoutNow: its number; 0: the sender is 0.11.0, which cannot read a decline */
    /* In the answer to AppendEntries: the first entry that the sender has not applied. */
    raft_index applies_next;
    struct message_snapshot snapshot; /* in INSTALL_SNAPSHOT and FETCH: the file that is offered */
    /* In AppendEntries and FETCH: whole records, which the receiver checks. In a piece: its bytes. */
    struct slice records;
};

/* Appends the frame of `message` without its records. The frame's size includes the `records_bytes` bytes of records.
 * The caller must send them right after the frame, so they need no copy. */
void message_encode(struct buffer *out, const struct message *message, size_t records_bytes);

/* Decodes the frame at the front of `bytes`. Everything in `message` is borrowed from `bytes`. OK: `used` gets the
 * frame's size. INCOMPLETE: `used` gets the bytes needed, or 0 if unknown. TOO_LARGE, CORRUPT, INVALID: close the
 * link. */
enum status message_decode(struct slice bytes, struct message *message, size_t *used) MUST_USE;

#endif
