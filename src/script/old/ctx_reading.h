/* script/old/ctx_reading.h - when a ctx ends under runtimes 1 to 4.
 *
 * A module of runtime 1 or 2 that could keep a ctx gets a new one in each entry, and the old one ends: it then refuses everything.
 *
 * Up to 0.4.0, each ctx was made at its first use, and that ended the other one if it was from an earlier entry. So a command that
 * called a query of its own service lost its ctx on some nodes and not on others, depending on their reads and restarts. An entry of
 * runtimes 1 to 4 that uses its ctx after such a call has two possible outcomes. machine/old/self_calls.h chooses the reading.
 */
#ifndef SCRIPT_OLD_CTX_READING_H
#define SCRIPT_OLD_CTX_READING_H

struct vm;

enum ctx_reading {
    CTX_LASTS,    /* Both ctx stay valid. From runtime 5 on, this is the only reading. */
    CTX_ENDS,     /* The entry meets the history in which a ctx ends. */
    CTX_REPLAYED, /* A ctx ends when it did in a replay by 0.4.0 that served no reads. */
    CTX_UNKNOWN   /* As CTX_ENDS, but a call that uses the ended ctx parks. */
};

/* Between two entries: sets the reading of the following ones. A new host has CTX_LASTS. */
void vm_set_ctx_reading(struct vm *vm, enum ctx_reading reading);

/* Whether a call has used a ctx that ended only because of that reading. */
bool vm_used_ended_ctx(const struct vm *vm);

#endif
