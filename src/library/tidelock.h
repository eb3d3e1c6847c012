/* library/tidelock.h - libtidelock: a tidelock node inside your own program. `tidelock help embedding` is the introduction.
 *
 * A program that was compiled with this header also runs with later versions of the library (tidelock help compatibility).
 *
 * A node runs on threads of its own, and a process may run several nodes. The program's requests have the rights of the
 * holder of the cluster's key. The library handles no signals and writes nothing to stderr, with one exception: a broken
 * invariant or a failed allocation prints a line and aborts the process. The only setting of the process that it changes is
 * OpenSSL's cleanup at exit, which it declines if it can. The program may exit while nodes are open. The exit itself
 * causes no call of `log`, `disk` or `dial`, and ends `log` before it destroys objects that are older than the first open.
 * An exit handler or static destructor that uses a node resumes `log`. A busy node calls `disk` and `dial` throughout.
 *
 * Every function may be called from any thread, and from a callback. No function keeps a pointer to a string or to
 * options after it has returned. Zero or NULL selects the default of an option.
 *
 * A forked child keeps no lock, port or connection of a node. There, an inherited handle accepts no request, tidelock_poll
 * returns -1, and tidelock_close does nothing.
 *
 * A C++ exception may leave a callback that tidelock_poll or tidelock_close runs, but no other callback. The handle then stays
 * valid, and must be closed again if it was closing.
 */
#ifndef LIBRARY_TIDELOCK_H
#define LIBRARY_TIDELOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct tidelock;
struct tidelock_disk;

/* Returns the library's version, such as "0.12.0". */
const char *tidelock_version(void);

/* --- opening and closing -------------------------------------------------------------------------------------- */

/* Why a node did not start, or has stopped. The numbers are the exit codes of `tidelock start`. */
enum tidelock_code {
    TIDELOCK_OK = 0,     /* the program stopped the node */
    TIDELOCK_FAILED = 1, /* the disk or the system failed */
    TIDELOCK_USAGE = 2,  /* an option is not valid */
    TIDELOCK_LATER = 75, /* the port or the data directory is in use */
    TIDELOCK_CONFIG = 78 /* the options, the services, the data directory and the cluster do not agree */
};

struct tidelock_error {
    int code;           /* an enum tidelock_code */
    char message[2048]; /* what is wrong, and what to do. It may name an option by its flag in `tidelock start`. */
};

enum tidelock_log_level {
    TIDELOCK_LOG_ERROR = 1,
    TIDELOCK_LOG_WARN,
    TIDELOCK_LOG_INFO,
    TIDELOCK_LOG_DEBUG,
    TIDELOCK_LOG_TRACE,
};

struct tidelock_service {
    const char *mount;  /* default: the module's own name */
    const char *path;   /* the Lua file; the files that it requires are read from beside it */
    const char *source; /* the content of that file, which then need not exist; `path` defaults to "service.lua" */
};

/* A node's place in its cluster, for the option on_change. */
struct tidelock_state {
    const char *role; /* "leader", "follower", "candidate", or another role of `tidelock help status` */
    uint64_t leader;  /* 0: this node knows none */
    uint64_t term;
    /* A service of the options does not run, because the log has other code or it does not compile; see tidelock_deploy. It
     * may also be set while the node catches up. Once both agree, it stays false. */
    bool service_differs;
};

struct tidelock_options {
    size_t size;      /* sizeof(struct tidelock_options) */
    const char *data; /* the data directory, which is created if its parent exists */
    uint64_t id;      /* this node; default 1 */

    /* The first start of every node needs the same members and services. Later starts find the code in the log;
     * tidelock_deploy changes it. */
    const char *cluster;                     /* "1=HOST:PORT,2=HOST:PORT,..."; default: this node alone */
    const char *service;                     /* the path of a Lua file */
    const struct tidelock_service *services; /* further services; also a snapshot format or a membership policy */
    size_t services_count;

    const char *listen;    /* HOST:PORT; default: this node's address in `cluster`, and without `cluster` no port */
    const char *advertise; /* the address at which the others reach `listen`, if it differs */

    /* As the flags of the same names; see `tidelock help security`. A node with `listen` or `dial` needs `key`, `tls_ca`,
     * `insecure`, or "trust-local" in `settings`. */
    const char *key, *tls_cert, *tls_key, *tls_ca;
    bool allow_plain, insecure;

    uint32_t heartbeat_ms; /* default: a tenth of election_ms */
    uint32_t election_ms;  /* default 1000 */
    uint64_t memory_bytes; /* what the node sizes its buffers for; default: the memory of the process */

    void *context; /* the first argument of the functions below */

    /* Runs once, in tidelock_poll or tidelock_close, when the node has stopped and all requests have had their last
     * callback. A failure that shows only while the node reads its files also arrives here. */
    void (*on_stop)(void *context, const struct tidelock_error *reason);

    /* Receives the node's log; NULL discards it. It runs on the node's threads, possibly on several at once, and must
     * neither block nor call this library. `line` has no newline. */
    void (*log)(void *context, int level, const char *line);
    int log_level; /* an enum tidelock_log_level; default TIDELOCK_LOG_INFO */

    /* Replaces the data directory; `data` is then only a name for the log, and may be NULL. Keys and services that are given
     * by path are still read from the file system. */
    const struct tidelock_disk *disk;

    /* Replaces TCP for connections to other members; see tidelock_accept. Addresses keep the form NAME:NUMBER, but the node
     * does not resolve them, and it has no port unless `listen` is set. Returns a stream socket, connected or connecting,
     * which the node closes; or a negative errno value, and the node tries again later. -ECONNREFUSED says that the member
     * does not run, which speeds up an election. It runs on the node's loop, even before tidelock_open has returned. It
     * must not block, and of this library it may call only tidelock_accept. */
    int (*dial)(void *context, uint64_t id, const char *address);

    const char *trace; /* the file for the spans of sampled requests; see `tidelock help monitoring` */

    /* As the flags of the same names, with commas between several values: "db.example,db" and "https://shop.example". */
    const char *http_host, *http_origin;

    /* The path of a tidelock binary of this version, which the request tidelock.why runs as a child process. Without it,
     * that request is refused, and the library never starts a process. */
    const char *binary;

    /* Any options of `tidelock help configuration`, as "NAME=VALUE" or a flag's "NAME", and then NULL:
     * {"zone=a", "snapshot-every=1h", "snapshot-zstd", NULL}. They override the fields above, or add to a list. */
    const char *const *settings;

    /* "ADDRESS,...": members of a running cluster, which this node asks for admission after tidelock_open has returned. on_stop
     * gets a refusal, and also a failure to open the port. `dial` gets the id 0, unless an address is written "ID=ADDRESS".
     * With `cluster`, a new node joins only if one of them says that the cluster has formed, and waits for tidelock_init otherwise. */
    const char *join;

    /* Runs in tidelock_poll or tidelock_close once the node has a role, and after each change of the state. It gets only the
     * latest state, which may be out of date already, so it is no lock. `state` is valid until it returns. */
    void (*on_change)(void *context, const struct tidelock_state *state);

    /* For tidelock_restore, as the flags of `tidelock restore`. A backup with tokens, logins or guests needs one of the first two. */
    bool keep_tokens, drop_tokens, keep_ids;
};

/* A function for the option `log`, which writes each line to stderr. */
void tidelock_log_stderr(void *context, int level, const char *line);

/* Starts a node, and returns without waiting for an election. Returns NULL after filling `error`, which may be NULL. */
struct tidelock *tidelock_open(const struct tidelock_options *options, struct tidelock_error *error);

/* Asks the node to stop, and returns at once. New requests are not accepted. The node first runs on until all accepted calls
 * and queries have had their callbacks, for at most 5 seconds. The handle stays valid, so this is how to end other threads
 * that use it before tidelock_close. */
void tidelock_stop(struct tidelock *node);

/* Stops the node, waits for its threads, runs all remaining callbacks and frees the handle. NULL does nothing.
 *
 * Other threads may use the handle until on_stop returns, but not later, so on_stop may be where the program joins them. In
 * a callback, this function only stops the node: the outermost tidelock_poll does the rest, and returns -1. */
void tidelock_close(struct tidelock *node);

/* --- requests ------------------------------------------------------------------------------------------------- */

enum tidelock_read { TIDELOCK_LINEARIZABLE, TIDELOCK_LEASE, TIDELOCK_STALE }; /* see `tidelock help consistency` */

struct tidelock_request_options {
    size_t size;         /* sizeof(struct tidelock_request_options) */
    uint32_t timeout_ms; /* default 5000, at most 600000; it includes the node's start and an election */
    int read;            /* an enum tidelock_read */

    bool msgpack;     /* the arguments and the answers are MessagePack, not JSON */
    size_t args_size; /* required for MessagePack; JSON ends at its zero byte by default */

    /* Run a command exactly once, however often it is sent; see `tidelock help sessions`. */
    const char *session;
    uint64_t seq, done_below;

    const char *from;   /* streams: resume after the answer that had this `position`. If a live query's result is
                           still that one, the first answer has the same position, and the value null. */
    const char *prefix; /* watches: only events whose keys begin with this string */

    const char *traceparent; /* a W3C trace context, which the nodes' spans continue */

    const char *const *drop; /* deploys: the maps whose rows may be deleted, like --drop; NULL ends the list */
    bool accept_misfits;     /* deploys: keep stored rows that do not fit the new schemas, like --accept misfits */
};

/* An answer and its strings are valid until the callback returns. */
struct tidelock_answer {
    uint64_t id;      /* of the request */
    const char *code; /* NULL on success; else a code of `tidelock help errors` or of the service, or CANCELLED */
    const char *message;  /* of the error; NULL on success */
    const char *value;    /* the result, or the error's data, or null; never NULL, and followed by a zero byte */
    size_t size;          /* of `value` */
    uint64_t index;       /* of the log entry, or of the state that was read; 0: none */
    const char *position; /* streams: the id of this result or event; else NULL */
    bool definite;    /* errors: the request had no effect. If false, a command may have run, or may still run. */
    bool last;        /* no further callback follows for this request */
    uint32_t command; /* errors of tidelock.batch: the command that was refused, counted from 1; else 0 */
    bool unchanged;   /* a live query that resumes: the result at `from` still holds, and `value` is null */
};

typedef void (*tidelock_callback)(void *context, const struct tidelock_answer *answer);

enum {
    TIDELOCK_REQUESTS_MAX = 65536,              /* requests that have not had their last callback */
    TIDELOCK_QUEUE_BYTES_MAX = 16 * 1024 * 1024 /* of requests that the node has not read yet */
};

/* The next four functions never block. Each returns the id of the request, which then gets exactly one callback with
 * `last` set, even if its arguments are invalid or the node stops. They return 0, and never call back, if one of the two
 * limits above is reached (poll, then try again), or if the node is stopping or has stopped.
 *
 * `name` is "MOUNT.NAME", or a built-in request such as "tidelock.status" (`tidelock help protocol`). `args` is a list,
 * such as "[\"a\", 1]". `args`, `options` and `callback` may be NULL. Any member accepts requests, not only the leader.
 * Requests made in a callback may not be sent until tidelock_poll returns or waits. */

/* Runs a command or a query. */
uint64_t tidelock_call(struct tidelock *node, const char *name, const char *args,
                       const struct tidelock_request_options *options, tidelock_callback callback, void *context);

/* Runs a query, and refuses a command. */
uint64_t tidelock_query(struct tidelock *node, const char *name, const char *args,
                        const struct tidelock_request_options *options, tidelock_callback callback, void *context);

/* Starts a stream with a query's result, now and after each change. An error of the query itself does not end the
 * stream. The last callback of a stream always has an error code. */
uint64_t tidelock_live(struct tidelock *node, const char *name, const char *args,
                       const struct tidelock_request_options *options, tidelock_callback callback, void *context);

/* Starts a stream of a service's events; `topic` NULL means all topics. The first value is null, and says that the watch
 * has begun. Each further one is [topic, key, data]. */
uint64_t tidelock_watch(struct tidelock *node, const char *mount, const char *topic,
                        const struct tidelock_request_options *options, tidelock_callback callback, void *context);

/* Ends a stream: the next callback that begins for it is the last, with the code CANCELLED. Returns false, and does
 * nothing, if `id` is not an open stream. */
bool tidelock_cancel(struct tidelock *node, uint64_t id);

/* --- founding, code and backups ------------------------------------------------------------------------------- */

/* The next three functions return an id, and call back once, like tidelock_call. Of `options` they use `timeout_ms`, for each of
 * their requests, and `msgpack`. */

/* Founds the cluster, as `tidelock init` does. A node with `listen` or `dial` whose directory is empty waits for this call on one of
 * the nodes of `cluster`. Call it only when an operator says that the cluster is new, because an unmounted volume is empty too. It
 * succeeds when the cluster takes writes, also if it had formed before. The code is CONFLICT if a member of a cluster has dialled this
 * node. The timeout is a minute by default. */
uint64_t tidelock_init(struct tidelock *node, const struct tidelock_request_options *options,
                       tidelock_callback callback, void *context);

/* Replaces the code of a mount, or adds a mount; it also takes a snapshot format or a membership policy. It reads and compiles the
 * files before it returns. Deploying the same code again changes nothing, so it is safe to repeat. It fails with CONFLICT if it
 * would delete rows or leave misfits, unless the options `drop` and `accept_misfits` allow that. The value has `mount`,
 * `version`, `unchanged` and `migrating`. If the last is true, the migration may still fail; see tidelock.code. Otherwise it
 * has `removed` and `misfits`, as tidelock.code does, if this code has deleted maps with rows or found rows that do not fit their
 * schema. Both are missing if the node stops or loses its leader right after the deploy; a repetition then has them. */
uint64_t tidelock_deploy(struct tidelock *node, const struct tidelock_service *service,
                         const struct tidelock_request_options *options, tidelock_callback callback, void *context);

/* Takes a snapshot, and copies it to a new file: `name` on `disk`, or the path `name` if `disk` is NULL. The file gets that name
 * only when it is verified and durable. tidelock_poll does the writing. `disk` must not be a node's, and its context must stay
 * valid until the callback. The timeout is 10 minutes by default. The value has `bytes`, `index`, `node` and `term`. If the
 * file cannot be written, the code is EXISTS or FAILED. */
uint64_t tidelock_backup(struct tidelock *node, const struct tidelock_disk *disk, const char *name,
                         const struct tidelock_request_options *options, tidelock_callback callback, void *context);

/* Verifies the backup that `disk` and `name` identify as above, and writes it to the empty `disk` or `data` of `options`. Do that
 * for each node of a new cluster, and then open them with `cluster`. Its tasks are held, and its ids advance;
 * see `tidelock help backups`. It blocks. Returns false after filling `error`, which may be NULL. */
bool tidelock_restore(const struct tidelock_options *options, const struct tidelock_disk *disk, const char *name,
                      struct tidelock_error *error);

/* --- callbacks ------------------------------------------------------------------------------------------------ */

/* Runs the callbacks that are ready, on the calling thread. If there are none, it first waits up to `timeout_ms` (-1:
 * without limit). Returns their number, or -1 once the node has stopped and only on_stop is left or has run. A signal
 * handler ends the wait. One thread polls at a time: a second one waits for the first, and then returns 0.
 *
 * Unpolled answers take bounded memory, because the node then stops reading requests. If it cannot deliver an answer for 30
 * seconds, the open requests end as LOST. */
int tidelock_poll(struct tidelock *node, int timeout_ms);

/* Returns a descriptor for the program's event loop, which is readable when tidelock_poll(node, 0) should be called.
 * Do not read or close it. It stays the same until tidelock_close. */
int tidelock_fd(struct tidelock *node);

/* --- your own transport --------------------------------------------------------------------------------------- */

/* Gives the node a connected stream socket, as if its port had accepted it: the far end of another member's `dial`, or a
 * client of any protocol. The node closes `fd`, also when it returns false because it has stopped.
 *
 * With `key` or `tls_ca`, the node runs TLS over these streams and checks members and tokens as at a port; with `tls_ca` alone,
 * a member's certificate must have the NAME of its address. Without either, every stream may act as a member or as an
 * administrator, so the transport must admit only trusted parties.
 *
 * A transport delivers each stream's bytes in order, in both directions, and independently of other streams. When one
 * end closes, it closes the other after the remaining bytes. It also closes a stream whose far side has become
 * unreachable, because the node dials again only then.
 *
 * Elections assume that no message outlives a restart of its receiver. So when a node stops, the transport closes its
 * streams, and never passes their bytes to the restarted node. */
bool tidelock_accept(struct tidelock *node, int fd);

/* Tests these rules, except the last, by dialling member 1 at `address`. `serve` must make the transport pass that member's
 * streams to tidelock_accept(node, ...), or stop doing so if `node` is NULL. This `node` supports no other function. Each step
 * may take 5 seconds. Returns false after filling `error`, which may be NULL, with the rule that was broken. */
bool tidelock_transport_check(int (*dial)(void *context, uint64_t id, const char *address),
                              void (*serve)(void *context, struct tidelock *node), void *context,
                              const char *address, struct tidelock_error *error);

/* --- your own disk -------------------------------------------------------------------------------------------- */

/* One flat directory, which only one node uses at a time; the node does not lock it. Names have at most 63 bytes.
 *
 * Errors: the functions return 0 or an errno value. ENOENT means that no file has the name. ENOSPC means that the disk is
 * full. After an error in writing its log or vote, the node stops; it retries other work, such as a snapshot, later.
 *
 * Threads: several of the node's threads call the functions at once, but never with the same handle. The functions may
 * block, and must not call this library. None is called after tidelock_close, or after tidelock_open has failed.
 *
 * Durability: Raft is only safe if a crash keeps whatever `sync` and `sync_directory` have confirmed. Of later writes, a crash
 * may keep any sectors of 512 bytes, but it must not change other bytes. A rename is atomic, even in a crash. A node whose disk
 * has lost confirmed data must not start again under its id; see `tidelock help repair`. */
struct tidelock_disk {
    size_t size;   /* sizeof(struct tidelock_disk); later versions add only optional functions */
    void *context; /* the first argument of all functions; it must stay valid until tidelock_close */

    /* Gives a handle for reading and writing. `create` makes a missing file, and keeps the content of an existing one. All
     * handles of a file see each write at once. A handle stays with its file if that is renamed, replaced or removed. */
    int (*open)(void *context, const char *name, bool create, void **file);
    void (*close)(void *context, void *file);
    /* `got` is less than `size` only at the end of the file, and is 0 beyond it. */
    int (*read)(void *context, void *file, uint64_t offset, void *data, size_t size, size_t *got);
    /* Writes all bytes. The file grows as needed, and a gap reads as zeros. */
    int (*write)(void *context, void *file, uint64_t offset, const void *data, size_t size);
    int (*length)(void *context, void *file, uint64_t *bytes);
    int (*truncate)(void *context, void *file, uint64_t bytes); /* to at most the file's length */
    /* Makes the file's content and length durable, whichever handle has written them. */
    int (*sync)(void *context, void *file);

    /* Replaces any file named `to`. After an error, both names are unchanged. */
    int (*rename)(void *context, const char *from, const char *to);
    int (*remove)(void *context, const char *name);
    /* Calls `each` once for each name, in any order. `each` does not call the disk. */
    int (*list)(void *context, void (*each)(void *argument, const char *name), void *argument);

    /* Optional. Makes all creations, renames and removals durable. NULL: each is durable when it returns. */
    int (*sync_directory)(void *context);
    /* Optional. With it, the node refuses writes before the disk is full. `total` is at least 32 MiB. NULL: no limit. */
    int (*space)(void *context, uint64_t *free, uint64_t *total);
};

/* Tests these rules on an empty disk, and leaves it empty if it passes. `crash` gets the disk's context while no file is open,
 * and must discard all that is not durable; if it is NULL, durability is not tested. Returns false after filling `error`,
 * which may be NULL, with the rule that was broken. */
bool tidelock_disk_check(const struct tidelock_disk *disk, void (*crash)(void *context),
                         struct tidelock_error *error);

#ifdef __cplusplus
}
#endif

#endif
