/* tools/replay/named_maps.h - the maps of a state's services and their indexes, by name and number. Private to machine/. */
#ifndef TOOLS_REPLAY_NAMED_MAPS_H
#define TOOLS_REPLAY_NAMED_MAPS_H

#include "machine/machine_private.h"
#include "rows/host_rows.h"
#include "wire/pack.h"

struct named_map {
    char mount[HOST_TEXT_BYTES];
    char name[HOST_TEXT_BYTES]; /* "items"; of an index, the name of its map */
    uint32_t number;
    bool is_index;
    bool shared; /* tools/replay/pair_private.h */
};

/* Zero it before first use. */
struct named_maps {
    struct named_map *list; /* in the order of mounts and names */
    size_t count;
    size_t capacity;
};

/* Lists the maps anew, without those that a deploy has removed. */
void named_maps_load(struct named_maps *maps, const struct machine *machine);
void named_maps_close(struct named_maps *maps);

/* Finds the map or index that has a row with this key. NULL: none has. */
struct named_map *named_maps_of_row(const struct named_maps *maps, struct slice key);

/* Finds the map with the mount and name of `like`; never an index. NULL: there is none. */
struct named_map *named_maps_find(const struct named_maps *maps, const struct named_map *like);

/* Adds two fields: `map`, "mount.name", and `key`, the row's key in MessagePack as bytes. */
void named_map_pack_row(const struct named_map *map, struct slice key, struct pack_fields fields);

#endif
