/* tools/replay/debugger.c - see tools/replay/debugger.h. */
#include "tools/replay/debugger.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "script/host/vm_private.h"
#include "tools/replay/peek.h"
#include "wire/pack.h"

struct breakpoint {
    char file[LUA_IDSIZE];
    int line;
};

/* A function in progress, and the line of it that began last. */
struct activation {
    int slot; /* where LuaJIT has its frame: a function that it calls has a higher one */
    const void *function;
    int line;
};

struct debugger {
    void (*stopped)(void);
    enum debugger_pace pace;
    struct activation from; /* NEXT and OUT began there */
    struct breakpoint *breakpoints;
    size_t breakpoints_count, breakpoints_capacity;
    struct activation *open; /* the innermost last */
    size_t open_count, open_capacity;
    bool in_call;
    lua_State *L; /* NULL: it is not stopped */
};

struct debugger *debugger_new(void (*stopped)(void))
{
    struct debugger *debugger = mem_zalloc(1, sizeof *debugger);
    debugger->stopped = stopped;
    return debugger;
}

void debugger_set_pace(struct debugger *debugger, enum debugger_pace pace)
{
    debugger->pace = debugger->L == NULL && pace > DEBUGGER_STEP ? DEBUGGER_STEP : pace;
    if (debugger->L != NULL)
        debugger->from = debugger->open[debugger->open_count - 1];
}

void debugger_add_breakpoint(struct debugger *debugger, const char *file, int line)
{
    MEM_RESERVE(debugger->breakpoints, debugger->breakpoints_capacity, debugger->breakpoints_count + 1);
    struct breakpoint *added = &debugger->breakpoints[debugger->breakpoints_count++];
    snprintf(added->file, sizeof added->file, "%s", file);
    added->line = line;
}

void debugger_clear_breakpoints(struct debugger *debugger)
{
    debugger->breakpoints_count = 0;
}

/* --- stopping --------------------------------------------------------------------------------------------------------- */

void debugger_note_call(struct debugger *debugger, bool begins)
{
    debugger->in_call = begins;
    debugger->open_count = 0;
    if (debugger->pace > DEBUGGER_STEP) /* the function that was stepped through has ended */
        debugger->pace = DEBUGGER_STEP;
}

/* Notes the line, and returns whether it is new. LuaJIT reports a line again after a call in it has returned, and after a
 * jump back into it, as from instructions that script/language/heavy.h has moved. */
static bool enter_line(struct debugger *debugger, lua_State *L, struct activation now)
{
    while (debugger->open_count > 0 && debugger->open[debugger->open_count - 1].slot > now.slot)
        debugger->open_count--;
    struct activation *last = debugger->open_count > 0 ? &debugger->open[debugger->open_count - 1] : NULL;
    if (last == NULL || last->slot < now.slot) {
        MEM_RESERVE(debugger->open, debugger->open_capacity, debugger->open_count + 1);
        debugger->open[debugger->open_count++] = now;
        return true;
    }
    const bool same = last->function == now.function && last->line == now.line;
    *last = now;
    return !same || sample_is_first(L, &vm_of(L)->sampler, now.function); /* C has called it again */
}

/* Chunk names of runtimes 1 and 2 have dots where the path has slashes. */
static bool is_same_file(const char *file, const char *chunk)
{
    for (; *file != 0 && (*file == *chunk || (*file == '/' && *chunk == '.')); file++)
        chunk++;
    return *file == *chunk;
}

static bool is_breakpoint(const struct debugger *debugger, lua_State *L, lua_Debug *frame)
{
    for (size_t i = 0; i < debugger->breakpoints_count; i++) {
        const struct breakpoint *one = &debugger->breakpoints[i];
        if (one->line == frame->currentline && lua_getinfo(L, "S", frame) != 0 &&
            is_same_file(one->file, frame->short_src))
            return true;
    }
    return false;
}

static bool ends_step(const struct debugger *debugger, struct activation now)
{
    const bool is_outer = now.slot < debugger->from.slot;
    const bool is_same = now.slot == debugger->from.slot && now.function == debugger->from.function;
    return debugger->pace == DEBUGGER_STEP || (debugger->pace == DEBUGGER_NEXT && (is_outer || is_same)) ||
           (debugger->pace == DEBUGGER_OUT && is_outer);
}

void debugger_note_line(struct debugger *debugger, lua_State *L, void *event)
{
    lua_Debug *frame = event;
    if (debugger->pace == DEBUGGER_NOWHERE || !debugger->in_call)
        return;
    lua_getinfo(L, "f", frame);
    const struct activation now = {frame->i_ci & 0xFFFF, lua_topointer(L, -1), frame->currentline};
    lua_pop(L, 1);
    if (!enter_line(debugger, L, now) || !(ends_step(debugger, now) || is_breakpoint(debugger, L, frame)))
        return;
    debugger->L = L;
    debugger->stopped();
    debugger->L = NULL;
}

/* --- looking ---------------------------------------------------------------------------------------------------------- */

void debugger_pack_stack(const struct debugger *debugger, struct buffer *out)
{
    lua_State *L = debugger->L;
    struct buffer frames = {0};
    uint32_t count = 0;
    lua_Debug frame;
    CHECK(L != NULL);
    for (int level = 0; lua_getstack(L, level, &frame) != 0; level++) {
        lua_getinfo(L, "Sln", &frame);
        if (frame.currentline <= 0)
            continue;
        const struct pack_fields fields = pack_fields(&frames);
        pack_put_u64(fields, "begins", (uint64_t)frame.linedefined);
        pack_put_string(fields, "file", frame.short_src);
        pack_put_u64(fields, "level", (uint64_t)level);
        pack_put_u64(fields, "line", (uint64_t)frame.currentline);
        pack_put_string(fields, "name", frame.name != NULL ? frame.name : "");
        count++;
    }
    const struct vm_mount *mount = vm_of(L)->frame.mount;
    const struct pack_fields fields = pack_fields(out);
    pack_array(pack_put(fields, "frames"), count);
    buffer_append(out, frames.data, frames.size);
    pack_put_string(fields, "mount", mount != NULL ? mount->name : "");
    buffer_close(&frames);
}

enum variable_kind { LOCAL, VARARG, UPVALUE };

/* Pushes variable `number`, from 1 on, and returns its name; NULL, and nothing is pushed: there are no more. */
static const char *push_variable(lua_State *L, lua_Debug *frame, enum variable_kind kind, int number)
{
    if (kind != UPVALUE)
        return lua_getlocal(L, frame, kind == VARARG ? -number : number);
    lua_getinfo(L, "f", frame);
    const char *name = lua_getupvalue(L, -1, number);
    lua_remove(L, name != NULL ? -2 : -1);
    return name;
}

static uint32_t pack_variables(lua_State *L, lua_Debug *frame, enum variable_kind kind, unsigned depth,
                               struct buffer *out)
{
    uint32_t count = 0;
    const char *name = NULL;
    for (int number = 1; (name = push_variable(L, frame, kind, number)) != NULL; number++) {
        if (kind == VARARG || name[0] != '(') { /* the others are temporaries, and the state of loops */
            pack_array(out, 2);
            pack_name(out, kind == VARARG ? "..." : name);
            peek_pack(L, depth, out);
            count++;
        }
        lua_pop(L, 1);
    }
    return count;
}

void debugger_pack_variables(const struct debugger *debugger, int level, bool upvalues, unsigned depth,
                             struct buffer *out)
{
    struct buffer list = {0};
    uint32_t count = 0;
    lua_Debug frame;
    CHECK(debugger->L != NULL && lua_getstack(debugger->L, level, &frame) != 0);
    count += pack_variables(debugger->L, &frame, upvalues ? UPVALUE : LOCAL, depth, &list);
    if (!upvalues)
        count += pack_variables(debugger->L, &frame, VARARG, depth, &list);
    pack_array(out, count);
    buffer_append(out, list.data, list.size);
    buffer_close(&list);
}

/* Pushes the variable of this name that was declared last. False: there is none, and nothing is pushed. */
static bool push_named(lua_State *L, lua_Debug *frame, enum variable_kind kind, struct slice wanted)
{
    int found = 0;
    const char *name = NULL;
    for (int number = 1; (name = push_variable(L, frame, kind, number)) != NULL; number++) {
        found = slice_equal(slice_text(name), wanted) ? number : found;
        lua_pop(L, 1);
    }
    return found > 0 && push_variable(L, frame, kind, found) != NULL;
}

bool debugger_pack_value(const struct debugger *debugger, int level, struct slice path, struct buffer *out)
{
    lua_State *L = debugger->L;
    struct pack_reader keys = pack_reader_make(path);
    struct slice name;
    uint32_t count = 0;
    lua_Debug frame;
    CHECK(L != NULL && lua_getstack(L, level, &frame) != 0);
    if (pack_read_array(&keys, &count) != STATUS_OK || pack_read_text(&keys, &name) != STATUS_OK ||
        !(push_named(L, &frame, LOCAL, name) || push_named(L, &frame, UPVALUE, name)))
        return false;
    peek_pack_at(L, pack_rest(&keys), out);
    lua_pop(L, 1);
    return true;
}
