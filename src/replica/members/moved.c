/* replica/members/moved.c - all members came back at other addresses, so that none finds another.
 *
 * The log has the old addresses, and a majority that finds each other is needed to change it. So the operator starts
 * the nodes with a --cluster line that has the new ones. This node looks for a member there until the log has that
 * address, or another that the member confirms. A mere change in the log proves nothing, because this node may be
 * catching up on an earlier move. It also asks that its own address be changed (tidelock.members_change). Until the log
 * has all of them, the file "moved" keeps the line for later starts: [[id, unused string, to], ...].
 */
#include "replica/members/members.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/trace.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/formation.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "wire/pack.h"

enum { ASK_MS = 1000 };

static void add_moved(struct membership_state *all, const struct moved *moved)
{
    if (all->moved == NULL)
        all->moved = mem_zalloc(RAFT_MEMBERS_MAX, sizeof *all->moved);
    if (all->moved_count < RAFT_MEMBERS_MAX)
        all->moved[all->moved_count++] = *moved;
}

/* Takes what the line says, if it has this node at another address than the log. */
static bool read_line(struct replica *replica, const struct members *now, const struct member *self,
                      const char *address, const char *text)
{
    struct identity_member *line = mem_zalloc(RAFT_MEMBERS_MAX, sizeof *line);
    struct buffer ignored = {0};
    size_t count = 0;
    bool named = false;
    if (text == NULL || formation_parse_line(text, line, &count, &ignored) != STATUS_OK)
        count = 0;
    for (size_t i = 0; i < count; i++)
        named |= line[i].id == self->id && strcmp(line[i].address, address) == 0;
    named = named && strcmp(self->address, address) != 0;
    for (size_t i = 0; i < count && named; i++) {
        const struct member *member = members_find(now, line[i].id);
        if (member == NULL || strcmp(member->address, line[i].address) == 0)
            continue;
        struct moved moved = {.id = member->id};
        memcpy(moved.to, line[i].address, sizeof moved.to);
        add_moved(&replica->membership, &moved);
    }
    buffer_close(&ignored);
    mem_free(line);
    return named;
}

static void save(const struct membership_state *all, struct disk *disk)
{
    struct buffer content = {0};
    pack_array(&content, (uint32_t)all->moved_count);
    for (size_t i = 0; i < all->moved_count; i++) {
        pack_array(&content, 3);
        pack_u64(&content, all->moved[i].id);
        pack_text(&content, slice_text(""));
        pack_text(&content, slice_text(all->moved[i].to));
    }
    if (storage_put_file(disk, REPLICA_MOVED_FILE, buffer_slice(&content)) != STATUS_OK)
        LOG(LOG_WARN, "members",
            "the new addresses of the members could not be stored (%s): give --cluster at the next start, too",
            disk->error(disk));
    buffer_close(&content);
}

/* Takes what an earlier start was told, if that has this node where it is now. */
static void load(struct membership_state *all, struct disk *disk, const struct member *self, const char *address)
{
    struct buffer content = {0};
    enum status status = storage_get_file(disk, REPLICA_MOVED_FILE, &content);
    struct pack_reader reader = pack_reader_make(buffer_slice(&content));
    uint32_t count = 0;
    bool here = false;
    if (status == STATUS_OK && pack_read_array(&reader, &count) != STATUS_OK)
        count = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct moved moved = {0};
        struct slice unused;
        uint32_t fields = 0;
        if (pack_read_array(&reader, &fields) != STATUS_OK || fields != 3 ||
            pack_read_u64(&reader, &moved.id) != STATUS_OK || pack_read_text(&reader, &unused) != STATUS_OK ||
            !members_read_text(&reader, moved.to, sizeof moved.to))
            break;
        here |= moved.id == self->id && strcmp(moved.to, address) == 0;
        add_moved(all, &moved);
    }
    if (!here)
        all->moved_count = 0;
    if (!here && status == STATUS_OK && strcmp(self->address, address) == 0)
        (void)disk->remove(disk, REPLICA_MOVED_FILE); /* it came back to where the log has it */
    buffer_close(&content);
}

bool replica_moved(struct replica *replica, struct disk *disk, const char *address, const char *line)
{
    struct membership_state *all = &replica->membership;
    const struct members *now = members_now(replica);
    struct members founders; /* a recovered node has no configuration before its first start */
    if (now == NULL && replica->identity.formation == FORMATION_PINNED &&
        members_unpack(buffer_slice(&replica->formation.set), &founders) == STATUS_OK)
        now = &founders;
    const struct member *self = now != NULL ? members_find(now, replica->identity.id) : NULL;
    if (self == NULL)
        return false;
    if (read_line(replica, now, self, address, line))
        save(all, disk);
    else
        load(all, disk, self, address);
    if (all->moved_count == 1 && now->count > 1 && strcmp(self->address, address) != 0)
        LOG(LOG_WARN, "members",
            "--cluster moves only this node, so the others may not find it; once they have a leader, run: "
            "tidelock members address %llu=%s",
            (unsigned long long)self->id, address);
    if (all->moved_count > 0)
        snprintf(replica->membership.address, sizeof replica->membership.address, "%s", address);
    return all->moved_count > 0;
}

const char *moved_address(const struct replica *replica, const struct member *member)
{
    const struct membership_state *all = &replica->membership;
    for (size_t i = 0; i < all->moved_count; i++)
        if (all->moved[i].id == member->id && strcmp(all->moved[i].heard, member->address) != 0)
            return all->moved[i].to;
    return member->address;
}

void moved_hear(struct replica *replica, node_id id, struct slice address)
{
    struct membership_state *all = &replica->membership;
    for (size_t i = 0; i < all->moved_count; i++)
        if (all->moved[i].id == id)
            snprintf(all->moved[i].heard, sizeof all->moved[i].heard, "%.*s", (int)address.size,
                     (const char *)address.data);
}

static void pack_change(const struct member *member, const char *address, struct buffer *args)
{
    pack_array(args, 2);
    pack_array(args, 1);
    const struct pack_fields fields = pack_fields(args);
    pack_put_string(fields, "op", "address");
    pack_put_u64(fields, "id", member->id);
    pack_put_string(fields, "address", address);
    pack_put_string(pack_fields(args), "why", "it was started there, with --cluster");
}

/* Forgets the members that a committed configuration has where they are. */
static void drop_arrived(struct replica *replica)
{
    struct membership_state *all = &replica->membership;
    const struct members *now = members_now(replica);
    if (now == NULL || now->id > replica->core.effects.commit_index)
        return;
    for (size_t i = all->moved_count; i-- > 0;) {
        const struct member *member = members_find(now, all->moved[i].id);
        if (member == NULL || strcmp(member->address, moved_address(replica, member)) == 0)
            all->moved[i] = all->moved[--all->moved_count];
    }
    if (all->moved_count == 0)
        log_drop_moved_file(replica);
}

void moved_turn(struct replica *replica)
{
    struct membership_state *all = &replica->membership;
    if (all->moved_count == 0)
        return;
    drop_arrived(replica);
    const struct member *self =
        members_has_self(replica) ? members_find(members_now(replica), replica->identity.id) : NULL;
    if (all->moved_count == 0 || self == NULL || replica->core.effects.leader == 0 || replica->shutdown.stopping ||
        replica->now.boot_ms < all->tell_at)
        return;
    const char *address = moved_address(replica, self);
    if (strcmp(address, self->address) == 0)
        return;
    struct buffer args = {0};
    all->tell_at = replica->now.boot_ms + ASK_MS;
    pack_change(self, address, &args);
    requests_ask(replica, "tidelock.members_change", buffer_slice(&args), ASK_MS);
    buffer_close(&args);
}
