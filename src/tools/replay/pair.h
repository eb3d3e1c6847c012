/* tools/replay/pair.h - two machines side by side on one log, and what differs between them. No node uses this.
 *
 * The real machine applies the log as it is. The other one has other code (pair_try_code), or misses a command
 * (pair_leave_out). Entries keep their index, time and random numbers. The leader made entries DUE and MIGRATE for the
 * real state alone. So the other machine gets steps of its own between two entries, where its leader would have made
 * entries: at the deadline of a timer that only it has, and for the rest of a longer migration.
 *
 * In a replay the other machine goes its own way: a difference stays, with all its consequences.
 *
 * In a shadow it is set right after each difference, so each entry is judged on the real state. It gets the real rows,
 * timers and ids. That needs rows of one form: such maps are *shared*. A map that only one version has, or that migrate
 * may have changed, is each machine's own. There the pair marks the rows that a differing entry wrote. A later difference
 * that read a marked row is a *consequence*. The other machine also has *own timers*: those that migrate arms, and those
 * that a timer arms whose function only its version has. They run, and only what they do is compared.
 *
 * A *finding* is a MessagePack map {what, was, with, ...}. `was` is the real side, `with` the other. A side that has nothing
 * is missing; else it is {value[, failed][, at]}: the bytes of a MessagePack value, whether that is an error map, and a
 * deadline.
 *
 *     what       value                                      further fields
 *     answer     of a command or batch
 *     row        as the module reads it                     map, key (tools/replay/named_maps.h); in a replay `since`
 *     timer      ["mount.timer", arguments], one side only
 *     events     [[topic, key, data], ...]
 *     failure    of a timer, on_expire or on_session_end
 *     id         the last result of ctx.id                  mount
 */
#ifndef TOOLS_REPLAY_PAIR_H
#define TOOLS_REPLAY_PAIR_H

#include "machine/machine.h"

struct pair;

enum {
    PAIR_FINDINGS_MAX = 8, /* that are told of one entry */
    PAIR_NAMES_MAX = 1000, /* with costs of their own; all further ones count as "(others)" */
    PAIR_MARKS_MAX =
        1000 * 1000, /* marked rows of each machine; consequences of further ones count as differences */
};

/* Makes a pair that has no other machine yet. `real` is borrowed until pair_free. */
struct pair *pair_new(struct machine *real, bool shadow);
void pair_free(struct pair *pair);

/* Gives the pair its other machine, with the same state as the real one. It is borrowed until pair_free, or until
 * pair_apply returns PAIR_ALONE. */
void pair_join(struct pair *pair, struct machine *other);

/* Goes on with another real machine, and drops the other one. Counts and costs stay. */
void pair_replace_real(struct pair *pair, struct machine *real);

/* Has the other machine run this bundle, which is copied, as soon as its mount is there and at rest. The code stays through
 * the log's deploys of that mount. */
void pair_try_code(struct pair *pair, struct slice bundle);

/* Whether that code has taken its place. */
bool pair_has_code(const struct pair *pair);

/* Has the other machine miss the command or batch at this index, and its repetitions in a session. */
void pair_leave_out(struct pair *pair, raft_index index);

enum pair_stop {
    PAIR_DONE, /* with all records */
    PAIR_MORE, /* it has done some work: call it again with the rest */
    /* There is no other machine, and the real one is at rest: pair_join, or end. A shadow drops its other machine when the
     * log deploys a service. */
    PAIR_ALONE,
    PAIR_REFUSED,     /* the code cannot take its place: pair_why has the error map */
    PAIR_REAL_PARKED, /* pair_why has a sentence, here and below */
    PAIR_OTHER_PARKED,
    PAIR_BAD_RECORD
};

/* Applies whole records, the first at the real machine's applied + 1, and moves `records` on. For each entry that differs
 * it appends a MessagePack map to `out`: {consequence, findings, index, kind, more, name, own, payload}. `name` is of the
 * command, or of the first timer that differs. `own`: it is a step of the other machine after the entry `index`. `more`
 * counts the findings that are not told. A replay tells answers alone. */
enum pair_stop pair_apply(struct pair *pair, struct slice *records, struct buffer *out);

/* Borrowed until the next pair_apply. */
struct slice pair_why(const struct pair *pair);

/* Calls of one name that both machines ran. Costs are units of the budget, by the real machine and by the other one. */
struct pair_cost {
    char name[168]; /* "kv.set", "batch", "timers and expiries" */
    uint64_t calls;
    uint64_t alike; /* calls that both refused, or neither: only these have costs */
    uint64_t sum[2];
    uint64_t most[2];
};

/* Returns the name at this place, from 0 on, borrowed until the next pair_apply. NULL: there are no more. */
const struct pair_cost *pair_cost(const struct pair *pair, size_t at);

struct pair_counts {
    uint64_t commands;  /* and batches, whose answers were compared */
    uint64_t left_out;  /* entries */
    uint64_t own_steps; /* of the other machine */
    uint64_t alone;     /* commands, batches and entries DUE that the real machine ran without the other */
};

struct pair_counts pair_counts(const struct pair *pair);

/* Of a shadow: appends a MessagePack list of the maps that are not shared, "mount.name". */
void pair_pack_own_maps(const struct pair *pair, struct buffer *out);

/* Of a replay: compares the two states as they are now. Appends findings about rows and timers, one after another, about
 * `bytes` of them. Call it again while it returns true, and apply nothing from the first call on. */
bool pair_compare_states(struct pair *pair, size_t bytes, struct buffer *out);

#endif
