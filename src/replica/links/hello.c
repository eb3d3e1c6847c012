/* replica/links/hello.c - handles HELLO, by which members introduce themselves when a link begins, and refuses invalid
 * ones.
 *
 * The dialler says HELLO first. The other side answers with its own HELLO, or with GOODBYE and a sentence. More HELLOs
 * follow while a cluster forms (replica/shared/formation.h), and when what they say has changed.
 */
#include "replica/links/links.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/trace.h"
#include "replica/log/log.h"
#include "replica/members/members.h"
#include "replica/replica_private.h"
#include "replica/requests/requests.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/send.h"
#include "replica/state/state.h"
#include "script/language/runtime.h"

enum { REASON_BYTES = 240 };

/* A node cannot tell which of these made its peers lose a committed entry. */
#define LOSS_CAUSES       "a log's end was erased or truncated, or an older copy of a data directory was put back"

#define WRONG_NODE_CAUSES "the --cluster lines do not agree, or the address is outdated, as with a stale DNS record"

static const char removed_text[] = "it is not a member of this cluster: it was removed, or never let in; invite it "
                                   "(tidelock members add), and start it with --join";

static bool refuse(struct replica *replica, struct link *link, const char *why, bool end)
{
    struct message message = {.type = MESSAGE_GOODBYE, .goodbye = {.text = slice_text(why), .end = end}};
    if (why == removed_text)
        message.goodbye.removed = members_committed(replica)->id;
    link_send_goodbye(replica, link, &message);
    struct peer *peer = replica_peer(replica, link->peer);
    if (peer != NULL && strcmp(peer->contact.complaint, why) != 0) {
        snprintf(peer->contact.complaint, sizeof peer->contact.complaint, "%s", why);
        LOG(LOG_WARN, "link", "refused node %llu: %s", (unsigned long long)link->peer, why);
    }
    return false;
}

/* Such a node could not apply the switch to RUNTIME_OLDEST_LIVE, and it counts votes by older rules (raft/README.md). Both nodes
 * show the text, so it names the old one. */
static bool refuse_too_old(struct replica *replica, struct link *link)
{
    char text[REASON_BYTES];
    snprintf(text, sizeof text,
             "node %llu runs a version before 0.10.0, which cannot share a cluster with " TIDELOCK_VERSION
             ": upgrade it; if other nodes are as old, stop all of them and upgrade them together",
             (unsigned long long)link->peer);
    return refuse(replica, link, text, false);
}

/* --- what is wrong with one ------------------------------------------------------------------------------------------------- */

/* Both nodes show this text, so it names them. 0: that directory was not restored. */
static const char *object_to_restored(const struct replica *replica, const struct message_hello *hello,
                                      char text[REASON_BYTES])
{
    const uint64_t its = hello->restored;
    const uint64_t ours = replica->identity.restored;
    if (its == 0 || ours == 0) {
        snprintf(text, REASON_BYTES,
                 "the directory of node %llu was restored, and that of node %llu was not: restore every directory "
                 "from the same file",
                 (unsigned long long)(its != 0 ? hello->from : replica->identity.id),
                 (unsigned long long)(its != 0 ? replica->identity.id : hello->from));
        return text;
    }
    snprintf(text, REASON_BYTES,
             "the directories of nodes %llu and %llu were restored from different snapshots (%016llx and %016llx): "
             "restore every directory from the same file",
             (unsigned long long)hello->from, (unsigned long long)replica->identity.id, (unsigned long long)its,
             (unsigned long long)ours);
    return text;
}

/* Whether the sender is a member in a configuration that this node has yet to hear of. Then it need not be a member in
 * those that this node knows. Damage may have taken all configurations from both, and they may need each other. */
static bool is_newer(const struct replica *replica, const struct message_hello *hello)
{
    return replica->identity.formation == FORMATION_FORMED && hello->cluster_id == replica->identity.cluster_id &&
           (members_now(replica) == NULL || hello->configuration > members_now(replica)->id);
}

/* This build computes in both dialects, so their fingerprints count as its own. */
static uint64_t fingerprint_of(const struct message_hello *hello)
{
    return dialect_of_fingerprint(hello->build) != DIALECT_NONE ? machine_fingerprint() : hello->build;
}

/* Returns why the HELLO is refused; NULL: it is not. `text` is room for a reason that contains values. */
static const char *object_to(const struct replica *replica, const struct message_hello *hello,
                             const struct peer *peer, char text[REASON_BYTES])
{
    const struct identity *identity = &replica->identity;
    if (hello->to != identity->id)
        return "this address is another node's: " WRONG_NODE_CAUSES;
    if (hello->from == identity->id)
        return "it has this node's own id: check --id and the --cluster line";
    if (peer == NULL && identity->formation != FORMATION_FORMED)
        return "it is not a member of this cluster: check --id and the --cluster line";
    if (hello->protocol_min > PROTOCOL || hello->protocol_max < PROTOCOL)
        return "the two nodes have no protocol version in common: upgrade the older one";
    if (identity->cluster_id != 0 && hello->cluster_id != 0 && hello->cluster_id != identity->cluster_id)
        return "it is a member of another cluster: check the addresses, or give that node its own data directory";
    if (identity->formation == FORMATION_NEW || hello->formation == FORMATION_NEW) {
        if (hello->line_hash != identity->line_hash && identity->formation != FORMATION_FORMED)
            return "its --cluster line differs: give every node the same line";
        if (hello->restored != identity->restored && identity->formation != FORMATION_FORMED)
            return object_to_restored(replica, hello, text);
        if (fingerprint_of(hello) != replica->config.fingerprint && identity->formation != FORMATION_FORMED) {
            snprintf(
                text, REASON_BYTES,
                "its runtime differs (%016llx, here %016llx): start every node with the same version of tidelock",
                (unsigned long long)hello->build, (unsigned long long)replica->config.fingerprint);
            return text;
        }
        if (hello->code_hash != identity->code_hash && identity->formation != FORMATION_FORMED) {
            snprintf(
                text, REASON_BYTES,
                "its modules differ (%016llx, here %016llx): give every node the same files, by the same names, "
                "the same version of tidelock, and the same tzdata if they declare time zones",
                (unsigned long long)hello->code_hash, (unsigned long long)identity->code_hash);
            return text;
        }
    }
    if (hello->incarnation == 0)
        return "it has no incarnation";
    if (is_newer(replica, hello))
        return NULL;
    if (peer == NULL)
        return members_was_removed(replica, hello) ? removed_text : "it is not a member of this cluster yet";
    /* Before the set is pinned, a node may still begin anew. */
    if (identity->formation != FORMATION_NEW && hello->incarnation != peer->member.incarnation)
        return "its data directory is not the one this id was formed with (wiped, or copied from elsewhere): put "
               "the old directory back, or give the new one an id of its own (members replace)";
    return NULL;
}

/* A disk may lose the end of a log, and a leader then sends it again. But a node whose term has gone back has forgotten
 * its votes, and must not take part. */
static bool has_forgotten(const struct message_hello *hello, const struct peer *peer, char text[REASON_BYTES])
{
    if (hello->term == 0 || hello->term >= peer->directory.held_term)
        return false;
    snprintf(text, REASON_BYTES,
             "its term is %llu, and it has acknowledged entries of term %llu: its data directory is an older copy; "
             "put the newer one back, or set it aside and replace the node",
             (unsigned long long)hello->term, (unsigned long long)peer->directory.held_term);
    return true;
}

static const char older_text[] =
    "its data directory is an older copy; put the newer one back, or set it aside and replace the node";
static const char only_one_text[] = "; only one may run: stop that one, or set this directory aside";

/* Whether the sender runs on a copy of its data directory: this node knows a start of that directory which the sender
 * does not list. The process that answers at the member's address is the member, unless a later start answered there
 * before. Until one has answered, the first to connect may stay. */
static bool is_copy(const struct replica *replica, const struct link *link, const struct message_hello *hello,
                    const struct peer *peer, char text[REASON_BYTES])
{
    if (replica->identity.formation == FORMATION_NEW || !lives_lack(&hello->lives, peer->directory.life) ||
        (link->outgoing && !peer->directory.life_answers))
        return false;
    if (link->outgoing || (peer->directory.life_answers && peer->contact.out == NULL))
        snprintf(text, REASON_BYTES, "%s", older_text);
    else if (peer->directory.life_answers)
        snprintf(text, REASON_BYTES, "another process runs with a copy of its data directory, at %.80s%s",
                 peer->member.address, only_one_text);
    else
        snprintf(text, REASON_BYTES, "another process runs with a copy of its data directory%s", only_one_text);
    return true;
}

/* Both know an entry committed, and it is not the same one. */
static bool is_contradicted(const struct replica *replica, const struct message_hello *hello)
{
    uint64_t own = 0;
    return hello->committed != 0 && hello->committed <= replica->core.effects.commit_index &&
           chains_find(&replica->log.chains, hello->committed, &own) && own != hello->committed_chain;
}

/* Refuses the link: each of the two nodes could depose the other's leader, and end its followers. The node that has a
 * leader keeps serving; the other one ends. */
static bool refuse_contradicted(struct replica *replica, struct link *link, const struct message_hello *hello)
{
    if (hello->leader != 0 && replica->core.effects.leader == 0)
        link_end_contradicted(replica, hello->from, hello->committed);
    if (!link->outgoing)
        link_say_hello(replica, link); /* so that it finds that, too */
    return refuse(replica, link, "its committed entries differ from this node's: " LOSS_CAUSES, false);
}

/* Refuses a node that follows this node's term, and has committed more than this node's log holds. Where its log
 * begins later, the two cannot be compared. */
bool link_refuse_longer(struct replica *replica, struct link *link, raft_index index)
{
    char text[REASON_BYTES];
    snprintf(text, REASON_BYTES,
             "the other nodes lack committed entry %llu of its log: " LOSS_CAUSES
             "; keep its writes (tidelock recover), or replace it",
             (unsigned long long)index);
    return refuse(replica, link, text, true);
}

static void link_agreed(struct replica *replica, struct link *link, struct peer *peer)
{
    link->agreed = true;
    if (link->bulk && link->outgoing) {
        snapshot_send_bulk_opened(replica, link);
        return;
    }
    if (link->bulk || !link->outgoing || peer->contact.out == link ||
        (replica->core.raft == NULL && replica->repair.log == NULL) || peer->hello.formation < FORMATION_PINNED)
        return;
    peer->contact.out = link;
    digest_peer_linked(replica, peer);
    LOG(LOG_DEBUG, "link", "linked to node %llu", (unsigned long long)peer->member.id);
    struct raft_event event = {.type = RAFT_EVENT_PEER_UP, .peer = {.peer = peer->member.id}};
    replica_step(replica, &event);
    requests_retry_waiting(replica);
}

void link_peer_starts(struct replica *replica, node_id peer, uint32_t for_ms)
{
    struct raft_event event = {.type = RAFT_EVENT_PEER_STARTS, .peer_starts = {.peer = peer, .for_ms = for_ms}};
    replica_step(replica, &event);
}

/* A second link from the same peer: the first is dead, whether we know it or not; answers on it are lost. */
static void replace_older(struct replica *replica, const struct link *link)
{
    for (struct link *older = replica->links.first; older != NULL; older = older->next) {
        if (older == link || older->outgoing || !older->agreed || older->peer != link->peer ||
            older->bulk != link->bulk)
            continue;
        older->agreed = false;
        link_close(replica, older);
        if (!link->bulk)
            request_link_lost(replica, link->peer, false);
    }
}

/* The process that answers at the member's address is the member. Closes the links of an older process that used its
 * id. */
static void hear_life(struct replica *replica, const struct link *link, const struct message_hello *hello,
                      struct peer *peer)
{
    if (link->outgoing && lives_lack(&hello->lives, peer->directory.life))
        replace_older(replica, link);
    members_heard_boot(peer, lives_last(&hello->lives), link->outgoing);
}

/* Whether the sender wants to form a cluster with a new directory, although its id already has a directory in a
 * cluster that has formed. */
static bool began_anew(const struct replica *replica, const struct message_hello *hello, const struct peer *peer)
{
    return replica->identity.formation == FORMATION_FORMED && hello->formation != FORMATION_FORMED &&
           peer != NULL && hello->to == replica->identity.id && hello->incarnation != 0 &&
           hello->incarnation != peer->member.incarnation &&
           (hello->cluster_id == 0 || hello->cluster_id == replica->identity.cluster_id);
}

static void note_abilities(struct peer *peer, const struct message_hello *hello)
{
    peer->hello.fingerprint = fingerprint_of(hello);
    peer->hello.dialect = dialect_of_fingerprint(hello->build);
    peer->hello.runtime = hello->runtime;
    peer->hello.runtime_newest = hello->runtime_newest;
    peer->hello.runtime_hold = hello->runtime_hold;
    peer->hello.ending = hello->ending;
    peer->hello.has_labels = hello->has_labels;
    peer->hello.lua_bytes = hello->lua_bytes;
    peer->hello.state_bytes = hello->state_bytes;
}

bool link_take_hello(struct replica *replica, struct link *link, const struct message_hello *hello)
{
    if (hello->runtime_newest < RUNTIME_OLDEST_LIVE) {
        link->peer = link->peer != 0 ? link->peer : hello->from;
        return refuse_too_old(replica, link);
    }
    if (!link->outgoing && !link->agreed)
        members_take_back(replica, hello);
    struct peer *peer = replica_peer(replica, hello->from);
    if (link->outgoing && hello->from != link->peer)
        return refuse(replica, link, "another node answers at this address: " WRONG_NODE_CAUSES, false);
    bool first = !link->agreed;
    if (!first && hello->from != link->peer)
        return false;
    /* It may come late, when the node has started again: then its new life may have accepted what was forwarded. */
    const bool of_older_life = peer != NULL && lives_lack(&hello->lives, peer->directory.life);
    if (hello->ended && !of_older_life && !first && !link->outgoing && !link->bulk) {
        if (peer != NULL)
            peer->hello.ending = true;
        request_peer_ended(replica, link->peer);
    }
    link->peer = hello->from;
    other_cluster_note(replica, link, hello);
    char text[REASON_BYTES];
    const char *why = object_to(replica, hello, peer, text);
    if (why == NULL && !first && members_was_removed(replica, hello))
        why = removed_text; /* its link is older than that, and it asks */
    if (why != NULL)
        return refuse(replica, link, why, members_was_removed(replica, hello) || began_anew(replica, hello, peer));
    if (is_newer(replica, hello) && (peer == NULL || peer->member.incarnation != hello->incarnation))
        peer = members_adopt(replica, hello);
    if (peer == NULL)
        return refuse(replica, link,
                      "another node is the member with its id here, or too many nodes are connected to this one",
                      false);
    if (first && !link->outgoing)
        link->bulk = hello->bulk;
    if (first && !link->outgoing && has_forgotten(hello, peer, text))
        return refuse(replica, link, text, true);
    if (is_copy(replica, link, hello, peer, text))
        return refuse(replica, link, text, peer->directory.life_answers);
    link->committed = hello->committed;
    if (is_contradicted(replica, hello))
        return refuse_contradicted(replica, link, hello);
    if (replica->identity.formation == FORMATION_NEW)
        members_identify_founder(peer, hello->incarnation);
    hear_life(replica, link, hello, peer);
    members_hear_address(replica, peer, hello->address);
    peer->hello.heard = true;
    peer->contact.refused = false;
    link_note_heard(replica, peer);
    clock_heard(replica, hello->from, hello->wall_ms);
    note_abilities(peer, hello);
    if (link->outgoing)
        peer->contact.complaint[0] = 0; /* both agree: the next complaint is new */
    if (hello->formation >= peer->hello.formation) {
        peer->hello.formation = hello->formation;
        peer->hello.set_hash = hello->set_hash;
    }
    if (first && !link->outgoing)
        replace_older(replica, link);
    if (first && !link->outgoing && !link->bulk)
        request_link_new(replica, link->peer);
    peer->hello.repairs = hello->repairs;
    link_peer_starts(replica, hello->from, hello->repairs ? UINT32_MAX : 0);
    if (first)
        deadline_agree(replica, link, hello);
    link_agreed(replica, link, peer);
    if (first && !link->outgoing)
        link_say_hello(replica, link);
    formation_progress(replica);
    return true;
}

/* Every later leader has each committed entry in its log, unless a disk that had acknowledged the entry was set back.
 * Then this node's answers would differ from the others', and only a person can decide how to continue. */
void link_end_contradicted(struct replica *replica, node_id other, raft_index index)
{
    char why[600];
    snprintf(why, sizeof why,
             "node %llu continues without entry %llu, which was committed and is in this node's log: " LOSS_CAUSES
             ". Acknowledged writes are lost there. To keep them, stop the other nodes and run tidelock recover "
             "--data DIR --force-new-cluster here. To discard them, set this directory aside and replace the node "
             "(tidelock help repair)",
             (unsigned long long)other, (unsigned long long)index);
    replica->env.fatal(replica->env.context, REPLICA_EXIT_CONFIG, why);
}
