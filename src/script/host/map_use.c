/* script/host/map_use.c - how each method of a map begins, and how it refuses. See script/host/map.h. */
#include "script/host/map.h"

#include <stdarg.h>

#include "base/check.h"
#include "script/host/open_rows.h"

int map_refuse(lua_State *L, const struct use *use, const char *format, ...)
{
    va_list list;
    luaL_where(L, 1);
    if (use->member != NULL)
        lua_pushfstring(L, "%s: ", use->member->path);
    else
        lua_pushfstring(L, "%s:%s: ", use->map->name, use->method);
    va_start(list, format);
    lua_pushvfstring(L, format, list);
    va_end(list);
    lua_concat(L, 3);
    lua_error(L);
    UNREACHABLE();
}

struct vm_mount *map_mount(const struct vm *vm, const struct map *map)
{
    struct vm_mount *mount = vm->frame.mount;
    if (map->mount == 0 || mount == NULL || mount->number == map->mount || vm->runtime < 2)
        return mount;
    for (mount = vm->mounts; mount != NULL && mount->number != map->mount;)
        mount = mount->next;
    return mount;
}

static void check_right(lua_State *L, const struct use *use, enum frame_right right)
{
    const char *reason = frame_refusal(use->vm, right);
    if (reason != NULL)
        map_refuse(L, use, "%s", reason);
}

void map_check_access(lua_State *L, const struct use *use, bool writes)
{
    check_right(L, use, RIGHT_READ_ROWS);
    use->vm->rows_of = map_mount(use->vm, use->map);
    if (use->vm->rows_of == NULL && use->vm->frame.mount != NULL)
        map_refuse(L, use, "the module that this map is of is no longer in force: get the map anew, by ctx.call");
    if (writes)
        check_right(L, use, RIGHT_WRITE_ROWS);
}

void map_check_use(lua_State *L, const char *method, bool writes, int arguments_max)
{
    struct use use = {.vm = vm_of(L), .map = stack_self(L), .method = method};
    if (use.map == NULL)
        luaL_error(L, "call %s of a map with a colon: map:%s(...), not map.%s(...)", method, method, method);
    map_check_access(L, &use, writes);
    if (lua_gettop(L) - 1 > arguments_max)
        map_refuse(L, &use, "takes at most %d argument%s, got %d", arguments_max, arguments_max == 1 ? "" : "s",
                   lua_gettop(L) - 1);
    if (use.vm->open_count > 0)
        use.vm->map_hooks->before_use(L, use.map);
}
