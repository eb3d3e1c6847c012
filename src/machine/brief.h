/* machine/brief.h - what the node's loop may do of the machine's work: entries and queries that take a moment.
 *
 * To wake the machine's thread, and to be woken by it, takes longer than a small command. So the loop applies such
 * commands itself, while the thread sleeps (node/worker.h). It must not wait, for others wait for its heartbeats. Whether
 * a command is small shows when it runs: it gets a small part of its budget. If it needs more, everything that it did is
 * taken back, and the thread runs it from its beginning. Neither its result nor the digest depends on who ran it.
 *
 * The loop leaves to the thread whatever may take long without a command's budget: entries of other kinds, and all
 * entries while a migration, an index that is built, or a frozen state makes them longer. The thread also waits for the
 * state's next huge page of memory (base/pool.h), and takes all jobs while the state needs tidying (state/tree.h).
 * And it runs the commands of modules whose functions hold a table of
 * the module: what a command changes there stays when it is undone.
 */
#ifndef MACHINE_BRIEF_H
#define MACHINE_BRIEF_H

#include "machine/machine.h"

enum {
    BRIEF_UNITS = 4000,                /* of a command's or query's budget */
    BRIEF_BYTES = 4096,                /* of the entries of one step */
    BRIEF_ENTRIES = 32,                /* or queries, of one step */
    BRIEF_TURN_US = 250,               /* after so long the loop begins no other step in this turn */
    BRIEF_COMMANDS = 16,               /* of a batch */
    BRIEF_LIVE = 1000,                 /* live queries, which one entry may hit */
    BRIEF_ANSWERS = 64,                /* of a session that a command lets go of */
    BRIEF_LUA_BYTES = 16 * 1024 * 1024 /* with a larger heap, a step of Lua's collector may take long */
};

/* As machine_apply, as far as it takes a moment: an entry gets `units` of budget, and when so many were used, no other
 * one begins. `records` is left with those that machine_apply must apply. */
void machine_apply_briefly(struct machine *machine, struct slice *records, uint64_t units, bool want_results,
                           struct machine_results *results);

/* As machine_query, with so many units. `used` grows by what was used. False: it needs more, or is no query of a
 * service; no answer was added, and it is for machine_query_briefly (machine/reader.h). */
bool machine_query_at_once(struct machine *machine, struct slice name, struct slice args, uint64_t now_ms,
                           uint64_t units, uint64_t *used, struct machine_results *results);

/* The same for a run of a live query. False: its reads were not noted either, and it is for machine_query_live. */
bool machine_live_at_once(struct machine *machine, uint32_t live, struct slice name, struct slice args,
                          uint64_t units, uint64_t *used, struct machine_results *results);

#endif
