/* machine/apply/skip.h - entries, or parts of them, that an operator has skipped because nodes parked there.
 *
 * An entry SKIP names an earlier entry. Nodes that are parked at that entry hear of it before they apply the SKIP
 * itself (machine_skip); the skipped entry is a row of the state. Private to machine/.
 */
#ifndef MACHINE_APPLY_SKIP_H
#define MACHINE_APPLY_SKIP_H

#include "machine/machine_private.h"

/* Whether all of this entry, the next one, is to be skipped. That becomes a fact of the state, also where only a part
 * of it is. */
bool skip_is_next(struct machine *machine, raft_index index);

/* Whether this part of the entry in progress, a DUE, is to be skipped. */
bool skip_has_part(const struct machine *machine, uint64_t part);

/* Counts the known skips of this entry and of its parts. */
uint64_t skip_count(const struct machine *machine, raft_index index);

/* After an entry was applied: forgets the note to skip it. */
void skip_forget_applied(struct machine *machine);

/* Applies an entry SKIP: the entry that it names must have been skipped here, or this state is another than the
 * others'. */
enum vm_outcome skip_apply(struct machine *machine, const struct entry *entry, struct buffer *result);

#endif
