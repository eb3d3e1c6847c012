/* tools/sim/swarm/worn_logs.c - in seeds with `wear`, the logs of all nodes are damaged again and again, beside the other
 * faults: flipped bits, zeroed, misplaced and unreadable blocks, erased appends, files that are cut or gone. In two seeds of
 * three the snapshots are damaged, too, and at times all but one are removed. See tools/sim/swarm/swarm.h.
 *
 * No committed entry may be lost, and a node may end only as swarm_wear_ends says. The strikes avoid the two cases in which
 * the manual permits a loss (is_last_copy_gone, erase). All nodes must heal by themselves. They may wait until their files
 * are put back only if a committed entry has no intact copy left, every voter has lost the end of its log, or the
 * voter with the longest log has lost the list of members. */
#include <string.h>

#include "replica/log/committed.h"
#include "tools/sim/disk/put_back.h"
#include "tools/sim/disk/sim_disk.h"
#include "tools/sim/disk/worn_log.h"
#include "tools/sim/swarm/faults.h"
#include "tools/sim/swarm/swarm_private.h"

enum { SCRUB_RATE = 400 * 1024 * 1024 /* a pass in 1.5 s */, KINDS = 16, START_ELECTIONS = 2 };
enum {
    PUBLISH_STEPS = 3, /* operations of the disk in snapshot_publish */
    INSTALL_MS = 400,  /* until the next look of the watchman */
    INSTALLS_MAX = 2   /* that fail on one node */
};

void swarm_wear_begin(struct swarm *swarm)
{
    static const uint32_t rarities[] = {2, 4, 12};
    struct prng *prng = &swarm->wear_prng;
    prng_seed(prng, swarm->options.seed ^ UINT64_C(0x77656172)); /* "wear" */
    if (swarm->options.wear == 0 || swarm->founders < 2)
        return;
    swarm->wear_rarity = rarities[prng_below(prng, sizeof rarities / sizeof *rarities)];
    swarm->wear_ends = prng_below(prng, 2) == 0;
    swarm->wear_blindly = prng_below(prng, 8) == 0;
    if (prng_below(prng, 2) == 0)
        replica_world_scrub_logs(swarm->world, SCRUB_RATE);
    if (prng_below(prng, 2) == 0)
        replica_world_slow_starts(swarm->world, START_ELECTIONS * swarm->election_ms);
}

/* A directory that has yet to get its first entry is not mended: its node could not know that it had any. */
static bool has_begun(struct disk *disk)
{
    struct identity identity;
    struct buffer why = {0};
    const bool loaded = !sim_disk_crashed(disk) && identity_load(disk, &identity, &why) == STATUS_OK;
    buffer_close(&why);
    return loaded && identity.formation == FORMATION_FORMED && (!identity.joined || identity.begun);
}

/* True if the identity on the disk of a node says that its log has lost entries, or cannot be read. */
static bool owes(const struct swarm *swarm, uint32_t node)
{
    struct identity identity;
    struct buffer why = {0};
    struct disk *disk = replica_world_disk(swarm->world, node);
    const bool loaded = !sim_disk_crashed(disk) && identity_load(disk, &identity, &why) == STATUS_OK;
    buffer_close(&why);
    return !loaded || identity.owed.term != 0;
}

/* True if a leader is there, and no node knows of damage. Else more of it soon destroys all copies. */
static bool is_sound(const struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        struct replica_world_status status;
        replica_world_status(swarm->world, i, &status);
        if (status.mending || (status.parked && swarm->field.spoiled[i] != 0))
            return false;
    }
    return replica_world_leader(swarm->world) != REPLICA_WORLD_NOBODY;
}

/* Returns NULL if the node has gone on without the files that were removed. */
static const struct directory *kept_files(const struct swarm *swarm, uint32_t node)
{
    const struct kept_files *kept = &swarm->kept[node];
    return kept->sound_starts == replica_world_sound_starts(swarm->world, node) ? kept->files : NULL;
}

static bool is_repairing(const struct swarm *swarm, uint32_t node)
{
    struct replica_world_status status;
    replica_world_status(swarm->world, node, &status);
    return status.mending || status.owes || owes(swarm, node);
}

bool swarm_is_worn(const struct swarm *swarm, uint32_t node)
{
    return is_repairing(swarm, node) || kept_files(swarm, node) != NULL ||
           worn_files_are_damaged(replica_world_disk(swarm->world, node));
}

static void put_back(struct swarm *swarm, uint32_t node)
{
    struct disk *disk = replica_world_disk(swarm->world, node);
    replica_world_crash(swarm->world, node);
    put_back_files(disk, has_begun(disk) ? kept_files(swarm, node) : NULL);
}

/* Returns the voters whose copies will stay. One that repairs its log may be about to drop them. */
static uint32_t find_keepers(const struct swarm *swarm)
{
    uint32_t keepers = swarm->voters;
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        if ((keepers >> i & 1) != 0 && is_repairing(swarm, i))
            keepers &= ~(1u << i);
    return keepers;
}

/* True if an entry of this node has no intact copy left, and the node cannot tell that it may be committed. The cluster
 * would continue without it. */
static bool is_last_copy_gone(const struct swarm *swarm, uint32_t node)
{
    struct committed_entry noted = {0};
    if (owes(swarm, node) || committed_load(replica_world_disk(swarm->world, node), &noted) != STATUS_OK)
        noted.index = 0;
    return replica_world_lacks_copy(swarm->world, find_keepers(swarm), node, noted.index);
}

/* Stops the node if the strike needs that, or if `restart` says so. Keeps files that may be removed. */
static void prepare(struct swarm *swarm, uint32_t node, enum wear wear, bool restart)
{
    if (wear >= WEAR_CUT || restart)
        replica_world_crash(swarm->world, node);
    if (wear < WEAR_REMOVE || kept_files(swarm, node) != NULL)
        return;
    put_back_free(swarm->kept[node].files);
    swarm->kept[node] = (struct kept_files){.files = put_back_keep(replica_world_disk(swarm->world, node)),
                                            .sound_starts = replica_world_sound_starts(swarm->world, node)};
}

static void start_mostly(struct swarm *swarm, uint32_t node)
{
    if (!replica_world_look(swarm->world, node).up && !swarm->field.joining[node] &&
        prng_below(&swarm->wear_prng, 4) != 0)
        (void)replica_world_start(swarm->world, node);
}

/* Among the other faults, any voter may miss an election. So each majority must keep a node that has the erased entries.
 * outages.c erases more, while all nodes can be reached. */
static void erase(struct swarm *swarm, uint32_t node)
{
    replica_world_crash(swarm->world, node);
    if (swarm->options.churn == 0 && replica_world_count_holders(swarm->world, node) * 2 >= swarm->field.nodes &&
        !replica_world_lacks_copy(swarm->world, find_keepers(swarm) & ~(1u << node), node, 0))
        swarm_erase(swarm, node);
    start_mostly(swarm, node);
}

void swarm_erase(struct swarm *swarm, uint32_t node)
{
    struct disk *disk = replica_world_disk(swarm->world, node);
    if (!has_begun(disk) || swarm_is_worn(swarm, node) || !worn_log_erase(disk, &swarm->wear_prng))
        return;
    replica_world_erased(swarm->world, node);
    swarm->report->erased++;
}

/* `ends`: the strike may destroy the end of the log. Returns whether it may have. */
static bool strike(struct swarm *swarm, uint32_t node, bool ends, bool restart)
{
    static const enum wear of_ends[] = {WEAR_CUT, WEAR_TAIL, WEAR_REMOVE, WEAR_REMOVE_ALL};
    struct disk *disk = replica_world_disk(swarm->world, node);
    const uint64_t kind = prng_below(&swarm->wear_prng, KINDS);
    enum wear wear = kind % 2 == 0 ? WEAR_FLIP : kind % 4 == 1 ? WEAR_ZEROS : WEAR_UNREADABLE;
    if (kind < 4 && ends)
        wear = of_ends[kind];
    if (kind == 4 || kind == 5)
        wear = kind == 4 ? WEAR_MOVED : WEAR_CUT_UNUSED;
    if (kind == 6 || kind == 7 || kind == 8) {
        erase(swarm, node);
        return false;
    }
    prepare(swarm, node, wear, restart);
    if (has_begun(disk))
        worn_copy_strike(disk, &swarm->wear_prng);
    if (!has_begun(disk) || !worn_log_strike(disk, wear, &swarm->wear_prng))
        return false;
    if (is_last_copy_gone(swarm, node))
        put_back(swarm, node);
    else
        swarm->report->worn++;
    start_mostly(swarm, node);
    return wear >= WEAR_CUT;
}

/* True if another node has a state and a whole snapshot, or the seed is blind. */
static bool may_rot(struct swarm *swarm, uint32_t node)
{
    bool copy = swarm->wear_blindly;
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        copy = copy || (i != node && snapshot_fault_healed(&swarm->field, i));
    return copy && has_begun(replica_world_disk(swarm->world, node));
}

static void strike_snapshot(struct swarm *swarm, uint32_t node, enum wear wear)
{
    struct prng *prng = &swarm->wear_prng;
    struct disk *disk = replica_world_disk(swarm->world, node);
    prepare(swarm, node, wear, prng_below(prng, 2) == 0);
    if (!has_begun(disk) || !worn_snapshot_strike(disk, wear, prng))
        return;
    swarm->field.spoiled[node] = 1;
    swarm->report->rotted++;
    start_mostly(swarm, node);
}

/* Returns the node with the shortest log of those that have a whole snapshot; REPLICA_WORLD_NOBODY: there is none. */
static uint32_t find_keeper(struct swarm *swarm)
{
    uint32_t keeper = REPLICA_WORLD_NOBODY;
    raft_index least = UINT64_MAX;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        struct replica_world_status status;
        replica_world_status(swarm->world, i, &status);
        if (status.snapshot != 0 && status.last < least && snapshot_fault_healed(&swarm->field, i)) {
            keeper = i;
            least = status.last;
        }
    }
    return keeper;
}

static void strike_snapshots(struct swarm *swarm)
{
    static const enum wear kinds[] = {WEAR_FLIP, WEAR_FLIP, WEAR_ZEROS, WEAR_UNREADABLE, WEAR_CUT, WEAR_REMOVE};
    struct prng *prng = &swarm->wear_prng;
    const bool all_but_one = swarm->options.seed % 5 < 2 && prng_below(prng, 2) == 0;
    const uint32_t keeper = all_but_one ? find_keeper(swarm) : REPLICA_WORLD_NOBODY;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        if (keeper != REPLICA_WORLD_NOBODY && i != keeper && may_rot(swarm, i))
            strike_snapshot(swarm, i, WEAR_REMOVE);
        else if (keeper == REPLICA_WORLD_NOBODY && prng_below(prng, swarm->wear_rarity) == 0 && may_rot(swarm, i))
            strike_snapshot(swarm, i, kinds[prng_below(prng, sizeof kinds / sizeof *kinds)]);
    }
}

/* Lets the power fail while a node installs a leader's snapshot, and then damages that file. Other crashes hardly ever
 * fall between publishing it and beginning the log after it: those are a few operations of one job. This draws no random
 * number until it has struck. */
static void strike_installs(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        const uint32_t failed = replica_world_failed_installs(swarm->world, i);
        if (failed > swarm->failed_installs[i] && !replica_world_look(swarm->world, i).up && may_rot(swarm, i))
            strike_snapshot(swarm, i, WEAR_FLIP);
        swarm->failed_installs[i] = failed;
        if (failed < INSTALLS_MAX)
            replica_world_fail_install(swarm->world, i, PUBLISH_STEPS, INSTALL_MS);
    }
}

/* A crash is no damage. A node that took it for some would heal, and nothing else would show the mistake. */
bool swarm_mends_in_vain(const struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes && swarm->wear_rarity == 0; i++) {
        struct replica_world_status status;
        replica_world_status(swarm->world, i, &status);
        if ((status.mending || status.mended > 0) && !swarm->field.destroyed[i])
            return true;
    }
    return false;
}

void swarm_wear(struct swarm *swarm)
{
    struct prng *prng = &swarm->wear_prng;
    if (swarm->has_dead_member)
        return; /* a voter that has lost entries would wait for it, until an operator steps in */
    if (swarm_wears_snapshots(swarm) && swarm->options.seed % 3 == 1)
        strike_installs(swarm);
    if (swarm->wear_rarity == 0 || !(swarm->wear_blindly || is_sound(swarm)))
        return;
    const bool all = prng_below(prng, 4 * swarm->wear_rarity) == 0; /* and all start again at once */
    bool ends = swarm->wear_ends && (!all || swarm->wear_blindly);
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        if ((all || prng_below(prng, swarm->wear_rarity) == 0) && has_begun(replica_world_disk(swarm->world, i)) &&
            strike(swarm, i, ends, all || prng_below(prng, 2) == 0))
            ends = swarm->wear_blindly;
    if (swarm_wears_snapshots(swarm))
        strike_snapshots(swarm);
}

/* The damaged file alone holds some entries. */
static bool log_contradicts_snapshot(const char *why)
{
    return strstr(why, "its last entry differs from the log's") != NULL;
}

bool swarm_wear_ends(struct swarm *swarm, uint32_t node, const char *why)
{
    if (swarm->wear_rarity == 0)
        return false;
    if (swarm->field.spoiled[node] != 0 &&
        (log_contradicts_snapshot(why) ||
         (swarm->options.churn != 0 && strstr(why, "knows no other voter") != NULL))) {
        put_back(swarm, node);
        swarm->report->refusals++;
        return true;
    }
    if (swarm->options.churn != 0 && strstr(why, REPLICA_WORLD_NO_COPY) != NULL)
        return true;
    if (!swarm->small_disks || strstr(why, "the repair needs space") == NULL)
        return false;
    sim_disk_set_size(replica_world_disk(swarm->world, node), 0);
    return true;
}

void swarm_find_wear(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        if (!replica_world_look(swarm->world, i).up)
            continue;
        replica_world_crash(swarm->world, i);
        (void)replica_world_start(swarm->world, i);
    }
}

/* An operator has asked to rebuild the only voter that has a state. A restart takes that back. */
static bool cancel_rebuild(struct swarm *swarm)
{
    uint32_t asked = REPLICA_WORLD_NOBODY;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        struct replica_world_status status;
        replica_world_status(swarm->world, i, &status);
        if (status.parked && strstr(status.parked_why, "being rebuilt") != NULL)
            asked = i;
        else if ((swarm->voters >> i & 1) != 0 && status.raft && !status.parked && status.applied > 0)
            return false;
    }
    if (asked != REPLICA_WORLD_NOBODY)
        replica_world_crash(swarm->world, asked);
    return asked != REPLICA_WORLD_NOBODY;
}

/* If no voter knows where its log ended, none can tell whether an entry is lost. A rescue leaves no damage. */
bool swarm_rescue(struct swarm *swarm)
{
    if (swarm->wear_rarity == 0 || swarm->report->rescues > 0)
        return false;
    bool no_end = true;
    bool no_members = false;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        if ((swarm->voters >> i & 1) == 0)
            continue;
        no_end &= replica_world_has_lost_end(swarm->world, i);
        no_members |= replica_world_has_lost_members(swarm->world, swarm->voters, i);
    }
    if (!no_end && !no_members && !replica_world_has_lost_entry(swarm->world, swarm->voters))
        return cancel_rebuild(swarm);
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        put_back(swarm, i);
    swarm->report->rescues++;
    return true;
}

void swarm_wear_free(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        put_back_free(swarm->kept[i].files);
}
