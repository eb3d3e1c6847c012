/* machine/apply/lookahead.h - loads the rows of the next call into the CPU's cache while the present one runs.
 *
 * In a large state a command waits for memory twice: for a leaf of the tree, then for the row. Which rows a command wants
 * shows only when it runs. But mostly their keys are its first arguments. So the lookahead examines a command now and then,
 * and notes in which map it changed a row under each of these arguments. Later commands of that name are expected to do the
 * same. Of a query it notes the map of the row that it asked for last. A wrong guess costs a little time. Nothing here changes
 * a result, a charge or the state.
 */
#ifndef MACHINE_APPLY_LOOKAHEAD_H
#define MACHINE_APPLY_LOOKAHEAD_H

#include "state/tree.h"
#include "wire/entry.h"

enum {
    LOOKAHEAD_ROWS = 16384, /* a state with fewer rows is in the cache anyway */
    LOOKAHEAD_EVERY = 61, /* of so many calls one is examined; a prime, so that clients' patterns are not in step */
    LOOKAHEAD_COMMANDS = 8,    /* names that are noted */
    LOOKAHEAD_ARGUMENTS = 2,   /* the first ones of a command */
    LOOKAHEAD_TEXT_BYTES = 256 /* a longer argument is not followed */
};

struct lookahead_command {
    struct buffer name;
    uint32_t maps[LOOKAHEAD_ARGUMENTS]; /* the number of the map in which each argument is a key; 0: in none */
};

/* A zeroed struct has noted nothing. It serves one tree. */
struct lookahead {
    struct lookahead_command commands[LOOKAHEAD_COMMANDS];
    size_t noted;     /* names so far; a new one replaces the oldest */
    uint64_t queries; /* that have run */
    /* The rows that the next call is expected to want. */
    size_t count;
    struct buffer keys[LOOKAHEAD_ARGUMENTS];
    struct tree_hint hints[LOOKAHEAD_ARGUMENTS];
    struct buffer scratch;
};

/* Call it before an entry is applied. `behind`: the whole records that follow it, if any. */
void lookahead_step(struct lookahead *ahead, const struct tree *tree, struct slice behind);

/* Call it before a query runs, with the name and arguments of the one that follows it; both empty: none does. */
void lookahead_step_call(struct lookahead *ahead, const struct tree *tree, struct slice name, struct slice args);

/* Call it when a query has run. `key`: of the row that it asked for last; other bytes do no harm. */
void lookahead_learn_query(struct lookahead *ahead, const struct tree *tree, struct slice name, struct slice args,
                           struct slice key);

/* Call it when an entry was applied, while the tree's undo list still has its changes. */
void lookahead_learn(struct lookahead *ahead, const struct tree *tree, const struct entry *entry);

/* Frees what the lookahead holds. */
void lookahead_close(struct lookahead *ahead);

#endif
