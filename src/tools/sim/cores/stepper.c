/* tools/sim/cores/stepper.c - see tools/sim/cores/stepper.h. */
#include "tools/sim/cores/stepper.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/sim/cores/stepper_private.h"

static void stepper_step(struct stepper *stepper, node_id id, struct raft_event *event);
static void stepper_forget_offer(struct actor *actor);
static void stepper_note_offer(struct stepper *stepper, node_id id, const struct raft_message *message);
static void stepper_tell_standing(struct stepper *stepper, const struct raft_message *message);

/* --- the messages between two nodes, oldest first ------------------------------------------------------------- */

static struct queue *stepper_way(struct stepper *stepper, node_id from, node_id to)
{
    CHECK(from >= 1 && from <= stepper->options.nodes);
    CHECK(to <= stepper->options.nodes && to != from);
    return &stepper->ways[from][to];
}

static void stepper_queue_push(struct queue *queue, const struct stepper_message *message)
{
    MEM_RESERVE(queue->messages, queue->capacity, queue->count + 1);
    queue->messages[queue->count++] = *message;
}

/* The message at `place`, which is in the queue no more. */
static struct stepper_message stepper_queue_pull(struct queue *queue, size_t place)
{
    CHECK(place < queue->count);
    struct stepper_message message = queue->messages[place];
    queue->count--;
    memmove(&queue->messages[place], &queue->messages[place + 1], (queue->count - place) * sizeof *queue->messages);
    return message;
}

uint32_t stepper_count(const struct stepper *stepper, node_id from, node_id to)
{
    return (uint32_t)stepper->ways[from][to].count;
}

const struct stepper_message *stepper_message(const struct stepper *stepper, node_id from, node_id to, size_t place)
{
    const struct queue *queue = &stepper->ways[from][to];
    CHECK(place < queue->count);
    return &queue->messages[place];
}

void stepper_drop(struct stepper *stepper, node_id from, node_id to, size_t place)
{
    struct stepper_message message = stepper_queue_pull(stepper_way(stepper, from, to), place);
    mem_free(message.runs);
}

void stepper_duplicate(struct stepper *stepper, node_id from, node_id to, size_t place)
{
    struct stepper_message copy = *stepper_message(stepper, from, to, place);
    struct raft_run *runs = NULL;
    if (copy.runs_count > 0) {
        runs = mem_alloc(copy.runs_count * sizeof *runs);
        memcpy(runs, copy.runs, copy.runs_count * sizeof *runs);
    }
    copy.runs = runs;
    stepper_queue_push(stepper_way(stepper, from, to), &copy);
}

void stepper_cut(struct stepper *stepper, node_id from, node_id to, bool cut)
{
    while (cut && stepper_count(stepper, from, to) > 0)
        stepper_drop(stepper, from, to, 0);
    CHECK(from <= stepper->options.nodes && to <= stepper->options.nodes);
    stepper->cut[from][to] = cut;
}

/* --- steps ---------------------------------------------------------------------------------------------------- */

static struct actor *stepper_actor(struct stepper *stepper, node_id id)
{
    CHECK(id >= 1 && id <= stepper->options.nodes);
    return &stepper->actors[id - 1];
}

const struct core_node *stepper_node(const struct stepper *stepper, node_id id)
{
    CHECK(id >= 1 && id <= stepper->options.nodes);
    return &stepper->actors[id - 1].core;
}

static bool is_up(const struct stepper *stepper, node_id id)
{
    return stepper_node(stepper, id)->raft != NULL;
}

uint32_t stepper_nodes(const struct stepper *stepper)
{
    return stepper->options.nodes;
}

/* --- the narrative ---------------------------------------------------------------------------------------------------------- */

static void tell(void *context, const char *text)
{
    const struct trace_context *where = context;
    char line[400];
    if (where->stepper->options.unattended)
        return;
    int size = snprintf(line, sizeof line, "%llu %s\n", (unsigned long long)where->id, text);
    buffer_append(&where->stepper->trace, line, (size_t)size < sizeof line ? (size_t)size : sizeof line - 1);
}

const char *stepper_trace(struct stepper *stepper)
{
    struct buffer told = stepper->trace;
    stepper->trace = stepper->told;
    buffer_clear(&stepper->trace);
    stepper->told = told;
    buffer_append_byte(&stepper->told, 0);
    return (const char *)stepper->told.data;
}

/* --- steps: a core's effects are carried out in the order of replica/ ---------------------------------------------------------- */

static void put_on_way(struct stepper *stepper, node_id id, struct raft_message *message)
{
    const struct core_node *core = stepper_node(stepper, id);
    node_id to = message->to <= stepper->options.nodes ? message->to : 0;
    struct stepper_message out = {0};
    core_checks_sent(stepper->checks, (uint32_t)id - 1, message);
    if (message->type == RAFT_APPEND_ENTRIES) {
        const struct raft_append_entries *append = &message->append_entries;
        size_t count = (size_t)(append->last_index - append->prev_log_index);
        out.runs = count > 0 ? mem_alloc(count * sizeof *out.runs) : NULL;
        out.runs_count = core_node_runs(core, &message->append_entries, out.runs, count);
    }
    out.message = *message;
    if (stepper->cut[id][to])
        mem_free(out.runs);
    else
        stepper_queue_push(stepper_way(stepper, id, to), &out);
}

static void tell_sent(struct stepper *stepper, node_id id, const struct raft_message *message, raft_index last)
{
    const struct raft_append_entries *append = &message->append_entries;
    uint64_t entries = last - append->prev_log_index;
    struct raft_event sent = {.type = RAFT_EVENT_SENT,
                              .sent = {.peer = message->to,
                                       .epoch = append->epoch,
                                       .last = last,
                                       .bytes = (uint32_t)entries * stepper->options.entry_bytes}};
    stepper_step(stepper, id, &sent);
}

/* Entries go along as far as bytes_max lets them, and at least one; the core is told how many. */
static void send_message(struct stepper *stepper, node_id id, struct raft_message message)
{
    struct raft_append_entries *append = &message.append_entries;
    if (message.type != RAFT_APPEND_ENTRIES || append->last_index == append->prev_log_index) {
        put_on_way(stepper, id, &message);
        return;
    }
    if (stepper_actor(stepper, id)->read_fails) {
        stepper_actor(stepper, id)->read_failed = true;
        return;
    }
    if (stepper_actor(stepper, id)->entries_held && message.to <= stepper->options.nodes) {
        stepper_actor(stepper, id)->wanted[message.to] = message;
        return;
    }
    if (append->prev_log_index < stepper_node(stepper, id)->base) {
        tell_sent(stepper, id, &message, append->prev_log_index); /* compacted while it waited: none can go */
        return;
    }
    uint64_t most = append->bytes_max / stepper->options.entry_bytes;
    most = most < 1 ? 1 : most > STEPPER_SENT_MAX ? STEPPER_SENT_MAX : most;
    if (append->last_index - append->prev_log_index > most)
        append->last_index = append->prev_log_index + most;
    put_on_way(stepper, id, &message);
    tell_sent(stepper, id, &message, append->last_index);
}

/* Sends what may go; SENT may make the core want more, which comes in behind. */
static void drain(struct stepper *stepper, node_id id)
{
    struct actor *at = stepper_actor(stepper, id);
    size_t kept = 0;
    for (size_t i = 0; i < at->outbox_count; i++) {
        struct raft_message message = at->outbox[i];
        if (message.after_write > at->core.persisted)
            at->outbox[kept++] = message;
        else
            send_message(stepper, id, message);
    }
    at->outbox_count = kept;
    if (at->read_failed) {
        tell(&at->context, "cannot read its log -> ends");
        stepper_crash(stepper, id, 0);
    }
}

static void take_reads(struct stepper *stepper, node_id id)
{
    const struct raft_effects *effects = &stepper_actor(stepper, id)->core.effects;
    while (stepper->reads_over < stepper->reads_count &&
           stepper->reads[stepper->reads_over].state != STEPPER_READ_WAITING)
        stepper->reads_over++;
    for (uint32_t i = stepper->reads_over + 1; i <= stepper->reads_count; i++) {
        struct read *read = &stepper->reads[i - 1];
        if (read->id != id || read->state != STEPPER_READ_WAITING)
            continue;
        char text[80];
        if (i <= effects->reads_ready_id || (effects->read_leased && i == stepper->reads_count)) {
            read->state = STEPPER_READ_ANSWERED;
            read->index = effects->read_index;
            core_checks_read(stepper->checks, (uint32_t)id - 1, read->floor, read->index);
            snprintf(text, sizeof text, "answers read %u at %llu", i, (unsigned long long)read->index);
            tell(&stepper_actor(stepper, id)->context, text);
        } else if (i <= effects->reads_failed_id) {
            read->state = STEPPER_READ_REFUSED;
            snprintf(text, sizeof text, "refuses read %u", i);
            tell(&stepper_actor(stepper, id)->context, text);
        }
    }
}

/* Takes over what the core wants after a step; nothing is sent yet. */
static void take_effects(struct stepper *stepper, node_id id)
{
    struct actor *at = stepper_actor(stepper, id);
    const struct raft_effects *effects = &at->core.effects;
    struct core_write write;
    if (core_node_take_write(&at->core, &at->install, &write)) {
        if (at->writes_count == at->writes_capacity) {
            at->writes_capacity = at->writes_capacity * 2 + 16;
            at->writes = mem_realloc(at->writes, at->writes_capacity * sizeof *at->writes);
        }
        at->writes[at->writes_count++] = write;
    }
    if (at->outbox_count + effects->messages_count > at->outbox_capacity) {
        at->outbox_capacity = at->outbox_capacity * 2 + RAFT_MESSAGES_MAX;
        at->outbox = mem_realloc(at->outbox, at->outbox_capacity * sizeof *at->outbox);
    }
    for (size_t i = 0; i < effects->messages_count; i++)
        at->outbox[at->outbox_count++] = effects->messages[i];
    if (effects->transfer != RAFT_TRANSFER_NONE)
        at->transferred = effects->transfer;
    take_reads(stepper, id);
    core_checks_stepped(stepper->checks, (uint32_t)id - 1);
}

/* One event of a node that is up, and the checks; notes its effects, and sends nothing yet. */
static void stepper_step(struct stepper *stepper, node_id id, struct raft_event *event)
{
    struct actor *at = stepper_actor(stepper, id);
    struct raft_digest before;
    CHECK(at->core.raft != NULL);
    event->now = stepper->now + at->ahead_ms;
    raft_get_digest(at->core.raft, &before);
    raft_step(at->core.raft, event, &at->core.effects);
    const char *wrong = raft_invariants(at->core.raft, &before);
    if (wrong != NULL)
        core_checks_break(stepper->checks, (uint32_t)id - 1, wrong, 0);
    if (stepper->options.lossy_logs)
        core_checks_event(stepper->checks, (uint32_t)id - 1, event);
    take_effects(stepper, id);
}

/* Takes the first `count` writes off the queue, onto the disk if `durable`. */
static void finish_writes(struct actor *at, size_t count, bool durable)
{
    for (size_t i = 0; i < count; i++) {
        if (durable)
            core_node_written(&at->core, &at->writes[i]);
        mem_free(at->writes[i].terms);
    }
    at->writes_count -= count;
    if (at->writes_count > 0)
        memmove(at->writes, at->writes + count, at->writes_count * sizeof *at->writes);
}

size_t stepper_persist(struct stepper *stepper, node_id id, size_t count)
{
    struct actor *at = stepper_actor(stepper, id);
    count = count < at->writes_count ? count : at->writes_count;
    if (count == 0)
        return 0;
    if (at->disk_fails) {
        tell(&at->context, "its disk fails -> ends");
        stepper_crash(stepper, id, 0);
        return 0;
    }
    struct raft_event event = {.type = RAFT_EVENT_PERSISTED,
                               .persisted = {.write_number = at->writes[count - 1].write.number}};
    finish_writes(at, count, true);
    at->core.persisted = event.persisted.write_number;
    stepper_step(stepper, id, &event);
    drain(stepper, id);
    return count;
}

/* After a step from outside: sends, and lets the disk finish the writes that it may. */
static void stepper_settle(struct stepper *stepper, node_id id)
{
    const struct actor *at = stepper_actor(stepper, id);
    drain(stepper, id);
    while (!at->disk_held && at->writes_count > 0)
        (void)stepper_persist(stepper, id, at->writes_count);
}

/* --- nodes ----------------------------------------------------------------------------------------------------------------------- */

void stepper_set_disk(struct stepper *stepper, node_id id, raft_term term, node_id voted_for,
                      const raft_term *terms, raft_index last, raft_index base)
{
    CHECK(!is_up(stepper, id));
    CHECK(last < CORE_LOG_MAX);
    CHECK(base <= last);
    struct core_node *core = &stepper_actor(stepper, id)->core;
    for (raft_index index = 1; index <= last; index++) {
        CHECK(terms[index - 1] >= core->disk_terms[index - 1] && terms[index - 1] <= term);
        core->disk_terms[index] = terms[index - 1];
    }
    core->disk_base = base;
    core->disk_snapshot = base;
    core->disk_last = last;
    core->disk_term = term;
    core->disk_vote = voted_for;
}

void stepper_start(struct stepper *stepper, node_id id, raft_index committed, bool again)
{
    struct actor *at = stepper_actor(stepper, id);
    struct raft_options options = stepper->options.cores;
    options.id = id;
    options.seed += id + 16 * at->lives++;
    if (!stepper->options.unattended)
        options.trace = (struct trace_sink){.line = tell, .context = &at->context};
    options.ignores_silently = !stepper->options.lossy_logs;
    options.start_wait_ms = again ? stepper->options.start_wait_ms : 0;
    at->core.starts_unconfirmed = again && stepper->options.lossy_logs;
    for (node_id from = 1; at->core.starts_unconfirmed && from <= stepper->options.nodes; from++)
        while (stepper_count(stepper, from, id) > 0)
            stepper_drop(stepper, from, id, 0);
    core_node_start(&at->core, &options, stepper->now + at->ahead_ms, committed);
    core_checks_started(stepper->checks, (uint32_t)id - 1);
    take_effects(stepper, id);
    stepper_settle(stepper, id);
    if (at->standing != RAFT_ABLE)
        stepper_park(stepper, id, at->standing); /* it finds itself so again */
}

void stepper_crash(struct stepper *stepper, node_id id, size_t kept)
{
    CHECK(is_up(stepper, id));
    struct actor *at = stepper_actor(stepper, id);
    finish_writes(at, kept < at->writes_count ? kept : at->writes_count, true);
    finish_writes(at, at->writes_count, false);
    at->outbox_count = 0;
    memset(at->wanted, 0, sizeof at->wanted);
    at->disk_fails = at->read_fails = at->read_failed = false;
    memset(at->told, 0, sizeof at->told);
    stepper_forget_offer(at);
    core_node_crash(&at->core);
    for (uint32_t i = stepper->reads_over; i < stepper->reads_count; i++)
        if (stepper->reads[i].id == id && stepper->reads[i].state == STEPPER_READ_WAITING)
            stepper->reads[i].state = STEPPER_READ_LOST;
}

/* --- events ------------------------------------------------------------------------------------------------------------------------ */

bool stepper_propose(struct stepper *stepper, node_id id, uint64_t count)
{
    struct actor *at = stepper_actor(stepper, id);
    if (at->core.last + count >= CORE_LOG_MAX)
        return false;
    struct raft_event event = {.type = RAFT_EVENT_PROPOSE, .propose = {.count = count}};
    stepper_step(stepper, id, &event);
    bool refused = at->core.effects.proposal_refused;
    stepper_settle(stepper, id);
    return !refused;
}

uint32_t stepper_read(struct stepper *stepper, node_id id, bool lease)
{
    MEM_RESERVE(stepper->reads, stepper->reads_capacity, (size_t)stepper->reads_count + 1);
    uint32_t number = ++stepper->reads_count;
    stepper->reads[number - 1] =
        (struct read){.state = STEPPER_READ_WAITING, .id = id, .floor = core_checks_committed(stepper->checks)};
    struct raft_event event = {.type = RAFT_EVENT_READ, .read = {.id = number, .lease = lease}};
    stepper_step(stepper, id, &event);
    stepper_settle(stepper, id);
    return number;
}

enum stepper_read stepper_read_state(const struct stepper *stepper, uint32_t read, raft_index *index)
{
    if (read == 0 || read > stepper->reads_count)
        return STEPPER_READ_NONE;
    *index = stepper->reads[read - 1].index;
    return stepper->reads[read - 1].state;
}

void stepper_link(struct stepper *stepper, node_id id, node_id peer, bool up)
{
    struct raft_event event = {.type = up ? RAFT_EVENT_PEER_UP : RAFT_EVENT_PEER_DOWN, .peer = {.peer = peer}};
    stepper_step(stepper, id, &event);
    stepper_settle(stepper, id);
}

void stepper_gone(struct stepper *stepper, node_id id, node_id peer)
{
    struct raft_event event = {.type = RAFT_EVENT_PEER_GONE, .peer = {.peer = peer}};
    stepper_step(stepper, id, &event);
    stepper_settle(stepper, id);
}

void stepper_peer_starts(struct stepper *stepper, node_id id, node_id peer, uint32_t ms)
{
    struct raft_event event = {.type = RAFT_EVENT_PEER_STARTS, .peer_starts = {.peer = peer, .for_ms = ms}};
    stepper_step(stepper, id, &event);
    stepper_settle(stepper, id);
}

void stepper_step_down(struct stepper *stepper, node_id id, const char *why)
{
    struct raft_event event = {.type = RAFT_EVENT_STEP_DOWN, .step_down = {.why = why}};
    stepper_step(stepper, id, &event);
    stepper_settle(stepper, id);
}

enum raft_change stepper_change(struct stepper *stepper, node_id id, const struct raft_configuration *configuration,
                                uint64_t expected_id, bool force)
{
    struct raft_event event = {
        .type = RAFT_EVENT_CHANGE,
        .change = {.configuration = configuration, .expected_id = expected_id, .force = force}};
    stepper_step(stepper, id, &event);
    enum raft_change change = stepper_actor(stepper, id)->core.effects.change;
    stepper_settle(stepper, id);
    return change;
}

enum raft_change stepper_abort_change(struct stepper *stepper, node_id id)
{
    struct raft_event event = {.type = RAFT_EVENT_ABORT_CHANGE};
    stepper_step(stepper, id, &event);
    enum raft_change change = stepper_actor(stepper, id)->core.effects.change;
    stepper_settle(stepper, id);
    return change;
}

enum raft_transfer stepper_transfer(struct stepper *stepper, node_id id, node_id to)
{
    struct raft_event event = {.type = RAFT_EVENT_TRANSFER, .transfer = {.to = to}};
    stepper_step(stepper, id, &event);
    enum raft_transfer transfer = stepper_actor(stepper, id)->core.effects.transfer;
    stepper_settle(stepper, id);
    return transfer;
}

void stepper_campaign(struct stepper *stepper, node_id id)
{
    struct raft_event event = {.type = RAFT_EVENT_CAMPAIGN};
    stepper_step(stepper, id, &event);
    stepper_settle(stepper, id);
}

enum raft_transfer stepper_transferred(const struct stepper *stepper, node_id id)
{
    CHECK(id >= 1 && id <= stepper->options.nodes);
    return stepper->actors[id - 1].transferred;
}

bool stepper_has_lease(const struct stepper *stepper, node_id id)
{
    struct raft_status status;
    raft_get_status(stepper_node(stepper, id)->raft, &status);
    return stepper->now + stepper->actors[id - 1].ahead_ms < status.lease_until;
}

void stepper_receive(struct stepper *stepper, const struct raft_message *message, const struct raft_run *runs,
                     size_t runs_count)
{
    struct raft_event event = {.type = RAFT_EVENT_MESSAGE,
                               .message = {.message = message, .runs = runs, .runs_count = runs_count}};
    struct raft_configuration *configurations = NULL;
    if (message->type == RAFT_APPEND_ENTRIES)
        configurations =
            core_members_of_runs(&stepper->members, runs, runs_count, message->append_entries.last_index,
                                 &event.message.configurations_count);
    event.message.configurations = configurations;
    stepper_step(stepper, message->to, &event);
    mem_free(configurations);
    stepper_note_offer(stepper, message->to, message);
    stepper_settle(stepper, message->to);
}

bool stepper_deliver(struct stepper *stepper, node_id from, node_id to, size_t place)
{
    struct stepper_message message = stepper_queue_pull(stepper_way(stepper, from, to), place);
    bool up = to != 0 && is_up(stepper, to);
    if (up)
        stepper_tell_standing(stepper, &message.message);
    if (up)
        stepper_receive(stepper, &message.message, message.runs, message.runs_count);
    mem_free(message.runs);
    return up;
}

/* --- time ---------------------------------------------------------------------------------------------------------------------------- */

uint64_t stepper_wake_in(const struct stepper *stepper, node_id id)
{
    const struct core_node *core = stepper_node(stepper, id);
    uint64_t now = stepper->now + stepper->actors[id - 1].ahead_ms;
    if (core->raft == NULL || core->effects.wake_at == UINT64_MAX)
        return UINT64_MAX;
    return core->effects.wake_at > now ? core->effects.wake_at - now : 0;
}

void stepper_pass(struct stepper *stepper, node_id id, uint64_t ms)
{
    if (id == 0)
        stepper->now += ms;
    else
        stepper_actor(stepper, id)->ahead_ms += ms;
    for (node_id i = 1; i <= stepper->options.nodes; i++) {
        if ((id != 0 && i != id) || stepper_wake_in(stepper, i) != 0)
            continue;
        struct raft_event event = {.type = RAFT_EVENT_TIMEOUT};
        stepper_step(stepper, i, &event);
        stepper_settle(stepper, i);
    }
}

/* --- disks ---------------------------------------------------------------------------------------------------------------------------- */

void stepper_hold_disk(struct stepper *stepper, node_id id, bool held)
{
    stepper_actor(stepper, id)->disk_held = held;
    if (is_up(stepper, id))
        stepper_settle(stepper, id);
}

size_t stepper_waiting(const struct stepper *stepper, node_id id)
{
    CHECK(id >= 1 && id <= stepper->options.nodes);
    return stepper->actors[id - 1].writes_count;
}

void stepper_hold_entries(struct stepper *stepper, node_id id, bool held)
{
    struct actor *at = stepper_actor(stepper, id);
    at->entries_held = held;
    for (node_id peer = 1; !held && peer <= stepper->options.nodes; peer++) {
        struct raft_message wanted = at->wanted[peer];
        at->wanted[peer] = (struct raft_message){0};
        if (wanted.to != 0 && at->core.effects.role == RAFT_LEADER && at->core.effects.term == wanted.term)
            send_message(stepper, id, wanted);
    }
    if (is_up(stepper, id))
        stepper_settle(stepper, id);
}

/* --- the stepper -------------------------------------------------------------------------------------------------------------------------- */

const char *stepper_broken(const struct stepper *stepper)
{
    return core_checks_broken(stepper->checks);
}

raft_index stepper_committed(const struct stepper *stepper)
{
    return core_checks_committed(stepper->checks);
}

struct stepper *stepper_new(const struct stepper_options *options)
{
    CHECK(options->nodes >= 1 && options->nodes <= CORE_NODES_MAX);
    CHECK(options->entry_bytes > 0);
    struct stepper *stepper = mem_zalloc(1, sizeof *stepper);
    const struct core_node *cores[CORE_NODES_MAX];
    stepper->options = *options;
    if (stepper->options.formed.voters_count == 0)
        stepper->options.formed = core_members_all(options->nodes);
    core_members_init(&stepper->members, &stepper->options.formed);
    stepper->now = 1000000; /* clocks begin far from nothing */
    for (uint32_t i = 0; i < options->nodes; i++) {
        stepper->actors[i].context = (struct trace_context){.stepper = stepper, .id = i + 1};
        core_node_init(&stepper->actors[i].core, &stepper->members);
        cores[i] = &stepper->actors[i].core;
    }
    stepper->checks = core_checks_new(cores, options->nodes, !options->unattended);
    return stepper;
}

void stepper_free(struct stepper *stepper)
{
    for (node_id from = 1; from <= stepper->options.nodes; from++) {
        for (node_id to = 0; to <= stepper->options.nodes; to++) {
            while (stepper_count(stepper, from, to) > 0)
                stepper_drop(stepper, from, to, 0);
            mem_free(stepper->ways[from][to].messages);
        }
        struct actor *at = stepper_actor(stepper, from);
        finish_writes(at, at->writes_count, false);
        core_node_close(&at->core);
        stepper_forget_offer(at);
        mem_free(at->copy.terms);
        mem_free(at->writes);
        mem_free(at->outbox);
    }
    mem_free(stepper->reads);
    core_checks_free(stepper->checks);
    core_members_close(&stepper->members);
    buffer_close(&stepper->trace);
    buffer_close(&stepper->told);
    mem_free(stepper);
}

/* --- snapshots (§7) ------------------------------------------------------------------------------------------- */

/* Snapshots are made at once, offered when the core says so, and installed when the script orders it. */

bool stepper_compact(struct stepper *stepper, node_id id, raft_index index, raft_index base)
{
    struct actor *at = stepper_actor(stepper, id);
    struct raft_status status;
    CHECK(at->core.raft != NULL);
    CHECK(base <= index);
    raft_get_status(at->core.raft, &status);
    if (index > status.commit_index || index > status.durable_index)
        return false;
    core_node_compact(&at->core, index, base);
    struct raft_event event = {.type = RAFT_EVENT_COMPACTED, .compacted = {.index = base}};
    stepper_step(stepper, id, &event);
    stepper_settle(stepper, id);
    return true;
}

static void stepper_forget_offer(struct actor *actor)
{
    mem_free(actor->offer.terms);
    actor->offer = (struct core_snapshot){0};
}

/* After the step in which a message of its leader came: notes what that could give, if a snapshot was offered. */
static void stepper_note_offer(struct stepper *stepper, node_id id, const struct raft_message *message)
{
    struct actor *at = stepper_actor(stepper, id);
    if (!at->core.effects.snapshot_offered)
        return;
    stepper_forget_offer(at);
    if (message->from > stepper->options.nodes)
        return; /* made by hand, for a node without a snapshot */
    const struct core_node *leader = stepper_node(stepper, message->from);
    raft_index first = message->install_snapshot.last_included_index;
    raft_index last = leader->raft != NULL ? leader->effects.commit_index : leader->disk_snapshot;
    if (first > last)
        return;
    at->offer = core_node_snapshot(leader, last);
    at->offer.terms[first] = message->install_snapshot.last_included_term;
    at->offer_from = first;
}

bool stepper_offered(const struct stepper *stepper, node_id id, raft_index *first, raft_index *last)
{
    CHECK(id >= 1 && id <= stepper->options.nodes);
    const struct actor *at = &stepper->actors[id - 1];
    *first = at->offer_from;
    *last = at->offer.index;
    return at->offer.index != 0;
}

bool stepper_install(struct stepper *stepper, node_id id, raft_index index)
{
    struct actor *at = stepper_actor(stepper, id);
    index = index == 0 ? at->offer_from : index;
    CHECK(at->offer.index != 0);
    CHECK(index >= at->offer_from && index <= at->offer.index);
    const struct raft_configuration *configuration = core_members_as_of(&stepper->members, at->offer.terms, index);
    struct raft_event event = {
        .type = RAFT_EVENT_SNAPSHOT_READY,
        .snapshot_ready = {.index = index, .term = at->offer.terms[index], .configuration = configuration}};
    at->install = (struct core_snapshot){.index = index, .terms = at->offer.terms};
    stepper_step(stepper, id, &event);
    at->install = (struct core_snapshot){0};
    bool taken = at->core.effects.snapshot_taken;
    stepper_settle(stepper, id);
    return taken;
}

/* What nodes of a stepper meet: disks that fail or were set back, and machines that cannot
 * lead. */

/* --- disks ------------------------------------------------------------------------------------------------------------------ */

void stepper_fail_disk(struct stepper *stepper, node_id id)
{
    stepper_actor(stepper, id)->disk_fails = true;
}

void stepper_fail_read(struct stepper *stepper, node_id id)
{
    stepper_actor(stepper, id)->read_fails = true;
}

void stepper_lose(struct stepper *stepper, node_id id, uint64_t count, enum core_loss loss)
{
    CHECK(stepper->options.lossy_logs);
    core_node_lose(&stepper_actor(stepper, id)->core, count, loss);
}

void stepper_copy_disk(struct stepper *stepper, node_id id)
{
    struct actor *at = stepper_actor(stepper, id);
    const struct core_node *core = &at->core;
    size_t size = (size_t)(core->disk_last + 1) * sizeof *core->disk_terms;
    mem_free(at->copy.terms);
    at->copy = (struct disk_copy){.terms = mem_alloc(size),
                                  .base = core->disk_base,
                                  .last = core->disk_last,
                                  .snapshot = core->disk_snapshot,
                                  .term = core->disk_term,
                                  .vote = core->disk_vote};
    memcpy(at->copy.terms, core->disk_terms, size);
}

void stepper_set_back(struct stepper *stepper, node_id id)
{
    struct actor *at = stepper_actor(stepper, id);
    struct core_node *core = &at->core;
    CHECK(core->raft == NULL);
    if (at->copy.terms != NULL)
        memcpy(core->disk_terms, at->copy.terms, (size_t)(at->copy.last + 1) * sizeof *core->disk_terms);
    core->disk_base = at->copy.base;
    core->disk_last = at->copy.last;
    core->disk_snapshot = at->copy.snapshot;
    core->disk_term = at->copy.term;
    core->disk_vote = at->copy.vote;
}

void stepper_wipe(struct stepper *stepper, node_id id)
{
    struct actor *at = stepper_actor(stepper, id);
    struct disk_copy copy = at->copy;
    at->copy = (struct disk_copy){0};
    stepper_set_back(stepper, id);
    at->copy = copy;
}

/* --- who can lead ------------------------------------------------------------------------------------------------------------- */

static void say(struct stepper *stepper, node_id to, node_id of, enum raft_standing standing)
{
    struct raft_event event = {.type = RAFT_EVENT_STANDING, .standing = {.id = of, .standing = standing}};
    stepper_step(stepper, to, &event);
}

void stepper_park(struct stepper *stepper, node_id id, enum raft_standing standing)
{
    stepper_actor(stepper, id)->standing = standing;
    if (stepper_node(stepper, id)->raft == NULL)
        return;
    struct raft_event delay = {.type = RAFT_EVENT_DELAY_CAMPAIGN, .delay_campaign = {.on = standing != RAFT_ABLE}};
    struct raft_event down = {.type = RAFT_EVENT_STEP_DOWN, .step_down = {.why = "parked"}};
    say(stepper, id, id, standing);
    stepper_step(stepper, id, &delay);
    if (standing != RAFT_ABLE)
        stepper_step(stepper, id, &down);
    stepper_settle(stepper, id);
}

/* Before its answer arrives, the receiver hears whether its sender can lead. */
static void stepper_tell_standing(struct stepper *stepper, const struct raft_message *message)
{
    struct actor *at = stepper_actor(stepper, message->to);
    enum raft_standing now = stepper_actor(stepper, message->from)->standing;
    if (message->type != RAFT_APPEND_RESPONSE || at->told[message->from] == now)
        return;
    at->told[message->from] = now;
    say(stepper, message->to, message->from, now);
}
