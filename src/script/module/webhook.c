/* script/module/webhook.c - see script/module/webhook.h. */
#include "script/module/webhook.h"

#include <lua.h>
#include <string.h>

#include "script/language/stack.h"
#include "script/module/args_private.h"
#include "wire/pack.h"

static const char malformed[] = "webhook must be a list of header names, like { 'Stripe-Signature' }";

/* Appends the name at the top of the stack. */
static const char *read_header(lua_State *L, struct buffer *headers)
{
    char name[65] = "";
    size_t size = 0;
    const char *given = lua_type(L, -1) == LUA_TSTRING ? lua_tolstring(L, -1, &size) : "";
    for (size_t i = 0; i < size && i < sizeof name - 1; i++)
        name[i] = (char)(given[i] >= 'A' && given[i] <= 'Z' ? given[i] - 'A' + 'a' : given[i]);
    if (size == 0 || strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-_.") != size)
        return malformed;
    if (strcmp(name, "authorization") == 0 || strcmp(name, "proxy-authorization") == 0 ||
        strcmp(name, "cookie") == 0 || strncmp(name, "tidelock-", strlen("tidelock-")) == 0)
        return "webhook names a header that may hold a credential, and arguments enter the log; remove "
               "Authorization, Proxy-Authorization, Cookie and Tidelock-*";
    pack_name(headers, name);
    return NULL;
}

const char *webhook_read(lua_State *L, int table, const struct args *args, struct buffer *headers)
{
    lua_pushliteral(L, "webhook");
    lua_rawget(L, table);
    const char *why = lua_isnil(L, -1) || lua_istable(L, -1) ? NULL : malformed;
    if (lua_istable(L, -1)) {
        uint32_t count = 0;
        for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1))
            count++;
        pack_array(headers, count);
        for (uint32_t i = 1; i <= count && why == NULL; i++) {
            lua_rawgeti(L, -1, (int)i);
            why = read_header(L, headers);
            lua_pop(L, 1);
        }
        if (why == NULL && (args == NULL || args->count != count + 1))
            why = "the args of a webhook must name the body, and then one argument for each header";
    }
    lua_pop(L, 1);
    return why;
}
