/* tools/test/line_counts.h - how often each line of a service runs, and how much of the budget it spends.
 *
 * A process has one set of counts, for hosts with INSTRUMENT_ROW_COPIES. A line spends its own instructions,
 * and what the libraries and tidelock charge until the next line runs. Counting changes no charge.
 *
 * Exact counts need the line hook, which is slow. Otherwise a call is sampled: whenever it has spent a small share of its budget,
 * the line that runs gets all that was spent since the last sample, and its runs are not counted.
 */
#ifndef TOOLS_TEST_LINE_COUNTS_H
#define TOOLS_TEST_LINE_COUNTS_H

#include "base/slice.h"

struct lua_State;
struct vm;

/* Hooks of script/language/test_hooks.h. line_counts_begin returns whether the call needs the line hook. */
bool line_counts_begin(struct vm *vm);
void line_counts_end(struct vm *vm);
void line_counts_note(struct lua_State *L, void *debug);
void line_counts_sample(struct lua_State *L);

/* Starts new counts, or stops counting and keeps them. Call it between entries. */
void line_counts_switch(bool on, bool exact);

/* Appends a MessagePack list of [mount, file, line, first line of its function, runs, units]. The mount is "" while a module
 * loads, which spends nothing. */
void line_counts_pack(struct buffer *out);

#endif
