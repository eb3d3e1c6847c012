/* tools/test/table_writes.c - see tools/test/table_writes.h. */
#include "tools/test/table_writes.h"

#include <lauxlib.h>

#include "script/language/lua_state.h"

enum { BYTES_PER_TABLE = 256 }; /* an estimate, for watch_prepare */

struct search {
    int tables, kept; /* stack positions */
    void (*written)(lua_State *, size_t number);
};

/* Reports a table, and keeps its contents alive so that it can be painted. Returns false if it is not in the set. */
static bool report(lua_State *L, void *context, uint64_t table)
{
    const struct search *search = context;
    stack_push_value(L, table);
    lua_rawget(L, search->tables);
    const size_t number = (size_t)lua_tointeger(L, -1);
    lua_pop(L, 1);
    if (number == 0)
        return false;
    int count = 0;
    stack_push_value(L, table);
    lua_createtable(L, 2 * (int)stack_count(stack_object(table), true) + 1, 0);
    for (struct stack_fields field = stack_fields(stack_object(table), true); stack_next(&field);) {
        stack_push_value(L, field.key);
        lua_rawseti(L, -2, ++count);
        stack_push_value(L, field.value);
        lua_rawseti(L, -2, ++count);
    }
    if (lua_getmetatable(L, -2))
        lua_rawseti(L, -2, ++count);
    lua_rawset(L, search->kept);
    search->written(L, number);
    return true;
}

static void paint_up_to(lua_State *L, struct table_writes *writes, struct search *search, size_t count)
{
    const uint64_t threshold = *stack_threshold(L);
    *stack_threshold(L) = UINT64_MAX; /* the collector must stay in the phase that watch_prepare has reached */
    for (size_t i = writes->painted + 1; i <= count; i++, lua_pop(L, 1)) {
        lua_rawgeti(L, search->tables, (int)i);
        (void)report(L, search, stack_value(L, -1));
    }
    for (; writes->painted < count; lua_pop(L, 1)) {
        lua_rawgeti(L, search->tables, (int)++writes->painted);
        watch_paint(stack_value(L, -1));
    }
    watch_start(L, &writes->watch);
    *stack_threshold(L) = threshold;
}

bool table_writes_find(lua_State *L, struct table_writes *writes, size_t count,
                       void (*written)(lua_State *, size_t))
{
    struct search search = {.tables = lua_gettop(L), .kept = lua_gettop(L) + 1, .written = written};
    const size_t bound =
        vm_lift_memory_bound(vm_of(L)); /* an error would leave the collector's lists half changed */
    if (writes->watch.marker == NULL) {
        lua_newtable(L);
        lua_newtable(L);
        writes->watch.marker = stack_object(stack_value(L, -1));
        lua_rawseti(L, search.kept, 0);
        writes->kept_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    }
    lua_rawgeti(L, LUA_REGISTRYINDEX, writes->kept_ref);
    if (!watch_visit(L, &writes->watch, report, &search))
        writes->painted = 0;
    if (writes->painted < count && watch_prepare(L, BYTES_PER_TABLE * count))
        paint_up_to(L, writes, &search, count);
    lua_pop(L, 1);
    vm_set_memory_bound(vm_of(L), bound);
    return writes->painted == count;
}

void table_writes_clear(lua_State *L, struct table_writes *writes)
{
    if (writes->watch.marker == NULL)
        return;
    lua_rawgeti(L, LUA_REGISTRYINDEX, writes->kept_ref);
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1))
        if (lua_istable(L, -2))
            stack_note_write(L, stack_object(stack_value(L, -2)));
    lua_pop(L, 1);
    luaL_unref(L, LUA_REGISTRYINDEX, writes->kept_ref);
    *writes = (struct table_writes){0};
}
