/* tools/replay/pair_private.h - what the files of a pair share. See tools/replay/pair.h. Private to machine/. */
#ifndef TOOLS_REPLAY_PAIR_PRIVATE_H
#define TOOLS_REPLAY_PAIR_PRIVATE_H

#include "tools/replay/named_maps.h"
#include "tools/replay/pair.h"
#include "rows/deadlines.h"
#include "wire/pack.h"

enum { REAL, OTHER, SIDES };

/* A timer, on_expire or on_session_end that ran in the entry. */
struct pair_part {
    char name[VM_NAME_MAX]; /* "mount.timer" */
    size_t mount_size;
    uint64_t effects;            /* a hash of what it did */
    size_t error_at, error_size; /* of its error map in pair_side.errors; no size: it has not failed */
};

/* One machine, and what it did in the entry at hand. */
struct pair_side {
    struct machine *machine;
    struct named_maps maps;
    struct machine_results results;
    struct hash128 digest; /* of the rows before the entry */
    uint64_t spent;        /* by the entry */
    uint64_t last_id;      /* of deadlines, before the entry; noted only if it armed some */
    bool armed;
    struct buffer changed; /* keys: pair_next_key reads them */
    struct buffer ids;     /* the keys of ctx.id that it changed, likewise, each with its value before */
    struct pair_part *parts;
    size_t parts_count, parts_capacity;
    struct vm_mark part_begins;
    struct buffer errors;    /* of parts */
    struct read_notes reads; /* while there are marks */
    struct tree *marks;      /* keys of own maps that a difference has reached */
};

/* One side of a finding. */
struct pair_value {
    bool there;
    bool failed;
    struct slice bytes;
    uint64_t at_ms; /* 0: no deadline */
};

/* A timer that the other machine has armed. */
struct pair_timer {
    uint64_t id;
    size_t taken;      /* how many of pair.timer_ids were given, with this one */
    tree_mark at;      /* of its last change in the undo list */
    uint64_t key_hash; /* of that change */
};

/* Where pair_compare_states goes on. */
struct pair_walk {
    size_t map; /* counts the real machine's maps, then the other's */
    struct tree_cursor *cursors[SIDES];
    struct slice keys[SIDES], values[SIDES]; /* the next row of each; no key: there is none */
};

struct pair {
    struct pair_side sides[SIDES];
    bool shadow;
    struct buffer bundle;
    bool placed;
    raft_index without;
    struct buffer without_session; /* of that command; empty: it has none */
    uint64_t without_seq;
    uint64_t due_ms; /* of the other machine's latest own step for timers */
    struct pair_counts counts;
    struct pair_cost *costs;
    size_t costs_count, costs_capacity;
    struct buffer findings;     /* of the entry at hand */
    struct pack_fields finding; /* the last of the findings */
    uint64_t findings_count;
    bool work_differs;    /* one of them is about a row of tasks or flows */
    struct tree *touched; /* scratch, never committed: keys that either machine changed */
    struct tree *tally;   /* scratch, likewise: timers */
    struct tree *since;   /* of a replay: key -> the entry from which the row differs */
    struct tree *caught;  /* of a shadow: the keys are what pair_note_caught has noted */
    struct pair_walk walk;
    struct buffer read[SIDES]; /* scratch: the values of a row */
    struct buffer timer_ids;   /* that the real machine gave in this entry */
    struct pair_timer *timers; /* that the other machine has armed in this entry */
    size_t timers_count, timers_capacity;
    uint64_t own_timers; /* how many were armed */
    struct buffer record;
    struct buffer why;
};

/* --- pair_changes.c: what an entry did ------------------------------------------------------------------------------------ */

/* Begins or ends to watch a machine. NULL: the side has none from now on. */
void pair_side_watch(struct pair_side *side, struct machine *machine);
void pair_side_close(struct pair_side *side);

/* Forgets the last entry. */
void pair_side_begin(struct pair_side *side);

/* Takes the next key, or value, of such a list. False: there are no more. */
bool pair_next_key(struct slice *list, struct slice *key);

/* Whether both machines changed their rows in the same way, or not at all. */
bool pair_changed_alike(const struct pair *pair);

/* Returns the error map of the part at this place, from 0 on; empty: it has not failed, or there is no such part. */
struct slice pair_part_error(const struct pair_side *side, size_t at);

/* Returns the name of the first part that did something else in the two machines. NULL: no part ran. */
const char *pair_differing_part(const struct pair *pair);

/* Reads the key of a row of the kind HOST_DUE. False: it is of another kind. */
bool pair_read_deadline(struct slice key, struct deadline *due);

/* --- pair_findings.c: comparing, and saying what differs ------------------------------------------------------------------ */

/* For vm_tell_caught, with a pair: notes the places in Lua files and the names of variables in an error's message. */
void pair_note_caught(void *context, struct slice message);

/* Whether two MessagePack values are the same, apart from those places and names in their texts. */
bool pair_same_value(const struct pair *pair, struct slice left, struct slice right);

/* Like pair_same_value, for error maps. In a message no such place or name counts. */
bool pair_same_error(const struct pair *pair, struct slice left, struct slice right);

/* Begins a finding in pair->findings, to which the caller may add through pair->finding. False: the entry has enough of them, so it is
 * only counted. */
bool pair_find(struct pair *pair, const char *what, const struct pair_value values[SIDES]);

/* Hashes the row of an unfinished flow or of a step. It omits `version`, in which any two versions differ, and the fields that code from
 * before runtime 10 does not save. 0: it is another kind of row. */
uint64_t pair_hash_flow(const struct pair_side *side, struct slice key, struct slice stored);

/* Reads a row of each machine as the other's module would, into `values`, which are borrowed until the next call.
 * `stored`: no data if there is no row. Returns whether they differ. */
bool pair_rows_differ(struct pair *pair, const struct slice keys[SIDES], const struct slice stored[SIDES],
                      struct pair_value values[SIDES]);

/* Counts a timer of one side. pair_find_timers makes a finding of each that only one side has, and ends the count. */
void pair_count_timer(struct pair *pair, int side, uint64_t deadline_ms, struct slice what);
void pair_find_timers(struct pair *pair);

/* --- pair_replay.c -------------------------------------------------------------------------------------------------------- */

/* Notes which rows differ from this entry on, and which no longer do. */
void pair_note_rows(struct pair *pair, raft_index index);
void pair_walk_close(struct pair_walk *walk);

/* --- pair_shadow.c -------------------------------------------------------------------------------------------------------- */

/* Decides which maps are shared, once the code has taken its place. */
void pair_share_maps(struct pair *pair, struct slice mount);

/* Finds what the entry did differently, apart from its answer, and sets the other machine right. Returns whether a
 * difference is a consequence of an earlier one. */
bool pair_judge(struct pair *pair);

/* --- pair_timers.c -------------------------------------------------------------------------------------------------------- */

/* Chooses the ids of the other machine's timers, until pair_side_watch ends that. */
void pair_take_over_timers(struct pair *pair);

/* Has the other machine's next timers take the ids that the real machine gave in this entry. Call it before each entry or
 * step of the other machine. */
void pair_offer_timer_ids(struct pair *pair);

bool pair_is_own_timer(uint64_t id);

#endif
