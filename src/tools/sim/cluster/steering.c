/* tools/sim/cluster/steering.c - see tools/sim/cluster/steering.h. */
#include "tools/sim/cluster/steering.h"

#include <stdio.h>

#include "base/check.h"
#include "replica/steer.h"
#include "tools/sim/cluster/world_private.h"
#include "tools/test/machine_tools.h"
#include "wire/pack.h"

static bool runs(const struct world_node *node)
{
    return node->replica != NULL && node->paused_until <= node->world->now;
}

void replica_world_delay_timeouts(struct replica_world *world, uint32_t number, uint32_t ms)
{
    if (world->nodes[number].replica != NULL)
        replica_delay_timeouts(world->nodes[number].replica, ms);
}

bool replica_world_time_out(struct replica_world *world, uint32_t number, bool lost)
{
    struct world_node *node = &world->nodes[number];
    if (!runs(node))
        return false;
    const bool began = replica_time_out(node->replica, lost, world_time(node));
    world_after(node);
    return began;
}

void replica_world_step_down(struct replica_world *world, uint32_t number)
{
    struct world_node *node = &world->nodes[number];
    if (!runs(node))
        return;
    replica_step_down(node->replica, world_time(node));
    world_after(node);
}

void replica_world_pace_migration(struct replica_world *world, uint32_t number, bool paced, uint64_t steps)
{
    struct world_node *node = &world->nodes[number];
    if (node->replica != NULL)
        replica_pace_migration(node->replica, paced, steps);
    if (runs(node))
        world_after(node);
}

bool replica_world_has_steps_to_go(const struct replica_world *world, uint32_t number)
{
    return world->nodes[number].replica != NULL && replica_has_steps_to_go(world->nodes[number].replica);
}

void replica_world_pack_recorded(const struct replica_world *world, uint32_t number, struct buffer *out)
{
    const struct world_node *node = &world->nodes[number];
    if (node->replica != NULL)
        replica_pack_recorded(node->replica, world_time(node), out);
}

/* The rows of one map, so far. */
struct summary {
    struct slice names; /* its mount and its name, packed */
    uint64_t rows, hash;
};

static void pack_summary(const struct summary *map, struct buffer *out)
{
    char text[17];
    snprintf(text, sizeof text, "%016llx", (unsigned long long)map->hash);
    pack_array(out, 4);
    buffer_append(out, map->names.data, map->names.size);
    pack_u64(out, map->rows);
    pack_name(out, text);
}

/* Returns the bytes of the next `count` values. */
static struct slice take(struct pack_reader *reader, uint32_t count)
{
    const uint8_t *first = reader->at;
    for (uint32_t i = 0; i < count; i++)
        CHECK(pack_skip(reader, PACK_DEPTH_MAX, NULL) == STATUS_OK);
    return slice_make(first, (size_t)(reader->at - first));
}

void rows_summary_pack(const struct machine *machine, struct buffer *out)
{
    struct buffer rows = {0};
    struct buffer maps = {0};
    struct summary map = {0};
    uint32_t left = 0;
    uint32_t count = 0;
    machine_pack_rows(machine, &rows);
    struct pack_reader reader = pack_reader_make(buffer_slice(&rows));
    CHECK(pack_read_array(&reader, &left) == STATUS_OK);
    for (; left > 0; left--) {
        uint32_t fields = 0;
        CHECK(pack_read_array(&reader, &fields) == STATUS_OK);
        const struct slice names = take(&reader, 2);
        const struct slice row = take(&reader, 2);
        (void)take(&reader, fields - 4);
        if (!slice_equal(names, map.names)) {
            if (count++ > 0)
                pack_summary(&map, &maps);
            map = (struct summary){.names = names};
        }
        map.rows++;
        map.hash += hash64(row.data, row.size);
    }
    if (count > 0)
        pack_summary(&map, &maps);
    pack_array(out, count);
    buffer_append(out, maps.data, maps.size);
    buffer_close(&maps);
    buffer_close(&rows);
}

void replica_world_pack_rows_summary(const struct replica_world *world, uint32_t number, struct buffer *out)
{
    if (world->nodes[number].replica != NULL)
        rows_summary_pack(world->nodes[number].machine, out);
}
