/* replica/log/skip.c - the way past an entry that parks nodes: an operator's entry SKIP.
 *
 * A parked node applies nothing, but it stores and counts what comes. So it must see a SKIP before it reaches the place
 * where the SKIP stands. Each SKIP is noted when it enters the log, or when the log is read at the start. The machine
 * hears of it once it is committed, and before the entry that it names is applied. So a node that was down meanwhile
 * skips that entry, too. Until a SKIP is committed or cut, the entry that it names waits: a node that has started with
 * more memory could apply it, and may know of fewer commits than before.
 *
 * A start applies old entries again. With less memory, a node may park at one that was acknowledged. No file says in time
 * how far a node has applied. So its identity keeps the most memory that it has had, until it has applied its whole log
 * with less, and its HELLO says that. A leader accepts a skip only if it has parked with as much as any member says.
 */
#include "replica/log/log.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/trace.h"
#include "replica/disk_space/disk_space.h"
#include "replica/replica_private.h"
#include "replica/shared/gate.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "wire/pack.h"

enum { TIMER_PAUSE_MS = 60000 };

/* Whether the arguments are [index, true], which skips all timers of the entry. */
static bool asks_for_all(struct slice args, raft_index *index)
{
    struct pack_reader reader = pack_reader_make(args);
    uint32_t count = 0;
    bool all = false;
    return pack_read_array(&reader, &count) == STATUS_OK && count == 2 &&
           pack_read_u64(&reader, index) == STATUS_OK && *index > 0 &&
           pack_read_boolean(&reader, &all) == STATUS_OK && all;
}

bool skip_read_request(struct slice args, raft_index *index)
{
    uint64_t part = 0;
    return asks_for_all(args, index) || (skip_read(args, index, &part) && part == 0);
}

static bool is_due(const struct replica *replica, const struct skip *skip)
{
    return !skip->told && skip->at <= replica->core.effects.commit_index;
}

/* A node without a state counts the entries of its damaged snapshot as applied, so a parked node forgets nothing. The write
 * of the identity must find room. */
static void forget_more_memory(struct replica *replica)
{
    const uint64_t lua_bytes = replica->runtime.call_bytes;
    if (replica->identity.lua_bytes <= lua_bytes || replica->applier.applied < replica->log.last_index ||
        replica->identity.owed.term != 0 || replica->shutdown.stopping || !replica->disk_space.measured ||
        disk_space_looks_full(replica))
        return;
    if (replica_is_parked(replica))
        return;
    replica->identity.lua_bytes = lua_bytes;
    log_submit_identity(replica, false);
    link_hello_all(replica);
}

/* A recurring timer would crash the nodes again before anybody could deploy a fix. */
static void pause_timers(struct replica *replica)
{
    replica->skips.paused_until = replica->now.boot_ms + TIMER_PAUSE_MS;
    replica->skips.paused_catalog = replica->machine.catalog_version;
    LOG(LOG_WARN, "replica",
        "a timer crashed this node, so all timers wait for the next deploy, for at most %d s: deploy a fix now",
        TIMER_PAUSE_MS / 1000);
}

uint64_t skip_timers_resume_at(const struct replica *replica)
{
    return replica->skips.paused_catalog == replica->machine.catalog_version ? replica->skips.paused_until : 0;
}

bool skip_came_too_late(const struct replica *replica)
{
    return replica->skips.count > 0 && replica->skips.list[0].at == replica->machine.parked_at;
}

void skip_turn(struct replica *replica)
{
    size_t gone = 0;
    forget_more_memory(replica);
    if (replica->skips.asked)
        requests_retry_waiting(replica);
    while (gone < replica->skips.count && replica->skips.list[gone].at <= replica->applier.applied)
        gone++;
    for (size_t i = gone; i < replica->skips.count; i++)
        replica->skips.list[i - gone] = replica->skips.list[i];
    replica->skips.count -= gone;
    for (size_t i = 0; i < replica->skips.count; i++) {
        struct skip *skip = &replica->skips.list[i];
        if (!is_due(replica, skip) || replica->applier.jobs > 0 || replica->skips.job_out)
            continue;
        if (replica->machine.parked_part > 0 && replica->machine.parked_for == PARKED_FOR_CRASH)
            pause_timers(replica);
        struct machine_job *job = mem_zalloc(1, sizeof *job);
        job->type = MACHINE_JOB_SKIP;
        job->index = skip->names;
        job->part = skip->part;
        skip->told = true;
        replica->skips.job_out = true;
        gate_give(replica, job);
    }
}

/* A machine that resumes must not get entries that were meant for it while it was parked, with a gap before them. */
bool skip_waits(const struct replica *replica)
{
    bool waits = replica->skips.job_out;
    for (size_t i = 0; i < replica->skips.count && !waits; i++)
        waits = is_due(replica, &replica->skips.list[i]);
    return waits;
}

raft_index skip_limit(const struct replica *replica)
{
    raft_index limit = UINT64_MAX;
    for (size_t i = 0; i < replica->skips.count; i++) {
        const struct skip *skip = &replica->skips.list[i];
        if (!skip->told && skip->names >= replica->applier.next && skip->names <= limit)
            limit = skip->names - 1;
    }
    return limit;
}

void skip_told(struct replica *replica)
{
    replica->skips.job_out = false;
    if (!replica_campaign_again(replica))
        return;
    requests_retry_waiting(replica);
    LOG(LOG_WARN, "replica", "this node applies entries again, after entry %llu",
        (unsigned long long)replica->applier.applied);
}

bool skip_names_parked(const struct replica *replica, const struct pending *request)
{
    raft_index index = 0;
    return request->host != NULL && request->host->kind == ENTRY_SKIP &&
           skip_read_request(request_args(request), &index) && index == replica->machine.parked_at;
}

static bool is_linked_member(const struct replica *replica, const struct peer *peer)
{
    return peer->member.id != 0 && peer->member.id != replica->identity.id && peer->membership.roles != 0 &&
           peer->contact.out != NULL;
}

bool skip_is_too_early(const struct replica *replica)
{
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (is_linked_member(replica, peer) && peer->digests.unsaid_since != 0 &&
            replica->now.boot_ms < peer->digests.unsaid_since + replica->core.options.election_timeout_ms)
            return true;
    }
    return false;
}

/* A member that answers and is not parked: it has applied the entry, or will. NULL: none. */
static const struct peer *who_goes_on(const struct replica *replica)
{
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (is_linked_member(replica, peer) && peer->digests.unsaid_since == 0 && !peer->digests.parked)
            return peer;
    }
    return NULL;
}

/* Returns the most memory with which a member may have applied an entry, also one that is down, and gives its id. */
static uint64_t most_memory(const struct replica *replica, node_id *id)
{
    uint64_t most = replica->identity.lua_bytes;
    *id = replica->identity.id;
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (peer->member.id != 0 && peer->membership.roles != 0 && peer->hello.lua_bytes > most) {
            most = peer->hello.lua_bytes;
            *id = peer->member.id;
        }
    }
    return most;
}

static bool any_is_parked(const struct replica *replica)
{
    for (size_t i = 0; i < replica->peers.count; i++)
        if (is_linked_member(replica, &replica->peers.list[i]) && replica->peers.list[i].digests.parked)
            return true;
    return replica_is_parked(replica);
}

/* Debian 12's LuaJIT cannot compile all the code that old logs of Debian 13 may hold. */
static bool needs_other_build(const struct machine_status *machine)
{
    return machine->runtime < RUNTIME_SEALED && machine->parked_for == PARKED_FOR_OTHER &&
           machine->dialect == DIALECT_DEBIAN_13 && dialect_linked() != DIALECT_DEBIAN_13;
}

/* An applied entry may have been acknowledged, and skipping it would take that back. A node parks at the first entry
 * that it cannot apply, right after those that it has applied. If it parks because its state is not to be trusted, it
 * parks at an applied entry. */
static bool refuse(struct replica *replica, struct pending *request)
{
    char text[300];
    raft_index index = 0;
    node_id larger = 0;
    const uint64_t lua_bytes = most_memory(replica, &larger);
    const struct peer *other = who_goes_on(replica);
    replica->skips.asked = false;
    if (!skip_read_request(request_args(request), &index))
        request_fail(replica, request, ERROR_BAD_ARGS,
                     "tidelock.skip takes the index of the entry at which nodes are parked");
    else if (!skip_names_parked(replica, request)) {
        request_fail(
            replica, request, ERROR_CONFLICT,
            !any_is_parked(replica)
                ? "no node that answers is parked, so there is nothing to skip"
                : "the leader is not parked at this entry: rebuild the nodes that are (tidelock rebuild ID), "
                  "and they get its state");
    } else if (index <= replica->machine.applied || replica->rebuild.lost) {
        request_fail(replica, request, ERROR_CONFLICT,
                     "this entry was applied, and may have been acknowledged: only an entry that no node can apply "
                     "can be skipped; tidelock status says why nodes are parked, and what to do");
    } else if (replica->machine.parked_too_old) {
        request_fail(replica, request, ERROR_CONFLICT,
                     "a newer version of tidelock wrote this entry, and may have applied it and those after it: "
                     "start the nodes with that version");
    } else if (needs_other_build(&replica->machine)) {
        request_fail(replica, request, ERROR_CONFLICT,
                     "a build for Debian 13 may have applied and acknowledged this entry: start the nodes with "
                     "such a build");
    } else if (skip_is_too_early(replica)) {
        replica->skips.asked = true;
        request_wait(replica, request);
    } else if (other != NULL) {
        snprintf(text, sizeof text,
                 "node %llu is not parked, so it has applied this entry, or will: hand leadership to it (tidelock "
                 "transfer %llu), then rebuild the nodes that are parked",
                 (unsigned long long)other->member.id, (unsigned long long)other->member.id);
        request_fail(replica, request, ERROR_CONFLICT, text);
    } else if (replica->machine.parked_for != PARKED_FOR_CRASH && lua_bytes > replica->runtime.call_bytes) {
        snprintf(text, sizeof text,
                 "node %llu has had more memory for Lua than %s, so it may have applied and acknowledged "
                 "this entry: start the nodes with TIDELOCK_LUA_BYTES_MAX=%llu, and skip the entry only if they "
                 "park again",
                 (unsigned long long)larger,
                 larger == replica->identity.id ? "it was last started with" : "the leader has",
                 (unsigned long long)lua_bytes);
        request_fail(replica, request, ERROR_CONFLICT, text);
    } else if (index <= replica->notes.last_seal.index) {
        request_fail(replica, request, ERROR_CONFLICT,
                     "the log shows that a majority has applied this entry, so a skip could lose an acknowledged "
                     "write: start the nodes with the memory and the build that they had then; after a crash, "
                     "remove the file crashed-at from their data directories first");
    } else {
        return false;
    }
    return true;
}

void skip_serve(struct replica *replica, struct pending *request)
{
    struct buffer payload = {0};
    if (refuse(replica, request))
        return;
    raft_index index = 0;
    const uint64_t part = asks_for_all(request_args(request), &index) ? 0 : replica->machine.parked_part;
    pack_array(&payload, part > 0 ? 2 : 1);
    pack_u64(&payload, replica->machine.parked_at);
    if (part > 0)
        pack_u64(&payload, part);
    requests_propose_host(replica, request, buffer_slice(&payload));
    buffer_close(&payload);
}
