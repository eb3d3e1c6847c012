/* storage/identity.h - the identity of a data directory.
 *
 * The node's id and a random incarnation are made once, with the directory. Formation pins the set of members, and the
 * cluster id is the hash of this set. All is stored twice in the file "identity".
 */
#ifndef STORAGE_IDENTITY_H
#define STORAGE_IDENTITY_H

#include "raft/types.h"
#include "storage/disk/disk.h"
#include "wire/lives.h"

struct identity_member {
    node_id id;
    uint64_t incarnation; /* 0: unknown so far */
    char address[256];    /* host:port, zero-terminated */
};

/* A place that the log may have reached before it lost entries. Places are ordered by term, then by index. */
struct identity_owed {
    raft_term term; /* 0: nothing is owed */
    raft_index index;
};

bool identity_owed_before(struct identity_owed left, struct identity_owed right);

struct identity {
    node_id id;
    uint64_t incarnation;
    uint64_t cluster_id; /* 0 until pinned */
    uint8_t formation;   /* 0 new, 1 pinned, 2 formed (wire/message.h names them) */
    uint64_t line_hash;  /* of the --cluster line at the first start */
    uint64_t code_hash;  /* of the bundles at the first start */
    uint64_t restored;   /* not 0: hash of the snapshot with which the cluster began (replica/restore/restore.h) */
    /* For this many ms, the node may have promised not to help another node become leader (replica/reads/lease.c).
     * 0: never. */
    uint64_t lease_ms;
    struct lives lives; /* the last starts of this directory */
    bool begun;         /* for a node that joined: its log exists; if it is missing later, it was lost */
    /* The node joined an existing cluster: `members` holds only this node. cluster_id 0: the cluster has not accepted
     * it yet. */
    bool joined;
    struct identity_owed owed; /* until the log is that far again (replica/repair/repair.h) */
    uint64_t mended;           /* how often the log was mended */
    bool packs;                /* the log may have packed segments (replica/log/pack_log.h) */
    uint64_t lua_bytes; /* the most memory with which the node may have applied its log (replica/log/skip.c) */
    bool is_alone;      /* it has founded its cluster alone, not from a backup, and has never had another member */
    uint64_t
        displaced_by;     /* a cluster whose member it has probably been (replica/links/other_cluster.c); 0: none */
    size_t members_count; /* members of the --cluster line; with all incarnations once the set is pinned */
    struct identity_member members[RAFT_MEMBERS_MAX];
};

/* Files that mark an unfinished restore or recover of the directory (replica/restore/restore.h). They stay until a node
 * has taken over the result. */
#define IDENTITY_RESTORED   "restored"
#define IDENTITY_RECOVERING "recovering"
#define IDENTITY_NEXT       "identity.next"

/* An empty file by which scripts and `dev` mark a directory that they have made for a new cluster. Its node needs no
 * tidelock.init. Unlike an option, the file is missing if the volume is. */
#define IDENTITY_FOUNDER "founder"

/* Reads the identity. Returns OK; NOT_FOUND: the directory is empty, or was restored; or CORRUPT, UNSUPPORTED or IO,
 * with a sentence in `why`. */
enum status identity_load(struct disk *disk, struct identity *identity, struct buffer *why) MUST_USE;

/* Checks whether a node may make its first start here. Returns EXISTS, with a sentence in `why`, if the directory holds
 * foreign files and no node has started there before. Files of a node, of a crash, a restore or an earlier version are
 * not foreign, nor are files named log, pid, *.log or *.pid. Otherwise returns OK or IO. */
enum status identity_check_place(struct disk *disk, struct buffer *why) MUST_USE;

/* Writes the identity. It is durable on return. */
enum status identity_save(struct disk *disk, const struct identity *identity) MUST_USE;

/* True if the directory is known to lack the file. */
bool identity_is_gone(struct disk *disk);

/* Writes the identity of a running node again if its file is gone, and logs that. It writes nothing if the whole directory was
 * removed or emptied. False: the write has failed, and the disk has the error. */
bool identity_put_back(struct disk *disk, const struct identity *identity) MUST_USE;

/* Writes the identity again if its file is damaged, and logs that. A start does this as well. */
void identity_repair(struct disk *disk, const struct identity *identity);

/* Records a start of this directory, with a random number, and the memory that the node gives to Lua. It is durable on
 * return; call this before the node sends anything. After an error, the starts in `identity` are unchanged. */
enum status identity_begin_life(struct disk *disk, struct identity *identity, uint64_t wall_ms, uint64_t random,
                                uint64_t lua_bytes) MUST_USE;

/* Writes the identity as IDENTITY_NEXT. A rename makes it the identity later. */
enum status identity_save_next(struct disk *disk, const struct identity *identity) MUST_USE;

#endif
