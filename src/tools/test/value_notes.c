/* tools/test/value_notes.c - see tools/test/value_notes.h. */
#include "tools/test/value_notes.h"

#include <math.h>
#include <stdio.h>

#include "base/memory.h"
#include "rows/row_text.h"
#include "script/host/constants.h"
#include "script/host/map.h"
#include "script/language/identity.h"
#include "script/language/place.h"
#include "script/language/table_map.h"
#include "script/module/row_schema_private.h"
#include "tools/test/instrument.h"

enum { TABLES_MAX = 4096, LEVELS_MAX = 64 };
enum note_kind { NOTE_CONSTANT, NOTE_REPEATED, NOTE_NOT_FINITE, NOTE_DROPPED, NOTE_KINDS };
enum note_state { NOTE_EMPTY, NOTE_PENDING /* until its call succeeds */, NOTE_READY };

struct value_notes {
    enum note_state states[NOTE_KINDS];
    char texts[NOTE_KINDS][512];
    struct table_map revived; /* the identities of the tables that this call has got from converted data */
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

/* --- repeated tables --- */

enum visit { VISIT_NONE, VISIT_OPEN, VISIT_DONE };

struct survey {
    struct table_map visits;
    bool is_revived; /* the value has just been read from converted data */
    bool has_repeats;
    bool stays_shared; /* whatever else was read: the value has a cycle, or has itself made the call convert */
};

static void survey_value(lua_State *L, struct survey *survey, int at, int levels)
{
    if (!lua_istable(L, at) || levels == 0 || !lua_checkstack(L, 4))
        return;
    struct table_map *revived = &vm_of(L)->value_notes->revived;
    const uint64_t identity = identity_of(lua_topointer(L, at)); /* unlike an address, it is not used again */
    if (survey->is_revived || (revived->count > 0 && table_map_swap(revived, identity, 0) != 0)) {
        (void)table_map_swap(revived, identity, 1);
        survey->stays_shared = true;
    }
    const uint32_t visit = table_map_swap(&survey->visits, stack_value(L, at), VISIT_OPEN);
    survey->has_repeats |= visit == VISIT_DONE;
    survey->stays_shared |= visit == VISIT_OPEN;
    if (visit == VISIT_NONE)
        for (lua_pushnil(L); lua_next(L, at) != 0; lua_pop(L, 1))
            survey_value(L, survey, lua_gettop(L), levels - 1);
    (void)table_map_swap(&survey->visits, stack_value(L, at), VISIT_DONE);
}

/* With constants, repeated tables always stay shared. Under rules without converted rows, they never do. */
static bool sharing_varies(const struct vm_mount *mount)
{
    return mount != NULL && mount->names_ref != LUA_NOREF && mount->names_hash == 0;
}

void value_notes_revived(lua_State *L, const struct vm_mount *mount)
{
    if (!wants(L, NOTE_REPEATED) || !sharing_varies(mount))
        return;
    struct survey survey = {.is_revived = true};
    survey_value(L, &survey, lua_gettop(L), LEVELS_MAX);
    table_map_clear(&survey.visits);
}

void value_notes_copied(lua_State *L, const struct vm_mount *mount, int at)
{
    if (!wants(L, NOTE_REPEATED) || !sharing_varies(mount))
        return;
    struct survey survey = {0};
    survey_value(L, &survey, at, LEVELS_MAX);
    table_map_clear(&survey.visits);
    if (!survey.has_repeats || survey.stays_shared)
        return;
    lua_pushliteral(L,
                    "one table occurs twice in this value, and whether it becomes two depends on which other rows "
                    "the call or flow has used; for two tables, use ctx.copy(table) in each place, and for one, "
                    "store the value through ctx.state");
    add_note(L, NOTE_REPEATED);
}

/* --- infinities and NaN --- */

/* Returns the first field with a type that is not finite, or NULL. The value at the top fits `field` [-0, +0]. */
static const struct row_field *find_not_finite(lua_State *L, const struct row_field *field, bool is_list)
{
    const int at = lua_gettop(L);
    if (lua_type(L, at) == LUA_TNUMBER && !isfinite(lua_tonumber(L, at)) && field->type.kind != TYPE_ANY)
        return field;
    if (!lua_istable(L, at) || !lua_checkstack(L, 4))
        return NULL;
    const struct row_field *found = NULL;
    const size_t count = is_list ? lua_objlen(L, at) : field->inside.count;
    for (size_t i = 0; i < count && found == NULL; i++, lua_settop(L, at)) {
        if (is_list) {
            lua_rawgeti(L, at, (int)i + 1);
            found = find_not_finite(L, field, false);
        } else {
            const struct row_field *inner = &field->inside.list[i];
            lua_pushlstring(L, inner->name, inner->name_size);
            lua_rawget(L, at);
            found = find_not_finite(L, inner, inner->type.list);
        }
    }
    return found;
}

void value_notes_row(lua_State *L, const struct map *map, struct slice key, int at)
{
    if (map->row == NULL || !wants(L, NOTE_NOT_FINITE))
        return;
    lua_pushvalue(L, at);
    const struct row_field *field = find_not_finite(L, &map->row->row, map->row->row.type.list);
    lua_pop(L, 1);
    if (field == NULL)
        return;
    struct buffer text = {0};
    buffer_append_text(&text, "an infinity or NaN is stored in ");
    if (field != &map->row->row) {
        buffer_append_text(&text, "the field ");
        buffer_append(&text, field->name, field->name_size);
        buffer_append_text(&text, " of ");
    }
    buffer_append_text(&text, map->name);
    buffer_append_text(&text, ", so each answer that contains it fails; store a finite number (key ");
    row_text_key(&text, row_key(key));
    buffer_append_byte(&text, ')');
    lua_pushlstring(L, (const char *)text.data, text.size);
    buffer_close(&text);
    add_note(L, NOTE_NOT_FINITE);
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
    table_map_clear(&notes->revived);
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
