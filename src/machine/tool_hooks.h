/* machine/tool_hooks.h - the calls from a machine into the tools. A node has no hooks, so it links without tools/.
 *
 * No result, row or digest may depend on whether a machine has hooks.
 */
#ifndef MACHINE_TOOL_HOOKS_H
#define MACHINE_TOOL_HOOKS_H

#include "base/slice.h"

struct entry;
struct machine;
struct vm;

/* Tests and the simulator pass these as machine_options.hooks (tools/test/machine_tools.h). */
struct tool_hooks {
    void (*set_instruments)(struct vm *vm, unsigned flags);      /* for machine_options.instruments */
    bool (*check_invariants)(struct vm *vm, struct buffer *why); /* for machine_options.invariants */
};

/* A replay sets these while it watches which rows change (tools/replay/changes.h). */
struct change_hooks {
    void (*begin)(struct machine *machine, const struct entry *entry); /* before an entry runs */
    /* After an entry has run. True: the machine rolls it back and runs it again, so that its lines can be noted. */
    bool (*want_lines)(struct machine *machine);
    /* The next parts of the entry have these arguments, which are borrowed until the next call. */
    void (*note_args)(struct machine *machine, struct slice args);
    /* A part of the entry has finished. Its changes begin at position `from` of the undo list. */
    void (*note_part)(struct machine *machine, const char *what, size_t from);
    /* The entry's changes are final, and still in the undo list. */
    void (*end)(struct machine *machine, const struct entry *entry);
    void (*free)(struct machine *machine);
};

#endif
