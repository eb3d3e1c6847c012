/* replica/watch.h - one client's watch of events: where it starts, what it is told next, and when it ends.
 *
 * The caller (node/watch.c, or the simulator) owns the struct and pulls from it as fast as its client reads. Events wait in
 * the replica's ring (replica/state/events.h). A watch without a position starts after a probe, and every watch ends when
 * its node is no longer current (replica/requests/streams.c).
 */
#ifndef REPLICA_WATCH_H
#define REPLICA_WATCH_H

#include "replica/replica.h"
#include "replica/state/events.h"

enum { WATCH_POSITION_MS = 1000 }; /* a watch is told at most one position in each such interval */

struct replica_watch {
    struct event_filter filter;
    struct event_cursor cursor;
    struct event_id told; /* the position that the client has */
    bool started;         /* WATCH_STARTED was returned */
    bool from_now;
    struct watch_options options;
    uint64_t number;      /* from_now: only a probe with a greater request number began after the watch */
    uint64_t deadline;    /* from_now: boot_ms at which it stops waiting for that probe */
    uint64_t ends;        /* streams.ends when it started */
    uint64_t position_at; /* boot_ms before which it is told no further position */
};

/* The next thing that a watch has for its client. The comments say what is appended to `out`. */
enum watch_step {
    WATCH_NOTHING,  /* until replica_watch_version changes */
    WATCH_SKIPPED,  /* nothing: an event did not match the filter; ask again */
    WATCH_STARTED,  /* {from: ID}, the answer to the request; always the first step, unless that is WATCH_ENDED */
    WATCH_EVENT,    /* [id, topic, key, data] */
    WATCH_POSITION, /* [id]: the client has all its events up to this id */
    WATCH_ENDED     /* an error map; close the watch */
};

/* Opens a watch for a request tidelock.watch. Returns false if it is refused; `error` then gets the error map. */
bool replica_watch_open(struct replica *replica, struct replica_watch *watch, const struct request *request,
                        struct replica_time now, struct buffer *error);

/* If `data` is not NULL, it gets the data of an event, borrowed until the replica's next turn, and `out` ends before it. */
enum watch_step replica_watch_next(struct replica *replica, struct replica_watch *watch, struct buffer *out,
                                   struct slice *data);

/* Makes a watch that has not started start at what this node has applied, without waiting for a probe. */
void replica_watch_start_here(const struct replica *replica, struct replica_watch *watch);

/* Call it once for each watch that was opened. */
void replica_watch_close(struct replica *replica);

/* Changes whenever a watch that returned WATCH_NOTHING may have another step. */
uint64_t replica_watch_version(const struct replica *replica);

#endif
