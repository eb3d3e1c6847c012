/* script/host/ctx_event.c - ctx.emit: the events of an entry, which subscribers get once it is applied. Private to
 * script/.
 *
 * Events are no rows: they are kept beside the tree until the entry ends, and are dropped if it is rolled back.
 */
#include <stdio.h>

#include "script/language/errors.h"
#include "script/module/validate.h"
#include "script/language/value.h"
#include "script/host/ctx.h"
#include "script/host/vm_private.h"
#include "state/key.h"
#include "wire/pack.h"

enum { CHARGE_EVENT = 100, CHARGE_BYTES = 16, TOPIC_BYTES = 128 };

struct vm_mark vm_savepoint(const struct vm *vm)
{
    return vm_mark_of(vm);
}

void vm_rollback(struct vm *vm, struct vm_mark mark)
{
    tree_rollback(vm->tree, mark.rows);
    vm->events.size = mark.events_bytes;
    vm->events_count = mark.events;
}

struct slice vm_events(const struct vm *vm)
{
    return buffer_slice(&vm->events);
}

void vm_events_clear(struct vm *vm)
{
    buffer_clear(&vm->events);
    vm->events_count = 0;
}

/* False: it is larger than what events may have. */
static bool pack_event(lua_State *L, struct vm *vm, struct slice topic, struct slice key)
{
    char text[TOPIC_BYTES];
    int length =
        snprintf(text, sizeof text, "%s.%.*s", vm->frame.mount->name, (int)topic.size, (const char *)topic.data);
    pack_array(&vm->events, 5);
    pack_u64(&vm->events, vm->entry.index);
    pack_u64(&vm->events, vm->events_count + 1);
    pack_text(&vm->events, slice_make(text, (size_t)length));
    pack_text(&vm->events, key);
    size_t used = vm->events.size - vm->progress.events_before.events_bytes;
    const size_t most = vm->limits.event_bytes - (used < vm->limits.event_bytes ? used : vm->limits.event_bytes);
    size_t size = 1;
    const char *why = NULL;
    if (vm->test_hooks != NULL)
        vm->test_hooks->note_use(L, 3);
    if (lua_isnoneornil(L, 3))
        pack_nil(&vm->events);
    else
        why = value_pack_within(L, 3, &vm->events, most, &size);
    if (why != NULL)
        luaL_error(L, "ctx.emit: the data: %s", why);
    budget_charge(L, size / CHARGE_BYTES);
    return size <= most;
}

/* ctx.emit(topic, key, data) */
int ctx_emit(lua_State *L)
{
    struct vm *vm = vm_of(L);
    struct slice topic = {0};
    struct slice key = {0};
    if (lua_gettop(L) > 3)
        return luaL_error(L, "ctx.emit: takes a topic, a key and data");
    if (lua_type(L, 1) == LUA_TSTRING)
        topic.data = (const uint8_t *)lua_tolstring(L, 1, &topic.size);
    if (!module_is_word(topic))
        return luaL_error(L, "ctx.emit: the topic is text made of a-z, 0-9 and _, that begins with a letter");
    if (lua_type(L, 2) == LUA_TSTRING)
        key.data = (const uint8_t *)lua_tolstring(L, 2, &key.size);
    else if (!lua_isnoneornil(L, 2))
        return luaL_error(L, "ctx.emit: the key must be text, or nil, got %s", luaL_typename(L, 2));
    if (key.size > KEY_BYTES_MAX)
        return fail(L, "TOO_LARGE", "ctx.emit: a key of %zu bytes%s", key.size,
                    vm->runtime >= 3 ? "; at most 1024" : "");
    if (vm->events_count - vm->progress.events_before.events >= vm->limits.events)
        return fail(L, "TOO_LARGE", "ctx.emit: more than %.0f events%s", (double)vm->limits.events,
                    fail_limit(L, "events", 0));
    budget_charge(L, CHARGE_EVENT);
    struct vm_mark mark = vm_savepoint(vm);
    lua_settop(L, 3);
    if (!pack_event(L, vm, topic, key)) {
        vm_rollback(vm, mark);
        return fail(L, "TOO_LARGE", "ctx.emit: events of more than %.0f bytes%s", (double)vm->limits.event_bytes,
                    fail_limit(L, "event_bytes", 0));
    }
    vm->events_count++;
    return 0;
}
