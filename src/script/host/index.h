/* script/host/index.h - declared indexes of maps: kept with each change of a row.
 *
 * An index is a map of the host's, with a number of its own, in the same tree: so undo, quota, digest and views include
 * it. A module cannot reach it but by map:by, count and one (script/host/index_read.c). Its rows:
 *
 *     number, true, elements of the index, elements of the row's key -> nil
 *     number, false, elements of the row's key -> all keys that the row has in this index (script/host/index_keys.h)
 *
 * Behind each element of the index stands whether another one follows: true or false. A function may give keys of one
 * element for some rows, and of two for others. So a reader who asks for { 'a', 'b' } does not get the row `b` whose key is
 * `a`.
 *
 * The second kind exists where the stored bytes do not tell the keys: a function gave them, or upgrade_row changed the
 * row on its way. So a row can always be taken out of its indexes without running Lua: also when it expires, or when the
 * function would give something else today.
 *
 * The machine says which indexes hold all rows (machine/code/indexes.h). The others are not kept. Private to script/.
 */
#ifndef SCRIPT_HOST_INDEX_H
#define SCRIPT_HOST_INDEX_H

#include "script/host/index_keys.h"
#include "script/host/map.h"

struct vm_index {
    struct declared_index declared;
    uint32_t number;
    int ref;             /* of the function that gives the keys; LUA_NOREF: fields do */
    struct hash128 code; /* of that function; of the whole bundle if that is all that is known */
    const struct vm_map *map;
    bool uses_defaults; /* the defaults of the map may change its keys */
    bool ready;         /* it holds all rows */
};

/* Stands for a method in errors where an index is built. */
#define INDEX_BUILDS "index"

/* The name of an index among the maps of the state: "items@tag". No module can give a map such a name. */
enum { INDEX_MAP_BYTES = 64 };
void index_map_name(char name[INDEX_MAP_BYTES], const struct vm_map *map, const struct vm_index *index);

/* Scratch space, which all indexes of a vm share. */
struct index_work {
    struct index_keys before, after;
    struct buffer key;   /* of the row at hand, without its map's number */
    struct buffer row;   /* its value, as the module sees it */
    struct buffer entry; /* a row of the index */
    struct buffer end;   /* of a range of them */
    struct buffer found; /* another row's key */
    struct buffer text;
    const struct use *user;                    /* of the index whose function runs */
    void (*task)(lua_State *L, void *context); /* what index_run_task does */
    void *context;
    const char *reads; /* the name of the map whose row at hand is being read, and not indexed; for errors */
};

/* Prepares a state, and makes vm.index_work. */
void index_setup(lua_State *L);
void index_work_free(struct index_work *work);

/* Call this after a row of an indexed map was put: its key is in vm->key, its value in vm->value. `old`: the value that
 * it replaced, as it was stored; NULL: there was none. Raises EXISTS, and what the index's function raises. */
void index_put(lua_State *L, const struct use *use, const struct slice *old);

/* Adds a row of the map, as it is stored, to those of its indexes that are being built. Raises as index_put does. */
void index_add(lua_State *L, const struct use *use, struct slice key, struct slice value);

/* Raises CONFLICT if `filled`, which is the converted `row` with its defaults, has other keys in an index that the deploy does not
 * rebuild. That happens if a default reaches a table that the row also holds at the indexed path. The row's key is in index_work.
 * It charges nothing, so that a correct deploy costs what it did under runtime 5. */
void index_check_defaults(lua_State *L, const struct vm_map *map, struct slice row, struct slice filled);

/* Does the task of index_work, while maps and ctx refuse to be used: no code of the module runs, but upgrade_row and the
 * functions of indexes. */
int index_run_task(lua_State *L);

/* Call this after a row was removed whose value was `old`. `key` has the map's number. `ready`: takes it out of the
 * indexes that hold all rows; else out of those that are being built. Returns what that costs. */
uint64_t index_forget(struct vm *vm, const struct vm_mount *mount, const struct vm_map *map, struct slice key,
                      struct slice old, bool ready);

/* Gives the keys of a row that is in the index, from its value as it is stored. True: they were noted in a row of the
 * index. */
bool index_stored_keys(struct vm *vm, const struct vm_mount *mount, const struct vm_index *index, struct slice key,
                       struct slice value, struct index_keys *keys);

/* Entries from `lo` to before `hi`. */
struct index_range {
    struct slice lo;
    struct slice hi;
};

/* index_read.c: counts the entries that a row of vm->rows_of has there, from its value as it is stored. *steps grows by
 * what that takes. */
uint64_t index_count_between(struct vm *vm, const struct vm_index *index, struct slice key, struct slice value,
                             const struct index_range *range, uint64_t *steps);

/* index_code.c: the hash of the function at the top, of a module of this bundle. False: it holds something whose
 * contents are not known [-0, +0]. */
bool index_hash_function(lua_State *L, struct slice bundle, struct hash128 *hash);

/* Begins the key of an index's row: of an entry; or of the keys of a row. */
void index_begin_entry(struct buffer *entry, const struct vm_index *index, bool is_entry);

/* Appends elements of the index, from the first on: all that an entry has, or some. Of the last one, if it is text, the
 * end may be missing. */
void index_append_elements(struct buffer *entry, struct slice elements);

/* Makes the entry of one of a row's keys. `row`: the row's key without its map's number. */
struct slice index_make_entry(struct buffer *entry, const struct vm_index *index, struct slice key,
                              struct slice row);

/* Takes the next entry that belongs to a visible row, and gives the row; its key has the map's number. `changed`: rows
 * were changed since the cursor was opened, so entries that are gone by now are passed. */
bool index_next(struct vm *vm, const struct vm_map *map, struct rows_cursor *entries, bool changed,
                struct slice *entry, struct slice *key, struct slice *value, uint64_t *deadline_ms);

/* Returns the key of an entry's row, without its map's number; no bytes: the entry is none. Appends the elements of the
 * index to `elements`; NULL: they are not wanted. */
struct slice index_split_entry(struct slice entry, struct buffer *elements);

#endif
