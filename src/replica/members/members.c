/* replica/members/members.c - see replica/members/members.h. */
#include "replica/members/members.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "replica/replica_private.h"
#include "replica/shared/configurations.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"

enum { STRANGERS_MAX = REPLICA_PEERS_MAX - 3 * RAFT_MEMBERS_MAX, LOOK_MS = 500, ALONE_ELECTIONS = 10 };

/* --- peers ---------------------------------------------------------------------------------------------------------------- */

/* NULL: there is no room. */
static struct peer *add_peer(struct replica *replica, const struct identity_member *member)
{
    size_t at = 0;
    while (at < replica->peers.count && replica->peers.list[at].member.id != 0)
        at++;
    if (at == REPLICA_PEERS_MAX)
        return NULL;
    replica->peers.count = at < replica->peers.count ? replica->peers.count : at + 1;
    const struct peer peer = {
        .member = *member, .contact.heard_at = replica->now.boot_ms, .health.answered_at = replica->now.boot_ms};
    memcpy(&replica->peers.list[at], &peer, sizeof peer); /* an assignment would write the parts of other owners */
    return &replica->peers.list[at];
}

/* Links of an earlier directory of that id are not its. */
static void close_links(struct replica *replica, struct peer *peer)
{
    for (struct link *link = replica->links.first; link != NULL; link = link->next) {
        if (link->peer != peer->member.id || link->closing)
            continue;
        link_close(replica, link);
    }
}

/* Knowledge of one data directory does not hold for another, and a process that answered at one address has not
 * answered at a new one. */
static void name_peer(struct peer *peer, const struct identity_member *member)
{
    if (peer->member.incarnation != member->incarnation && peer->member.incarnation != 0) {
        peer->directory.life = (struct life){0};
        peer->directory.held_term = 0;
    }
    if (peer->member.incarnation != member->incarnation || strcmp(peer->member.address, member->address) != 0)
        peer->directory.life_answers = false;
    peer->member = *member;
}

static void follow_member(struct replica *replica, const struct member *member)
{
    struct identity_member one = {.id = member->id, .incarnation = member->incarnation};
    snprintf(one.address, sizeof one.address, "%s", moved_address(replica, member));
    struct peer *peer = replica_peer(replica, member->id);
    if (peer == NULL)
        peer = add_peer(replica, &one);
    CHECK(peer != NULL); /* those that are no members go first: members_follow */
    if (peer->member.incarnation != one.incarnation && peer->member.incarnation != 0 &&
        member->id != replica->identity.id)
        close_links(replica, peer);
    name_peer(peer, &one);
    peer->membership.stranger = false;
}

/* The members of the first configuration and the last two are peers. A restart may find others in between; their
 * members need not be known, because a leader is in the newest, or says so. */
static bool is_followed(const struct configurations *all, size_t place)
{
    return place == 0 || place + 2 >= all->count;
}

static const struct member *find_listed(const struct replica *replica, node_id id)
{
    const struct configurations *all = &replica->configurations;
    for (size_t i = all->count; i > 0; i--) {
        const struct member *member = is_followed(all, i - 1) ? members_find(all->list[i - 1], id) : NULL;
        if (member != NULL)
            return member;
    }
    return NULL;
}

void members_hear_address(struct replica *replica, const struct peer *peer, struct slice address)
{
    if (replica->membership.moved_count == 0)
        return;
    moved_hear(replica, peer->member.id, address);
    const struct member *listed = find_listed(replica, peer->member.id);
    if (listed == NULL || peer->membership.stranger ||
        strcmp(peer->member.address, moved_address(replica, listed)) == 0)
        return;
    follow_member(replica, listed);
    replica->membership.version++;
}

static bool has_link(const struct replica *replica, node_id id, bool incoming)
{
    for (const struct link *link = replica->links.first; link != NULL; link = link->next)
        if (link->peer == id && (!incoming || (!link->outgoing && link->agreed && !link->closing)))
            return true;
    return false;
}

static bool is_told(const struct raft_status *status, node_id id)
{
    for (size_t i = 0; i < status->peers_count; i++)
        if (status->peers[i].id == id)
            return true;
    return false;
}

/* For how many ms this node has heard no leader. A node without a vote keeps naming the last one. */
static uint64_t leader_unheard_ms(const struct replica *replica)
{
    return replica_leads(replica) ? 0 : replica->now.boot_ms - replica->membership.led_at;
}

/* Whether this node needs a link to the peer: the peer is a member, speaks to this node, or hears from this leader that
 * it was removed. A node that is in no configuration that it knows answers only the peers that speak to it, unless it
 * has heard no leader for long. */
static bool is_wanted(const struct replica *replica, const struct peer *peer, const struct raft_status *status)
{
    const bool may_ask = members_may_end(replica);
    if (replica->core.raft == NULL || (find_listed(replica, peer->member.id) != NULL && may_ask))
        return true;
    return has_link(replica, peer->member.id, true) || is_told(status, peer->member.id);
}

static void look_at_peers(struct replica *replica)
{
    struct membership_state *all = &replica->membership;
    struct raft_status status = {0};
    if (replica->core.raft != NULL)
        raft_get_status(replica->core.raft, &status);
    all->look_at = replica->now.boot_ms + LOOK_MS;
    for (size_t i = 0; i < replica->peers.count; i++) {
        struct peer *peer = &replica->peers.list[i];
        if (peer->member.id == 0 || peer->member.id == replica->identity.id)
            continue;
        const struct member *listed = find_listed(replica, peer->member.id);
        if (listed != NULL && peer->membership.stranger && !has_link(replica, peer->member.id, true))
            follow_member(replica, listed); /* forgets what another node said in its name */
        const bool wanted = is_wanted(replica, peer, &status);
        if (wanted != peer->membership.dialled)
            all->version++;
        peer->membership.dialled = wanted;
        if (wanted || listed != NULL || peer->replication.reading || peer->send.reading != 0)
            continue;
        if (has_link(replica, peer->member.id, false))
            close_links(replica, peer);
        else if (!peer->send.dialling)
            memset(peer, 0, sizeof *peer);
    }
}

void members_follow(struct replica *replica)
{
    const struct configurations *all = &replica->configurations;
    const struct members *now = members_now(replica);
    if (all->count > 1 && all->list[1]->id <= replica->core.effects.commit_index) {
        size_t gone = 0;
        while (gone + 1 < all->count && all->list[gone + 1]->id <= replica->core.effects.commit_index)
            gone++;
        members_forget(replica, gone);
    }
    if (replica->core.effects.configuration_changed && now != NULL)
        members_sync(replica);
    for (size_t i = 0; now == NULL && i < replica->peers.count; i++)
        replica->peers.list[i].membership.roles = 0;
}

void members_sync(struct replica *replica)
{
    const struct configurations *all = &replica->configurations;
    const struct members *now = members_now(replica);
    CHECK_EQ(now->id, replica->core.effects.configuration_id);
    for (size_t i = 0; i < replica->peers.count; i++) {
        struct peer *peer = &replica->peers.list[i];
        const struct member *member = members_find(now, peer->member.id);
        peer->membership.roles = member != NULL ? member->roles : 0;
    }
    look_at_peers(replica);
    for (size_t i = 0; i < all->count; i++)
        for (size_t m = 0; m < all->list[i]->count && is_followed(all, i); m++)
            follow_member(replica, &all->list[i]->list[m]);
    for (size_t m = 0; m < now->count; m++)
        replica_peer(replica, now->list[m].id)->membership.roles = now->list[m].roles;
    look_at_peers(replica);
    replica->membership.version++;
    requests_retry_waiting(replica);
    LOG(LOG_INFO, "members", "configuration %llu is in force: %zu members", (unsigned long long)now->id,
        now->count);
}

static size_t count_strangers(const struct replica *replica)
{
    size_t count = 0;
    for (size_t i = 0; i < replica->peers.count; i++)
        count += replica->peers.list[i].membership.stranger;
    return count;
}

/* The member with its id is another directory, by what this node's log says. */
static const struct member *find_rival(const struct replica *replica, const struct message_hello *hello)
{
    const struct member *listed = find_listed(replica, hello->from);
    return listed != NULL && listed->incarnation != hello->incarnation ? listed : NULL;
}

void members_take_back(struct replica *replica, const struct message_hello *hello)
{
    const struct peer *peer = replica_peer(replica, hello->from);
    const struct member *listed = find_listed(replica, hello->from);
    if (peer != NULL && peer->membership.stranger && listed != NULL && listed->incarnation == hello->incarnation &&
        peer->member.incarnation != listed->incarnation && hello->cluster_id == replica->identity.cluster_id)
        follow_member(replica, listed);
}

bool members_is_stray(const struct replica *replica, node_id id)
{
    const struct members *now = members_now(replica);
    const struct member *member = now != NULL ? members_find(now, id) : NULL;
    for (size_t i = 0; i < replica->peers.count; i++)
        if (replica->peers.list[i].member.id == id)
            return replica->peers.list[i].membership.stranger && member != NULL &&
                   member->incarnation != replica->peers.list[i].member.incarnation;
    return false;
}

struct peer *members_adopt(struct replica *replica, const struct message_hello *hello)
{
    struct identity_member one = {.id = hello->from, .incarnation = hello->incarnation};
    struct peer *peer = replica_peer(replica, hello->from);
    if (hello->address.size == 0 || hello->address.size >= sizeof one.address ||
        (peer == NULL && count_strangers(replica) >= STRANGERS_MAX))
        return NULL;
    if (find_rival(replica, hello) != NULL && (replica_leads(replica) || has_link(replica, hello->from, true)))
        return NULL; /* its configuration may never be committed; if it is, the member goes, or this leader does */
    memcpy(one.address, hello->address.data, hello->address.size);
    if (peer == NULL)
        peer = add_peer(replica, &one);
    if (peer == NULL)
        return NULL;
    name_peer(peer, &one);
    peer->membership.stranger = true;
    peer->membership.dialled = true;
    replica->membership.version++;
    return peer;
}

bool replica_knows_members(const struct replica *replica)
{
    return replica->core.effects.leader != 0 &&
           replica->membership.leader_commit <= replica->core.effects.commit_index &&
           leader_unheard_ms(replica) <= replica->core.options.election_timeout_ms;
}

bool members_was_removed(const struct replica *replica, const struct message_hello *hello)
{
    const struct members *committed = members_committed(replica);
    if (!replica_knows_members(replica))
        return false;
    if (committed == NULL || hello->cluster_id != replica->identity.cluster_id || hello->incarnation == 0 ||
        hello->from == replica->identity.id || hello->to != replica->identity.id ||
        committed->id > replica->core.effects.commit_index || hello->configuration > committed->id)
        return false;
    for (size_t i = 0; i < replica->configurations.count; i++) {
        const struct member *member = members_find(replica->configurations.list[i], hello->from);
        if (member != NULL && member->incarnation == hello->incarnation)
            return false;
    }
    return true;
}

void members_init(struct replica *replica, const char *address)
{
    snprintf(replica->membership.address, sizeof replica->membership.address, "%s", address);
    replica->peers.count = replica->identity.members_count;
    for (size_t i = 0; i < replica->peers.count; i++) {
        replica->peers.list[i].member = replica->identity.members[i];
        replica->peers.list[i].membership.dialled = true;
    }
}

void members_check_invariants(const struct replica *replica)
{
    const struct configurations *all = &replica->configurations;
    const struct membership_change *change = &replica->change;
    const struct members *now = replica->core.raft != NULL ? members_now(replica) : NULL;
    size_t members = 0;
    for (size_t i = 1; i < all->count; i++)
        CHECK(all->list[i - 1]->id < all->list[i]->id);
    for (size_t i = 0; now != NULL && i < replica->peers.count; i++)
        members += members_find(now, replica->peers.list[i].member.id) != NULL;
    CHECK(now == NULL || (now->id == replica->core.effects.configuration_id && members == now->count));
    CHECK(replica->shutdown.stopping || (!replica->membership.left && !replica->handover.tried_at_stop));
    CHECK(change->asked == NULL && (change->decision != 0 || (change->goal == NULL && change->transfer_to == 0)));
    CHECK(replica->observer.seen_count <= RAFT_MEMBERS_MAX);
}

void members_heard_leader(struct replica *replica)
{
    replica->membership.led_at = replica->now.boot_ms;
}

void members_heard_commit(struct replica *replica, raft_index commit)
{
    if (commit > replica->membership.leader_commit)
        replica->membership.leader_commit = commit;
}

void members_start(struct replica *replica)
{
    replica->membership.started_removed = members_now(replica) != NULL && !members_has_self(replica);
}

bool replica_was_confirmed_member(const struct replica *replica)
{
    return replica->membership.was_confirmed;
}

bool members_may_end(const struct replica *replica)
{
    return !replica->identity.joined || replica->configurations.had_self ||
           leader_unheard_ms(replica) > ALONE_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms;
}

/* --- the turn ------------------------------------------------------------------------------------------------------------- */

/* This node is in no configuration any more, that is committed, and nothing that is says otherwise: it may have been
 * let in again. */
static bool is_removed(const struct replica *replica)
{
    const struct members *now = members_now(replica);
    return now != NULL && replica->configurations.had_self && !members_has_self(replica) &&
           now->id <= replica->core.effects.commit_index && !replica_leads(replica) &&
           replica->membership.leader_commit <= replica->log.last_index;
}

/* A removed node first sends its last messages, and tells its successor to lead. One that comes back gives a leader that
 * let it in again time to say so. */
static bool may_leave(const struct replica *replica)
{
    const uint64_t since = replica->now.boot_ms - replica->membership.removed_at;
    if (replica->membership.started_removed && replica->core.effects.leader == 0)
        return since > ALONE_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms;
    const bool led_on = replica->core.effects.leader != 0 && replica->core.effects.leader != replica->identity.id;
    return since > replica->core.options.election_timeout_ms ||
           (led_on && since >= replica->core.options.heartbeat_ms);
}

void members_leave(struct replica *replica, raft_index configuration)
{
    char why[256];
    snprintf(
        why, sizeof why,
        "this node was removed from the cluster by the configuration at entry %llu; to have it back, invite it "
        "(tidelock members add %llu=HOST:PORT), and start it with --join HOST:PORT",
        (unsigned long long)configuration, (unsigned long long)replica->identity.id);
    replica->membership.left = true;
    replica_take_no_more(replica); /* and no HELLO: others would end the links on which answers are yet to come */
    replica->env.leave(replica->env.context, REPLICA_EXIT_CONFIG, why);
}

/* A leader tells nodes that it removed, and removed nodes that ask it for votes. But it gives up on a silent node. A
 * node that resumes later may know of entries that it will not get, or speak to followers alone. So a node that hears
 * no leader has to ask. */
static bool has_to_ask(const struct replica *replica)
{
    return replica->membership.removed_at == 0 && !replica_leads(replica);
}

/* A HELLO on a link that is there asks whether this node is still a member: link_take_hello. */
static void ask_whether_member(struct replica *replica)
{
    struct membership_state *all = &replica->membership;
    const uint64_t wait = replica->core.options.election_timeout_ms;
    const struct peer *leader =
        replica->core.effects.leader != 0 ? replica_peer(replica, replica->core.effects.leader) : NULL;
    if (leader != NULL && leader->contact.heard_at + wait > all->ask_at)
        all->ask_at = leader->contact.heard_at + wait;
    if (replica->now.boot_ms < all->ask_at || !has_to_ask(replica))
        return;
    all->ask_at = replica->now.boot_ms + wait;
    for (struct link *link = replica->links.first; link != NULL; link = link->next)
        if (link->outgoing && link->agreed && !link->bulk && !link->closing)
            link_say_hello(replica, link);
}

uint64_t members_wake_at(const struct replica *replica)
{
    return has_to_ask(replica) && !replica->membership.left ? replica->membership.ask_at : UINT64_MAX;
}

void members_turn(struct replica *replica)
{
    struct membership_state *all = &replica->membership;
    if (replica_leads(replica))
        all->led_at = replica->now.boot_ms;
    if (all->started_removed && members_has_self(replica))
        all->started_removed = false;
    if (!all->was_confirmed && replica->core.effects.leader != 0 && all->leader_commit <= replica->log.last_index)
        all->was_confirmed = members_has_self(replica);
    if (!is_removed(replica))
        all->removed_at = 0;
    else if (all->removed_at == 0)
        all->removed_at = replica->now.boot_ms;
    if (all->removed_at != 0 && !all->left && may_leave(replica))
        members_leave(replica, members_now(replica)->id);
    if (all->left)
        return;
    if (replica->now.boot_ms >= all->look_at)
        look_at_peers(replica);
    ask_whether_member(replica);
}

void members_free(struct replica *replica)
{
    buffer_close(&replica->observer.invited);
    mem_free(replica->membership.moved);
    mem_free(replica->change.goal);
}

void members_note_held(const struct replica *replica, struct peer *peer, const struct raft_message *message)
{
    if (message->type != RAFT_APPEND_RESPONSE || !message->append_response.success || !replica_leads(replica) ||
        message->term != replica->core.effects.term)
        return;
    peer->directory.held_term = message->term;
}

void members_identify_founder(struct peer *peer, uint64_t incarnation)
{
    peer->member.incarnation = incarnation;
}

void members_heard_boot(struct peer *peer, struct life boot, bool answered)
{
    peer->directory.life_answers =
        answered || (peer->directory.life_answers && boot.number == peer->directory.life.number);
    peer->directory.life = boot;
}
