/* script/host/variable_sizes.c - finds the variables that have grown large, for status (script/host/vm.h) and for errors. */
#include "script/host/variable_sizes.h"

#include <stdio.h>
#include <string.h>

#include "script/host/open_rows.h"
#include "state/key.h"
#include "wire/pack.h"
#include "wire/problems.h"

/* A command needs about 5 ms to read and rewrite a list of records of this size. Errors of runtime 6 depend on it. */
enum { LARGE_BYTES = 64 * 1024 };

static uint64_t least_large(uint64_t row_bytes)
{
    return row_bytes / 2 < LARGE_BYTES ? row_bytes / 2 : LARGE_BYTES;
}

static const char *name_of(const struct state_member *variable)
{
    return variable->path + strlen("ctx.state.");
}

/* Kept apart, so that the test of the size is inlined where a variable is read or written. */
__attribute__((cold, noinline)) static void advise(struct vm *vm, const struct state_member *variable, size_t bytes)
{
    const char *name = name_of(variable), *mount = variable->mount->name;
    budget_advise(vm, "; " PROBLEM_VARIABLE_LARGE "; " PROBLEM_VARIABLE_LARGE_ADVICE, (int)strlen(name), name,
                  (int)strlen(mount), mount, (double)bytes, (double)vm->limits.row_bytes);
}

void variable_note_size(struct vm *vm, const struct state_member *variable, size_t bytes)
{
    if (bytes >= least_large(vm->limits.row_bytes) && vm_has_rule(vm, RULE_LARGE_VARIABLE_NAMED))
        advise(vm, variable, bytes);
}

bool vm_has_variables(const struct vm *vm)
{
    for (const struct vm_mount *mount = vm->mounts; mount != NULL; mount = mount->next)
        if (mount->variables_ref != LUA_NOREF)
            return true;
    return false;
}

/* Appends the name and size of each variable of the mount that has at least `least` bytes, and returns their number. It runs
 * outside a call, so it must not allocate in Lua. */
static uint32_t pack_of_mount(const struct vm *vm, const struct vm_mount *mount, uint64_t least, struct buffer *out)
{
    lua_State *L = vm->L;
    const int top = lua_gettop(L), members = top + 2;
    struct buffer key = {0};
    uint32_t count = 0;
    lua_rawgeti(L, LUA_REGISTRYINDEX, mount->state_ref);
    lua_getfenv(L, -1);
    for (int i = 1; i <= (int)lua_objlen(L, members); i++, lua_settop(L, members)) {
        lua_rawgeti(L, members, i);
        const struct state_member *member = lua_touserdata(L, -1);
        const struct slice name = slice_text(name_of(member));
        struct slice row;
        buffer_clear(&key);
        buffer_append(&key, member->map.head, member->map.head_size);
        key_append_text(&key, name);
        if (!tree_get(vm->tree, buffer_slice(&key), &row) || row.size < least)
            continue;
        pack_text(out, name);
        pack_u64(out, row.size);
        count++;
    }
    lua_settop(L, top);
    buffer_close(&key);
    return count;
}

void vm_pack_large_variables(const struct vm *vm, uint64_t row_bytes, struct buffer *out)
{
    const uint64_t least = least_large(row_bytes);
    const struct pack_fields mounts = pack_fields(out);
    struct buffer pairs = {0};
    for (const struct vm_mount *mount = vm->mounts; mount != NULL; mount = mount->next, buffer_clear(&pairs)) {
        const uint32_t count = mount->variables_ref != LUA_NOREF ? pack_of_mount(vm, mount, least, &pairs) : 0;
        if (count == 0)
            continue;
        pack_map(pack_put(mounts, mount->name), count);
        buffer_append(out, pairs.data, pairs.size);
    }
    buffer_close(&pairs);
}

void vm_pack_variable_sizes(const struct vm *vm, struct slice mount_name, struct buffer *out)
{
    const struct vm_mount *mount = vm_mount_find(vm, mount_name);
    struct buffer pairs = {0};
    const uint32_t count =
        mount != NULL && mount->variables_ref != LUA_NOREF ? pack_of_mount(vm, mount, 0, &pairs) : 0;
    pack_map(out, count);
    buffer_append(out, pairs.data, pairs.size);
    buffer_close(&pairs);
}
