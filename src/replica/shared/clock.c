/* replica/shared/clock.c - cluster time, as a leader stamps it.
 *
 * stamp = last stamp + boot-clock time elapsed here, slewed at most a tenth of that toward the median of the voters'
 * wall clocks. It jumps only when a leader begins, forward only, and only to that median. So a wild clock of one node
 * cannot run it away, and it never goes back. If the number of clocks is even, two are in the middle, and one of them
 * may be wrong. So the stamp stays as it is between the two, and moves no further than to the nearer one. A clock
 * beyond WALL_MS_MAX says nothing.
 *
 * Nothing tells a long downtime from clocks that are all wrong. A jump expires rows and sessions for good, so a real node
 * does not make one of more than CLOCK_JUMP_MAX_MS; an operator confirms it. The same request, an entry TIME, is the only
 * thing that takes cluster time back.
 *
 * No entry has the time that a query is told. So that is never slewed ahead. A new leader begins with the time that has
 * elapsed since it saw the last stamp. So it is behind the old leader by no more than that entry's way here.
 */
#include "replica/shared/shared.h"

#include "base/check.h"
#include "base/trace.h"
#include "replica/replica_private.h"

/* The year 10889. */
#define WALL_MS_MAX ((uint64_t)1 << 48)

enum { SLEW_PART = 10 }; /* of the time that elapsed */

/* Between these two, times are as good as each other. */
struct middle {
    uint64_t low;
    uint64_t high;
};

static bool is_sane(uint64_t wall_ms)
{
    return wall_ms <= WALL_MS_MAX;
}

void clock_heard(struct replica *replica, node_id id, uint64_t wall_ms)
{
    struct peer *peer = replica_peer(replica, id);
    if (peer == NULL || wall_ms == 0)
        return;
    peer->clock.offset = (int64_t)(wall_ms - replica->now.boot_ms);
    peer->clock.known = is_sane(wall_ms);
}

/* The middle of the wall clocks that are known, own one included. Without any: whatever the time is, it is as good. */
static struct middle find_middle(const struct replica *replica)
{
    int64_t offsets[REPLICA_PEERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        bool self = peer->member.id == replica->identity.id;
        if (self ? !is_sane(replica->now.wall_ms) : !peer->clock.known || !members_votes(peer))
            continue;
        int64_t offset = self ? (int64_t)(replica->now.wall_ms - replica->now.boot_ms) : peer->clock.offset;
        size_t at = count++;
        for (; at > 0 && offsets[at - 1] > offset; at--)
            offsets[at] = offsets[at - 1];
        offsets[at] = offset;
    }
    if (count == 0)
        return (struct middle){.low = 0, .high = RAFT_NUMBER_MAX};
    const size_t low = (count - 1) / 2;
    const size_t high = count / 2;
    return (struct middle){.low = replica->now.boot_ms + (uint64_t)offsets[low],
                           .high = replica->now.boot_ms + (uint64_t)offsets[high]};
}

void clock_set(struct replica *replica, uint64_t stamp_ms)
{
    replica->clock.stamp = stamp_ms;
    replica->clock.stamp_at = replica->now.boot_ms;
}

void clock_seen(struct replica *replica, uint64_t stamp_ms)
{
    if (stamp_ms > replica->clock.stamp)
        clock_set(replica, stamp_ms);
}

void clock_lead(struct replica *replica)
{
    const uint64_t median = find_middle(replica).low;
    /* A new or restored cluster has just been started on purpose. */
    const bool is_new = replica->clock.stamp == 0 || replica->log.last_index <= replica->formation.formed_at;
    replica->clock.stamp += replica->now.boot_ms - replica->clock.stamp_at;
    replica->clock.jump_held =
        replica->config.limits_clock_jumps && !is_new && median > replica->clock.stamp + CLOCK_JUMP_MAX_MS;
    if (!replica->clock.jump_held && median > replica->clock.stamp)
        replica->clock.stamp = median;
    replica->clock.stamp_at = replica->now.boot_ms;
    replica->clock.slewed_at = replica->now.boot_ms;
}

void clock_warn_of_held_jump(struct replica *replica)
{
    if (!replica->clock.jump_held)
        return;
    replica->clock.jump_held = false;
    const int64_t offset_ms = clock_offset(replica);
    if (offset_ms < -(int64_t)CLOCK_JUMP_MAX_MS)
        LOG(LOG_WARN, "node",
            "the clocks are %lld days ahead of cluster time, which does not follow them; if they are right, run "
            "tidelock call tidelock.sync_time",
            (long long)(-offset_ms / CLOCK_DAY_MS));
}

/* `entry`: in the log, others learn of it. Only then it may run ahead of what elapsed. */
static uint64_t look(const struct replica *replica, bool entry)
{
    const uint64_t elapsed = replica->now.boot_ms - replica->clock.stamp_at;
    uint64_t slew = (replica->now.boot_ms - replica->clock.slewed_at) / SLEW_PART;
    const struct middle middle = find_middle(replica);
    uint64_t time = replica->clock.stamp + elapsed;
    if (time < middle.low && entry) {
        time += middle.low - time < slew ? middle.low - time : slew;
    } else if (time > middle.high) {
        slew = slew < elapsed ? slew : elapsed; /* it never goes back */
        time -= time - middle.high < slew ? time - middle.high : slew;
    }
    return time < RAFT_NUMBER_MAX ? time : RAFT_NUMBER_MAX;
}

static uint64_t give(struct replica *replica, bool entry)
{
    const uint64_t now = replica->now.boot_ms;
    const uint64_t time = look(replica, entry);
    /* The remainder of the division counts for the next stamp: a busy leader gives one each millisecond. */
    if (entry || time < replica->clock.stamp + (now - replica->clock.stamp_at))
        replica->clock.slewed_at = now - ((now - replica->clock.slewed_at) % SLEW_PART);
    replica->clock.stamp = time;
    replica->clock.stamp_at = now;
    return time;
}

uint64_t clock_look(const struct replica *replica)
{
    return look(replica, true);
}

uint64_t clock_of_voters(const struct replica *replica)
{
    const struct middle middle = find_middle(replica);
    const uint64_t time = clock_look(replica);
    return time < middle.low ? middle.low : time > middle.high ? middle.high : time;
}

int64_t clock_offset(const struct replica *replica)
{
    return (int64_t)clock_look(replica) - (int64_t)clock_of_voters(replica);
}

uint64_t clock_stamp(struct replica *replica)
{
    return give(replica, true);
}

uint64_t clock_tell(struct replica *replica)
{
    return give(replica, false);
}

void clock_advance(struct replica *replica, struct replica_time now)
{
    replica->now = now;
}

void clock_begin_turn(struct replica *replica, struct replica_time now)
{
    replica->now = now;
    replica->clock.wake_at = UINT64_MAX;
}

void clock_start(struct replica *replica, struct replica_time now)
{
    clock_begin_turn(replica, now);
    replica->clock.stamp_at = now.boot_ms;
}

void clock_wake_by(struct replica *replica, uint64_t boot_ms)
{
    if (boot_ms < replica->clock.wake_at)
        replica->clock.wake_at = boot_ms;
}

void clock_check_invariants(const struct replica *replica)
{
    CHECK(replica->clock.stamp_at <= replica->now.boot_ms && replica->clock.slewed_at <= replica->now.boot_ms);
}
