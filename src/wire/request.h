/* wire/request.h - MessagePack-RPC: requests of clients, and the answers.
 *
 *     [0, id, "mount.command", [args]]            -> [1, id, error, result]
 *     [0, id, "mount.command", [args], {options}] -> [1, id, error, result, index]
 *     [2, "mount.command", [args]]                -> a notification: runs, and gets no answer
 *
 * The fifth element is optional. With it, the answer has a fifth element too: the index of the entry, or of the state
 * that was read. lua/help/protocol.md lists the options, and struct request holds them. An unknown option is refused
 * with BAD_REQUEST, never ignored. `error` is nil or the map {code, message, data, definite, index}. Names that begin
 * with "tidelock." belong to the host.
 */
#ifndef WIRE_REQUEST_H
#define WIRE_REQUEST_H

#include "base/slice.h"
#include "base/status.h"
#include "wire/error.h"
#include "wire/pack.h"
#include "wire/traceparent.h"
#include "wire/user.h"

enum {
    REQUEST_BYTES_MAX = 2 * 1024 * 1024, /* a whole request: the limit on arguments and room for names */
    /* a request tidelock.deploy: the largest bundle, and room for names */
    REQUEST_DEPLOY_BYTES_MAX = 9 * 1024 * 1024,
    REQUEST_ARGS_MAX = 1024 * 1024 + 4096,
    REQUEST_DEPLOY_ARGS_MAX = 8 * 1024 * 1024 + 64 * 1024, /* a bundle, and what is said of it */
    REQUEST_NAME_MAX = 256,
    REQUEST_SESSION_MAX = 64,
    REQUEST_USER_MAX = 64,     /* the name of a token */
    REQUEST_ODD_ID_MAX = 64,   /* longest invalid id, in bytes, that an answer can repeat */
    REQUEST_TIMEOUT_MS = 5000, /* default for requests without timeout_ms */
    REQUEST_TIMEOUT_MS_MAX = 600 * 1000
};

enum request_read { READ_LINEARIZABLE, READ_LEASE, READ_STALE };

/* The rights of a client without token or key, while the cluster has no row "anonymous". */
enum request_anonymous {
    REQUEST_NOT_ANONYMOUS,   /* it has shown one of them, or the request is the node's own */
    REQUEST_ANONYMOUS_OPEN,  /* everything */
    REQUEST_ANONYMOUS_CLOSED /* nothing */
};

struct request {
    uint64_t id;
    /* Not empty: the request is refused because of its id. These are the packed bytes of the id, borrowed. The answer
     * repeats them in place of the id. */
    struct slice odd_id;
    bool notification; /* gets no answer; id is 0 */
    struct slice name; /* borrowed */
    struct slice args; /* one MessagePack array; its depth and counts are checked */
    uint32_t args_count;
    uint32_t timeout_ms;
    enum request_read read;
    enum request_anonymous anonymous;
    bool has_options; /* the answer includes the index */
    bool forward;     /* default true */
    bool query_only;
    bool dry_run;
    bool by_name;         /* the last argument is a map of arguments by name */
    bool live_sync;       /* the answer waits for the client's live queries (node/live_sync.h) */
    bool proven;          /* the client holds the cluster's key */
    bool proxied;         /* it came by HTTP, with a field that proxies add */
    bool webhook;         /* it came to the address of a webhook (net/http/route.h) */
    bool encrypted;       /* it came by TLS */
    const uint8_t *token; /* borrowed: the SHA-256 of the token that the client has shown; NULL: none */
    struct slice user; /* borrowed: the name of the client's token, or of an end user (wire/user.h); empty: none */
    struct slice claims;  /* borrowed: the chosen claims of an end user, a canonical MessagePack map; empty: none */
    uint64_t user_mark;   /* tells that token from others that have had its name; 0: not known */
    struct slice session; /* borrowed; empty: the request has no session, and seq and done_below are 0 */
    uint64_t seq;
    uint64_t done_below; /* at most seq */
    /* Tells the node's clients apart: commands of one enter the log in their order. 0: any order will do */
    uint64_t sender;
    uint64_t visitor; /* Identifies the account that pays for an end user (net/client/fair.h); 0: the user does. */
    struct trace_context trace;
    uint64_t forwarder_span; /* The span of the node that forwarded the request, or 0. */
};

/* Returns the option's word: "lease". Static memory. */
const char *request_read_name(enum request_read read);

/* Returns how many bytes of arguments a request of this name may have. */
size_t request_args_max(struct slice name);

/* Decodes the request at the front of `bytes`.
 *
 * `walk` stores how far earlier calls got, so a request in pieces costs no more than a whole one. Call
 * pack_walk_begin(walk, true) before each request. NULL: always start at the beginning.
 *
 * OK: `used` gets the request's size. INCOMPLETE: call again with more bytes. TOO_LARGE; UNSUPPORTED: an argument has a
 * type that tidelock does not accept; INVALID. After these errors, `why` is a static sentence. `answerable` tells
 * whether the request's id is known, so that the error can be answered. `used` is 0 if the request's end is unknown:
 * then the rest of the connection cannot be read. */
enum status request_decode(struct slice bytes, struct pack_walk *walk, struct request *request, size_t *used,
                           const char **why, bool *answerable) MUST_USE;

/* Reads a map of options, for protocols that have them elsewhere. Returns NULL, or a static sentence that says which is
 * wrong. */
const char *request_read_options(struct slice options, struct request *request);

/* Appends the ticket of the entry that this request becomes (wire/entry.h); nothing if it has neither session nor
 * user. */
void request_pack_ticket(const struct request *request, struct buffer *out);

/* Appends `ticket`, which request_pack_ticket wrote, with `context` as its fifth element. */
void request_pack_traced_ticket(struct slice ticket, const struct trace_context *context, struct buffer *out);

/* Reads the claims of a ticket of this user. Returns false if they are no map within the bounds, or if the user is no end user. */
bool request_read_claims(struct pack_reader *reader, struct slice user, struct slice *claims);

/* Reads a ticket into the session, the user, the claims and the trace of `request`. Returns false if it is something else. */
bool request_read_ticket(struct slice ticket, struct request *request);

/* Appends an answer. `value` is one canonical MessagePack value. */
void response_ok(struct buffer *out, const struct request *request, struct slice value, uint64_t index);

/* Appends an error answer. `error` is a map {code, message[, data]}; the answer adds definite and index. */
void response_error(struct buffer *out, const struct request *request, struct slice error, bool definite,
                    uint64_t index);

#endif
