/* script/language/table_map.h - a map from Lua tables to numbers, outside Lua's heap. Its user keeps the tables alive. Private to
 * script/. */
#ifndef SCRIPT_LANGUAGE_TABLE_MAP_H
#define SCRIPT_LANGUAGE_TABLE_MAP_H

#include <stdint.h>

/* All zeros is an empty map. */
struct table_map {
    struct table_map_slot *slots;
    uint32_t count, capacity;
};

/* Sets the number of a table, as stack_value returns it. Returns its former number, or 0 if the table is new. */
uint32_t table_map_swap(struct table_map *map, uint64_t table, uint32_t number);

/* Empties the map, and frees its memory. */
void table_map_clear(struct table_map *map);

#endif
