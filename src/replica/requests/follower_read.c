/* replica/requests/follower_read.c - linearizable queries at a follower (thesis §6.4): the leader names an index, and
 * the follower answers once it has applied that entry.
 *
 * A follower asks once a turn, for all queries of that turn. The leader confirms by a ReadIndex round that it leads,
 * and answers. The answer also holds for all earlier questions, because it was found out later. If the link breaks, or
 * another node leads, the follower asks anew. If the follower is far behind, or does not reach the index soon, it
 * forwards its queries to the leader.
 *
 * Each life of a node numbers its questions differently, so that a late answer to an earlier life fits none. The number
 * is odd if all queries of that turn accept a lease, else even. Earlier queries that do not accept a lease ignore an
 * odd answer.
 */
#include "replica/requests/follower_read.h"

#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/clock.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/sending.h"

bool read_may_ask(const struct replica *replica, const struct pending *request)
{
    if (request->origin != 0 || request->batch || request->host != NULL || request->dry_run ||
        replica_is_parked(replica) || !apply_code_ready(replica))
        return false;
    if (replica->core.effects.commit_index > replica->applier.applied + READ_FAR_ENTRIES && request->forward)
        return false;
    const struct slice name = slice_make(request->bytes.data, request->name_size);
    enum catalog_kind kind = catalog_find(replica->applier.catalog, name);
    return kind == CATALOG_QUERY || (kind == CATALOG_RAW && request->query_only);
}

void read_ask(struct replica *replica, struct pending *request)
{
    struct read_wait *wait = request_read(replica, request);
    wait->leader = replica->core.effects.leader;
    wait->read_id = replica->reads.ask_id + 2;
    replica->reads.ask_wanted = true;
    replica->reads.ask_strict = replica->reads.ask_strict || !request->lease;
}

void read_send(struct replica *replica)
{
    const node_id leader = replica->core.effects.leader;
    if (!replica->reads.ask_wanted)
        return;
    replica->reads.ask_wanted = false;
    const bool lease = !replica->reads.ask_strict;
    replica->reads.ask_id += 2;
    struct message message = {.type = MESSAGE_READ,
                              .read = {.id = replica->reads.ask_id + (lease ? 1 : 0), .lease = lease}};
    replica->reads.ask_strict = false;
    if (leader == 0 || leader == replica->identity.id || !link_send_message(replica, leader, &message, NULL, 0))
        read_lost(replica, leader);
}

/* Another way, or the same once more. */
static void go_on(struct replica *replica, struct read_wait *wait)
{
    struct pending *request = request_of(replica, wait->token);
    wait->token = UINT64_MAX; /* no request's */
    if (request != NULL && request->state == REQUEST_READING)
        request_wait(replica, request);
}

void read_lost(struct replica *replica, node_id leader)
{
    for (size_t i = 0; i < replica->reads.count; i++) {
        struct read_wait *wait = &replica->reads.list[i];
        if (wait->leader != 0 && wait->index == 0 && (leader == 0 || wait->leader == leader))
            go_on(replica, wait);
    }
}

void read_told(struct replica *replica, node_id from, const struct message_read *told)
{
    const bool by_lease = told->id % 2 == 1;
    for (size_t i = 0; i < replica->reads.count; i++) {
        struct read_wait *wait = &replica->reads.list[i];
        bool of_this_life = (told->id - wait->read_id) >> 32 == 0;
        if (wait->leader != from || wait->index != 0 || wait->read_id > told->id || !of_this_life)
            continue;
        if (told->index == 0) {
            go_on(replica, wait);
            continue;
        }
        const struct pending *request = request_of(replica, wait->token);
        if (by_lease && request != NULL && !request->lease)
            continue;
        wait->index = told->index;
        wait->told_at = replica->now.boot_ms;
        wait->now_ms = told->now_ms;
    }
}

/* --- leading ------------------------------------------------------------------------------------------------------------- */

static void tell(struct replica *replica, node_id peer, uint64_t id, raft_index index)
{
    struct message message = {.type = MESSAGE_READ_AT};
    message.read = (struct message_read){
        .id = id, .index = index, .now_ms = index != 0 && replica_leads(replica) ? clock_tell(replica) : 0};
    (void)link_send_message(replica, peer, &message, NULL, 0); /* no link: it asks anew */
}

void read_asked(struct replica *replica, node_id from, const struct message_read *asked)
{
    if (!replica_leads(replica)) {
        tell(replica, from, asked->id, 0);
        return;
    }
    /* At most one of each follower for each round. */
    const uint64_t read_id = asked->lease ? READ_UNASKED : replica->reads.read_id + 1;
    for (size_t i = 0; i < replica->reads.asks_count; i++) {
        struct read_ask *ask = &replica->reads.asks[i];
        if (ask->peer == from && ask->read_id == read_id) {
            ask->id = asked->id > ask->id ? asked->id : ask->id;
            return;
        }
    }
    MEM_RESERVE(replica->reads.asks, replica->reads.asks_capacity, replica->reads.asks_count + 1);
    replica->reads.asks[replica->reads.asks_count++] =
        (struct read_ask){.peer = from, .id = asked->id, .read_id = read_id};
    replica->reads.round_wanted = replica->reads.round_wanted || !asked->lease;
    replica->reads.lease_wanted = replica->reads.lease_wanted || asked->lease;
}

void read_confirmed(struct replica *replica)
{
    const struct raft_effects *effects = &replica->core.effects;
    size_t kept = 0;
    for (size_t i = 0; i < replica->reads.asks_count; i++) {
        const struct read_ask ask = replica->reads.asks[i];
        if (ask.read_id == READ_UNASKED)
            replica->reads.asks[kept++] = ask;
        else if ((effects->reads_ready_id != 0 && ask.read_id <= effects->reads_ready_id) ||
                 (effects->read_leased && ask.read_id == replica->reads.read_id))
            tell(replica, ask.peer, ask.id, effects->read_index);
        else if (effects->reads_failed_id != 0 && ask.read_id <= effects->reads_failed_id)
            tell(replica, ask.peer, ask.id, 0);
        else
            replica->reads.asks[kept++] = ask;
    }
    replica->reads.asks_count = kept;
}
