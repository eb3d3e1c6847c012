/* replica/log/committed.h - the last entry that a node knows to be committed, kept for its next start.
 *
 * A committed entry stays committed. A node that comes back alone can apply entries up to the noted one and answer
 * stale reads, though no other node says how far the log is committed. It also keeps them when a leader never had them
 * (replica/links/hello.c). The note is a file of its own in the data directory. The node writes it when it ends, and
 * between writes (maintain.c). It alone shows that a log has lost its last frames (repair/open.c).
 */
#ifndef REPLICA_LOG_COMMITTED_H
#define REPLICA_LOG_COMMITTED_H

#include "raft/types.h"
#include "storage/disk/disk.h"

struct replica;

struct committed_entry {
    raft_index index;
    raft_term term; /* 0: none */
};

/* The last that is committed, and on this node's disk. */
struct committed_entry committed_now(const struct replica *replica);

/* Does nothing without such an entry. One thread at a time. */
void committed_save(struct disk *disk, struct committed_entry last);

/* Reads the note. *last is all zeros if the file is missing or damaged. Returns OK, or the error of a disk that fails to
 * read it. */
enum status committed_load(struct disk *disk, struct committed_entry *last) MUST_USE;

/* True if the file is there, and fails its checksum. */
bool committed_is_damaged(struct disk *disk);

#endif
