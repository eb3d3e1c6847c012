/* replica/log/startup.h - what a node begins with: the newest published snapshot, as a machine, and a log that fits it.
 *
 * A crash may have come between the installation of a snapshot and the log's new beginning: then startup sets the log
 * to begin after the snapshot. It removes unfinished files, but keeps a partly received snapshot, so that its transfer
 * resumes. Blocks for as long as reading the snapshot takes; `progress` says how far it is.
 *
 * If the newest snapshot is damaged, the node begins with an older one that the log goes on from, or with the log alone
 * if that is whole, or makes a snapshot from its past (replica/log/remake.h). Otherwise its state is lost. Its log and vote
 * still hold all that it has promised, so it takes part in Raft, parked, until it has a leader's state
 * (replica/state/rebuild.c). Then startup removes no finished snapshot.
 *
 * A log that begins after the newest snapshot is refused here, unless the past leads to it. Its first files may be what is
 * missing, with entries that are not committed, so it counts as damaged (replica/repair/open.h).
 */
#ifndef REPLICA_LOG_STARTUP_H
#define REPLICA_LOG_STARTUP_H

#include "replica/jobs.h"
#include "replica/log/committed.h"

/* The end of a sentence that refuses a directory for its snapshot. */
#define REPLICA_SNAPSHOT_ADVICE                                                                                    \
    ": keep this directory, which may hold the only copy; put an intact copy of the file back, or replace "        \
    "the node if the others still serve, or restore a backup (tidelock help repair)"

enum { RECOVERED_FILES_MAX = 64, RECOVERED_DAMAGE_BYTES = 400 };

/* What a node knows of the dialect of its log (replica/old/dialects.c). */
enum dialect_evidence {
    DIALECT_FOLLOWS,  /* The node uses the dialect of its leader, or its own if it leads. */
    DIALECT_RECORDED, /* A seal or the operator has named it. */
    DIALECT_UNNEEDED, /* It is unknown, but the entries that the log had at the start give the same state in both. */
    DIALECT_AMBIGUOUS /* It is unknown, and the state depends on it. */
};

/* The reason for refusing a log whose dialect is ambiguous. */
#define REPLICA_AMBIGUOUS_LOG                                                                                      \
    "its log is from tidelock 0.3.0 or older, and can give another state on Debian 12 than on 13: copy its "       \
    "directory, and then name the system on which the old version ran, with --written-on debian12 or debian13; a " \
    "wrong answer can lose writes (tidelock help old-versions)"

struct replica_recovered {
    struct machine *machine;          /* as the snapshot has it, or a new one; the caller's */
    struct message_snapshot file;     /* index 0: there is no snapshot */
    uint64_t stamp_ms;                /* cluster time at the snapshot */
    struct mend *mend;                /* not NULL: the log is damaged (replica/repair/open.h) */
    char log_damage[300];             /* then: file, offset, and what is wrong there */
    bool misses_file;                 /* then: the log begins after the newest snapshot */
    raft_index spoiled;               /* then: the index of the newest snapshot if that is damaged, too; else 0 */
    struct committed_entry committed; /* as an earlier life has noted it; repair_open_state reads that */
    enum dialect_evidence evidence;   /* set by log_try_old_entries */
    uint64_t cluster_id;
    raft_index configuration_index;
    /* The payload of the entry that made the configuration there; empty: it was restored, and is
     * the state before its cluster's formation */
    struct buffer configuration;
    char damage[RECOVERED_DAMAGE_BYTES]; /* what is wrong with the newest snapshot; empty: nothing */
    bool lacks_file; /* no file of file.index can be used: the state is lost, or not confirmed yet */
    bool lost;       /* the machine has no state, and is parked at file.index */
    /* With `lost`: the snapshot's head is gone, too. So the configuration and the cluster are not known, and file.index
     * is the entry before the log's first. */
    bool headless;
    raft_index unused[RECOVERED_FILES_MAX]; /* with `lacks_file`: the other snapshots, newest first; 0: no more */
};

/* The result of snapshot_build for a published file. A zeroed struct holds nothing. */
struct snapshot_built {
    raft_index index; /* in the file's name */
    struct machine *machine;
    struct snapshot_head head;
    struct buffer configuration;
};

/* Frees what it holds, and zeroes it. */
void snapshot_built_close(struct snapshot_built *built);

/* Whether the vote is as new as the log, and terms never fall there: else a node would promise what it promised others.
 * CORRUPT with a sentence in `why`. */
enum status replica_check_terms(const struct storage *storage, struct buffer *why) MUST_USE;

/* OK; or CORRUPT, UNSUPPORTED, INVALID, NO_SPACE, IO with a sentence in `why` that names the file and says what to do;
 * then there is nothing to free. If `built` is of a file that it wants, it takes the machine from there instead of reading
 * the file. The caller closes `built` in any case. */
enum status replica_recover(struct disk *disk, struct storage *storage, const struct machine_options *options,
                            struct snapshot_progress *progress, struct snapshot_built *built,
                            struct replica_recovered *recovered, struct buffer *why) MUST_USE;

/* True if the disk has spoiled the snapshot of this index; then `damage` says where. A file whose checksums agree is not
 * damaged, whatever kept it from being loaded: other nodes would send the same. */
bool replica_snapshot_is_damaged(struct disk *disk, raft_index index, char damage[RECOVERED_DAMAGE_BYTES]);

/* Frees all but the machine. */
void replica_recovered_close(struct replica_recovered *recovered);
/* As snapshot_read_seal, with a sentence in `why` that names the file. */
enum status snapshot_find_seal(struct disk *disk, const char *name, struct snapshot_seal *seal,
                               struct buffer *why) MUST_USE;
/* Reads only the head of a file, and appends its configuration to `configuration` unless that is NULL. */
enum status snapshot_read_head(struct disk *disk, const char *name, struct snapshot_head *head,
                               struct buffer *configuration, struct buffer *why) MUST_USE;
/* The hash of a file's head, by which a receiver knows it again after a restart. OK, NOT_FOUND, CORRUPT, UNSUPPORTED,
 * IO. */
enum status snapshot_hash_head(struct disk *disk, const char *name, uint64_t *hash, struct buffer *why) MUST_USE;

#endif
