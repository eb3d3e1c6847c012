/* replica/log/own_files.h - checks that the files of a directory belong together, before a start changes any.
 *
 * A start resets a log that ends before the newest snapshot, and removes older snapshots. So one file of another cluster
 * would cost the node's own data. This check only reads: the head of each snapshot, and the log's first entry. It passes
 * over damaged files, which the start deals with. A vote and a compacted log name no cluster, and it cannot judge those.
 */
#ifndef REPLICA_LOG_OWN_FILES_H
#define REPLICA_LOG_OWN_FILES_H

#include "storage/identity.h"
#include "storage/storage.h"

/* Returns OK; or, with a sentence in `why`, MISMATCH if a file is of another cluster than the identity, or IO. */
enum status own_files_check(struct disk *disk, const struct identity *identity, struct buffer *why) MUST_USE;

#endif
