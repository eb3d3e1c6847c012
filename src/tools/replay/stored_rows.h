/* tools/replay/stored_rows.h - single rows as they are stored, for tools that try a new version on real data. No node
 * uses this.
 *
 * A key has its map's number, and that map is one of a mounted module. A stored value may have a deadline and the mark of
 * a version. The functions that return an outcome run between vm_begin and vm_end.
 */
#ifndef TOOLS_REPLAY_STORED_ROWS_H
#define TOOLS_REPLAY_STORED_ROWS_H

#include "script/host/vm.h"

/* Appends the value that the module reads in this row: upgrade_row converts one of an older version, and defaults that
 * it lacks are added. VM_REFUSED: the row cannot be read, and `result` gets the error map. */
enum vm_outcome vm_read_row(struct vm *vm, struct slice key, struct slice stored, struct buffer *result);

/* Checks that the module can read the row, and that it fits the schema of its map. VM_REFUSED: `result` gets the error
 * map. */
enum vm_outcome vm_check_row(struct vm *vm, struct slice key, struct slice stored, struct buffer *result);

/* Adds a row that was put straight into the tree to the indexes of its map. `stored` must not point into the tree.
 * VM_REFUSED: an index does not take the row; the others have it. */
enum vm_outcome vm_index_row(struct vm *vm, struct slice key, struct slice stored);

/* From now on `key`, which is borrowed, gets the key of each row that a loop takes, in place of the one before. NULL ends
 * that. */
void vm_watch_loops(struct vm *vm, struct buffer *key);

/* From now on ctx.at and ctx.after call `arm` in place of deadline_arm_timer (rows/deadlines.h). NULL ends that.
 * A new task calls it with DEADLINE_NEVER and its key with the lowest possible id, and gets its id, or 0 for the next free one. */
void vm_arm_timers_by(struct vm *vm, uint64_t (*arm)(void *context, uint64_t deadline_ms, struct slice what),
                      void *context);

/* From now on `caught` gets the message of each error that a pcall gives to a service, borrowed. NULL ends that. */
void vm_tell_caught(struct vm *vm, void (*caught)(void *context, struct slice message), void *context);

#endif
