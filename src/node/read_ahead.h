/* node/read_ahead.h - builds a machine from the newest snapshot on a thread, while a start checks the log.
 *
 * The log's check mostly waits for the disk, and the snapshot needs the CPU. This thread decides nothing and writes
 * nothing: if it fails, or has read a file that the start does not want, the start reads its snapshot by itself.
 */
#ifndef NODE_READ_AHEAD_H
#define NODE_READ_AHEAD_H

#include <pthread.h>

#include "replica/log/startup.h"

/* The caller sets the first three, and zeroes the rest. They are the thread's until read_ahead_end. */
struct read_ahead {
    struct disk *disk;
    const struct machine_options *options;
    struct snapshot_progress *progress;
    bool runs;        /* the thread was started, and is not joined yet */
    raft_index index; /* of the snapshot that it reads */
    struct snapshot_built built;
    pthread_t thread;
};

/* Starts the thread, if there is a snapshot. It inherits the caller's signal mask. */
void read_ahead_begin(struct read_ahead *ahead);

/* Waits for the thread, and moves its result to `built`. If `built` is NULL, cancels the thread and frees the result. */
void read_ahead_end(struct read_ahead *ahead, struct snapshot_built *built);

#endif
