/* machine/apply/limits.h - the replicated limits: their one table, their rows, and the entry that changes one.
 *
 * Every limit that can change a result is a row of the state, so that no node's own configuration reaches one. Each has
 * a range in which the code around it was shown to hold. Two are the host's own, and an entry RUNTIME sets them:
 * "runtime", by which rules replicated Lua computes (script/language/runtime.h), and "state_bytes". A new state has no rows
 * for their defaults, so that the states of earlier versions keep their digests.
 */
#ifndef MACHINE_APPLY_LIMITS_H
#define MACHINE_APPLY_LIMITS_H

#include "script/host/vm.h"

#define MIGRATE_BUDGET_MAX 100000000000 /* instructions of one step of a migration: minutes */

#define STATE_BYTES_MAX    ((uint64_t)1 << 50)

struct machine;

/* The standard limits; as rows of a tree; from such a row (false: it is invalid); as a MessagePack map. */
void limits_standard(struct vm_limits *limits);
void limits_put(struct tree *tree, const struct vm_limits *limits);
bool limits_take(struct slice key, struct slice value, struct vm_limits *limits);
void limits_pack(const struct vm_limits *limits, struct buffer *out);

/* Widens the limits to the largest rows that any limits allow, to read rows that were written under former ones. */
void limits_widen(struct vm_limits *limits);

/* Applies an entry LIMIT, a list [name, value]: the answer is the value that was. */
enum vm_outcome limits_change(struct machine *machine, struct slice payload, struct buffer *result);

/* The limit "runtime" becomes this number. Modules must be loaded by those rules (machine/code/reload.c). */
void limits_set_runtime(struct machine *machine, uint64_t number);
void limits_set_state_bytes(struct machine *machine, uint64_t bytes);
void limits_set_call_bytes(struct machine *machine, uint64_t bytes);

#endif
