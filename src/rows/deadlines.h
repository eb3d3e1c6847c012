/* rows/deadlines.h - everything with a deadline in cluster time: timers, rows with a ttl, sessions, schedules.
 *
 * Each has a host row in the tree, so rollback, snapshots and the digest include it. The rows of a kind are sorted by
 * deadline, then by creation (an id that only grows).
 *
 *     HOST_DUE {kind, deadline, id} -> what       a timer: MessagePack text mount, text name, list of arguments
 *                                                     a row: bin key; and its value, if the service has replaced it
 *                                                     a session: text
 *                                                     a schedule: machine/apply/schedule.c
 *     HOST_DUE_OF {id} -> deadline                 of timers, for ctx.cancel; internal timers have no such row
 *     HOST_DUE_OF {key} -> id                      of rows with a ttl
 *
 * A map stores a value with a ttl as byte C1 (no MessagePack value begins with it), u64 deadline, big-endian, and the
 * value. From its deadline on, the service does not see the row, but it stays in the tree until an entry DUE removes
 * it. If the service replaces an expired row before that, the due row keeps the old value, so on_expire gets each
 * expired row exactly once.
 */
#ifndef ROWS_DEADLINES_H
#define ROWS_DEADLINES_H

#include "state/key.h"
#include "state/tree.h"

enum deadline_kind {
    DEADLINE_TIMER = 1,
    DEADLINE_ROW = 2,
    DEADLINE_SESSION = 3,
    DEADLINE_SCHEDULE = 4,
    DEADLINE_KINDS = 4
};

enum { DEADLINE_PREFIX_BYTES = 9, DEADLINE_MARK = 0xC1 };

static const uint64_t DEADLINE_NEVER = UINT64_MAX;
static const uint64_t DEADLINE_TIME_MAX = (uint64_t)1 << 53; /* deadlines are numbers in keys */

struct deadline {
    enum deadline_kind kind;
    uint64_t deadline_ms;
    uint64_t id;
};

/* Adds `what`, to wait until `deadline_ms`, under a new id. Returns the id. */
uint64_t deadline_arm(struct tree *tree, enum deadline_kind kind, uint64_t deadline_ms, struct slice what);

/* Like deadline_arm, with the id and deadline of `due`. */
void deadline_set(struct tree *tree, const struct deadline *due, struct slice what);

/* Gives what waits at `due`. False: nothing does. The slice is borrowed until the tree changes. */
bool deadline_get(const struct tree *tree, const struct deadline *due, struct slice *what);
bool deadline_drop(struct tree *tree, const struct deadline *due);

/* Reads the key of a row of the kind HOST_DUE. */
void deadline_read_key(struct slice key, struct deadline *due);

/* Gives the first deadline of a kind, or of all kinds. False: nothing waits. */
bool deadline_first(struct tree *tree, enum deadline_kind kind, struct deadline *due);
bool deadline_first_of_all(struct tree *tree, struct deadline *due);

/* Advances `due`, which need not exist, to the next deadline of its kind. False: there is none. */
bool deadline_advance(const struct tree *tree, struct deadline *due);

/* Opens a cursor over the rows of a kind whose deadline is from_ms or later. */
struct tree_cursor *deadline_cursor(struct tree *tree, enum deadline_kind kind, uint64_t from_ms, bool reverse);

/* Returns the last id that was given. The next id is greater. */
uint64_t deadline_last_id(const struct tree *tree);

/* Takes the next id. */
uint64_t deadline_next_id(struct tree *tree);

/* Calls `each` for everything of a kind, in order, with a copy of the row's value. `each` may drop the row it gets. */
void deadline_each(struct tree *tree, enum deadline_kind kind,
                   void (*each)(void *context, const struct deadline *due, struct slice what), void *context);

/* Counts the rows of a kind that wait. */
uint64_t deadline_count(const struct tree *tree, enum deadline_kind kind);

/* Counts only those that are due by now_ms. */
uint64_t deadline_count_due(const struct tree *tree, enum deadline_kind kind, uint64_t now_ms);

/* --- timers ----------------------------------------------------------------------------------------------------------- */

/* Whether a timer belongs to tasks or flows. deadline_find_timer does not find those. */
bool deadline_is_internal(struct slice what);

/* Counts the timers that are not internal. */
uint64_t deadline_count_own_timers(const struct tree *tree);

uint64_t deadline_arm_timer(struct tree *tree, uint64_t deadline_ms, struct slice what);

/* Like deadline_arm_timer, under an id that no waiting timer has. It leaves the counter of ids as it is. */
void deadline_arm_timer_as(struct tree *tree, uint64_t id, uint64_t deadline_ms, struct slice what);

/* Finds a timer by its id. False: it has fired, was cancelled, or never existed. */
bool deadline_find_timer(struct tree *tree, uint64_t id, struct deadline *due);
void deadline_drop_timer(struct tree *tree, const struct deadline *due);

/* Calls `each` for every waiting timer, in order, with its mount and function (borrowed). `each` may drop the timer it
 * gets. */
void deadline_each_timer(struct tree *tree,
                         void (*each)(void *context, const struct deadline *due, struct slice mount,
                                      struct slice name),
                         void *context);

/* --- rows with a ttl -------------------------------------------------------------------------------------------------- */

/* Splits a row's value: removes the ttl prefix from `value`, and returns the deadline. DEADLINE_NEVER: the row has no
 * ttl. */
uint64_t deadline_split(struct slice *value);

/* Appends the prefix of a value with a deadline. */
void deadline_append_prefix(struct buffer *value, uint64_t deadline_ms);

/* Call this after a row with a deadline was put under `key`. */
void deadline_arm_row(struct tree *tree, struct slice key, uint64_t deadline_ms);

/* Call this after the row under `key`, whose value was `old`, was removed or replaced. Drops its deadline; if the row
 * had expired, keeps its value for on_expire. */
void deadline_forget_row(struct tree *tree, struct slice key, struct slice old, uint64_t now_ms);

/* Removes an expired row and its deadline. `what` is the result of deadline_get. Appends the row's key to `key`, and its
 * value without the ttl prefix to `value`. False: another row had taken its place in the map. */
bool deadline_take_row(struct tree *tree, const struct deadline *due, struct slice what, struct buffer *key,
                       struct buffer *value);

/* deadline_bounds_of_past gives the bounds of the due rows that have expired by now_ms. deadline_lies_within gives the
 * key of the expired row. It is true if the row is still in its map and has lo <= key < hi (an empty bound is open).
 * Both serve rows/visible_rows.c. */
void deadline_bounds_of_past(struct buffer *from, struct buffer *to, uint64_t now_ms);
bool deadline_lies_within(struct slice what, struct slice lo, struct slice hi, struct slice *row);

/* Gives the bounds of the rows HOST_DUE_OF that belong to the rows with lo <= key < hi. Neither bound may be empty. */
void deadline_bounds_of_range(struct buffer *from, struct buffer *to, struct slice lo, struct slice hi);

/* Returns the key of the row to which one of those rows belongs. The result borrows the scratch of `reader`. */
struct slice deadline_row_of(struct key_reader *reader, struct slice key);

#endif
