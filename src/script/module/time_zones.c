/* script/module/time_zones.c - see script/module/time_zones.h. */
#include "script/module/time_zones.h"

#include <stdio.h>

#include <lua.h>

#include "base/base64.h"
#include "base/memory.h"
#include "base/platform.h"
#include "script/language/stack.h"
#include "script/module/bundle.h"

/* A name is also a path, so it has no dots. */
static bool is_name(const char *name, size_t size)
{
    return size > 0 && size < TIME_ZONE_NAME_BYTES &&
           strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_+-/") == size;
}

bool time_zones_declared(lua_State *L, int module, struct time_zones *zones)
{
    const int top = lua_gettop(L);
    size_t count = 0;
    lua_pushliteral(L, "time_zones");
    lua_rawget(L, module);
    bool valid = lua_isnil(L, -1) || lua_istable(L, -1);
    for (lua_pushnil(L); lua_istable(L, top + 1) && lua_next(L, top + 1) != 0; lua_pop(L, 1))
        count++;
    valid = valid && count <= TIME_ZONES_MAX;
    zones->list = valid && count > 0 ? mem_zalloc(count, sizeof *zones->list) : NULL;
    while (valid && zones->count < count) {
        lua_settop(L, top + 1);
        lua_rawgeti(L, top + 1, (int)zones->count + 1);
        valid = lua_type(L, -1) == LUA_TSTRING && is_name(lua_tostring(L, -1), lua_objlen(L, -1));
        if (valid)
            memcpy(zones->list[zones->count++].name, lua_tostring(L, -1), lua_objlen(L, -1));
    }
    lua_settop(L, top);
    return valid;
}

const char *time_zones_read_rules(struct time_zones *zones, struct slice bundle)
{
    struct slice rest = {0};
    if (zones->count > 0 && !bundle_source(bundle, TIME_ZONES_SOURCE ".lua", &rest))
        return zones->list[0].name;
    for (size_t i = 0; i < zones->count; i++) {
        struct named_time_zone *zone = &zones->list[i];
        char prefix[TIME_ZONE_NAME_BYTES + 8];
        const size_t size = (size_t)snprintf(prefix, sizeof prefix, "\n-- %s ", zone->name);
        const uint8_t *const end = rest.data + rest.size;
        const uint8_t *const line = platform_memmem(rest.data, rest.size, prefix, size);
        const uint8_t *const next = line != NULL ? memchr(line + 1, '\n', (size_t)(end - line - 1)) : NULL;
        if (next == NULL ||
            base64_decode(slice_make(line + size, (size_t)(next - line) - size), true, &zone->file, &(size_t){0}) !=
                BASE64_GOOD ||
            !time_zone_parse(buffer_slice(&zone->file), &zone->rules))
            return zone->name;
        rest = slice_make(next, (size_t)(end - next));
    }
    return NULL;
}

const struct time_zone *time_zones_find(const struct time_zones *zones, struct slice name)
{
    for (size_t i = 0; i < zones->count; i++)
        if (slice_equal(slice_text(zones->list[i].name), name))
            return &zones->list[i].rules;
    return NULL;
}

void time_zones_close(struct time_zones *zones)
{
    for (size_t i = 0; i < zones->count; i++)
        buffer_close(&zones->list[i].file);
    mem_free(zones->list);
}

void time_zones_strip_releases(struct slice bundle, struct buffer *out)
{
    struct slice source = slice_text("");
    const uint8_t *const first = bundle_source(bundle, TIME_ZONES_SOURCE ".lua", &source)
                                     ? platform_memmem(source.data, source.size, "--@", 3)
                                     : NULL;
    source.size = first != NULL ? (size_t)(first - source.data) : source.size;
    bundle_replace(bundle, TIME_ZONES_SOURCE ".lua", source, out);
}

struct hash128 time_zones_code_hash(struct slice bundle)
{
    struct buffer code = {0};
    bundle_replace(bundle, TIME_ZONES_SOURCE ".lua", slice_text(""), &code);
    const struct hash128 hash = bundle_hash(buffer_slice(&code));
    buffer_close(&code);
    return hash;
}
