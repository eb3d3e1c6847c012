/* tools/test/value_notes.c - see tools/test/value_notes.h. */
#include "tools/test/value_notes.h"

#include <stdio.h>

#include "base/memory.h"
#include "script/host/constants.h"
#include "script/language/place.h"
#include "tools/test/instrument.h"

enum { TABLES_MAX = 4096 };
enum note_kind { NOTE_CONSTANT, NOTE_DROPPED, NOTE_KINDS };
enum note_state { NOTE_EMPTY, NOTE_PENDING /* until its call succeeds */, NOTE_READY };

struct value_notes {
    enum note_state states[NOTE_KINDS];
    char texts[NOTE_KINDS][512];
};

static bool wants(lua_State *L, enum note_kind kind)
{
    const struct vm *vm = vm_of(L);
    return vm->value_notes != NULL && vm->calling != NULL && vm->format == NULL &&
           vm->value_notes->states[kind] == NOTE_EMPTY && lua_checkstack(L, 8);
}

/* Makes a note of the text at the top [-1, +0]. */
static void add_note(lua_State *L, enum note_kind kind)
{
    struct value_notes *notes = vm_of(L)->value_notes;
    place_push(L, 0);
    snprintf(notes->texts[kind], sizeof notes->texts[kind], "note: %s%s", lua_tostring(L, -1), lua_tostring(L, -2));
    notes->states[kind] = NOTE_PENDING;
    lua_pop(L, 2);
}

/* --- constants that arrive as copies --- */

/* Returns the first name, in byte order, of the constants within the value at `at`, or NULL [-0, +0]. */
static const char *find_constant(lua_State *L, int at, int *tables_left)
{
    if (!lua_istable(L, at) || --*tables_left < 0 || !lua_checkstack(L, 8))
        return NULL;
    const char *first = constants_name_of(L, vm_of(L)->frame.mount, at);
    if (first != NULL)
        return first;
    for (lua_pushnil(L); lua_next(L, at) != 0; lua_pop(L, 1)) {
        const char *name = find_constant(L, lua_gettop(L), tables_left);
        if (name != NULL && (first == NULL || strcmp(name, first) < 0))
            first = name;
    }
    return first;
}

void value_notes_payload(lua_State *L, int at)
{
    if (!wants(L, NOTE_CONSTANT) || vm_of(L)->frame.mount->names_hash == 0)
        return;
    int tables_left = TABLES_MAX;
    const char *name = find_constant(L, at, &tables_left);
    if (name == NULL)
        return;
    lua_pushfstring(L,
                    "a timer, task or flow receives a copy of the constant %s, which is not equal to it; "
                    "pass its key instead",
                    name);
    add_note(L, NOTE_CONSTANT);
}

/* --- second results --- */

void value_notes_dropped(lua_State *L, const char *text)
{
    if ((vm_of(L)->instruments & INSTRUMENT_SECOND_RESULTS) == 0 || !wants(L, NOTE_DROPPED))
        return;
    struct value_notes *notes = vm_of(L)->value_notes;
    snprintf(notes->texts[NOTE_DROPPED], sizeof notes->texts[NOTE_DROPPED], "note: %s", text);
    notes->states[NOTE_DROPPED] = NOTE_PENDING;
}

/* --- the slots --- */

void value_notes_open(struct vm *vm)
{
    if (vm->value_notes == NULL)
        vm->value_notes = mem_zalloc(1, sizeof *vm->value_notes);
}

void value_notes_end(struct vm *vm, bool refused)
{
    struct value_notes *notes = vm->value_notes;
    if (notes == NULL)
        return;
    for (int kind = 0; kind < NOTE_KINDS; kind++)
        if (notes->states[kind] == NOTE_PENDING)
            notes->states[kind] = refused ? NOTE_EMPTY : NOTE_READY;
}

const char *value_notes_take(struct vm *vm)
{
    struct value_notes *notes = vm->value_notes;
    for (int kind = 0; notes != NULL && kind < NOTE_KINDS; kind++)
        if (notes->states[kind] == NOTE_READY) {
            notes->states[kind] = NOTE_EMPTY;
            return notes->texts[kind];
        }
    return NULL;
}
