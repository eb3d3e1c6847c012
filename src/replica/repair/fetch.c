/* replica/repair/fetch.c - fetches what a damaged log lacks. See replica/repair/repair.h. */
#include "replica/repair/repair.h"

#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "replica/log/log.h"
#include "replica/members/members.h"
#include "replica/repair/watch.h"
#include "replica/replica_private.h"
#include "replica/shared/configurations.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/receive.h"
#include "replica/snapshot/send.h"

/* In election timeouts. The node asks all peers once in each. */
enum {
    STUCK_ELECTIONS = 5, /* without progress, before the node reports that */
    WAIT_ELECTIONS = 2,  /* before it accepts the offer of a snapshot */
    SILENT_ELECTIONS = 4 /* before it accepts one from another peer */
};

static const char for_damage[] =
    "put the file back; if no intact copy is left, stop all nodes, and recover the one with the longest intact log";
static const char for_missing_file[] =
    "put the missing file back, here or on another node, and restart that node; if no copy is "
    "left, tidelock status names a node to recover, or else make a new cluster from a backup with tidelock restore";

static bool is_active(const struct replica *replica)
{
    return replica->repair.log != NULL && !replica->repair.writing && !replica->shutdown.stopping;
}

/* --- telling ------------------------------------------------------------------------------------------------------ */

const struct mend_state *replica_repair_state(const struct replica *replica)
{
    return replica->repair.log != NULL ? &replica->repair.state : NULL;
}

/* True if the log begins after the newest snapshot, and the wanted entry is not known to be damaged. */
static bool misses_file(const struct log_repair *repair)
{
    return repair->misses_file && repair->state.place[0] == 0;
}

bool repair_misses_file(const struct replica *replica)
{
    return replica->repair.log != NULL && replica->repair.state.wanted != 0 && misses_file(&replica->repair);
}

/* True if each other node that this one knows of is up. */
static bool can_ask_all(const struct replica *replica)
{
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (peer->member.id != 0 && peer->member.id != replica->identity.id && peer->contact.out == NULL)
            return false;
    }
    return true;
}

static void tell_peers(const struct replica *replica, char *text, size_t size)
{
    size_t asked = 0;
    for (size_t i = 0; i < replica->peers.count; i++)
        asked += replica->peers.list[i].fetch >= FETCH_LACKS;
    if (repair_snapshot_source(replica) != 0)
        snprintf(text, size, "it fetches a snapshot from node %llu",
                 (unsigned long long)repair_snapshot_source(replica));
    else
        snprintf(text, size, "%zu of the other nodes said that they lack it", asked);
}

void repair_describe(const struct replica *replica, char *text)
{
    const struct log_repair *repair = &replica->repair;
    const struct mend_state *state = &repair->state;
    char peers[64];
    char first[64] = "";
    tell_peers(replica, peers, sizeof peers);
    if (state->whole + 1 < state->wanted) /* the repair works backwards, so it wants the last missing entry */
        snprintf(first, sizeof first, "the first missing entry is %llu; ", (unsigned long long)state->whole + 1);
    text[0] = 0;
    if (repair->log == NULL && replica->identity.owed.term != 0)
        snprintf(text, REPAIR_TEXT_BYTES, "its log has lost entries, which a leader will send again");
    else if (repair->log != NULL && state->wanted != 0)
        snprintf(text, REPAIR_TEXT_BYTES, "%sentry %llu%s (%s); %s; its own log is intact up to entry %llu",
                 misses_file(repair) ? "it lacks " : first, (unsigned long long)state->wanted,
                 misses_file(repair) ? ", or a snapshot that includes it" : " is damaged",
                 state->place[0] != 0 ? state->place : repair->why, peers, (unsigned long long)state->whole);
    else if (repair->log != NULL && !state->end_known)
        snprintf(text, REPAIR_TEXT_BYTES,
                 "its log is lost after entry %llu (%s); it waits for a voter whose log is intact; its own log is "
                 "intact up to entry %llu",
                 (unsigned long long)state->last, repair->why, (unsigned long long)state->whole);
    else if (repair->log != NULL)
        snprintf(text, REPAIR_TEXT_BYTES, "it is rewriting its log (%s)", repair->why);
}

static void refuse(struct replica *replica, const char *why)
{
    char text[2 * REPAIR_TEXT_BYTES];
    snprintf(text, sizeof text, "%s; the log is damaged, and %s", replica->repair.why, why);
    replica->repair.writing = true;
    replica->env.fatal(replica->env.context, REPLICA_EXIT_CONFIG, text);
}

/* --- the new log -------------------------------------------------------------------------------------------------- */

static struct log_job *new_job(const struct replica *replica, enum log_job_type type)
{
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = type;
    job->mend = replica->repair.log;
    return job;
}

/* Returns the most that the log can have had. */
static struct identity_owed most_owed(const struct mend_state *state)
{
    if (state->end_known)
        return (struct identity_owed){.term = state->end.term, .index = state->end.index};
    return (struct identity_owed){.term = state->term + 1};
}

/* `owed`: how far the old log may have gone; term 0: the new one is the same. */
static void rewrite(struct replica *replica, struct identity_owed owed)
{
    struct log_job *job = new_job(replica, LOG_JOB_REWRITE);
    log_note_lost_tail(replica, owed);
    job->identity = replica->identity;
    job->first = replica->repair.min_last;
    job->last = replica->repair.bad_snapshot;
    replica->repair.writing = true;
    log_submit(replica, job);
}

static void rewritten(struct replica *replica, const struct log_job *job)
{
    const struct mend_state *state = &job->mended;
    if (job->status == STATUS_REFUSED) {
        refuse(replica, "the cluster's first entry is lost: set the directory aside and replace the node");
        return;
    }
    if (job->status == STATUS_OK)
        TRACE(&replica->event_log.sink, "{\"kind\":\"repaired\",\"how\":\"entries\",\"index\":%llu}",
              (unsigned long long)state->last);
    if (job->status == STATUS_OK && state->end_known && state->last >= state->end.index)
        LOG(LOG_INFO, "log", "the log is repaired, and has all entries up to %llu; this node restarts",
            (unsigned long long)state->last);
    else if (job->status == STATUS_OK)
        LOG(LOG_INFO, "log",
            "the log is repaired up to entry %llu, and a leader will send the rest; this node restarts",
            (unsigned long long)state->last);
    repair_restart(replica); /* also if more has rotted meanwhile */
}

/* --- fetching a snapshot --- */

static uint64_t after_elections(const struct replica *replica, uint64_t count)
{
    return replica->now.boot_ms + count * replica->core.options.election_timeout_ms;
}

/* Peers that have the entry, and up-to-date voters, get some time first. */
static void postpone_snapshot(struct replica *replica)
{
    replica->repair.offers_from = after_elections(replica, WAIT_ELECTIONS);
}

node_id repair_snapshot_source(const struct replica *replica)
{
    const struct snapshot_receiver *receive = &replica->snapshots.receive;
    const bool heard = replica->now.boot_ms < replica->repair.source_until;
    return receive->state >= RECEIVE_BUILDING || (receive->state != RECEIVE_IDLE && heard) ? receive->from : 0;
}

/* One absurd message must not use up the terms. */
static bool is_sane(const struct log_repair *repair, const struct message *message)
{
    const raft_term term = message->fetch.term;
    return message->snapshot.term <= term && (term <= RAFT_NUMBER_MAX / 2 || term <= repair->state.term);
}

static void snapshot_offered(struct replica *replica, node_id from, const struct message *message)
{
    struct log_repair *repair = &replica->repair;
    const struct mend_state *state = &repair->state;
    const node_id source = repair_snapshot_source(replica);
    if (state->wanted == 0 || message->snapshot.index < state->wanted ||
        replica->now.boot_ms < repair->offers_from || !is_sane(repair, message))
        return;
    /* A damaged snapshot that is newer would be removed. It may be the last copy of entries beyond the log's end. */
    if ((source != 0 && source != from) || (!state->end_known && message->snapshot.index < repair->bad_snapshot))
        return;
    if (message->fetch.term > repair->offered_term)
        repair->offered_term = message->fetch.term;
    repair->source_until = after_elections(replica, SILENT_ELECTIONS);
    snapshot_receive_offered(replica, from, &message->snapshot);
}

/* Begins to publish the fetched snapshot if it is complete and checked, and returns true then. */
static bool adopt_snapshot(struct replica *replica)
{
    struct log_repair *repair = &replica->repair;
    if (replica->snapshots.receive.state != RECEIVE_READY)
        return false;
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_ADOPT;
    job->mend = repair->log;
    job->publish = replica->snapshots.receive.file.index;
    job->last = repair->bad_snapshot;
    job->fetch.term = repair->offered_term;
    repair->writing = true;
    log_submit(replica, job);
    return true;
}

static void snapshot_adopted(struct replica *replica, const struct log_job *job)
{
    TRACE(&replica->event_log.sink, "{\"kind\":\"repaired\",\"how\":\"snapshot\",\"index\":%llu}",
          (unsigned long long)job->publish);
    LOG(LOG_INFO, "snapshot", "this node has the snapshot of node %llu at entry %llu, and restarts",
        (unsigned long long)replica->snapshots.receive.from, (unsigned long long)job->publish);
    repair_restart(replica);
}

/* --- asking ------------------------------------------------------------------------------------------------------- */

static bool ask(struct replica *replica, node_id peer, bool check, raft_index first, raft_index last)
{
    const struct message message = {.type = MESSAGE_FETCH, .fetch = {.check = check, .first = first, .last = last}};
    return link_send_message(replica, peer, &message, NULL, 0);
}

/* Asks for the entries that would make a shortened log longer. */
static void ask_for_gap(struct replica *replica, node_id peer)
{
    const struct mend_state *state = &replica->repair.state;
    if (state->gap != 0 && is_active(replica))
        (void)ask(replica, peer, false, state->whole + 1, state->gap);
}

static void ask_all_again(struct replica *replica)
{
    struct log_repair *repair = &replica->repair;
    for (size_t i = 0; i < replica->peers.count; i++)
        replica->peers.list[i].fetch = FETCH_UNASKED;
    repair->voter = 0;
    repair->ask_at = replica->now.boot_ms + replica->core.options.election_timeout_ms;
}

static void made_progress(struct replica *replica)
{
    const bool was_stuck = replica->repair.report_at == 0;
    replica->repair.report_at = after_elections(replica, STUCK_ELECTIONS);
    if (was_stuck)
        link_hello_all(replica);
}

/* True if this node is the only member that it knows of, and no other has come. The damaged entries may name more. */
static bool is_alone(const struct replica *replica)
{
    const struct members *now = members_now(replica);
    for (const struct link *link = replica->links.first; link != NULL; link = link->next)
        if (link->agreed)
            return false;
    if (now != NULL)
        return now->count == 1 && members_has_self(replica);
    return replica->identity.members_count == 1 && !replica->identity.joined;
}

/* True if no voter has the wanted entry, and the log can end before it without losing an entry known to be committed. */
static bool may_give_up_entry(const struct replica *replica)
{
    const struct log_repair *repair = &replica->repair;
    const struct mend_state *state = &repair->state;
    size_t voters = 0;
    if (state->wanted == 0 || repair->offers > 0 || repair->voter != 0 || state->whole < state->committed ||
        state->whole < repair->bad_snapshot)
        return false;
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (peer->member.id == replica->identity.id || !members_votes(peer))
            continue;
        if (peer->fetch != FETCH_NOT_IN_LOG)
            return false;
        voters++;
    }
    return voters > 0; /* a sole voter leaves the decision to its operator */
}

static void report_stuck(struct replica *replica)
{
    char text[REPAIR_TEXT_BYTES];
    replica->repair.report_at = 0;
    link_hello_all(replica); /* elections need not wait for this node any more */
    if (is_alone(replica) && replica->repair.state.whole < replica->repair.bad_snapshot) {
        refuse(replica, "no other member has a copy" REPLICA_SNAPSHOT_ADVICE);
        return;
    }
    if (is_alone(replica)) {
        refuse(replica, "no other member has a copy: restore the file, or discard the damaged entries (tidelock "
                        "recover --data DIR --force-new-cluster --drop-damaged)");
        return;
    }
    repair_describe(replica, text);
    LOG(LOG_ERROR, "log", "node %llu cannot continue: %s: %s%s (tidelock help repair)",
        (unsigned long long)replica->identity.id, text,
        can_ask_all(replica) ? "" : "start the members that are down, or ",
        misses_file(&replica->repair) ? for_missing_file : for_damage);
}

void repair_turn(struct replica *replica)
{
    struct log_repair *repair = &replica->repair;
    const struct mend_state *state = &repair->state;
    if (repair->log == NULL)
        return;
    snapshot_receive_turn(replica);
    snapshot_send_turn(replica);
    if (!is_active(replica))
        return;
    if (state->wanted == 0 && state->end_known) {
        rewrite(replica, (struct identity_owed){0});
        return;
    }
    if (adopt_snapshot(replica))
        return;
    if (replica->snapshots.repair_file_suspect) {
        LOG(LOG_WARN, "snapshot", "a peer cannot use this node's snapshot; this node restarts to check it");
        repair_restart(replica);
        return;
    }
    if (repair_snapshot_source(replica) != 0)
        made_progress(replica);
    if (replica->now.boot_ms >= repair->report_at && may_give_up_entry(replica)) {
        LOG(LOG_WARN, "log", "no voter has entry %llu, so this node drops its entries after %llu",
            (unsigned long long)state->wanted, (unsigned long long)state->whole);
        rewrite(replica, most_owed(state));
        return;
    }
    if (repair->report_at != 0 && replica->now.boot_ms >= repair->report_at)
        report_stuck(replica);
    if (replica->now.boot_ms >= repair->ask_at)
        ask_all_again(replica);
    for (size_t i = 0; i < replica->peers.count; i++) {
        struct peer *peer = &replica->peers.list[i];
        if (peer->fetch == FETCH_UNASKED &&
            ask(replica, peer->member.id, false, state->snapshot + 1, state->wanted))
            peer->fetch = FETCH_ASKED;
    }
}

uint64_t repair_wake_at(const struct replica *replica)
{
    if (!is_active(replica))
        return UINT64_MAX;
    const uint64_t send_at = snapshot_send_wake_at(replica);
    return send_at < replica->repair.ask_at ? send_at : replica->repair.ask_at;
}

/* --- the up-to-date voter -------------------------------------------------------------------------------------------------- */

/* True if the sender is a voter with a core, on whose word this node may drop entries. Its log must also reach the end of a
 * damaged snapshot: that file may be the last copy, if the others have lost entries. */
static bool is_up_to_date(const struct log_repair *repair, const struct message_fetch *answer)
{
    const struct mend_state *state = &repair->state;
    const struct identity_owed durable = {.term = answer->durable_term, .index = answer->durable};
    const struct identity_owed end = {.term = state->end.term, .index = state->end.index};
    return durable.term != 0 && durable.index >= repair->bad_snapshot &&
           (state->wanted == 0 || !identity_owed_before(durable, end));
}

static void check_next(struct replica *replica, raft_index base)
{
    struct log_repair *repair = &replica->repair;
    repair->ask_at = replica->now.boot_ms + replica->core.options.election_timeout_ms;
    if (repair->check_from > repair->check_above && repair->check_from > base)
        (void)ask(replica, repair->voter, true, repair->check_above + 1, repair->check_from);
    else
        rewrite(replica, most_owed(&repair->state));
}

static void begin_check(struct replica *replica, node_id from, const struct message_fetch *answer)
{
    struct log_repair *repair = &replica->repair;
    const struct mend_state *state = &repair->state;
    if (repair->voter != 0 || !is_up_to_date(repair, answer))
        return;
    repair->voter = from;
    const raft_index dropped = repair->bad_snapshot > state->highest ? repair->bad_snapshot : state->highest;
    repair->check_from = dropped < answer->durable ? dropped : answer->durable;
    repair->check_above = state->wanted == 0 ? state->last : state->snapshot;
    check_next(replica, answer->base);
}

static void checked(struct replica *replica, node_id from, const struct message_fetch *answer)
{
    struct log_repair *repair = &replica->repair;
    if (from != repair->voter || answer->last != repair->check_from)
        return;
    if (!is_up_to_date(repair, answer) || answer->first > answer->last ||
        (answer->first == 0 && answer->last > answer->base)) {
        repair->voter = 0;
        return;
    }
    repair->check_from = answer->first > 0 ? answer->first - 1 : 0;
    if (repair->checked_to == 0 ||
        repair->check_from + 1 < repair->checked_to) { /* a check that fails is repeated */
        repair->checked_to = repair->check_from + 1;
        made_progress(replica);
    }
    check_next(replica, answer->base);
}

/* --- answers ------------------------------------------------------------------------------------------------------ */

static void lacks(struct replica *replica, node_id from, const struct message_fetch *answer)
{
    struct peer *peer = replica_peer(replica, from);
    const bool compacted = answer->first == 0 && answer->durable >= answer->last;
    if (peer != NULL)
        peer->fetch = answer->durable_term == 0 || compacted ? FETCH_LACKS : FETCH_NOT_IN_LOG;
    begin_check(replica, from, answer);
    if (replica->repair.voter == 0)
        ask_for_gap(replica, from);
}

void repair_answered(struct replica *replica, node_id from, const struct message *message)
{
    struct log_repair *repair = &replica->repair;
    const struct message_fetch *answer = &message->fetch;
    if (!is_active(replica))
        return;
    snapshot_offered(replica, from, message);
    if (answer->check) {
        checked(replica, from, answer);
    } else if (answer->last == repair->state.wanted && message->records.size == 0) {
        lacks(replica, from, answer);
    } else if ((answer->last == repair->state.wanted || answer->last == repair->state.gap) &&
               message->records.size > 0 && repair->offers < REPAIR_OFFERS_MAX) {
        struct log_job *job = new_job(replica, LOG_JOB_OFFER);
        job->for_peer = from;
        job->fetch = *answer;
        buffer_append(&job->records, message->records.data, message->records.size);
        repair->offers++;
        log_submit(replica, job);
    }
}

void repair_job_done(struct replica *replica, const struct log_job *job)
{
    struct log_repair *repair = &replica->repair;
    if (job->type == LOG_JOB_REWRITE) {
        rewritten(replica, job);
        return;
    }
    if (job->type == LOG_JOB_ADOPT) {
        snapshot_adopted(replica, job);
        return;
    }
    repair->offers--;
    if (!is_active(replica))
        return;
    if (job->mended.wanted != repair->state.wanted) {
        repair->state = job->mended;
        made_progress(replica);
        postpone_snapshot(replica);
        ask_all_again(replica);
    } else if (job->mended.gap != repair->state.gap || job->mended.whole != repair->state.whole) {
        repair->state = job->mended;
        made_progress(replica);
        for (size_t i = 0; i < replica->peers.count; i++)
            ask_for_gap(replica, replica->peers.list[i].member.id);
    } else if (job->fetch.last == repair->state.wanted) {
        lacks(replica, job->for_peer, &job->fetch); /* it has another entry there */
    }
}

/* --- beginning ---------------------------------------------------------------------------------------------------- */

void repair_init(struct replica *replica, const struct replica_options *options)
{
    const struct replica_recovered *recovered = options->recovered;
    replica->log_scrub.rate = options->log_scrub_rate;
    if (recovered->mend == NULL)
        return;
    struct log_repair *repair = &replica->repair;
    const bool in_cluster = recovered->configuration.size > 0;
    raft_index index = 0;
    repair->log = recovered->mend;
    repair->state = mend_state(repair->log);
    repair->min_last = !in_cluster && recovered->file.index > 0 ? recovered->file.index + 1 : 0;
    repair->bad_snapshot = recovered->spoiled;
    repair->misses_file = recovered->misses_file;
    snprintf(repair->why, sizeof repair->why, "%s", recovered->log_damage);
    /* These configurations only say whom to ask. */
    const struct slice newest = mend_configuration(repair->log, &index);
    members_begin(replica, recovered->configuration_index, buffer_slice(&recovered->configuration));
    if (index > recovered->file.index)
        members_begin(replica, index, newest);
}

void repair_free(struct replica *replica)
{
    if (replica->repair.log != NULL)
        mend_free(replica->repair.log);
}

void repair_check_invariants(const struct replica *replica)
{
    const struct log_repair *repair = &replica->repair;
    CHECK(repair->log == NULL || replica->core.raft == NULL);
    CHECK(repair->log != NULL || (repair->offers == 0 && repair->voter == 0 && !repair->writing));
    CHECK(repair->offers <= REPAIR_OFFERS_MAX && replica->repair_server.jobs <= REPAIR_SERVE_JOBS_MAX);
    CHECK(replica->log_scrub.busy || !replica->log_scrub.checks);
    CHECK(replica->removed_files.up_to <= replica->removed_files.ever_up_to);
}

void repair_start(struct replica *replica)
{
    const struct members *now = members_now(replica);
    LOG(LOG_WARN, "log", "%s; this node does not vote until it has repaired its log", replica->repair.why);
    members_heard_leader(replica);
    if (now != NULL) {
        core_assume_configuration(replica, now->id);
        members_sync(replica);
    }
    made_progress(replica);
    postpone_snapshot(replica);
}
