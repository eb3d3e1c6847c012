/* machine/machine_private.h - struct machine, which all files of machine/ share. Private to machine/. */
#ifndef MACHINE_MACHINE_PRIVATE_H
#define MACHINE_MACHINE_PRIVATE_H

#include "machine/apply/digest_history.h"
#include "machine/apply/lookahead.h"
#include "machine/apply/secret.h"
#include "machine/old/self_calls.h"
#include "machine/machine.h"
#include "rows/read_notes.h"
#include "script/extension/format.h"
#include "script/host/vm.h"
#include "state/tree.h"

/* The snapshot format in force, as its row says; name[0] 0: no module, so rows. */
struct machine_format {
    char name[FORMAT_NAME_BYTES];
    double version;
    struct hash128 hash;
};

/* The migration in progress (machine/code/migrate.c), as its row says; mount[0] 0: no migration. */
struct machine_migration {
    char mount[64];
    uint64_t from_version;
    uint64_t budget;     /* of each step */
    uint64_t steps;      /* that ran */
    uint64_t journal;    /* lines of it */
    struct hash128 hash; /* of the bundle that is in force meanwhile; of no row */
};

/* The version that waits until its indexes hold all rows (machine/code/waiting.h), as its rows say; mount[0] 0: none. */
struct machine_waiting {
    char mount[64];
    uint64_t version;
    uint64_t from_version;
    uint64_t steps;
    struct hash128 hash;    /* of its bundle */
    struct buffer position; /* the rows up to this key are in its indexes */
};

/* Remains of deploys that are still to be removed (machine/apply/sweep.c), as the machine's rows say. */
struct machine_sweep {
    uint64_t lines; /* of the journal */
    uint64_t maps;  /* that no module has any more */
    bool fills;     /* rows lack defaults (machine/apply/defaults.h) */
    bool waits;     /* an entry MIGRATE without a mount has something to do */
};

struct machine_skip {
    raft_index index;
    uint64_t part; /* 0: all of it */
};

struct membership;

struct machine {
    struct tree *tree;
    struct vm *vm;
    struct vm_limits limits;
    uint64_t runtime_newest; /* it knows */
    enum dialect dialect;    /* see machine_status */
    struct self_calls self_calls;
    raft_index applied;
    raft_term term;
    uint64_t chain; /* of the entry applied last */
    uint64_t now_ms;
    uint64_t cluster_id;
    struct cluster_secret secret; /* as its row says */
    bool may_await_ids;           /* if false, a status need not look for the row of machine/apply/ids.h */
    raft_index configuration_index;
    struct buffer configuration; /* payload of the entry at that index */
    uint64_t results_hash;       /* of all answers so far */
    uint64_t catalog_version;
    uint64_t access_version;
    uint64_t info_version;
    struct machine_format format;
    struct buffer refused; /* pairs: mount, why */
    uint32_t refused_count;
    /* The last deploy whose code was refused. It is only for status, so no snapshot has it. */
    struct {
        struct buffer mount;
        struct buffer packed; /* {at, code, entry, message, mount}; empty: there is none */
    } deploy_error;
    struct machine_migration migration;
    struct machine_waiting waiting;
    struct machine_sweep sweep;
    uint64_t rewritten;            /* see machine_status */
    struct membership *membership; /* machine/membership/membership_private.h */
    struct machine_frozen *frozen; /* views in use, youngest first */
    struct machine_skip *skips;    /* entries that a SKIP of the log names, not applied yet */
    size_t skips_count;
    const struct entry *entry;        /* in progress */
    uint64_t parts;                   /* of it, that ran */
    const struct vm_request *dry_run; /* what that entry only tries; NULL: it is a real one */
    struct slice running;             /* the name of its command or part in progress, or empty */
    struct machine_crash crash;       /* machine_options */
    uint64_t parked_part;
    raft_index parked_at;
    raft_index broken_seal; /* see machine_status */
    bool ignores_seals;
    raft_index too_old_at; /* the last entry that needed a newer version; 0: none */
    enum parked_for parked_for;
    char parked_why[256];
    char timer_failure[256];                                                 /* the first in this process */
    void (*part_runs)(void *context, struct slice mount, struct slice name); /* machine_options */
    void *part_context;
    /* Called with part_context while the undo list still has an entry's changes (tools/replay/pair.h); NULL on a node */
    void (*entry_ends)(void *context);
    /* Whether this entry has armed a timer, where the ids are not the counter's (tools/replay/pair_timers.c); NULL on a node */
    bool (*timer_is_new)(const void *context, uint64_t id);
    const void *timer_context;
    struct buffer result;
    struct slice user;    /* for whom queries run; empty: nobody */
    struct slice claims;  /* of that user */
    struct slice visible; /* machine_show_only */
    bool debugged;        /* a debugger hears of its lines, so no command runs twice for them */
    /* Checks the invariants of the services after each entry; NULL on a node */
    bool (*check_invariants)(struct vm *vm, struct buffer *why);
    bool query_timed;
    raft_index broken_at; /* 0: the invariants have held */
    struct buffer broken; /* zero-terminated */
    struct digests *digests;
    struct lookahead lookahead;
    struct live *live;                       /* machine/apply/live.h; NULL: no live query has run here yet */
    struct changes *changes;                 /* tools/replay/changes.h; NULL: none are watched, as on a node */
    const struct change_hooks *change_hooks; /* valid while `changes` is set */
    struct read_notes notes;                 /* what the live query read that ran last */
};

/* --- machine.c -------------------------------------------------------------------------------------------------------- */

/* Applies one entry with `units` of its budget. False: it needs more, and nothing of it is left. */
bool machine_apply_one_briefly(struct machine *machine, const struct entry *entry, uint64_t units, bool want,
                               struct machine_results *results);

/* Does what an entry says, and leaves its changes in the tree's undo list. The answer is in `result`. If Lua's memory runs
 * out, it collects garbage, empties `noted` (what part_runs has written; may be NULL), and tries once more. VM_PARK: the
 * entry's changes are taken back. */
enum vm_outcome machine_attempt(struct machine *machine, const struct entry *entry, struct buffer *noted);

/* --- query.c ---------------------------------------------------------------------------------------------------------- */

/* Works like machine_ask under the machine's own limits, and tries once more as machine_attempt does. */
enum vm_outcome machine_ask_fully(struct machine *machine, struct slice name, struct slice args, uint64_t now_ms);

/* Runs a query on the state as it is, under these limits: the answer is in `result`, and query_timed is set. */
enum vm_outcome machine_ask(struct machine *machine, const struct vm_limits *limits, struct slice name,
                            struct slice args, uint64_t now_ms);

/* The error for a name that is no query. */
void machine_say_no_query(enum vm_kind kind, struct slice name, struct buffer *answer);

/* Adds an answer of this node alone. An error that would park an entry ends only the query, for nothing was changed. */
void machine_answer_alone(struct machine_results *results, raft_index index, enum vm_outcome outcome,
                          struct buffer *answer, struct vm *vm);

/* --- snapshot/empty_machine.c ----------------------------------------------------------------------------------------- */

/* Makes a machine whose tree has no rows at all. */
struct machine *machine_new_empty(const struct machine_options *options);

/* Makes the host follow limits.runtime, before any module is mounted. `recorded`: the dialect that a snapshot names, or NONE. */
void machine_begin_rules(struct machine *machine, const struct machine_options *options, enum dialect recorded);

#endif
