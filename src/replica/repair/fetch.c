/* replica/repair/fetch.c - see replica/repair/fetch.h. */
#include "replica/repair/fetch.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/trace.h"
#include "replica/log/log_writes.h"
#include "replica/members/members.h"
#include "replica/repair/borrow.h"
#include "replica/repair/watch.h"
#include "replica/replica_private.h"
#include "replica/shared/configurations.h"
#include "replica/shared/peers.h"
#include "replica/shared/sending.h"
#include "replica/snapshot/receive.h"
#include "replica/snapshot/send.h"

enum { OFFERS_MAX = 8, STUCK_ELECTIONS = 5 /* time-outs without progress, before the node reports it */ };

static const char for_damage[] =
    "put the file back; if no intact copy is left, stop all nodes, and recover the one "
    "whose log is whole furthest, which may be another";
static const char for_missing_file[] =
    "put the missing file back, here or on another node, and restart that node; if no copy is "
    "left, tidelock status names a node to recover, or else make a new cluster from a backup with tidelock restore";

static bool is_active(const struct replica *replica)
{
    return replica->mending.log != NULL && !replica->mending.writing && !replica->stopping;
}

/* --- telling ------------------------------------------------------------------------------------------------------ */

const struct mend_state *replica_mends(const struct replica *replica)
{
    return replica->mending.log != NULL ? &replica->mending.state : NULL;
}

/* True if the log begins after the newest snapshot, and the wanted entry is not known to be damaged. */
static bool misses_file(const struct mending *mending)
{
    return mending->misses_file && mending->state.place[0] == 0;
}

bool mend_misses_file(const struct replica *replica)
{
    return replica->mending.log != NULL && replica->mending.state.wanted != 0 && misses_file(&replica->mending);
}

/* True if each other node that this one knows of is up, and of a version that lends entries. */
static bool can_ask_all(const struct replica *replica)
{
    for (size_t i = 0; i < replica->peers_count; i++) {
        const struct peer *peer = &replica->peers[i];
        if (peer->member.id != 0 && peer->member.id != replica->identity.id && (peer->out == NULL || !peer->mends))
            return false;
    }
    return true;
}

static void tell_peers(const struct replica *replica, char *text, size_t size)
{
    size_t asked = 0;
    for (size_t i = 0; i < replica->peers_count; i++)
        asked += replica->peers[i].lender == LENDER_LACKS;
    if (borrow_lender(replica) != 0)
        snprintf(text, size, "it fetches a snapshot from node %llu", (unsigned long long)borrow_lender(replica));
    else
        snprintf(text, size, "%zu of the other nodes said that they lack it", asked);
}

void mend_tell(const struct replica *replica, char *text)
{
    const struct mending *mending = &replica->mending;
    const struct mend_state *state = &mending->state;
    char peers[64];
    tell_peers(replica, peers, sizeof peers);
    text[0] = 0;
    if (mending->log == NULL && replica->identity.owed.term != 0)
        snprintf(text, MEND_TEXT_BYTES,
                 "its log has lost entries: it does not campaign until a leader has sent them");
    else if (mending->log != NULL && state->wanted != 0)
        snprintf(text, MEND_TEXT_BYTES, "%sentry %llu%s (%s); %s; its own log is whole up to entry %llu",
                 misses_file(mending) ? "it lacks " : "", (unsigned long long)state->wanted,
                 misses_file(mending) ? ", or a snapshot that includes it" : " is damaged",
                 state->place[0] != 0 ? state->place : mending->why, peers, (unsigned long long)state->whole);
    else if (mending->log != NULL && !state->end_known)
        snprintf(text, MEND_TEXT_BYTES,
                 "its log is lost after entry %llu (%s); it waits until the others have a leader; its own log is "
                 "whole up to entry %llu",
                 (unsigned long long)state->last, mending->why, (unsigned long long)state->whole);
    else if (mending->log != NULL)
        snprintf(text, MEND_TEXT_BYTES, "it writes its log anew (%s)", mending->why);
}

static void refuse(struct replica *replica, const char *why)
{
    char text[2 * MEND_TEXT_BYTES];
    snprintf(text, sizeof text, "%s; the log is damaged, and %s", replica->mending.why, why);
    replica->mending.writing = true;
    replica->env.fatal(replica->env.context, 78, text);
}

/* --- the new log -------------------------------------------------------------------------------------------------- */

static struct log_job *new_job(const struct replica *replica, enum log_job_type type)
{
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = type;
    job->mend = replica->mending.log;
    return job;
}

/* `owed`: how far the old log may have gone; term 0: the new one is the same. */
static void rewrite(struct replica *replica, struct identity_owed owed)
{
    struct log_job *job = new_job(replica, LOG_JOB_REWRITE);
    if (identity_owed_before(replica->identity.owed, owed))
        replica->identity.owed = owed;
    job->identity = replica->identity;
    job->first = replica->mending.least;
    job->last = replica->mending.spoiled;
    replica->mending.writing = true;
    log_submit(replica, job);
}

static void rewritten(struct replica *replica, const struct log_job *job)
{
    const struct mend_state *state = &job->mended;
    if (job->status == STATUS_REFUSED) {
        refuse(replica, "the cluster's first entry is lost: set the directory aside and let the node join anew");
        return;
    }
    if (job->status == STATUS_OK && state->end_known && state->last >= state->end.index)
        LOG(LOG_INFO, "log", "the log is mended, and has all entries up to %llu; this node starts again",
            (unsigned long long)state->last);
    else if (job->status == STATUS_OK)
        LOG(LOG_INFO, "log",
            "the log is mended up to entry %llu, and a leader will send the rest; this node starts again",
            (unsigned long long)state->last);
    mend_start_again(replica); /* also if more has rotted meanwhile */
}

/* --- asking ------------------------------------------------------------------------------------------------------- */

static bool ask(struct replica *replica, node_id peer, bool check, raft_index first, raft_index last)
{
    const struct message message = {.type = MESSAGE_FETCH, .fetch = {.check = check, .first = first, .last = last}};
    const struct peer *to = replica_peer(replica, peer);
    return to != NULL && to->mends && link_send_message(replica, peer, &message, NULL, 0);
}

/* Asks for the entries that would make a shortened log longer. */
static void ask_for_gap(struct replica *replica, node_id peer)
{
    const struct mend_state *state = &replica->mending.state;
    if (state->gap != 0 && is_active(replica))
        (void)ask(replica, peer, false, state->whole + 1, state->gap);
}

static void ask_all_anew(struct replica *replica)
{
    struct mending *mending = &replica->mending;
    for (size_t i = 0; i < replica->peers_count; i++)
        replica->peers[i].lender = LENDER_UNASKED;
    mending->witness = 0;
    mending->ask_at = replica->now.boot_ms + replica->raft_options.election_timeout_ms;
}

static void made_progress(struct replica *replica)
{
    replica->mending.tell_at =
        replica->now.boot_ms + STUCK_ELECTIONS * (uint64_t)replica->raft_options.election_timeout_ms;
}

/* True if this node is the only member that it knows of, and no other has come. The damaged entries may name more. */
static bool is_alone(const struct replica *replica)
{
    const struct members *now = members_now(replica);
    for (const struct link *link = replica->links; link != NULL; link = link->next)
        if (link->agreed)
            return false;
    if (now != NULL)
        return now->count == 1 && members_has_self(replica);
    return replica->identity.members_count == 1 && !replica->identity.joined;
}

/* True if the wanted entry is in a last frame that may be torn, and every other member has said that it lacks it. */
static bool is_torn(const struct replica *replica)
{
    const struct mending *mending = &replica->mending;
    if (!mending->state.torn || mending->witnessed || mending->offers > 0)
        return false;
    for (size_t i = 0; i < replica->peers_count; i++)
        if (replica->peers[i].member.id != replica->identity.id && replica->peers[i].lender != LENDER_LACKS)
            return false;
    return replica->peers_count > 1 || is_alone(replica);
}

static void cut_torn(struct replica *replica)
{
    LOG(LOG_WARN, "log",
        "the last write to the log looks torn by a crash, and no member has entry %llu: it is removed",
        (unsigned long long)replica->mending.state.wanted);
    replica->mending.offers++;
    log_submit(replica, new_job(replica, LOG_JOB_CUT_TORN));
    made_progress(replica);
}

static void tell_stuck(struct replica *replica)
{
    char text[MEND_TEXT_BYTES];
    replica->mending.tell_at = 0;
    if (is_alone(replica) && replica->mending.state.whole < replica->mending.spoiled) {
        refuse(replica, "no other member has a copy" REPLICA_SNAPSHOT_ADVICE);
        return;
    }
    if (is_alone(replica)) {
        refuse(replica, "no other member has a copy: restore the file, or go on without the damaged entries "
                        "(tidelock recover --data DIR --force-new-cluster --drop-damaged)");
        return;
    }
    mend_tell(replica, text);
    LOG(LOG_ERROR, "log", "node %llu cannot go on: %s: %s%s (tidelock help disks)",
        (unsigned long long)replica->identity.id, text,
        can_ask_all(replica) ? "" : "start the members that are down, upgrade those of version 0.1.0, or ",
        misses_file(&replica->mending) ? for_missing_file : for_damage);
}

void mend_turn(struct replica *replica)
{
    struct mending *mending = &replica->mending;
    const struct mend_state *state = &mending->state;
    if (mending->log == NULL)
        return;
    snapshot_receive_turn(replica);
    snapshot_send_turn(replica);
    if (!is_active(replica))
        return;
    if (state->wanted == 0 && state->end_known) {
        rewrite(replica, (struct identity_owed){0});
        return;
    }
    if (borrow_adopt(replica))
        return;
    if (mending->doubts_file) {
        LOG(LOG_WARN, "snapshot", "a peer cannot use this node's snapshot; this node starts again, to check it");
        mend_start_again(replica);
        return;
    }
    if (borrow_lender(replica) != 0)
        made_progress(replica);
    if (replica->now.boot_ms >= mending->tell_at && is_torn(replica))
        cut_torn(replica);
    if (mending->tell_at != 0 && replica->now.boot_ms >= mending->tell_at)
        tell_stuck(replica);
    if (replica->now.boot_ms >= mending->ask_at)
        ask_all_anew(replica);
    for (size_t i = 0; i < replica->peers_count; i++) {
        struct peer *peer = &replica->peers[i];
        if (peer->lender == LENDER_UNASKED &&
            ask(replica, peer->member.id, false, state->snapshot + 1, state->wanted))
            peer->lender = LENDER_ASKED;
    }
}

uint64_t mend_wake_at(const struct replica *replica)
{
    if (!is_active(replica))
        return UINT64_MAX;
    const uint64_t send_at = snapshot_send_wake_at(replica);
    return send_at < replica->mending.ask_at ? send_at : replica->mending.ask_at;
}

/* --- the witness -------------------------------------------------------------------------------------------------- */

/* The most that the log can have had. */
static struct identity_owed most_owed(const struct mending *mending)
{
    const struct mend_state *state = &mending->state;
    if (state->end_known)
        return (struct identity_owed){.term = state->end.term, .index = state->end.index};
    if (mending->led_to != 0)
        return (struct identity_owed){.term = state->term, .index = mending->led_to};
    return (struct identity_owed){.term = state->term + 1};
}

/* This node has heard of no term after its own, and all entries of that one came from its leader. So the end of that
 * leader's log bounds a lost end. Returns true if the answer is the first to tell it. */
static bool learn_bound(struct mending *mending, const struct message_fetch *answer)
{
    if (mending->state.end_known || mending->led_to != 0 || answer->durable_term != mending->state.term)
        return false;
    mending->led_to = answer->led_to;
    return mending->led_to != 0;
}

/* True if the sender's durable log is at least as up to date as this one can have been, and reaches the end of its
 * damaged snapshot: that file may be the last copy, if the others have lost entries. */
static bool is_witness(const struct mending *mending, const struct message_fetch *answer)
{
    const struct identity_owed durable = {.term = answer->durable_term, .index = answer->durable};
    if (durable.index < mending->spoiled)
        return false;
    return durable.term != 0 && !identity_owed_before(durable, most_owed(mending));
}

static void check_next(struct replica *replica, raft_index base)
{
    struct mending *mending = &replica->mending;
    mending->ask_at = replica->now.boot_ms + replica->raft_options.election_timeout_ms;
    if (mending->checking > mending->check_above && mending->checking > base)
        (void)ask(replica, mending->witness, true, mending->check_above + 1, mending->checking);
    else
        rewrite(replica, most_owed(mending));
}

static void begin_check(struct replica *replica, node_id from, const struct message_fetch *answer)
{
    struct mending *mending = &replica->mending;
    const struct mend_state *state = &mending->state;
    if (mending->witness != 0 || !is_witness(mending, answer))
        return;
    mending->witness = from;
    mending->witnessed = true;
    const raft_index dropped = mending->spoiled > state->highest ? mending->spoiled : state->highest;
    mending->checking = dropped < answer->durable ? dropped : answer->durable;
    mending->check_above = state->wanted == 0 ? state->last : state->snapshot;
    check_next(replica, answer->base);
}

static void checked(struct replica *replica, node_id from, const struct message_fetch *answer)
{
    struct mending *mending = &replica->mending;
    if (from != mending->witness || answer->last != mending->checking)
        return;
    if (!is_witness(mending, answer) || answer->first > answer->last ||
        (answer->first == 0 && answer->last > answer->base)) {
        mending->witness = 0;
        return;
    }
    mending->checking = answer->first > 0 ? answer->first - 1 : 0;
    made_progress(replica);
    check_next(replica, answer->base);
}

/* A leader of an earlier term is no witness, and its successor will be. So it is told to step down (§5.1). */
void mend_overheard(struct replica *replica, const struct raft_message *message)
{
    const raft_term term = replica->mending.state.term;
    if (!is_active(replica) || message->type != RAFT_APPEND_ENTRIES || message->term >= term)
        return;
    const struct message refusal = {
        .type = MESSAGE_RAFT,
        .raft = {.type = RAFT_APPEND_RESPONSE, .from = replica->identity.id, .to = message->from, .term = term}};
    (void)link_send_message(replica, message->from, &refusal, NULL, 0);
}

/* --- answers ------------------------------------------------------------------------------------------------------ */

static void lacks(struct replica *replica, node_id from, const struct message_fetch *answer)
{
    struct peer *peer = replica_peer(replica, from);
    /* A busy leader's last entries are not durable yet. They will be when it is asked again. */
    const bool again = learn_bound(&replica->mending, answer) && !is_witness(&replica->mending, answer);
    if (peer != NULL)
        peer->lender = again ? LENDER_UNASKED : LENDER_LACKS;
    begin_check(replica, from, answer);
    if (replica->mending.witness == 0)
        ask_for_gap(replica, from);
}

void mend_answered(struct replica *replica, node_id from, const struct message *message)
{
    struct mending *mending = &replica->mending;
    const struct message_fetch *answer = &message->fetch;
    if (!is_active(replica))
        return;
    borrow_offered(replica, from, message);
    if (answer->check) {
        checked(replica, from, answer);
    } else if (answer->last == mending->state.wanted && message->records.size == 0) {
        lacks(replica, from, answer);
    } else if ((answer->last == mending->state.wanted || answer->last == mending->state.gap) &&
               message->records.size > 0 && mending->offers < OFFERS_MAX) {
        struct log_job *job = new_job(replica, LOG_JOB_OFFER);
        job->for_peer = from;
        job->fetch = *answer;
        buffer_append(&job->records, message->records.data, message->records.size);
        mending->offers++;
        log_submit(replica, job);
    }
}

void mend_job_done(struct replica *replica, const struct log_job *job)
{
    struct mending *mending = &replica->mending;
    if (job->type == LOG_JOB_REWRITE) {
        rewritten(replica, job);
        return;
    }
    if (job->type == LOG_JOB_ADOPT) {
        borrow_adopted(replica, job);
        return;
    }
    mending->offers--;
    if (!is_active(replica))
        return;
    if (job->mended.wanted != mending->state.wanted) {
        mending->state = job->mended;
        made_progress(replica);
        borrow_put_off(replica);
        ask_all_anew(replica);
    } else if (job->mended.gap != mending->state.gap || job->mended.whole != mending->state.whole) {
        mending->state = job->mended;
        made_progress(replica);
        for (size_t i = 0; i < replica->peers_count; i++)
            ask_for_gap(replica, replica->peers[i].member.id);
    } else if (job->fetch.last == mending->state.wanted) {
        lacks(replica, job->for_peer, &job->fetch); /* it has another entry there */
    }
}

/* --- beginning ---------------------------------------------------------------------------------------------------- */

void mend_restore(struct replica *replica, const struct replica_recovered *recovered)
{
    struct mending *mending = &replica->mending;
    const bool in_cluster = recovered->configuration.size > 0;
    raft_index index = 0;
    mending->log = recovered->mend;
    mending->state = mend_state(mending->log);
    mending->least = !in_cluster && recovered->file.index > 0 ? recovered->file.index + 1 : 0;
    mending->spoiled = recovered->spoiled;
    mending->misses_file = recovered->misses_file;
    if (in_cluster && recovered->file.bytes != 0)
        mending->file = recovered->file;
    snprintf(mending->why, sizeof mending->why, "%s", recovered->log_damage);
    replica->set_differs = in_cluster && recovered->cluster_id != replica->identity.cluster_id;
    machine_get_status(recovered->machine, &replica->machine);
    /* These configurations only say whom to ask. */
    const struct slice newest = mend_configuration(mending->log, &index);
    members_begin(replica, recovered->configuration_index, buffer_slice(&recovered->configuration));
    if (index > recovered->file.index)
        members_begin(replica, index, newest);
}

void mend_start(struct replica *replica)
{
    const struct members *now = members_now(replica);
    LOG(LOG_WARN, "log", "%s; this node mends its log, and does not vote until then", replica->mending.why);
    replica->told_pinned = replica->told_formed = true;
    replica->membering.led_at = replica->now.boot_ms;
    if (now != NULL) {
        replica->effects.configuration_id = now->id;
        members_sync(replica);
    }
    made_progress(replica);
    borrow_put_off(replica);
}
