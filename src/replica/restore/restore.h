/* replica/restore/restore.h - directories that a new cluster begins with: from a snapshot's file, or from a stopped
 * node's data.
 *
 * Both end in a snapshot of the same rows, SNAPSHOT_ANEW_STEP entries further and of no cluster (machine_begin_anew).
 * The new cluster's formation entry follows it, one term later (replica/shared/formation.h).
 *
 * restore_file fills an empty directory: the snapshot, then the file IDENTITY_RESTORED, which says that it is whole.
 * The directory belongs to no node yet: a first start with --cluster makes it a node's.
 *
 * restore_alone turns a stopped node's directory into that of a cluster of one. It changes nothing of the old one
 * before the new snapshot and IDENTITY_NEXT are durable, and IDENTITY_RECOVERING after them, which lists the old files.
 * From then on it only goes forward: old files get the name RESTORE_ASIDE and theirs, the new ones their places,
 * IDENTITY_RECOVERING goes. A crash before: the old node, and the same command begins anew. A crash after: no start
 * until the same command has ended.
 */
#ifndef REPLICA_RESTORE_RESTORE_H
#define REPLICA_RESTORE_RESTORE_H

#include "machine/snapshot/snapshot.h"
#include "storage/identity.h"
#include "storage/names.h"
#include "storage/storage.h"

#define RESTORE_ASIDE NAMES_ASIDE

/* What the operator has decided. A state with tokens or issuers is refused as INVALID unless one of the first two is set. */
struct restore_choices {
    bool keep_tokens, drop_tokens;
    struct slice drop_named; /* MessagePack strings: tokens to drop in any case */
    bool keep_ids;           /* see machine/apply/ids.h */
    struct buffer *tokens;   /* if set, gets the tokens of the old state, as tidelock.tokens lists them */
};

struct restore_report {
    raft_index from;       /* the last entry that the state includes, as the old cluster counted */
    raft_index index;      /* and as the new one does: its first entry follows */
    raft_term term;        /* of the old cluster */
    uint64_t old_cluster;  /* its id */
    uint64_t rows, bytes;  /* of the state */
    struct hash128 digest; /* of the state: as the old head's, unless tokens were dropped or tasks are held */
    struct hash128 hash;   /* of the new file: the same for all directories that were restored from the same one */
    uint64_t replayed;     /* entries of the log behind the old snapshot */
    uint64_t aside;        /* files that were put aside */
    uint64_t cluster;      /* restore_alone, restore_found_alone: the new cluster's id */
    bool holds_tasks;      /* services have tasks or flows, which wait for an operator's release */
    bool drops;            /* restore_alone: the log is damaged, and its entries after `from` are dropped */
    bool owes;             /* restore_alone: the log was mended by shortening it, and has not got the rest back */
    raft_index drops_to;   /* the last of those; 0: the end of the log is lost */
    char address[256];     /* restore_alone: where the node is registered in the new cluster */
    char deploying[64];    /* the mount whose deploy is unfinished in the state, or "" */
    /* If the deployed format fails on only some machines, their files and `hash` differ. */
    struct format_failure format_failure;
};

/* Reads `name` of `source` wholly and writes it into `target`, which must be empty but for what a restore that did not
 * end left. options->format: a bundle that reads it in place of its own format. OK; EXISTS: the directory is not empty;
 * else as snapshot_build and snapshot_take. `why` has a sentence. The new cluster begins `step` entries after the old one:
 * SNAPSHOT_ANEW_STEP, but fewer in a simulator, whose checks count every entry. */
enum status restore_file(struct disk *source, const char *name, const struct machine_options *options,
                         const struct restore_choices *choices, struct disk *target, uint64_t step,
                         struct snapshot_progress *progress, struct restore_report *report,
                         struct buffer *why) MUST_USE;

/* Reads the mark that restore_file left: the hash of its file. OK, NOT_FOUND; CORRUPT, UNSUPPORTED, IO with a
 * sentence. */
enum status restore_read_mark(struct disk *disk, struct hash128 *hash, struct buffer *why) MUST_USE;

/* Makes the directory of a stopped node, whose lock the caller holds, that of a cluster of one at `address` (NULL:
 * where its log has it). `seed` is true randomness. With `drop`, a damaged log counts up to its first damaged entry; without, it
 * is CORRUPT. EXISTS: files of an earlier recover are still aside. Others as above. After an error the directory is as
 * it was, or the next call finishes the work. */
enum status restore_alone(struct disk *disk, const char *address, const struct machine_options *options,
                          const struct restore_choices *choices, uint64_t seed, bool drop,
                          struct snapshot_progress *progress, struct restore_report *report,
                          struct buffer *why) MUST_USE;

/* Refuses what restore_alone would refuse, and does not begin it. Fills in `from`, `drops`, `drops_to`, `owes` and `address`
 * of the report. It opens the log as a start does. */
enum status restore_foresee(struct disk *disk, const char *address, const struct machine_options *options,
                            const struct restore_choices *choices, uint64_t seed, bool drop,
                            struct snapshot_progress *progress, struct restore_report *report,
                            struct buffer *why) MUST_USE;

/* After restore_file, makes the directory that of the only member in `line`, so that report->cluster is known before its start. */
enum status restore_found_alone(struct disk *disk, node_id id, const char *line, uint64_t seed,
                                struct restore_report *report, struct buffer *why) MUST_USE;

/* Whether restore_alone was cut short after the point of no return: the next call ends it. */
bool restore_is_half(struct disk *disk);

#endif
