/* script/language/stack.c - see script/language/stack.h. A name in parentheses is LuaJIT's own function. */
#include "script/language/stack.h"

#include <stdio.h>
#include <sysexits.h>
#include <unistd.h>

#include <lauxlib.h>

#include "base/check.h"
#include "script/language/dump.h"
#include "script/language/identity.h"
#include "script/language/layout.h"

void stack_push_number_slowly(lua_State *L, double number)
{
    (lua_pushnumber)(L, number);
    if (number == number)
        return;
    const volatile double zero = 0;
    number = zero / zero;
    memcpy(stack_of(L)->top - 1, &number, sizeof number);
}

const char *stack_to_text_slowly(lua_State *L, int at, size_t *size)
{
    ties_avoid_at(L, at);
    return (lua_tolstring)(L, at, size);
}

const char *stack_check_text(lua_State *L, int at, size_t *size)
{
    const char *text = stack_to_text(L, at, size);
    return text != NULL ? text : (luaL_checklstring)(L, at, size);
}

const char *stack_optional_text(lua_State *L, int at, const char *standard, size_t *size)
{
    ties_avoid_at(L, at);
    return (luaL_optlstring)(L, at, standard, size);
}

void stack_concat(lua_State *L, int count)
{
    ties_avoid_in(stack_of(L)->top - count, count);
    (lua_concat)(L, count);
}

uint64_t stack_get_slowly(lua_State *L, uint64_t table, uint64_t key)
{
    stack_push_value(L, table);
    stack_push_value(L, key);
    lua_rawget(L, -2);
    const uint64_t value = stack_value(L, -1);
    lua_pop(L, 2);
    return value;
}

void stack_note_write(lua_State *L, struct stack_table *table)
{
    if ((table->color & STACK_BLACK) == 0)
        return;
    table->color &= (uint8_t)~STACK_BLACK;
    table->gray = stack_collector(L)->written;
    stack_collector(L)->written = table;
}

static void note_write_at(lua_State *L, int at)
{
    if (lua_istable(L, at))
        stack_note_write(L, at > LUA_REGISTRYINDEX ? stack_object(stack_value(L, at))
                                                   : (void *)(uintptr_t)lua_topointer(L, at));
}

int stack_set_metatable(lua_State *L, int at)
{
    note_write_at(L, at);
    return (lua_setmetatable)(L, at);
}

void stack_set_element_slowly(lua_State *L, int at, int index)
{
    note_write_at(L, at);
    (lua_rawseti)(L, at, index);
}

/* Whether the state has its allocator and its end where they are expected. LuaJIT has just made room for a C function. */
static bool is_state_known(lua_State *L)
{
    const struct stack *stack = stack_of(L);
    void *context = NULL;
    const lua_Alloc allocate = lua_getallocf(L, &context);
    return stack_has_room(L, LUA_MINSTACK / 2) && stack->end - stack->top < LUAI_MAXSTACK &&
           stack->global->allocate == allocate && stack->global->context == context;
}

/* Whether a text, a number and a list look as expected [-0, +3]. */
static bool are_values_known(lua_State *L)
{
    size_t size = 0;
    lua_pushliteral(L, "text");
    (lua_pushnumber)(L, 0.5);
    lua_createtable(L, 3, 0);
    lua_pushvalue(L, -3);
    (lua_rawseti)(L, -2, 2);
    const struct stack_table *table = lua_topointer(L, -1);
    return stack_to_text(L, -3, &size) == (lua_tolstring)(L, -3, NULL) && size == 4 &&
           stack_to_number(L, -2) == 0.5 && table->list_size == 4 && table->list != NULL &&
           table->list[1] == UINT64_MAX && table->list[2] == stack_value(L, -3);
}

/* Whether tables and functions keep the serial numbers that the allocator has given them, and whether pairs, metatables
 * and upvalues lie as expected [-0, +3]. */
static bool are_objects_known(lua_State *L)
{
    lua_createtable(L, 0, 2);
    const struct stack_table *table = lua_topointer(L, -1);
    lua_pushvalue(L, -1);
    (lua_setmetatable)(L, -2);
    lua_pushvalue(L, -1);
    lua_pushvalue(L, -1);
    lua_rawset(L, -3);
    const uint64_t value = stack_value(L, -1);
    const struct stack_pair *pair = &table->pairs[table->pairs[0].value != value];
    lua_pushvalue(L, -1);
    lua_pushcclosure(L, lua_gettop, 1);
    lua_newtable(L);
    return pair->key == value && pair->value == value && stack_table_value(table->metatable) == value &&
           *stack_upvalue(L, -2, 1) == value && identity_of(table) < identity_of(lua_topointer(L, -2)) &&
           identity_of(lua_topointer(L, -2)) + 1 == identity_of(lua_topointer(L, -1));
}

/* Whether the userdata at 1 has its environment where it is expected, and the fields of that are found [-0, +0]. */
static bool are_fields_known(lua_State *L)
{
    lua_newtable(L);
    for (int i = 0; i < 16; i++) {
        (void)lua_pushfstring(L, "%d", i);
        lua_pushvalue(L, -1);
        lua_rawset(L, -3);
    }
    lua_pushvalue(L, -1);
    lua_setfenv(L, 1);
    bool known = stack_owner(L)->environment == lua_topointer(L, -1);
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1))
        known = known && stack_field(stack_owner(L)->environment, stack_value(L, -2)) == stack_value(L, -1);
    lua_pop(L, 1);
    return known;
}

/* Whether the interpreter notes a write to a black table as stack_note_write does, although the value is a number
 * [-0, +1]. */
static bool is_collector_known(lua_State *L)
{
    static const char probe[] = "local t = ... t[1] = 1";
    struct stack_collector *collector = stack_collector(L);
    lua_createtable(L, 1, 0);
    struct stack_table *table = stack_object(stack_value(L, -1));
    if (collector->bytes / 1024 != (uint64_t)lua_gc(L, LUA_GCCOUNT, 0) || table->type != STACK_TABLE)
        return false;
    if (luaL_loadbuffer(L, probe, sizeof probe - 1, "=probe") != 0)
        lua_error(L);
    lua_pushvalue(L, -2);
    const struct stack_collector before = *collector;
    const struct stack_table was = *table;
    table->color = STACK_BLACK;
    lua_call(L, 1, 0);
    const bool known = table->color == 0 && collector->written == table && table->gray == before.written;
    *table = was;
    collector->written = before.written;
    return known;
}

static int probe_metamethod(lua_State *L)
{
    const uint8_t *code = stack_metamethod_code(L);
    lua_pushboolean(L, code != NULL && code[0] == OP_TGETS && stack_register(L, code[3]) == stack_value(L, 1));
    return 1;
}

/* Whether a metamethod finds the instruction that has called it, and the registers of that function [-0, +1]. */
static bool are_frames_known(lua_State *L)
{
    static const char probe[] = "local _, t = ... return t.x";
    if (luaL_loadbuffer(L, probe, sizeof probe - 1, "=probe") != 0)
        lua_error(L);
    lua_pushnil(L);
    lua_createtable(L, 0, 1);
    lua_pushcfunction(L, probe_metamethod);
    lua_setfield(L, -2, "__index");
    lua_pushvalue(L, -1);
    (lua_setmetatable)(L, -2);
    lua_call(L, 2, 1);
    return lua_toboolean(L, -1) != 0;
}

/* Gets a userdata whose metatable is the upvalue, adds a value of each other type, and returns whether all look as expected. */
static int compare(lua_State *L)
{
    const bool known = stack_get_top(L) == 1 && is_state_known(L);
    (lua_pushnil)(L);
    lua_pushboolean(L, 0);
    lua_pushboolean(L, 1);
    lua_pushlightuserdata(L, L);
    lua_pushliteral(L, "text");
    lua_pushthread(L);
    lua_pushcfunction(L, compare);
    lua_newtable(L);
    lua_pushinteger(L, -1);
    (lua_pushnumber)(L, 0.5);
    const int top = (lua_gettop)(L);
    bool same = known && stack_get_top(L) == top;
    for (int at = -top; same && at <= top + 1; at++)
        same = at == 0 || (stack_type(L, at) == (lua_type)(L, at) &&
                           (stack_tag(stack_value(L, at)) > STACK_FALSE) == lua_toboolean(L, at));
    lua_pushboolean(L, same && stack_self(L) == lua_touserdata(L, 1) && are_values_known(L) &&
                           are_objects_known(L) && are_fields_known(L) && are_frames_known(L) &&
                           is_collector_known(L));
    return 1;
}

const char stack_layout_unknown[] = "this LuaJIT has a memory layout that tidelock does not know: build tidelock "
                                    "with LuaJIT 2.1 and GC64, as Debian 12 has it";

bool stack_is_layout_known(lua_State *L)
{
    lua_newtable(L);
    (lua_pushvalue)(L, -1);
    lua_pushcclosure(L, compare, 1);
    (void)lua_newuserdata(L, 1);
    (lua_pushvalue)(L, -3);
    (lua_setmetatable)(L, -2);
    lua_call(L, 1, 1);
    const bool known = lua_toboolean(L, -1) != 0;
    (lua_settop)(L, -3);
    return known;
}

void stack_check_layout(lua_State *L)
{
    if (stack_is_layout_known(L))
        return;
    fprintf(stderr, "tidelock: %s\n", stack_layout_unknown);
    _exit(EX_CONFIG);
}

uint64_t *stack_find_metamethod_name(lua_State *L, const char *name)
{
    enum { WORDS_MAX = 256 };
    uint64_t *word = (uint64_t *)(uintptr_t)stack_of(L)->global;
    const uint64_t *const end = word + WORDS_MAX;
    lua_pushstring(L, name);
    while (word < end && *word != (uintptr_t)stack_object(stack_value(L, -1)))
        word++;
    CHECK(word < end);
    lua_pop(L, 1);
    return word;
}

void stack_copy_text(uint64_t string, uint64_t *copy, size_t size)
{
    const size_t bytes = sizeof(struct stack_text) + stack_bytes(string).size + 1;
    CHECK(bytes <= size);
    memcpy(copy, stack_object(string), bytes);
    ((uint8_t *)copy)[offsetof(struct stack_table, color)] = STACK_BLACK; /* all objects begin alike */
}

/* No key equals the registry, so the collector finds no mode under it. */
void stack_ignore_weak_modes(lua_State *L)
{
    *stack_find_metamethod_name(L, "__mode") = (uintptr_t)lua_topointer(L, LUA_REGISTRYINDEX);
}
