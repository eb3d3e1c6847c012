/* script/language/place.c - see script/language/place.h. */
#include "script/language/place.h"

#include <string.h>

#include "script/language/lua_state.h"

bool place_begins(const char *text)
{
    const char *colon = strchr(text, ':');
    if (colon == NULL || colon == text)
        return false;
    size_t digits = strspn(colon + 1, "0123456789");
    return digits > 0 && colon[1 + digits] == ':';
}

void place_remove_internal(lua_State *L, int at)
{
    static const char name[] = PLACE_INTERNAL ":";
    size_t size = 0;
    const char *text = lua_tolstring(L, at, &size);
    if (strncmp(text, name, strlen(name)) != 0)
        return;
    const char *after_line = text + strlen(name) + strspn(text + strlen(name), "0123456789");
    if (strncmp(after_line, ": ", 2) != 0)
        return;
    const size_t place_size = (size_t)(after_line - text) + 2;
    lua_pushlstring(L, text + place_size, size - place_size);
    lua_replace(L, at);
}

void place_push(lua_State *L, int level)
{
    lua_Debug frame;
    for (; lua_getstack(L, level, &frame) != 0; level++) {
        lua_getinfo(L, "Sl", &frame);
        if (frame.currentline > 0 && strcmp(frame.source, "=" PLACE_INTERNAL) != 0) {
            lua_pushfstring(L, "%s:%d: ", frame.short_src, frame.currentline);
            return;
        }
    }
    const struct vm *vm = vm_of(L);
    if (vm->frame.depth == 0 || vm->frame.function_ref == vm->put_ref) {
        lua_pushliteral(L, "");
        return;
    }
    lua_rawgeti(L, LUA_REGISTRYINDEX, vm->frame.function_ref);
    const bool is_library = lua_tocfunction(L, -1) == budget_call_paused;
    lua_getinfo(L, ">S", &frame);
    lua_pushfstring(L, !is_library && strcmp(frame.source, "=" PLACE_INTERNAL) != 0 ? "%s:%d: " : "",
                    frame.short_src, frame.linedefined);
}
