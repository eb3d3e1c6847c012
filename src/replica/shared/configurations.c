/* replica/shared/configurations.c - see replica/shared/configurations.h. */
#include "replica/shared/configurations.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/shared.h"

/* In a message. A leader has at most two configurations that are not committed, and of the others the last one is
 * enough. */
enum { CONFIGURATIONS_MAX = 8 };

void members_forget(struct replica *replica, size_t count)
{
    struct configurations *all = &replica->configurations;
    for (size_t i = 0; i < count; i++)
        mem_free(all->list[i]);
    all->count -= count;
    if (count > 0 && all->count > 0)
        memmove(all->list, all->list + count, all->count * sizeof *all->list);
}

static void push(struct replica *replica, raft_index id, struct slice payload)
{
    struct configurations *all = &replica->configurations;
    struct members *members = mem_alloc(sizeof *members);
    if (members_unpack(payload, members) != STATUS_OK) {
        mem_free(members);
        all->unreadable = true;
        return;
    }
    members = mem_realloc(members, members_bytes(members));
    members->id = id;
    MEM_RESERVE(all->list, all->capacity, all->count + 1);
    all->list[all->count++] = members;
    all->had_self |= members_list_self(replica, members);
}

void configurations_free(struct replica *replica)
{
    members_forget(replica, replica->configurations.count);
    mem_free(replica->configurations.list);
    mem_free(replica->configurations.incoming);
    mem_free(replica->configurations.scratch);
}

void configurations_read_failed(struct replica *replica, const char *why)
{
    replica->configurations.unreadable = true;
    snprintf(replica->configurations.read_error, sizeof replica->configurations.read_error, "%s", why);
}

void members_begin(struct replica *replica, raft_index id, struct slice payload)
{
    if (payload.size > 0)
        push(replica, id, payload);
}

void members_note(struct replica *replica, const struct entry *entry)
{
    if (entry->kind != ENTRY_CONFIGURATION)
        return;
    push(replica, entry->index, entry->payload);
    /* Of those that are committed, the last one is enough, and a log may bring very many at once. */
    if (entry->index <= replica->core.effects.commit_index && replica->configurations.count > 1)
        members_forget(replica, replica->configurations.count - 1);
}

void members_cut(struct replica *replica, raft_index from)
{
    struct configurations *all = &replica->configurations;
    while (all->count > 0 && all->list[all->count - 1]->id >= from)
        mem_free(all->list[--all->count]);
}

void members_installed(struct replica *replica, raft_index index, raft_index id, struct slice payload, bool reset)
{
    struct configurations *all = &replica->configurations;
    size_t gone = 0;
    while (gone < all->count && (all->list[gone]->id <= index || reset))
        gone++;
    members_forget(replica, gone);
    push(replica, id, payload);
    struct members *first = all->list[all->count - 1];
    memmove(all->list + 1, all->list, (all->count - 1) * sizeof *all->list);
    all->list[0] = first;
}

bool members_collect(struct replica *replica, const struct entry *entry, raft_index committed, size_t *count)
{
    struct configurations *all = &replica->configurations;
    if (entry->kind != ENTRY_CONFIGURATION)
        return true;
    if (all->scratch == NULL)
        all->scratch = mem_alloc(sizeof *all->scratch);
    if (members_unpack(entry->payload, all->scratch) != STATUS_OK)
        return false;
    all->scratch->id = entry->index;
    struct raft_configuration *list = all->incoming;
    if (*count > 0 && entry->index <= committed)
        *count = 0; /* it stands for those before it */
    if (*count == CONFIGURATIONS_MAX)
        return false;
    if (list == NULL)
        list = all->incoming = mem_zalloc(CONFIGURATIONS_MAX, sizeof *list);
    members_to_raft(all->scratch, &list[(*count)++]);
    return true;
}

static bool in_list(const node_id *list, size_t count, node_id id)
{
    for (size_t i = 0; i < count; i++)
        if (list[i] == id)
            return true;
    return false;
}

static uint8_t roles_in(const struct raft_configuration *configuration, node_id id)
{
    uint8_t roles = 0;
    if (in_list(configuration->voters, configuration->voters_count, id))
        roles |= MEMBER_VOTER;
    if (in_list(configuration->old_voters, configuration->old_voters_count, id))
        roles |= MEMBER_OLD_VOTER;
    if (in_list(configuration->learners, configuration->learners_count, id))
        roles |= MEMBER_LEARNER;
    return roles;
}

/* Adds those of `from` that the configuration has, and that are not there yet; sorted by id. */
static void take_members(struct members *to, const struct members *from,
                         const struct raft_configuration *configuration)
{
    for (size_t i = 0; i < from->count; i++) {
        const struct member *member = &from->list[i];
        uint8_t roles = roles_in(configuration, member->id);
        if (roles == 0 || members_find(to, member->id) != NULL)
            continue;
        size_t at = to->count++;
        for (; at > 0 && to->list[at - 1].id > member->id; at--)
            to->list[at] = to->list[at - 1];
        to->list[at] = *member;
        to->list[at].roles = roles;
    }
}

static bool same_voters(const struct raft_configuration *left, const struct raft_configuration *right)
{
    return left->voters_count == right->voters_count &&
           memcmp(left->voters, right->voters, left->voters_count * sizeof left->voters[0]) == 0;
}

/* The core knows only the members' ids. Their addresses and attributes are in the decision, or in earlier
 * configurations: the joint one that ends, or the one before it, if the change is given up. */
void members_compose(struct replica *replica, raft_index id, struct buffer *payload)
{
    const struct configurations *all = &replica->configurations;
    struct raft_configuration next;
    struct raft_configuration now;
    struct members *members = mem_zalloc(1, sizeof *members);
    raft_get_configuration(replica->core.raft, &next);
    CHECK_EQ(next.id, id);
    CHECK(all->count > 0);
    members_to_raft(all->list[all->count - 1], &now);
    if (replica->change.asked != NULL)
        take_members(members, replica->change.asked, &next);
    else if (!same_voters(&now, &next) && all->count > 1)
        take_members(members, all->list[all->count - 2], &next);
    take_members(members, all->list[all->count - 1], &next);
    members_pack(members, payload);
    mem_free(members);
}
