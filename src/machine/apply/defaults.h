/* machine/apply/defaults.h - writes the defaults of a new schema into the stored rows, a few in each entry.
 *
 *     HOST_MIGRATION {"defaults"} -> mount, position, number of each map
 *
 * The new version serves meanwhile, and its mount is *filling*: it adds the defaults to each row that it reads. Its indexes were built
 * from rows with their defaults, so these writes change nothing that a service can see. The next deploy waits for their end, because it
 * may have other defaults. Private to machine/.
 */
#ifndef MACHINE_APPLY_DEFAULTS_H
#define MACHINE_APPLY_DEFAULTS_H

#include "machine/machine_private.h"

/* Begins with these maps, whose packed numbers are in `maps`. */
void defaults_begin(struct machine *machine, struct slice mount, struct slice maps);

/* Goes through up to `room` rows. */
void defaults_step(struct machine *machine, uint64_t room);

/* Sets sweep.fills, and tells the vm: after a mount was loaded, or the tree was rolled back. */
void defaults_load(struct machine *machine);

/* Returns the mount that the value of the row names. */
struct slice defaults_mount(struct slice value);

#endif
