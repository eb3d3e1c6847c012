/* script/host/converted_schema.c - see script/host/converted_schema.h. */
#include "script/host/converted_schema.h"

#include <math.h>

#include "script/host/constants.h"
#include "script/host/graph.h"
#include "script/language/identity.h"
#include "script/language/slots.h"
#include "script/language/value.h"
#include "script/module/row_schema_private.h"

enum { CHARGE_REFUSAL = 50 };

/* --- the walk --- */

struct walk {
    const struct vm_mount *mount;
    enum completion completion;
    bool only_looks;
    int seen; /* the stack position of: place in the schema -> the set of its tables. A shared table must be walked only once. */
    size_t added; /* bytes of defaults */
    bool has_changed;
};

static bool is_first_visit(lua_State *L, const struct walk *walk, const void *place, int table)
{
    const int tables = lua_gettop(L) + 1;
    lua_pushlightuserdata(L, (void *)(uintptr_t)place);
    lua_rawget(L, walk->seen);
    if (lua_isnil(L, tables)) {
        lua_newtable(L);
        lua_replace(L, tables);
        lua_pushlightuserdata(L, (void *)(uintptr_t)place);
        lua_pushvalue(L, tables);
        lua_rawset(L, walk->seen);
    }
    lua_pushvalue(L, table);
    lua_rawget(L, tables);
    const bool is_first = lua_isnil(L, -1);
    lua_pushvalue(L, table);
    lua_pushboolean(L, 1);
    lua_rawset(L, tables);
    lua_settop(L, tables - 1);
    return is_first;
}

/* Only a list with elements and without a class cannot, as in a plain row. It is left for the check to refuse. */
static bool can_take_fields(lua_State *L, int table)
{
    if (value_push_metatable(L, table)) {
        lua_pop(L, 1);
        return true;
    }
    double count = 0, largest = 0;
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_pop(L, 1)) {
        const double key = lua_type(L, -2) == LUA_TNUMBER ? lua_tonumber(L, -2) : 0;
        if (key < 1 || key != floor(key)) {
            lua_pop(L, 2);
            return true;
        }
        count++;
        largest = fmax(largest, key);
    }
    return count == 0 || largest > count;
}

/* The mark of an empty map is a metatable, so an empty object cannot have it. */
static void settle_empty(lua_State *L, struct walk *walk, int table, bool is_map)
{
    if (value_is_map(L, table) == is_map || slots_any(L, table) || value_push_metatable(L, table))
        return;
    walk->has_changed = true;
    if (!walk->only_looks)
        value_mark_map(L, table, is_map);
}

static void complete_value(lua_State *L, struct walk *walk, const struct row_field *field, bool is_list);

static void complete_field(lua_State *L, struct walk *walk, int table, const struct row_field *field)
{
    lua_pushlstring(L, field->name, field->name_size);
    lua_pushvalue(L, -1);
    lua_rawget(L, table);
    if (!lua_isnil(L, -1) || field->standard.size == 0 || walk->added > ROW_BYTES_MAX) {
        complete_value(L, walk, field, field->type.list);
        return;
    }
    walk->has_changed = true;
    walk->added += field->name_size + field->standard.size;
    if (walk->only_looks)
        return;
    lua_pop(L, 1);
    value_push_row(L, buffer_slice(&field->standard));
    lua_rawset(L, table);
}

/* Completes the value at the top, which is that of the field, or an element of its list [-0, +any]. */
static void complete_value(lua_State *L, struct walk *walk, const struct row_field *field, bool is_list)
{
    const int table = lua_gettop(L);
    const bool is_map = !is_list && field->type.kind == TYPE_MAP;
    if (!(is_list || is_map) || !lua_istable(L, table) || constants_include(L, walk->mount, table))
        return;
    luaL_checkstack(L, 8, "too deep");
    if (is_map && field->inside.count > 0 && is_first_visit(L, walk, &field->inside, table) &&
        can_take_fields(L, table))
        for (size_t i = 0; i < field->inside.count; i++, lua_settop(L, table))
            complete_field(L, walk, table, &field->inside.list[i]);
    if (is_list && field->type.kind == TYPE_MAP && is_first_visit(L, walk, field, table))
        for (int i = 1; lua_rawgeti(L, table, i), !lua_isnil(L, -1); i++, lua_settop(L, table))
            complete_value(L, walk, field, false);
    if (walk->completion == COMPLETES_WRITE)
        settle_empty(L, walk, table, is_map);
}

static bool walk_row(lua_State *L, struct walk walk, const struct row_schema *schema, int at)
{
    lua_newtable(L);
    walk.seen = lua_gettop(L);
    lua_pushvalue(L, at);
    complete_value(L, &walk, &schema->row, schema->row.type.list);
    lua_settop(L, walk.seen - 1);
    return walk.has_changed;
}

bool converted_is_incomplete(lua_State *L, const struct vm_mount *mount, const struct row_schema *schema, int at)
{
    return walk_row(L, (struct walk){.mount = mount, .completion = COMPLETES_WRITE, .only_looks = true}, schema,
                    at);
}

/* --- stored rows --- */

struct job {
    struct vm_mount *mount;
    const struct row_schema *schema;
    enum completion completion;
    struct slice row;
    struct buffer out;
    struct row_fault *fault;
    bool result;
};

/* The bound of Lua's memory differs between nodes, so it must not end the job. */
void converted_run_uncharged(struct vm *vm, lua_CFunction run, void *job)
{
    lua_State *L = vm->L;
    const int top = lua_gettop(L);
    if (!vm->running) { /* as a call would begin, whatever has run before */
        vm->runtime = vm->load_rules;
        vm_number_objects_after(vm, IDENTITY_CALL);
    }
    const size_t bound = vm_lift_memory_bound(vm);
    budget_call_free(L, run, job); /* after an error, the job has no result */
    lua_settop(L, top);
    vm_set_memory_bound(vm, bound);
}

static int complete_stored(lua_State *L)
{
    struct job *job = lua_touserdata(L, 1);
    const int row = 2;
    const struct graph graph = {.mount = job->mount, .kind = GRAPH_COPY, .stays_converted = true};
    size_t size = 0;
    graph_push_row(L, job->mount, job->row);
    if (walk_row(L, (struct walk){.mount = job->mount, .completion = job->completion}, job->schema, row))
        job->result = graph_pack(L, &graph, row, &job->out, SIZE_MAX, &size) == NULL;
    return 0;
}

bool converted_complete(struct vm *vm, struct vm_mount *mount, const struct row_schema *schema,
                        enum completion completion, struct buffer *packed, size_t from)
{
    struct job job = {mount, schema, completion, .row = slice_make(packed->data + from, packed->size - from)};
    converted_run_uncharged(vm, complete_stored, &job);
    if (job.result) {
        packed->size = from;
        buffer_append(packed, job.out.data, job.out.size);
    }
    buffer_close(&job.out);
    return job.result;
}

bool converted_fits_revived(lua_State *L, const struct row_schema *schema, bool allows_infinite,
                            struct row_fault *fault)
{
    struct vm *vm = vm_of(L);
    uint64_t steps = 0;
    bool mended = false;
    const bool refuses_infinite = !allows_infinite && runtime_has(vm->rows_of->deployed_in, RULE_FINITE_FIELDS);
    graph_pack_view(L, row_schema_levels(schema), refuses_infinite, &vm->filled);
    const bool good = row_schema_fits(schema, &vm->filled, 0, fault, &mended, &steps);
    budget_charge(L, steps + (good ? 0 : CHARGE_REFUSAL));
    return good;
}

static int check_stored(lua_State *L)
{
    struct job *job = lua_touserdata(L, 1);
    graph_push_row(L, job->mount, job->row);
    job->result = converted_fits_revived(L, job->schema, false, job->fault);
    return 0;
}

bool converted_fits(struct vm *vm, struct vm_mount *mount, const struct row_schema *schema, struct slice row,
                    struct row_fault *fault)
{
    struct job job = {mount, schema, .row = row, .fault = fault, .result = true};
    converted_run_uncharged(vm, check_stored, &job);
    return job.result;
}
