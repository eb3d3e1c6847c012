/* tools/replay/rehearsal.h - looks at a whole state before and after a deploy, for `tidelock rehearse`. No node uses this.
 *
 * Call these between two entries. They change nothing. A row is told as the fields `map`, "mount.name", and `key` and
 * `value`, each the bytes of a MessagePack value.
 */
#ifndef TOOLS_REPLAY_REHEARSAL_H
#define TOOLS_REPLAY_REHEARSAL_H

#include "machine/machine.h"

/* Holds the state against the modules' invariants, with a budget that grows with the rows. False: `why` gets a
 * sentence. */
bool rehearsal_check_invariants(struct machine *machine, struct buffer *why) MUST_USE;

/* Has the mount's module read each of its rows, and holds them against their schemas. No migration may be in progress.
 * Appends the MessagePack map {failed[, first]}: how many rows fail, and the first of them with its `error`. */
void rehearsal_check_rows(struct machine *machine, struct slice mount, struct buffer *out);

/* Appends a MessagePack list of keys: at most `most` of each map of the mount, evenly spread. */
void rehearsal_pack_keys(struct machine *machine, struct slice mount, uint64_t most, struct buffer *out);

/* Applies one record, as machine_apply does. `key` gets the key of the row that a loop took last in it; without a loop,
 * that of the row that it used last. It stays empty if the entry used no row. */
raft_index rehearsal_apply(struct machine *machine, struct slice record, struct machine_results *results,
                           struct buffer *key);

/* Appends the row with this key as a MessagePack map; nil: no service has such a row. */
void rehearsal_pack_row(struct machine *machine, struct slice key, struct buffer *out);

#endif
