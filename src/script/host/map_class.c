/* script/host/map_class.c - see script/host/map_class.h. */
#include "script/host/map_class.h"

#include "script/host/constants.h"
#include "script/host/open_rows.h"
#include "script/language/value.h"

bool map_class_applies(const struct vm_mount *mount)
{
    return mount->names_hash != 0 && runtime_has(mount->deployed_in, RULE_CLASSES_EVERYWHERE);
}

bool map_class_give(lua_State *L, const struct vm_mount *mount, const char *map, enum class_kind kind)
{
    const int row = lua_gettop(L);
    if (mount == NULL || !mount->has_classes || !lua_istable(L, row))
        return false;
    if (!map_class_applies(mount) &&
        !(kind == CLASS_FOR_NOW && runtime_has(mount->deployed_in, RULE_CLASSES_ALWAYS)))
        return false;
    luaL_checkstack(L, 8, "too deep");
    vm_push_ref(L, vm_of(L), mount->state_ref);
    lua_getfenv(L, -1);
    lua_getfield(L, -1, map);
    const struct state_member *member = lua_touserdata(L, -1);
    const bool has_class = member != NULL && member->initial.size == 0 && member->class != UINT64_MAX;
    bool gives = has_class && !constants_include(L, mount, row) && !value_push_metatable(L, row);
    if (gives) {
        stack_push_value(L, member->class);
        gives = kind != CLASS_IF_DECLARED || constants_include(L, mount, -1);
    }
    if (gives) {
        lua_setmetatable(L, row);
        vm_of(L)->progress.called_module_state = true; /* a step of a flow does not know what the methods assign */
    }
    lua_settop(L, row);
    return gives;
}
