/* script/module/rule.c - see script/module/rule.h. */
#include "script/module/rule.h"

#include <lua.h>

#include "script/language/stack.h"

/* Returns an empty slice for other types. */
static struct slice string_at(lua_State *L, int at)
{
    return lua_type(L, at) == LUA_TSTRING ? slice_make(lua_tostring(L, at), lua_objlen(L, at)) : (struct slice){0};
}

/* Reads { role = NAME }, which is at the top. */
static bool read_role(lua_State *L, struct user_rule *rule)
{
    size_t fields = 0;
    struct slice role = {0};
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1), fields++)
        if (slice_equal(string_at(L, -2), slice_text("role")))
            role = string_at(L, -1);
    if (fields != 1 || role.size == 0 || role.size > USER_ROLE_MAX || memchr(role.data, 0, role.size) != NULL)
        return false;
    memcpy(rule->role, role.data, role.size);
    return true;
}

const char *rule_read(lua_State *L, int table, struct user_rule *rule)
{
    const char *why = NULL;
    *rule = (struct user_rule){.allow = ALLOW_NOBODY};
    lua_pushliteral(L, "internal");
    lua_rawget(L, table);
    lua_pushliteral(L, "allow");
    lua_rawget(L, table);
    if (!lua_isnil(L, -2) && !lua_isboolean(L, -2))
        why = "internal must be true or false";
    else if (lua_toboolean(L, -2))
        why = lua_isnil(L, -1) ? NULL : "no client can call an internal function; remove allow or internal";
    else if (lua_isnil(L, -1))
        rule->allow = ALLOW_TOKENS;
    else if (slice_equal(string_at(L, -1), slice_text("guests")))
        rule->allow = ALLOW_GUESTS;
    else if (slice_equal(string_at(L, -1), slice_text("users")))
        rule->allow = ALLOW_USERS;
    else if (lua_istable(L, -1) && read_role(L, rule))
        rule->allow = ALLOW_ROLE;
    else
        why = "allow must be 'guests', 'users' or { role = 'NAME' }, with a name of 1 to 64 bytes";
    lua_pop(L, 2);
    return why;
}
