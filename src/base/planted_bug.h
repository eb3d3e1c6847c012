/* base/planted_bug.h - planted bugs, one at a time, in the build of `make bugs` alone.
 *
 * PLANTED_BUG(vote_twice_in_a_term) is true in that build while this bug is chosen (planted_bug_choose). In every other
 * build it is the constant 0, and leaves nothing in the binary. The name says what the code does wrong while the bug is
 * chosen. spec/sim/planted_bugs.lua has a row for each name, with the test that finds it. A name without a row does not
 * compile in the build of `make bugs`.
 *
 * The WebAssembly of the lab (sim/lab/lab.h) can switch one of them on, to show Figure 8. No node runs that code.
 */
#ifndef BASE_PLANTED_BUG_H
#define BASE_PLANTED_BUG_H

#ifdef PLANTED_BUGS
#include <stdbool.h>

/* The Makefile writes the included file: ROW(name) for each row of the table. */
enum planted_bug {
    PLANTED_BUG_none,
#define ROW(name) PLANTED_BUG_##name,
#include "planted_bugs.inc"
#undef ROW
};

extern enum planted_bug planted_bug_chosen;
#define PLANTED_BUG(name) (__builtin_expect(planted_bug_chosen == PLANTED_BUG_##name, 0))

/* Chooses a bug. NULL or "" chooses none. Returns false, and chooses none, if no bug has this name. */
bool planted_bug_choose(const char *name);
#elif defined(LAB)
#include <stdbool.h>

extern bool lab_rule_is_broken;
#define PLANTED_BUG(name) (__builtin_strcmp(#name, "commit_old_terms_by_counting") == 0 && lab_rule_is_broken)
#else
#define PLANTED_BUG(name) 0
#endif

#endif
