/* tools/sim/cluster/cluster_checks.c - checks that the invariant checker cannot make alone: they compare several nodes at one
 * moment, and the data that these keep. See tools/sim/cluster/world.h. */
#include "base/check.h"
#include "replica/state/events.h"
#include "tools/sim/cluster/world_private.h"
#include "wire/pack.h"

/* --- all that there is, from time to time --------------------------------------------------------------------------------------- */

/* From time to time: the whole log, and what follows what. */
static void compare_node(struct world_node *node)
{
    struct replica_world_status status;
    checker_compare_all(node->world->checker, node->number, replica_raft(node->replica));
    replica_world_status(node->world, node->number, &status);
    if (status.raft && !status.installing && (status.base > status.snapshot || status.snapshot > status.applied))
        world_break(node->world, "a log begins after its snapshot, or this after what is applied: base, snapshot",
                    status.base, status.snapshot);
    if (status.raft && (status.applied > status.commit || status.commit > status.last))
        world_break(node->world, "applied, commit and last are out of order: applied, commit", status.applied,
                    status.commit);
}

void world_compare_all(struct replica_world *world)
{
    for (uint32_t i = 0; i < world->options.nodes; i++)
        if (world->nodes[i].replica != NULL)
            compare_node(&world->nodes[i]);
    if (transcript_begin(&world->transcript, world->now, 0, "check")) {
        transcript_number(&world->transcript, "events", world->events);
        transcript_end(&world->transcript);
    }
}

/* --- leases --------------------------------------------------------------------------------------------------------------------- */

/* Checks that the node does not begin to lead while another still answers reads by lease: voters promised the latter
 * not to help (thesis §6.4.1). */
void world_hold_leases(struct world_node *node)
{
    struct raft_status now;
    raft_get_status(replica_raft(node->replica), &now);
    for (uint32_t i = 0; i < node->world->options.nodes; i++) {
        struct world_node *other = &node->world->nodes[i];
        struct raft_status its;
        if (other == node || other->replica == NULL || replica_raft(other->replica) == NULL)
            continue;
        raft_get_status(replica_raft(other->replica), &its);
        if (its.role == RAFT_LEADER && its.current_term < now.current_term &&
            its.lease_until > world_time(other).boot_ms)
            world_break(node->world, "a node leads while the lease of another runs: node, the other",
                        node->number + 1, i + 1);
    }
}

/* --- the applied entries, for who judges them later ------------------------------------------------------------------------------ */

void world_keep_log(struct replica_world *world, const struct machine_job *job)
{
    struct slice rest = job->records;
    struct entry entry;
    const raft_index before = world->log_last;
    for (; rest.size > 0; rest.data += entry.size, rest.size -= entry.size) {
        CHECK(entry_peek(rest, &entry) == STATUS_OK);
        if (entry.index != world->log_last + 1 || entry.index > job->applied)
            continue;
        buffer_append(&world->log, rest.data, entry.size);
        world->log_last = entry.index;
    }
    struct pack_reader reader = pack_reader_make(buffer_slice(&job->results.events));
    while ((rest = pack_rest(&reader)).size > 0) {
        const raft_index index = events_read(&reader).id.index;
        if (index > before && index <= world->log_last)
            buffer_append(&world->log_events, rest.data, rest.size - pack_rest(&reader).size);
    }
}

struct machine *replica_world_machine(struct replica_world *world, uint32_t node)
{
    CHECK(world->nodes[node].replica != NULL);
    return world->nodes[node].machine;
}
