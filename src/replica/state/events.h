/* replica/state/events.h - the latest events that commands sent with ctx.emit, for subscribers: a bounded ring, one a
 * node.
 *
 * Every node has the same events at the same index, whether it leads or not. An event's id is its entry's index and its
 * place in it, followed by the first 8 hex digits of the cluster's id. So a client can continue at another node, and an
 * id of another cluster is noticed. Many read the same ring, each with a cursor of its own; a client that is so slow
 * that its next event is gone gets COMPACTED, and costs no memory.
 */
#ifndef REPLICA_STATE_EVENTS_H
#define REPLICA_STATE_EVENTS_H

#include "base/slice.h"
#include "base/status.h"
#include "machine/topics.h"
#include "raft/types.h"

struct events;
struct pack_reader;

enum {
    EVENTS_COUNT = 200 * 1000,
    EVENTS_ID_BYTES = 64,  /* of an id as text, its zero included */
    EVENTS_NAME_MAX = 128, /* bytes of "mount.topic" that are asked for */
    EVENTS_PREFIX_MAX = 1024
};

/* After which event: that of `index` with the number `n`; 0: before the first one of `index`. */
struct event_id {
    raft_index index;
    uint64_t n;
};

/* One event; borrowed until events are added. */
struct event {
    struct event_id id;
    struct slice topic; /* "mount.topic" */
    struct slice key;
    struct slice data; /* one MessagePack value */
};

/* A subscriber's place in the ring. */
struct event_cursor {
    uint64_t block;
    size_t offset;
    struct event_id after; /* the last one that was seen, or where it was to begin */
};

/* The events that a subscriber wants. */
struct event_filter {
    char name[EVENTS_NAME_MAX + 1];    /* "mount." for all of its topics, or "mount.topic" */
    uint8_t prefix[EVENTS_PREFIX_MAX]; /* of the key */
    size_t prefix_size;
};

/* Events after entry `floor` will be there. bytes_max 0: MEMORY_EVENTS. The newest block is kept whatever its size. */
struct events *events_new(raft_index floor, size_t bytes_max);
void events_free(struct events *events);

/* Adds what a range of entries told, MessagePack lists [index, n, topic, key, data]. `lost`: events up to this entry
 * are not among them, and had `topics_lost`; 0: all are. */
void events_add(struct events *events, struct slice list, raft_index lost, const struct topic_set *topics_lost);

/* Reads the next event of such a list. */
struct event events_read(struct pack_reader *reader);

/* The state was replaced, at `floor`: events before that are not known here. */
void events_reset(struct events *events, raft_index floor);

/* Grows whenever there may be something new to read. */
uint64_t events_version(const struct events *events);

/* A place to read from: after `after`, which may lie ahead. False: not all since then is there any more; `first` gets
 * an id after which all is. */
bool events_seek(const struct events *events, struct event_id after, struct event_cursor *cursor,
                 struct event_id *first);

/* Moves the cursor behind all events if none after it had the filter's mount or topic. So a quiet subscriber is not
 * overrun by the events of others. */
void events_skip_others(const struct events *events, const struct event_filter *filter,
                        struct event_cursor *cursor);

enum event_next { EVENT_NONE, EVENT_FOUND, EVENT_LOST };

/* The next event of any name. NONE: there is no further one yet; LOST: events went before they were read, as in
 * events_seek. */
enum event_next events_next(const struct events *events, struct event_cursor *cursor, struct event *event,
                            struct event_id *first);

/* --- what is asked for, and told --------------------------------------------------------------------------------------- */

struct watch_options {
    bool positions;
    bool tagged;
};

/* Reads the arguments of tidelock.watch, [mount, topic?, prefix?, from?, positions?, tagged?]. `from_now` is set where no
 * id is given. NULL; or why not, a sentence; *compacted: it is an id of another cluster. */
const char *events_read_watch(struct slice args, uint64_t cluster_id, struct event_filter *filter,
                              struct event_id *from, bool *from_now, struct watch_options *options,
                              bool *compacted);
bool events_wanted(const struct event_filter *filter, const struct event *event);

/* "INDEX.N-CCCCCCCC" */
void events_print_id(struct event_id id, uint64_t cluster_id, char text[EVENTS_ID_BYTES]);

/* Appends the list [id, topic, key, data] of a notification, where topic is without its mount. */
void events_pack(const struct event *event, uint64_t cluster_id, struct buffer *out);

/* Appends the error COMPACTED with data {first}: an id after which all is there. */
void events_pack_compacted(const char *why, struct event_id first, uint64_t cluster_id, struct buffer *out);

#endif
