/* library/handle.h - struct tidelock: a node, and the program's connection to it.
 *
 * The program is one more MessagePack-RPC client of its node, over a socket pair. A calling thread writes its request, and the
 * polling thread reads the answers, so no third thread stands between the program and the node's loop. The thread
 * `tidelock-calls` only does what cannot wait for the program: it writes what did not fit into the socket, ends requests that
 * wait too long for the node's start, and makes tidelock_fd readable.
 */
#ifndef LIBRARY_HANDLE_H
#define LIBRARY_HANDLE_H

#include <pthread.h>

#include "base/descriptor.h"
#include "library/tidelock.h"
#include "node/node.h"
#include "wire/pack.h"

enum call_kind { CALL_COMMAND, CALL_QUERY, CALL_LIVE, CALL_WATCH };

enum call_state {
    CALL_HELD,      /* the node does not serve yet */
    CALL_SENT,      /* it is in the output or beyond, and has no response */
    CALL_STREAMING, /* a stream after its response */
    CALL_ENDED      /* the handle has queued an error for it */
};

struct call {
    uint64_t id; /* a serial number times TIDELOCK_REQUESTS_MAX, plus its slot. The slot is its id in messages. */
    enum call_kind kind;
    enum call_state state;
    bool msgpack;
    bool cancelled;
    bool is_init; /* tidelock.init does not wait for the cluster to form */
    tidelock_callback callback;
    void *context;
    struct buffer message; /* while it is held */
    uint64_t deadline_ms;  /* while it is held */
    uint64_t end;          /* the request has left once `written` reaches this */
    struct call *next_held;
};

/* A pipe that holds one byte while the signal is raised. */
struct signal_pipe {
    int fds[2];
    bool raised;
};

struct tidelock {
    struct node_handle *node;        /* NULL: the stand-in of library/transport.c */
    struct tidelock_options program; /* only its functions and their context are still valid */
    struct settings *settings;       /* NULL: the caller of handle_open owns the node's options */
    unsigned generation;             /* of the process that opened it; see base/descriptor.h */
    struct tidelock *next;           /* in the list of library/process.c */

    /* Only the polling thread uses these. */
    struct buffer input;
    size_t taken;          /* bytes of `input` that were delivered */
    struct pack_walk walk; /* over the next message */
    bool goodbye;          /* the node has said that it accepted none of the unanswered requests */

    pthread_mutex_t lock; /* guards everything below; it is not held during a callback */
    pthread_cond_t changed;
    pthread_t poller;
    unsigned depth;   /* of the poller's nested polls; 0: no thread polls */
    unsigned waiters; /* threads that wait for the poller */
    bool runs, serves, stopping, stopped;
    uint64_t stop_due_ms; /* after tidelock_stop: when to stop the node despite open calls; 0: no stop is pending */
    bool finished;        /* all callbacks have run, and on_stop has begun */
    bool closing, closes_after_poll;
    struct tidelock_error reason;
    struct tidelock_state state; /* for on_change; its role is NULL once it was delivered */
    struct signal_pipe ready;    /* for the poller, and for the program's event loop */
    bool fd_is_used;

    pthread_t helper;
    bool has_helper, helper_ends;
    struct signal_pipe helper_wake;

    int socket;  /* -1: none, until the next request */
    bool broken; /* a write has failed; the poller will find the end of the input */
    struct buffer output;
    size_t output_sent;  /* bytes at the front of `output` that were written */
    uint64_t written;    /* bytes written to this socket */
    struct buffer ended; /* responses that the handle has made itself */

    struct call **calls; /* by slot; NULL: free */
    size_t slots, slots_capacity;
    struct buffer free_slots; /* of uint32_t */
    size_t calls_count;
    uint64_t serial;
    struct call *held, **held_end;
    size_t held_bytes;
    uint64_t held_due_ms; /* no held request has an earlier deadline */
};

/* Starts a node, like node_start, and makes its handle. `options` is borrowed until tidelock_close; this function sets its
 * callbacks and their context. Of `program`, it uses on_stop, on_change, log, dial and context. */
int handle_open(struct node_options *options, const struct tidelock_options *program, struct tidelock **handle,
                struct buffer *why);

/* True in a forked child, which has the handle's memory but none of the node's threads. */
static inline bool handle_is_inherited(const struct tidelock *handle)
{
    return handle->generation != descriptor_generation();
}

#endif
