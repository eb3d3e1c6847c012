/* script/host/graph.h - any Lua data of one row, as a plain value: its *stored form*, from runtime 5 on.
 *
 * A plain value is stored as it is. Any other is *converted*, and marked as in script/host/row_upgrade.h:
 *
 *     ["\1v", shared, value]
 *
 * No release let a service store such a list, so an unmarked row is never interpreted. `shared` lists the tables that occur twice, are
 * keys, or lie too deep. Lists and string keys stay as they are, and these keys express the rest:
 *
 *     %ref     n: the n-th shared table                %list    the values of the keys 1 to n, in a table that has more
 *     %const   the name of a constant                  %pairs   [[key, value], ...]: all other fields, and keys that begin with %
 *     %number  "inf", "-inf" or "nan"                  %class   the name of a metatable that is its own __index
 *                                                      %meta    any other metatable, as a value
 *
 * Snapshot formats, export and import pass this form on. Services see only the Lua data. Private to script/.
 */
#ifndef SCRIPT_HOST_GRAPH_H
#define SCRIPT_HOST_GRAPH_H

#include "script/host/vm_private.h"

#define ROW_MARK "\x93\xA2\x01v"

enum { ROW_MARK_BYTES = sizeof ROW_MARK - 1 };

/* Whether a value begins as marked ones do. */
static inline bool row_is_marked(struct slice value)
{
    return value.size > ROW_MARK_BYTES && value.data[0] == (uint8_t)ROW_MARK[0] &&
           memcmp(value.data, ROW_MARK, ROW_MARK_BYTES) == 0;
}

/* Whether the mark is followed by a list, and not by a version. */
static inline bool graph_is_converted(struct slice value)
{
    return row_is_marked(value) &&
           (value.data[ROW_MARK_BYTES] >> 4 == 0x9 || value.data[ROW_MARK_BYTES] >> 1 == 0xDC >> 1);
}

/* What happens to a table of the module, or a metatable, that has no name. */
enum graph_kind {
    GRAPH_STATE, /* for ctx.state: edition 2 refuses both. Edition 1 copies the table, and drops a metatable without __index */
    GRAPH_INITIAL, /* for `vars`: likewise, but the module's tables are data */
    GRAPH_COPY     /* for ctx.db and ctx.copy: the table is copied, and a metatable of `classes` is dropped */
};

struct graph {
    struct vm_mount *mount;
    enum graph_kind kind;
    uint64_t class;       /* a metatable that the value gets anyway when it is read; 0: none */
    const char *detached; /* the name of a constant that is copied, with its parts; NULL: none */
    /* The caller knows that the value has no repeated table, metatable or table of the module to keep. Under RULE_REPEATED_TABLES_KEPT,
     * GRAPH_COPY looks for repeated tables anyway. */
    bool is_tree;
    bool stays_converted; /* it was so, and its indexes have noted its keys */
};

/* Like value_pack_within, but converts the value if it is not plain. The mount must have names_ref. */
const char *graph_pack(lua_State *L, const struct graph *graph, int at, struct buffer *out, size_t most,
                       size_t *size);

/* Returns why graph_pack would refuse the value at `at`, or NULL [-0, +0 | +1]. */
const char *graph_check(lua_State *L, const struct graph *graph, int at);

/* Replaces the marked list at the top with the Lua data. Raises CONFLICT if the mount lacks a name, or the form is invalid [-1, +1]. */
void graph_revive(lua_State *L, struct vm_mount *mount);

/* Like value_push_row, but revives a converted row, unless `mount` is NULL or has older rules [-0, +1]. */
void graph_push_row(lua_State *L, struct vm_mount *mount, struct slice value);

/* Notes that the call has met converted data of the mount. Until it ends, ctx.db and ctx.copy then convert, too, or a row that is read
 * and put again would lose what is not plain. */
static inline void graph_note_met(struct vm *vm, struct vm_mount *mount)
{
    vm->met_graph = mount->converts = true;
}

/* Replaces the contents of `out` with what schemas and indexes see of the value at the top: a plain value with its first `levels`
 * levels of tables. With `shows_infinite`, infinities and NaN stay infinite, so that typed fields refuse them. Otherwise they become
 * the largest number of their sign, and a text [-0, +0]. */
void graph_pack_view(lua_State *L, int levels, bool shows_infinite, struct buffer *out);

#endif
