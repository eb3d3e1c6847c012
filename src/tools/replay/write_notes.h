/* tools/replay/write_notes.h - notes which line of a service makes each change of the tree, for replays.
 *
 * LuaJIT forgets the line of a tail call, as in `return rows:add(k, 1)`. So the notes follow each line that runs, which
 * makes Lua several times slower. Answers, rows and digests are those of a node.
 */
#ifndef TOOLS_REPLAY_WRITE_NOTES_H
#define TOOLS_REPLAY_WRITE_NOTES_H

#include "state/tree.h"

struct lua_State;
struct test_hooks;
struct vm;

enum { WRITE_LINES_MAX = 6 };

/* Where a change comes from. The texts are borrowed until write_notes_free. */
struct write_place {
    uint32_t call; /* it was made by this call of the host since vm_note_writes, from 1 */
    const char *mount;
    bool tail; /* the method was called by `return`: LuaJIT names the line where that statement ends */
    size_t count;
    struct {
        const char *file;
        unsigned number;
    } lines[WRITE_LINES_MAX]; /* the line that wrote, then those that called it */
};

/* Forgets all notes. `on`: notes the writes from now on. Call it while no Lua runs. */
void vm_note_writes(struct vm *vm, bool on);

/* Frees the notes. Call it before vm_free, and after vm_note_writes has switched them off. */
void write_notes_free(struct vm *vm);

/* Finds the note of the change at `at` of the undo list, whose row has this key. NULL: no service made it. */
const struct write_place *vm_find_write(const struct vm *vm, tree_mark at, struct slice key);

/* Returns the text of the line that wrote, at most 200 bytes, borrowed from the mount's bundle; empty: it is not there.
 * *number gets the line on which the statement begins. */
struct slice write_find_code(const struct write_place *place, struct slice bundle, unsigned *number);

/* Takes the mark off a row's value (script/host/row_upgrade.h). Returns the version in it; 0: it has no mark. */
uint64_t write_take_version(struct slice *value);

/* --- for tools/test/instrument.c --------------------------------------------------------------------------------- */

/* Does what vm_note_writes says. `hooks` call the functions below, which do nothing unless writes are noted. */
void write_notes_switch(struct vm *vm, bool on, const struct test_hooks *hooks);
void write_notes_begin(struct vm *vm);
void write_notes_line(struct lua_State *L, void *debug);
void write_notes_write(struct vm *vm, struct slice key);

#endif
