/* replica/requests/watch.c - see replica/watch.h. */
#include "replica/watch.h"

#include "base/check.h"
#include "replica/replica_private.h"
#include "replica/requests/requests.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"
#include "replica/state/events.h"
#include "wire/pack.h"

/* The position after everything that this node has applied. */
static struct event_id applied_position(const struct replica *replica)
{
    return (struct event_id){.index = replica->applier.applied + 1};
}

static void pack_id(const struct replica *replica, struct event_id id, struct buffer *out)
{
    char text[EVENTS_ID_BYTES];
    events_print_id(id, replica->identity.cluster_id, text);
    pack_text(out, slice_text(text));
}

/* Returns true if this node can start no watch now; `error` then says why. */
static bool refuse(const struct replica *replica, struct buffer *error)
{
    if (replica->repair.log != NULL)
        error_pack(error, ERROR_NO_LEADER, "this node repairs its log (see tidelock status); watch another");
    else if (replica->core.raft == NULL)
        error_pack(error, ERROR_NO_LEADER, "the cluster has not formed yet");
    else if (replica->shutdown.stopping)
        error_pack(error, ERROR_NO_LEADER, "this node is stopping; watch another");
    else if (replica_is_parked(replica))
        error_pack(error, ERROR_PARKED, "this node is parked (see tidelock status); watch another");
    else
        return false;
    return true;
}

bool replica_watch_open(struct replica *replica, struct replica_watch *watch, const struct request *request,
                        struct replica_time now, struct buffer *error)
{
    struct event_id first = {0};
    bool foreign = false;
    clock_advance(replica, now);
    *watch = (struct replica_watch){.number = replica->requests.last_number,
                                    .deadline = now.boot_ms + request->timeout_ms,
                                    .ends = replica->streams.ends};
    const char *why = events_read_watch(request->args, replica->identity.cluster_id, &watch->filter, &watch->told,
                                        &watch->from_now, &watch->options, &foreign);
    if (why != NULL && !foreign) {
        error_pack(error, ERROR_BAD_ARGS, why);
        return false;
    }
    if (refuse(replica, error))
        return false;
    if (!watch->from_now &&
        (!events_seek(replica->applier.events, watch->told, &watch->cursor, &first) || foreign)) {
        events_pack_compacted(foreign ? why : "events after this id are no longer here", first,
                              replica->identity.cluster_id, error);
        return false;
    }
    streams_begin(replica);
    replica->streams.watches++;
    if (watch->from_now)
        replica->streams.probe_at = now.boot_ms;
    return true;
}

void replica_watch_close(struct replica *replica)
{
    CHECK(replica->streams.watches > 0);
    replica->streams.watches--;
}

uint64_t replica_watch_version(const struct replica *replica)
{
    return events_version(replica->applier.events) + replica->streams.version +
           (replica_is_unverified(replica) ? 0 : 1);
}

void replica_watch_start_here(const struct replica *replica, struct replica_watch *watch)
{
    struct event_id first;
    watch->from_now = false;
    watch->told = applied_position(replica);
    CHECK(events_seek(replica->applier.events, watch->told, &watch->cursor, &first));
}

static enum watch_step await_probe(struct replica *replica, const struct replica_watch *watch, struct buffer *out)
{
    if (refuse(replica, out))
        return WATCH_ENDED;
    if (replica->now.boot_ms >= watch->deadline) {
        error_pack(
            out, ERROR_NO_LEADER,
            "this node did not catch up with a leader in time (see tidelock status); try again, or watch another");
        return WATCH_ENDED;
    }
    if (watch->deadline < replica->streams.timeout_at)
        replica->streams.timeout_at = watch->deadline;
    return WATCH_NOTHING;
}

static enum watch_step start(struct replica *replica, struct replica_watch *watch, struct buffer *out)
{
    const struct streams *streams = &replica->streams;
    struct event_id first;
    if (watch->from_now) {
        if (streams->confirmed <= watch->number)
            return await_probe(replica, watch, out);
        watch->ends = streams->ends;
        watch->told = (struct event_id){.index = streams->confirmed_index + 1};
        if (!events_seek(replica->applier.events, watch->told, &watch->cursor, &first))
            replica_watch_start_here(replica, watch); /* a snapshot went past it */
    }
    watch->started = true;
    pack_id(replica, watch->told, pack_put(pack_fields(out), "from"));
    return WATCH_STARTED;
}

/* The client has all events that this node has applied. Its last position is not delayed, because it resumes from there. */
static enum watch_step idle(const struct replica *replica, struct replica_watch *watch, bool ends,
                            struct buffer *out)
{
    const uint64_t now = replica->now.boot_ms;
    if (watch->options.positions && watch->told.index <= replica->applier.applied &&
        (ends || replica->shutdown.stopping || now >= watch->position_at)) {
        watch->told = applied_position(replica);
        watch->position_at = now - now % WATCH_POSITION_MS + WATCH_POSITION_MS;
        pack_array(out, 1);
        pack_id(replica, watch->told, out);
        return WATCH_POSITION;
    }
    if (!ends)
        return WATCH_NOTHING;
    streams_pack_end(replica, out);
    return WATCH_ENDED;
}

enum watch_step replica_watch_next(struct replica *replica, struct replica_watch *watch, struct buffer *out,
                                   struct slice *data)
{
    const bool ends = watch->ends != replica->streams.ends;
    struct event event;
    struct event_id first;
    if (!watch->started)
        return start(replica, watch, out);
    const bool unverified = replica_is_unverified(replica);
    if (ends &&
        (unverified || replica->streams.ended_parked)) { /* its last events may come from a diverged state */
        streams_pack_end(replica, out);
        return WATCH_ENDED;
    }
    if (unverified)
        return WATCH_NOTHING;
    events_skip_others(replica->applier.events, &watch->filter, &watch->cursor);
    switch (events_next(replica->applier.events, &watch->cursor, &event, &first)) {
    case EVENT_NONE:
        return idle(replica, watch, ends, out);
    case EVENT_LOST:
        events_pack_compacted(
            "this client was too slow, or the state came from a snapshot: events are no longer here", first,
            replica->identity.cluster_id, out);
        return WATCH_ENDED;
    default:
        if (!events_wanted(&watch->filter, &event))
            return WATCH_SKIPPED;
        watch->told = event.id;
        if (data != NULL) {
            *data = event.data;
            event.data.size = 0;
        }
        events_pack(&event, replica->identity.cluster_id, out);
        return WATCH_EVENT;
    }
}
