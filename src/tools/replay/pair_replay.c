/* tools/replay/pair_replay.c - the rows and timers in which two machines differ at the end of a replay. See tools/replay/pair.h. */
#include <string.h>

#include "tools/replay/pair_private.h"
#include "wire/pack.h"

/* Makes the key that a row of one machine has in the map with this number. */
static struct slice key_in(struct buffer *out, uint32_t number, struct slice key)
{
    buffer_clear(out);
    buffer_append(out, key.data, key.size);
    row_number_write(out->data, number);
    return buffer_slice(out);
}

/* Notes one row that a side has changed. pair->since has the keys of the real machine. */
static void note_row(struct pair *pair, int side, struct slice key, raft_index index, struct buffer *scratch)
{
    const struct named_map *map = named_maps_of_row(&pair->sides[side].maps, key);
    const struct named_map *twin =
        map != NULL && !map->is_index ? named_maps_find(&pair->sides[!side].maps, map) : NULL;
    struct slice keys[SIDES];
    struct slice stored[SIDES] = {0};
    struct pair_value values[SIDES];
    struct slice noted;
    if (twin == NULL)
        return;
    keys[side] = key;
    keys[!side] = key_in(scratch, twin->number, key);
    for (int i = REAL; i < SIDES; i++)
        if (!tree_get(pair->sides[i].machine->tree, keys[i], &stored[i]))
            stored[i] = (struct slice){0};
    if (!pair_rows_differ(pair, keys, stored, values))
        (void)tree_del(pair->since, keys[REAL]);
    else if (!tree_get(pair->since, keys[REAL], &noted))
        (void)tree_put(pair->since, keys[REAL], slice_make(&index, sizeof index));
}

void pair_note_rows(struct pair *pair, raft_index index)
{
    struct buffer scratch = {0};
    struct slice key;
    if (pair_changed_alike(pair))
        return;
    for (int side = REAL; side < SIDES; side++)
        for (struct slice list = buffer_slice(&pair->sides[side].changed); pair_next_key(&list, &key);)
            note_row(pair, side, key, index, &scratch);
    tree_commit(pair->since);
    buffer_close(&scratch);
}

/* --- the two states --------------------------------------------------------------------------------------------------- */

static void advance(struct pair_walk *walk, int side)
{
    if (walk->cursors[side] == NULL ||
        !tree_cursor_next(walk->cursors[side], &walk->keys[side], &walk->values[side]))
        walk->keys[side] = (struct slice){0};
}

void pair_walk_close(struct pair_walk *walk)
{
    for (int side = REAL; side < SIDES; side++) {
        if (walk->cursors[side] != NULL)
            tree_cursor_close(walk->cursors[side]);
        walk->cursors[side] = NULL;
    }
}

/* Compares the next row of a map. maps: of each side; NULL where it has none of this name. */
static void compare_row(struct pair *pair, const struct named_map *const maps[SIDES], struct buffer scratch[SIDES])
{
    struct pair_walk *walk = &pair->walk;
    int order = walk->keys[REAL].size == 0 ? 1 : -1;
    if (walk->keys[REAL].size > 0 && walk->keys[OTHER].size > 0)
        order = slice_compare(row_key(walk->keys[REAL]), row_key(walk->keys[OTHER]));
    const bool has[SIDES] = {order <= 0, order >= 0};
    const int first = has[REAL] ? REAL : OTHER;
    struct slice keys[SIDES];
    struct slice stored[SIDES];
    struct pair_value values[SIDES];
    for (int side = REAL; side < SIDES; side++) {
        keys[side] = key_in(&scratch[side], maps[side] != NULL ? maps[side]->number : 0, walk->keys[first]);
        stored[side] = has[side] ? walk->values[side] : (struct slice){0};
    }
    if (pair_rows_differ(pair, keys, stored, values)) {
        struct slice since;
        raft_index index = 0;
        if (tree_get(pair->since, keys[REAL], &since))
            memcpy(&index, since.data, sizeof index);
        (void)pair_find(pair, "row", values);
        named_map_pack_row(maps[first], keys[first], pair->finding);
        if (index > 0)
            pack_put_u64(pair->finding, "since", index);
    }
    for (int side = REAL; side < SIDES; side++)
        if (has[side])
            advance(walk, side);
}

/* Goes on in the map that the walk is at. False: the findings have grown to `bytes` before its end. */
static bool compare_map(struct pair *pair, size_t bytes)
{
    struct pair_walk *walk = &pair->walk;
    const size_t real_count = pair->sides[REAL].maps.count;
    const int owner = walk->map < real_count ? REAL : OTHER;
    const struct named_map *maps[SIDES];
    struct buffer scratch[SIDES] = {0};
    maps[owner] = &pair->sides[owner].maps.list[owner == REAL ? walk->map : walk->map - real_count];
    maps[!owner] = named_maps_find(&pair->sides[!owner].maps, maps[owner]);
    if (maps[owner]->is_index || (owner == OTHER && maps[REAL] != NULL))
        return true;
    const bool begins = walk->cursors[owner] == NULL;
    for (int side = REAL; side < SIDES && begins; side++) {
        if (maps[side] != NULL)
            walk->cursors[side] =
                row_cursor(pair->sides[side].machine->tree, maps[side]->number, (struct slice){0});
        advance(walk, side);
    }
    while (walk->keys[REAL].size + walk->keys[OTHER].size > 0 && pair->findings.size < bytes)
        compare_row(pair, maps, scratch);
    buffer_close(&scratch[REAL]);
    buffer_close(&scratch[OTHER]);
    if (walk->keys[REAL].size + walk->keys[OTHER].size > 0)
        return false;
    pair_walk_close(walk);
    return true;
}

struct timers_of {
    struct pair *pair;
    int side;
};

static void count_timer(void *context, const struct deadline *due, struct slice what)
{
    const struct timers_of *timers = context;
    pair_count_timer(timers->pair, timers->side, due->deadline_ms, what);
}

bool pair_compare_states(struct pair *pair, size_t bytes, struct buffer *out)
{
    const size_t count = pair->sides[REAL].maps.count + pair->sides[OTHER].maps.count;
    buffer_clear(&pair->findings);
    while (pair->walk.map < count && compare_map(pair, bytes))
        pair->walk.map++;
    const bool more = pair->walk.map < count;
    for (int side = REAL; side < SIDES && !more; side++)
        deadline_each(pair->sides[side].machine->tree, DEADLINE_TIMER, count_timer,
                      &(struct timers_of){pair, side});
    pair_find_timers(pair);
    buffer_append(out, pair->findings.data, pair->findings.size);
    return more;
}
