/* machine/apply/lookahead.h - loads the rows of the next calls into the CPU's cache, while earlier calls run.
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
    LOOKAHEAD_CALLS = 64, /* whose leaves are found together */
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
    /* The rows that the next calls are expected to want. */
    size_t calls;
    size_t begun;                       /* of these calls */
    size_t firsts[LOOKAHEAD_CALLS + 1]; /* call i wants the keys from firsts[i] to before firsts[i + 1] */
    struct buffer keys[LOOKAHEAD_CALLS * LOOKAHEAD_ARGUMENTS];
    struct tree_hint hints[LOOKAHEAD_CALLS * LOOKAHEAD_ARGUMENTS];
    struct buffer scratch;
};

/* Whether lookahead_add takes a call: it does until its calls begin to run, and again when all have begun. */
static inline bool lookahead_has_room(const struct lookahead *ahead)
{
    return ahead->noted > 0 && ahead->begun == 0 && ahead->calls < LOOKAHEAD_CALLS;
}

/* Adds a call that will run after those that were added before. There must be room. */
void lookahead_add(struct lookahead *ahead, struct slice name, struct slice args);

/* Call it before each call runs. It goes on loading the rows of the next ones. */
void lookahead_begin_call(struct lookahead *ahead, const struct tree *tree);

/* Does all this before an entry is applied. `records`: this entry, and the whole records that follow it. */
void lookahead_step(struct lookahead *ahead, const struct tree *tree, struct slice records);

/* Call it when a query has run. `key`: of the row that it asked for last; other bytes do no harm. */
void lookahead_learn_query(struct lookahead *ahead, const struct tree *tree, struct slice name, struct slice args,
                           struct slice key);

/* Call it for each LOOKAHEAD_EVERY-th entry that was applied, while the tree's undo list still has its changes. */
void lookahead_learn(struct lookahead *ahead, const struct tree *tree, const struct entry *entry);

/* Frees what the lookahead holds. */
void lookahead_close(struct lookahead *ahead);

#endif
