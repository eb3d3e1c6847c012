/* library/tidelock.h - libtidelock: a tidelock node inside your own program. `tidelock help embedding` is the introduction.
 *
 * This interface is unstable in 0.3: the next minor version may change it.
 *
 * A node runs on threads of its own, and a process may run several nodes. The program's requests have the rights of the
 * holder of the cluster's key. The library handles no signals, changes no setting of the process and writes nothing to
 * stderr, with one exception: a broken invariant or a failed allocation prints a line and aborts the process.
 *
 * Every function may be called from any thread, and from a callback. No function keeps a pointer to a string or to
 * options after it has returned. Zero or NULL selects the default of an option. A handle does not survive fork(2).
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

/* Returns the library's version, such as "0.3.0". */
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
};

struct tidelock_service {
    const char *mount;  /* default: the module's own name */
    const char *path;   /* the Lua file; the files that it requires are read from beside it */
    const char *source; /* the content of that file, which then need not exist; `path` defaults to "service.lua" */
};

struct tidelock_options {
    size_t size;      /* sizeof(struct tidelock_options) */
    const char *data; /* the data directory, which is created if its parent exists */
    uint64_t id;      /* this node; default 1 */

    /* The first start of every node needs the same members and services. Later starts find the code in the log; a
     * deploy changes it. */
    const char *cluster;                     /* "1=HOST:PORT,2=HOST:PORT,..."; default: this node alone */
    const char *service;                     /* the path of a Lua file */
    const struct tidelock_service *services; /* further services; also a snapshot format or a membership policy */
    size_t services_count;

    const char *listen;    /* HOST:PORT; default: this node's address in `cluster`, and without `cluster` no port */
    const char *advertise; /* the address at which the others reach `listen`, if it differs */

    /* As the flags of the same names; see `tidelock help security`. */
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
};

/* A function for the option `log`, which writes each line to stderr. */
void tidelock_log_stderr(void *context, int level, const char *line);

/* Starts a node, and returns without waiting for an election. Returns NULL after filling `error`, which may be NULL. */
struct tidelock *tidelock_open(const struct tidelock_options *options, struct tidelock_error *error);

/* Asks the node to stop, and returns at once. Requests in progress get up to 5 seconds to finish, and new ones are not
 * accepted. The handle stays valid, so this is how to end other threads that use it before tidelock_close. */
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

    const char *from;   /* streams: resume after the answer that had this `position` */
    const char *prefix; /* watches: only events whose keys begin with this string */

    const char *traceparent; /* a W3C trace context, which the nodes' spans continue */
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

#ifdef __cplusplus
}
#endif

#endif
