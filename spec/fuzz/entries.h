/* entries.h - the machine of entries.c, for other targets. */
#ifndef SPEC_FUZZ_ENTRIES_H
#define SPEC_FUZZ_ENTRIES_H

#include "machine/machine.h"

/* Makes a new machine that of a cluster of three, with the service kv and its map m. kv.fill puts keys of every type there. */
void entries_found(struct machine *machine, struct machine_results *results);

/* Applies the next entry. `results` has its answer alone afterwards. False: the machine has parked. */
bool entries_apply(struct machine *machine, uint8_t kind, struct slice payload, struct machine_results *results);

#endif
