/* tools/replay/named_maps.c - see tools/replay/named_maps.h. */
#include "tools/replay/named_maps.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "machine/apply/sweep.h"
#include "wire/pack.h"

void named_maps_load(struct named_maps *maps, const struct machine *machine)
{
    struct slice key;
    struct slice value;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MAPS, (struct slice){0});
    maps->count = 0;
    while (tree_cursor_next(cursor, &key, &value)) {
        struct named_map map = {0};
        struct pack_reader reader = pack_reader_make(value);
        uint64_t number = 0;
        CHECK(host_texts(key, map.mount, map.name) && pack_read_u64(&reader, &number) == STATUS_OK);
        if (sweep_is_old(map.name))
            continue;
        char *mark = strchr(map.name, INDEX_MARK);
        if (mark != NULL)
            *mark = 0;
        map.is_index = mark != NULL;
        map.number = (uint32_t)number;
        MEM_RESERVE(maps->list, maps->capacity, maps->count + 1);
        maps->list[maps->count++] = map;
    }
    tree_cursor_close(cursor);
}

void named_maps_close(struct named_maps *maps)
{
    mem_free(maps->list);
    *maps = (struct named_maps){0};
}

struct named_map *named_maps_of_row(const struct named_maps *maps, struct slice key)
{
    const uint32_t number = row_number(key);
    for (size_t i = 0; number >= USER_MAPS_FIRST && i < maps->count; i++)
        if (maps->list[i].number == number)
            return &maps->list[i];
    return NULL;
}

struct named_map *named_maps_find(const struct named_maps *maps, const struct named_map *like)
{
    for (size_t i = 0; i < maps->count; i++) {
        struct named_map *map = &maps->list[i];
        if (!map->is_index && strcmp(map->name, like->name) == 0 && strcmp(map->mount, like->mount) == 0)
            return map;
    }
    return NULL;
}

void named_map_pack_row(const struct named_map *map, struct slice key, struct pack_fields fields)
{
    char name[2 * HOST_TEXT_BYTES];
    struct buffer packed = {0};
    snprintf(name, sizeof name, "%s.%s", map->mount, map->name);
    pack_put_string(fields, "map", name);
    row_key_pack(&packed, row_key(key));
    pack_bin(pack_put(fields, "key"), buffer_slice(&packed));
    buffer_close(&packed);
}
