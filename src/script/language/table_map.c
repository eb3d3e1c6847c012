/* script/language/table_map.c - see script/language/table_map.h. */
#include "script/language/table_map.h"

#include "base/memory.h"

/* A small map grows fourfold, to move its slots less often. */
enum { CAPACITY_FIRST = 16, CAPACITY_SMALL = 65536 };

struct table_map_slot {
    uint64_t table; /* 0: the slot is free */
    uint32_t number;
};

static struct table_map_slot *find_slot(const struct table_map *map, uint64_t table)
{
    uint32_t at = (uint32_t)(table * UINT64_C(0x9E3779B97F4A7C15) >> 32) & (map->capacity - 1);
    while (map->slots[at].table != table && map->slots[at].table != 0)
        at = (at + 1) & (map->capacity - 1);
    return &map->slots[at];
}

static void grow(struct table_map *map)
{
    const struct table_map old = *map;
    const uint32_t factor = old.capacity < CAPACITY_SMALL ? 4 : 2;
    map->capacity = old.capacity == 0 ? CAPACITY_FIRST : factor * old.capacity;
    map->slots = mem_zalloc(map->capacity, sizeof *map->slots);
    for (uint32_t i = 0; i < old.capacity; i++)
        if (old.slots[i].table != 0)
            *find_slot(map, old.slots[i].table) = old.slots[i];
    mem_free(old.slots);
}

uint32_t table_map_swap(struct table_map *map, uint64_t table, uint32_t number)
{
    if (map->count >= map->capacity / 2)
        grow(map);
    struct table_map_slot *slot = find_slot(map, table);
    const uint32_t former = slot->number;
    map->count += slot->table == 0;
    *slot = (struct table_map_slot){table, number};
    return former;
}

void table_map_clear(struct table_map *map)
{
    mem_free(map->slots);
    *map = (struct table_map){0};
}
