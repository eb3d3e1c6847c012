/* machine/code/waiting.h - a new version of a service that waits until its indexes hold all rows.
 *
 * A deploy may add or change an index of a map that has more rows than one entry can add to it. If the new module runs
 * no migrate, it does not take its mount at once. The active version goes on serving. MIGRATE entries
 * add the rows to the indexes of the new version, some in each (machine/code/indexes.h). An entry that changes a row
 * which they hold changes them, too, after it has run: so it needs no budget for that, and cannot fail by it. When all
 * rows are in, the next MIGRATE deploys the bundle once more, as its DEPLOY would have: this time nothing is left to
 * build.
 *
 * If two rows have one key of a unique index, or an index's function fails, the deploy ends, and the version in force
 * stays. The same happens if an operator ends it, or skips one of its entries MIGRATE.
 *
 *     HOST_MIGRATION {"waits"} -> version, the version in force, steps that ran
 *     HOST_MIGRATION {"deploy"} -> the payload of the DEPLOY
 *
 * The module is loaded when it is needed first: so a machine that was built, or taken back, has nothing to prepare.
 * From runtime version 2 on, which has indexes. Private to machine/.
 */
#ifndef MACHINE_CODE_WAITING_H
#define MACHINE_CODE_WAITING_H

#include "machine/code/deploy_private.h"

/* Has the version of this deploy wait. VM_OK; VM_PARK. */
enum vm_outcome waiting_begin(struct machine *machine, const struct entry *entry, const struct deploy *deploy,
                              uint64_t version, uint64_t from_version);

/* Has the vm hold its module. VM_OK; VM_REFUSED: it does not fit to what was built, `result` says so; VM_PARK. */
enum vm_outcome waiting_prepare(struct machine *machine, struct buffer *result);

/* Adds as many rows to its indexes as one entry may. VM_OK; VM_REFUSED: they cannot be built, `result` says why;
 * VM_PARK. */
enum vm_outcome waiting_add_rows(struct machine *machine, const struct entry *entry, struct buffer *result);

/* Whether they hold all rows. */
bool waiting_is_over(const struct machine *machine);

/* Call this when an entry has run, before it is committed: the indexes follow its changes. VM_OK; VM_PARK. */
enum vm_outcome waiting_follow(struct machine *machine, const struct entry *entry);

/* Ends the deploy for this reason, an error map. `note`: status says that it failed. */
void waiting_end(struct machine *machine, bool note, struct slice error);

/* Takes away all that there is of the version, but its indexes. */
void waiting_forget(struct machine *machine);

/* Reads machine->waiting from its rows: after a rollback, and in a machine that was built. */
void waiting_load(struct machine *machine);

/* Whether the rows make sense: in a machine that is being built, whose modules are mounted. */
bool waiting_is_sound(const struct machine *machine);

/* Appends {from, indexed, mount, rows, steps, version} for status: of `rows`, so many are in the indexes. */
void waiting_pack(const struct machine *machine, struct buffer *out);

#endif
