/* machine/code/indexes.h - which indexes of a mount hold all rows, and building those that do not.
 *
 * An index is listed among the maps of its mount (rows/host_rows.h): HOST_MAPS {mount, "items@tag"} -> number, text. The
 * text says what the index is, and stands there once the index holds all rows. So a version that declares the same
 * index goes on with it, and one that declares another gets a new number: the rows under the old one are swept like
 * those of an old map (machine/apply/sweep.h).
 *
 * Those of a version that waits (machine/code/waiting.h) are listed as "items@tag+", with their text from the first row
 * on, until it takes the mount. HOST_MIGRATION {"indexed"} -> key: the rows up to this one are in the indexes that are
 * being built. Private to machine/.
 */
#ifndef MACHINE_CODE_INDEXES_H
#define MACHINE_CODE_INDEXES_H

#include "machine/machine_private.h"

/* A module has just taken the mount: finds out which of its indexes are there already. If `checks`, its migrate has ended or will not
 * run: those that new defaults affect are then built anew, and the rows of its unchecked maps are walked, too (machine/code/fitting.h). */
void indexes_begin(struct machine *machine, struct slice mount, bool checks);

/* How many rows the others lack, each counted for each, and how many are unchecked. */
uint64_t indexes_count_rows(const struct machine *machine, struct slice mount);

/* Adds as many rows to them as one entry may. *more: some are left, for another call in another entry. VM_OK;
 * VM_REFUSED: an index cannot be built, `result` gets the error map; VM_PARK. The mount "" is the version that
 * waits. */
enum vm_outcome indexes_build(struct machine *machine, const struct entry *entry, struct slice mount, bool *more,
                              struct buffer *result);

/* The key of the last row that indexes_build has added, while there are more; else empty. */
void indexes_load_position(const struct machine *machine, struct buffer *position);

/* Tells the vm which indexes hold all rows, as the rows say: after a module that is in force was mounted. */
void indexes_load(struct machine *machine, struct slice mount);

/* Like indexes_load, for a module that waits, and has its mount for a moment. `begins`: gives its indexes numbers.
 * False: the indexes that are there belong to another module. */
bool indexes_load_waiting(struct machine *machine, struct slice mount, bool begins);

/* Counts the rows that they shall hold, each for each, and those up to `position`. */
void indexes_count_waiting(const struct machine *machine, struct slice mount, struct slice position, uint64_t *rows,
                           uint64_t *indexed);

/* Has the indexes of a version that waited removed. */
void indexes_abandon(struct machine *machine, struct slice mount);

#endif
