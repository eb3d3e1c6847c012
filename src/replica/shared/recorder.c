/* replica/shared/recorder.c - see replica/shared/recorder.h. */
#include "replica/shared/recorder.h"

#include <string.h>

#include "base/checksum.h"
#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"
#include "wire/pack.h"

enum { DELAY_HEARTBEATS = 3, SECOND_MS = 1000, CODE_BYTES = 16 };

enum kind { ROLE, TIMEOUT, LINK_UP, LINK_DOWN, CUT, UNHEARD, UNSENT, WRITE, PAUSE };
static const char *const kind_names[] = {"role",    "timeout", "up",    "down", "cut",
                                         "unheard", "unsent",  "write", "pause"};

struct recorded {
    uint64_t at;     /* boot_ms; of a delay: its end */
    node_id peer;    /* ROLE: the leader */
    uint64_t number; /* ROLE: the term; CUT: how many entries; of a delay: its ms */
    enum kind kind;
    enum raft_role role;
};

struct second {
    uint64_t at;       /* boot_ms of its first record */
    uint64_t stamp_ms; /* cluster time then, if this node led; else 0 */
    uint32_t received, sent;
    uint32_t writes, writes_ms; /* but for those that are delays */
    uint32_t commands_failed, others_failed;
};

/* The name, the arguments and the ticket of the request follow it in the ring. */
struct kept {
    uint64_t number, began, ended;
    raft_index index; /* of its entry in this node's log; 0: it had none */
    raft_term term;
    uint32_t name_size, args_size, ticket_size;
    uint32_t timeout_ms;
    uint32_t args_crc; /* of a deploy, also if its arguments are not here; 0: not known */
    bool definite, batch, by_name;
    char code[CODE_BYTES]; /* empty: the request goes on */
};

struct requests {
    uint64_t first, end; /* count all bytes that ever came */
    uint64_t lost_at;    /* boot_ms at which the last one ended that was pushed out; 0: none was */
    uint8_t bytes[RECORDER_REQUESTS_BYTES];
};

struct recorder {
    uint64_t began, stepped_at; /* boot_ms */
    raft_index last_index;      /* before the step in progress */
    uint64_t events_count, delays_count, seconds_count;
    uint64_t second_ends; /* boot_ms */
    struct second *second;
    struct recorded older_role; /* the newest ROLE that was pushed out */
    uint64_t deploy_at;         /* where in `deploys` the newest arguments are */
    uint32_t deploy_crc;
    struct recorded events[RECORDER_EVENTS], delays[RECORDER_DELAYS];
    struct second seconds[RECORDER_SECONDS];
    struct requests commands, deploys;
};

void recorder_init(struct replica *replica)
{
    replica->recorder = mem_pages(sizeof(struct recorder));
}

void recorder_free(struct replica *replica)
{
    struct recorder *recorder = replica->recorder;
    mem_pages_free(recorder, sizeof *recorder);
}

void recorder_start(struct replica *replica)
{
    replica->recorder->began = replica->recorder->stepped_at = replica->now.boot_ms;
}

/* --- events, delays and seconds ----------------------------------------------------------------------------------- */

static void begin_second(struct replica *replica)
{
    struct recorder *recorder = replica->recorder;
    recorder->second = &recorder->seconds[recorder->seconds_count++ % RECORDER_SECONDS];
    *recorder->second =
        (struct second){.at = replica->now.boot_ms, .stamp_ms = replica_leads(replica) ? clock_look(replica) : 0};
    recorder->second_ends = replica->now.boot_ms + SECOND_MS;
}

static struct second *this_second(struct replica *replica)
{
    if (replica->now.boot_ms >= replica->recorder->second_ends)
        begin_second(replica);
    return replica->recorder->second;
}

static void add_event(struct replica *replica, enum kind kind, node_id peer, uint64_t number)
{
    struct recorder *recorder = replica->recorder;
    struct recorded *place = &recorder->events[recorder->events_count % RECORDER_EVENTS];
    if (recorder->events_count++ >= RECORDER_EVENTS && place->kind == ROLE)
        recorder->older_role = *place;
    *place = (struct recorded){replica->now.boot_ms, peer, number, kind, replica->core.effects.role};
}

static bool is_long_ago(const struct replica *replica, uint64_t since, uint64_t now)
{
    return now > since && now - since > DELAY_HEARTBEATS * (uint64_t)replica->core.options.heartbeat_ms;
}

/* Makes the delay that lasts from `since` until `now`. 0 is the start of the node. */
static struct recorded delay_of(const struct replica *replica, enum kind kind, node_id peer, uint64_t since,
                                uint64_t now)
{
    const uint64_t from = since != 0 ? since : replica->recorder->began;
    return (struct recorded){.at = now, .peer = peer, .number = now > from ? now - from : 0, .kind = kind};
}

static void add_delay(struct replica *replica, enum kind kind, node_id peer, uint64_t since)
{
    struct recorder *recorder = replica->recorder;
    recorder->delays[recorder->delays_count++ % RECORDER_DELAYS] =
        delay_of(replica, kind, peer, since, replica->now.boot_ms);
}

static void heard(struct replica *replica, node_id id)
{
    struct peer *peer = replica_peer(replica, id);
    this_second(replica)->received++;
    if (peer == NULL)
        return;
    if (is_long_ago(replica, peer->traffic.received_at, replica->now.boot_ms))
        add_delay(replica, UNHEARD, id, peer->traffic.received_at);
    peer->traffic.received_at = replica->now.boot_ms;
}

void recorder_sent(struct replica *replica, struct peer *peer)
{
    this_second(replica)->sent++;
    if (is_long_ago(replica, peer->traffic.sent_at, replica->now.boot_ms))
        add_delay(replica, UNSENT, peer->member.id, peer->traffic.sent_at);
    peer->traffic.sent_at = replica->now.boot_ms;
}

void recorder_before_step(struct replica *replica, const struct raft_event *event)
{
    struct recorder *recorder = replica->recorder;
    /* The timer stays overdue for all messages that have waited. Only the first step ends the pause. */
    if (is_long_ago(replica, replica->core.effects.wake_at, event->now) &&
        is_long_ago(replica, recorder->stepped_at, event->now))
        add_delay(replica, PAUSE, 0, recorder->stepped_at);
    recorder->stepped_at = event->now;
    recorder->last_index = replica->log.last_index;
    if (event->type == RAFT_EVENT_MESSAGE)
        heard(replica, event->message.message->from);
    else if (event->type == RAFT_EVENT_PEER_UP || event->type == RAFT_EVENT_PEER_DOWN)
        add_event(replica, event->type == RAFT_EVENT_PEER_UP ? LINK_UP : LINK_DOWN, event->peer.peer, 0);
    else if (event->type == RAFT_EVENT_TIMEOUT && replica->core.effects.role != RAFT_LEADER &&
             event->now >= replica->core.effects.wake_at)
        add_event(replica, TIMEOUT, 0, 0);
}

void recorder_after_step(struct replica *replica)
{
    const struct raft_effects *effects = &replica->core.effects;
    if (effects->write.cut_from != 0)
        add_event(replica, CUT, 0, replica->recorder->last_index + 1 - effects->write.cut_from);
    if (!effects->leadership_changed)
        return;
    add_event(replica, ROLE, effects->leader, effects->term);
    if (effects->role == RAFT_LEADER)
        begin_second(replica); /* cluster time may have jumped */
}

void recorder_written(struct replica *replica)
{
    if (is_long_ago(replica, replica->log.write_since, replica->now.boot_ms)) {
        add_delay(replica, WRITE, 0, replica->log.write_since);
        return;
    }
    struct second *second = this_second(replica);
    second->writes++;
    second->writes_ms += (uint32_t)(replica->now.boot_ms - replica->log.write_since);
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

/* Returns how many of `size` bytes from `at` on lie before the end of the ring. */
static size_t before_wrap(uint64_t at, size_t size)
{
    const size_t left = RECORDER_REQUESTS_BYTES - (size_t)(at % RECORDER_REQUESTS_BYTES);
    return size < left ? size : left;
}

static void ring_read(const struct requests *ring, uint64_t at, void *to, size_t size)
{
    const size_t part = before_wrap(at, size);
    memcpy(to, ring->bytes + at % RECORDER_REQUESTS_BYTES, part);
    memcpy((uint8_t *)to + part, ring->bytes, size - part);
}

static void ring_write(struct requests *ring, const void *from, size_t size)
{
    if (size == 0)
        return;
    const size_t part = before_wrap(ring->end, size);
    memcpy(ring->bytes + ring->end % RECORDER_REQUESTS_BYTES, from, part);
    memcpy(ring->bytes, (const uint8_t *)from + part, size - part);
    ring->end += size;
}

static size_t bytes_of(const struct kept *kept)
{
    return (size_t)kept->name_size + kept->args_size + kept->ticket_size;
}

static void keep(struct requests *ring, const struct kept *kept, const uint8_t *bytes)
{
    while (ring->end - ring->first + sizeof *kept + bytes_of(kept) > RECORDER_REQUESTS_BYTES) {
        struct kept oldest;
        ring_read(ring, ring->first, &oldest, sizeof oldest);
        ring->first += sizeof oldest + bytes_of(&oldest);
        ring->lost_at = oldest.ended;
    }
    ring_write(ring, kept, sizeof *kept);
    ring_write(ring, bytes, bytes_of(kept));
}

static struct kept kept_of(const struct replica *replica, const struct pending *request)
{
    return (struct kept){.number = request->number,
                         .began = request->deadline - request->timeout_ms,
                         .ended = replica->now.boot_ms,
                         .index = request->index,
                         .term = request->term,
                         .timeout_ms = request->timeout_ms,
                         .batch = request->batch,
                         .by_name = request->by_name};
}

/* A client sends a deploy again and again while it is refused, so equal arguments are kept once. */
static void keep_deploy(struct recorder *recorder, struct kept *kept, const struct pending *request)
{
    if (request->bytes.size > 0) {
        kept->name_size = request->name_size;
        kept->args_crc = crc32c(0, request->bytes.data + request->name_size, request->args_size);
    }
    const bool is_there =
        kept->args_crc == recorder->deploy_crc &&
        recorder->deploys.end - recorder->deploy_at < RECORDER_REQUESTS_BYTES - RECORDER_DEPLOY_BYTES / 2;
    if (request->bytes.size > 0 && request->args_size <= RECORDER_DEPLOY_BYTES && !is_there) {
        kept->args_size = request->args_size;
        recorder->deploy_at = recorder->deploys.end;
        recorder->deploy_crc = kept->args_crc;
    }
    keep(&recorder->deploys, kept, request->bytes.data);
}

static bool is_clients(const struct pending *request)
{
    return request->origin == 0 && request->client != REPLICA_NOBODY;
}

static bool is_deploy(const struct pending *request)
{
    return request->host != NULL && request->host->kind == ENTRY_DEPLOY;
}

void recorder_host_entry(struct replica *replica, const struct pending *request)
{
    if (!is_clients(request) || !is_deploy(request))
        return;
    struct kept kept = kept_of(replica, request);
    keep_deploy(replica->recorder, &kept, request);
}

/* `name` is empty if the request has given up its bytes. */
static bool is_command(const struct replica *replica, const struct pending *request, struct slice name)
{
    static const char host[] = "tidelock.";
    if (request->host != NULL || request->is_query || request->query_only || request->stale || request->dry_run ||
        request->live != 0)
        return false;
    return name.size == 0 || ((name.size < sizeof host || memcmp(name.data, host, sizeof host - 1) != 0) &&
                              catalog_find(replica->applier.catalog, name) != CATALOG_QUERY);
}

void recorder_failed(struct replica *replica, const struct pending *request, bool definite, struct slice error)
{
    struct slice code, message, data;
    if (!is_clients(request) || error_unpack(error, &code, &message, &data) != STATUS_OK)
        return;
    struct kept kept = kept_of(replica, request);
    kept.definite = definite;
    memcpy(kept.code, code.data, code.size < CODE_BYTES ? code.size : CODE_BYTES - 1);
    /* A small buffer stays with its request, and has its bytes still (request_table.c). */
    const struct slice name = slice_make(request->bytes.data, request->bytes.data != NULL ? request->name_size : 0);
    if (is_deploy(request)) {
        keep_deploy(replica->recorder, &kept, request);
    } else if (is_command(replica, request, name)) {
        const size_t size = (size_t)request->name_size + request->args_size + request->ticket_size;
        if (request->bytes.data != NULL && size <= RECORDER_COMMAND_BYTES) {
            kept.name_size = request->name_size;
            kept.args_size = request->args_size;
            kept.ticket_size = request->ticket_size;
        }
        this_second(replica)->commands_failed++;
        keep(&replica->recorder->commands, &kept, request->bytes.data);
    } else {
        this_second(replica)->others_failed++;
    }
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

static uint64_t oldest_of(uint64_t count, uint64_t capacity)
{
    return count > capacity ? count - capacity : 0;
}

static void pack_event(struct buffer *out, const struct recorded *event)
{
    const struct pack_fields fields = pack_fields(out);
    pack_put_u64(fields, "at", event->at);
    pack_put_string(fields, "kind", kind_names[event->kind]);
    pack_put_u64(fields, "number", event->number);
    pack_put_u64(fields, "peer", event->peer);
    pack_put_string(fields, "role", event->kind == ROLE ? raft_role_name(event->role) : "");
}

static void pack_events(const struct recorder *recorder, struct buffer *out)
{
    const uint64_t first = oldest_of(recorder->events_count, RECORDER_EVENTS);
    pack_array(out, (uint32_t)(recorder->events_count - first) + (recorder->older_role.at != 0));
    if (recorder->older_role.at != 0)
        pack_event(out, &recorder->older_role);
    for (uint64_t i = first; i < recorder->events_count; i++)
        pack_event(out, &recorder->events[i % RECORDER_EVENTS]);
}

/* The delays that go on come last, as if they ended now. */
static void pack_delays(const struct replica *replica, uint64_t now, struct buffer *out)
{
    const struct recorder *recorder = replica->recorder;
    struct recorded open[2 * REPLICA_PEERS_MAX + 1];
    uint32_t count = 0;
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (peer->member.id == 0 || peer->member.id == replica->identity.id)
            continue;
        if (is_long_ago(replica, peer->traffic.received_at, now))
            open[count++] = delay_of(replica, UNHEARD, peer->member.id, peer->traffic.received_at, now);
        if (is_long_ago(replica, peer->traffic.sent_at, now))
            open[count++] = delay_of(replica, UNSENT, peer->member.id, peer->traffic.sent_at, now);
    }
    if (replica->log.write_out != NULL && is_long_ago(replica, replica->log.write_since, now))
        open[count++] = delay_of(replica, WRITE, 0, replica->log.write_since, now);
    const uint64_t first = oldest_of(recorder->delays_count, RECORDER_DELAYS);
    pack_array(out, (uint32_t)(recorder->delays_count - first) + count);
    for (uint64_t i = first; i < recorder->delays_count; i++)
        pack_event(out, &recorder->delays[i % RECORDER_DELAYS]);
    for (uint32_t i = 0; i < count; i++)
        pack_event(out, &open[i]);
}

static void pack_seconds(const struct recorder *recorder, struct buffer *out)
{
    const uint64_t first = oldest_of(recorder->seconds_count, RECORDER_SECONDS);
    pack_array(out, (uint32_t)(recorder->seconds_count - first));
    for (uint64_t i = first; i < recorder->seconds_count; i++) {
        const struct second *second = &recorder->seconds[i % RECORDER_SECONDS];
        const struct pack_fields fields = pack_fields(out);
        pack_put_u64(fields, "at", second->at);
        pack_put_u64(fields, "commands_failed", second->commands_failed);
        pack_put_u64(fields, "others_failed", second->others_failed);
        pack_put_u64(fields, "received", second->received);
        pack_put_u64(fields, "sent", second->sent);
        pack_put_u64(fields, "stamp", second->stamp_ms);
        pack_put_u64(fields, "writes", second->writes);
        pack_put_u64(fields, "writes_ms", second->writes_ms);
    }
}

static void pack_kept(const struct kept *kept, const uint8_t *bytes, struct buffer *out)
{
    const struct pack_fields fields = pack_fields(out);
    pack_bin(pack_put(fields, "args"), slice_make(bytes + kept->name_size, kept->args_size));
    pack_put_u64(fields, "args_crc", kept->args_crc);
    pack_put_boolean(fields, "batch", kept->batch);
    pack_put_u64(fields, "began", kept->began);
    pack_put_boolean(fields, "by_name", kept->by_name);
    pack_put_string(fields, "code", kept->code);
    pack_put_boolean(fields, "definite", kept->definite);
    pack_put_u64(fields, "ended", kept->ended);
    pack_put_u64(fields, "index", kept->index);
    pack_put_text(fields, "name", slice_make(bytes, kept->name_size));
    pack_put_u64(fields, "number", kept->number);
    pack_put_u64(fields, "term", kept->term);
    pack_bin(pack_put(fields, "ticket"), slice_make(bytes + kept->name_size + kept->args_size, kept->ticket_size));
    pack_put_u64(fields, "timeout", kept->timeout_ms);
}

static void pack_requests(const struct requests *ring, struct buffer *out)
{
    struct buffer bytes = {0};
    struct kept kept;
    uint32_t count = 0;
    for (uint64_t at = ring->first; at < ring->end; at += sizeof kept + bytes_of(&kept), count++)
        ring_read(ring, at, &kept, sizeof kept);
    pack_array(out, count);
    for (uint64_t at = ring->first; at < ring->end; at += sizeof kept + bytes_of(&kept)) {
        ring_read(ring, at, &kept, sizeof kept);
        uint8_t *copy = buffer_reserve(&bytes, bytes_of(&kept) + 1);
        ring_read(ring, at + sizeof kept, copy, bytes_of(&kept));
        pack_kept(&kept, copy, out);
    }
    buffer_close(&bytes);
}

static void pack_linked(const struct replica *replica, struct buffer *out)
{
    uint32_t count = 0;
    for (size_t i = 0; i < replica->peers.count; i++)
        count += replica->peers.list[i].contact.out != NULL;
    pack_array(out, count);
    for (size_t i = 0; i < replica->peers.count; i++)
        if (replica->peers.list[i].contact.out != NULL)
            pack_u64(out, replica->peers.list[i].member.id);
}

/* Returns the boot_ms before which a ring of events has lost some; 0: it has lost none. */
static uint64_t lost_before(const struct recorded *ring, uint64_t count, uint64_t capacity)
{
    return count > capacity ? ring[count % capacity].at : 0;
}

void replica_pack_recorded(const struct replica *replica, struct replica_time now, struct buffer *out)
{
    const struct recorder *recorder = replica->recorder;
    const struct pack_fields fields = pack_fields(out);
    pack_put_u64(fields, "began", recorder->began);
    pack_requests(&recorder->commands, pack_put(fields, "commands"));
    pack_put_u64(fields, "commands_lost", recorder->commands.lost_at);
    pack_delays(replica, now.boot_ms, pack_put(fields, "delays"));
    pack_put_u64(fields, "delays_lost", lost_before(recorder->delays, recorder->delays_count, RECORDER_DELAYS));
    pack_requests(&recorder->deploys, pack_put(fields, "deploys"));
    pack_put_u64(fields, "deploys_lost", recorder->deploys.lost_at);
    pack_put_u64(fields, "election", replica->core.options.election_timeout_ms);
    pack_events(recorder, pack_put(fields, "events"));
    pack_put_u64(fields, "events_lost", lost_before(recorder->events, recorder->events_count, RECORDER_EVENTS));
    pack_put_u64(fields, "heartbeat", replica->core.options.heartbeat_ms);
    pack_put_u64(fields, "id", replica->identity.id);
    pack_put_u64(fields, "leader", replica->core.effects.leader);
    pack_linked(replica, pack_put(fields, "linked"));
    pack_put_u64(fields, "now", now.boot_ms);
    pack_seconds(recorder, pack_put(fields, "seconds"));
    pack_put_u64(fields, "term", replica->core.effects.term);
    pack_put_u64(fields, "wall", now.wall_ms);
}
