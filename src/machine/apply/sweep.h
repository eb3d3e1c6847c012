/* machine/apply/sweep.h - removes what deploys leave behind, a little in each entry.
 *
 * A deploy leaves the rows of old maps, which no module has any more, and a migration that has ended leaves its
 * journal. The entry that leaves them removes machine_sweep_rows of them at once. While more are left, the leader
 * proposes entries MIGRATE without a mount, and each removes as many. So no entry takes long, however large the state
 * is.
 *
 * An old map stays in the list of maps until it is empty, so that snapshots have its rows. There it has a name that no
 * module can use: "rows~17", with its number. If some of its rows had expired before the deploy, on_expire of the new
 * module hears of them, under the map's old name.
 *
 * This is so from runtime version 2 on (script/language/runtime.h). Before, one entry removed everything.
 * Private to machine/.
 */
#ifndef MACHINE_APPLY_SWEEP_H
#define MACHINE_APPLY_SWEEP_H

#include "machine/machine_private.h"

/* Makes a map an old one. on_expire still hears of its rows that had expired by `until_ms`; 0: of none. */
void sweep_map(struct machine *machine, struct slice mount, struct slice map, uint32_t number, uint64_t until_ms);

/* Has the journal of a migration removed, which has so many lines. */
void sweep_journal(struct machine *machine, uint64_t lines);

/* Removes rows of the map with this number, at most `most`. on_expire still hears of those that had expired by
 * `until_ms`; 0: of none. Returns how many it removed. */
uint64_t sweep_rows(struct tree *tree, uint32_t number, uint64_t until_ms, uint64_t most);

/* Removes the next machine_sweep_rows rows, or gives them their defaults (machine/apply/defaults.h). */
void sweep_step(struct machine *machine);

/* Whether a name in the list of maps is an old map's. */
bool sweep_is_old(const char *map);

/* For a row of an old map that expired at `deadline_ms`: whether on_expire must hear of it. Then `mount` and `map` get
 * the names that it was known by (HOST_TEXT_BYTES each). */
bool sweep_find(const struct machine *machine, struct slice key, uint64_t deadline_ms, char *mount, char *map);

/* Takes old maps off the list that are empty, and of which on_expire has heard everything. */
void sweep_forget(struct machine *machine);

/* Reads machine->sweep from the rows. */
void sweep_load(struct machine *machine);

#endif
