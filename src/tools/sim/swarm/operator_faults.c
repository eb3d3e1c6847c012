/* tools/sim/swarm/operator_faults.c - see tools/sim/swarm/operator_faults.h. */
#include "tools/sim/swarm/operator_faults.h"

#include "base/memory.h"
#include "wire/pack.h"

enum { PATIENCE_MS = 2000, QUERIES_AT_ONCE = 4, QUERY_EVERY = 4 };

static struct replica_world_status status_of(const struct fault_field *field, uint32_t node)
{
    struct replica_world_status status;
    replica_world_status(field->world, node, &status);
    return status;
}

/* One argument at most: a number; 0: none. */
static void ask(struct fault_field *field, uint32_t node, struct request *request, uint64_t argument)
{
    struct buffer args = {0};
    pack_array(&args, argument != 0 ? 1 : 0);
    if (argument != 0)
        pack_u64(&args, argument);
    request->args = buffer_slice(&args);
    (void)replica_world_ask(field->world, node, request);
    buffer_close(&args);
}

void operator_snapshot(struct fault_field *field, const struct strike *strike)
{
    (void)replica_world_snapshot(field->world, strike->node, 1 + strike->amount);
}

void operator_deploy(struct fault_field *field, const struct strike *strike)
{
    if (status_of(field, strike->node).raft)
        field->workload->deploy(field->workload->context, field->world, strike->node, strike->amount);
}

void operator_hand_over(struct fault_field *field, const struct strike *strike)
{
    struct request request = {.name = slice_text("tidelock.transfer"), .timeout_ms = PATIENCE_MS, .forward = true};
    ask(field, strike->node, &request, strike->amount % (field->nodes + 1));
}

void operator_rebuild(struct fault_field *field, const struct strike *strike)
{
    if (!status_of(field, strike->node).raft)
        return;
    faults_rebuild(field, strike->node);
    field->starved[strike->node] = true; /* it may stay parked */
}

void operator_restart(struct fault_field *field, const struct strike *strike)
{
    const uint64_t leader = status_of(field, strike->node).leader;
    for (uint32_t i = 0; i < field->nodes; i++) {
        const struct replica_world_status status = status_of(field, i);
        if (!status.up || status.stopping || !status.raft || status.leader != leader || leader == 0)
            return;
    }
    replica_world_stop(field->world, strike->node);
}

void operator_skip(struct fault_field *field, const struct strike *strike)
{
    const struct replica_world_status status = status_of(field, strike->node);
    const uint64_t near = status.applied + strike->amount % 3;
    struct request request = {.name = slice_text("tidelock.skip"), .timeout_ms = PATIENCE_MS, .forward = true};
    if (status.applied > 0)
        ask(field, strike->peer, &request, status.parked_at != 0 ? status.parked_at : near);
}

void operator_query_long(struct fault_field *field, const struct strike *strike)
{
    struct request request = {
        .name = slice_text("books.long"), .timeout_ms = PATIENCE_MS, .read = READ_STALE, .query_only = true};
    for (uint32_t i = 0; i <= strike->amount % QUERIES_AT_ONCE; i++)
        ask(field, strike->node, &request, 0);
}

void operator_burst(struct fault_field *field, const struct strike *strike)
{
    struct buffer args = {0};
    pack_array(&args, 2);
    pack_u64(&args, 0);
    pack_name(&args, "k0");
    struct request command = {
        .name = slice_text("books.rest"), .args = buffer_slice(&args), .timeout_ms = PATIENCE_MS, .forward = true};
    struct request query = {.name = slice_text("books.version"),
                            .timeout_ms = PATIENCE_MS,
                            .forward = true,
                            .query_only = true,
                            .read = READ_LEASE};
    for (uint32_t i = 0; i < strike->amount; i++) {
        if (i % QUERY_EVERY == 0)
            ask(field, strike->node, &query, 0);
        else
            (void)replica_world_ask(field->world, strike->node, &command);
    }
    buffer_close(&args);
}
