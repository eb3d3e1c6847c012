/* cli/bind_api.c - tidelock.api: the tables of the service API, and the parsers of `args` and `row`. See cli/bind.h. */
#include <lauxlib.h>

#include "cli/bind.h"
#include "script/host/ctx.h"
#include "script/host/map_methods.h"
#include "script/language/runtime.h"
#include "script/module/args.h"
#include "script/module/fields.h"
#include "script/module/row_schema.h"
#include "wire/types.h"

struct member {
    const char *name, *kind;
    unsigned runtime, places;
    const char *type, *checks, *help;
};

#define MEMBER(name, kind, ...)                      {#name, #kind, __VA_ARGS__},
#define HOOK(name, runtime, number, ctx, type, help) {#name, #ctx, runtime, 0, type, "", help},

/* Sets the field `object` to a list of { name, kind, runtime, type, checks, help, places = { query = true, ... } }. */
static void set_members(lua_State *L, const char *object, const struct member *members)
{
    static const char *const places[] = {"command", "query", "policy", "workload"}; /* the bits of enum ctx_place */
    lua_newtable(L);
    for (int i = 0; members[i].name != NULL; i++) {
        lua_newtable(L);
        bind_set_slice(L, "name", slice_text(members[i].name));
        bind_set_slice(L, "kind", slice_text(members[i].kind));
        bind_set_number(L, "runtime", members[i].runtime);
        bind_set_slice(L, "type", slice_text(members[i].type));
        bind_set_slice(L, "checks", slice_text(members[i].checks));
        bind_set_slice(L, "help", slice_text(members[i].help));
        lua_newtable(L);
        for (unsigned bit = 0; bit < sizeof places / sizeof places[0]; bit++) {
            lua_pushboolean(L, (members[i].places & 1U << bit) != 0);
            lua_setfield(L, -2, places[bit]);
        }
        lua_setfield(L, -2, "places");
        lua_rawseti(L, -2, i + 1);
    }
    lua_setfield(L, -2, object);
}

/* Sets the field `types` to the rows of wire/types.h, by name. */
static void set_types(lua_State *L)
{
    lua_newtable(L);
    for (const struct type_row *row = type_rows; row < type_rows + TYPE_KINDS; row++) {
        const char *const columns[][2] = {{"base", type_rows[row->base].name},
                                          {"unit", row->unit},
                                          {"samples", row->samples},
                                          {"lua", row->lua},
                                          {"cell", row->cell},
                                          {"luacats", row->luacats},
                                          {"typescript", row->typescript},
                                          {"python", row->python},
                                          {"openapi", row->openapi}};
        lua_newtable(L);
        bind_set_number(L, "runtime", row->runtime);
        for (size_t i = 0; i < sizeof columns / sizeof columns[0]; i++) {
            lua_pushstring(L, columns[i][1]);
            lua_setfield(L, -2, columns[i][0]);
        }
        lua_setfield(L, -2, row->name);
    }
    lua_setfield(L, -2, "types");
}

/* describe('args' or 'row', declaration[, module]) -> its MessagePack, as in the interface that a node reports; or nil, why */
static int api_describe(lua_State *L)
{
    const bool is_row = luaL_checkoption(L, 1, NULL, (const char *const[]){"args", "row", NULL}) == 1;
    const struct slice text = slice_text(luaL_checkstring(L, 2));
    const struct type_scope scope = {.rules = RUNTIME_NEWEST, .L = lua_istable(L, 3) ? L : NULL, .module = 3};
    lua_settop(L, 3);
    struct buffer out = {0};
    struct args *args = NULL;
    struct row_schema *row = NULL;
    if (is_row && row_schema_parse(text, "row", scope, &row, &out) == STATUS_OK) {
        row_schema_describe(row, true, &out);
        row_schema_free(row);
    } else if (!is_row && args_parse(text, scope, &args, &out) == STATUS_OK) {
        args_describe(args, &out);
        args_free(args);
    } else {
        lua_pushnil(L);
    }
    lua_pushlstring(L, (const char *)out.data, out.size);
    buffer_close(&out);
    return lua_gettop(L) - 3;
}

int bind_api(lua_State *L)
{
    lua_newtable(L);
    set_members(L, "ctx", (const struct member[]){CTX_MEMBERS(MEMBER){0}});
    set_members(L, "flow", (const struct member[]){FLOW_MEMBERS(MEMBER){0}});
    set_members(L, "map", (const struct member[]){MAP_METHODS(MEMBER){0}});
    set_members(L, "hooks", (const struct member[]){MODULE_HOOKS(HOOK){0}});
    set_types(L);
    lua_pushcfunction(L, api_describe);
    lua_setfield(L, -2, "describe");
    return 1;
}
