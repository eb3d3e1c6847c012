/* tools/lab/lab.h - what the page of the lab needs beside tools/sim/cores/stepper.h.
 *
 * lab.mk compiles this folder, the stepper and raft/ to WebAssembly. src/web/lab_core.js calls the stepper's
 * functions as they are. JavaScript does not know where the fields of a struct lie. So it fills a draft by names, and
 * reads the cluster as JSON. There is one draft, for one thread. An unknown name is a CHECK.
 */
#ifndef TOOLS_LAB_LAB_H
#define TOOLS_LAB_LAB_H

#include "tools/sim/cores/stepper.h"

/* Empties the draft. `kind`: it becomes a message of this kind, like "RequestVote"; NULL: it becomes no message. */
void lab_begin(const char *kind);

/* Sets a field of the draft: of a message as scenarios name it, else of the stepper's or the cores' options. "voters",
 * "learners", "priorities" and "entries" (their terms) are lists: each call adds one value. */
void lab_put(const char *name, uint64_t value);

/* These call stepper_new, stepper_set_disk, stepper_change and stepper_receive with the draft. */
struct stepper *lab_new(void);
void lab_set_disk(struct stepper *stepper, node_id id, raft_term term, node_id voted_for, raft_index base);
void lab_change(struct stepper *stepper, node_id id, uint64_t expected_id, bool force);
void lab_receive(struct stepper *stepper);

/* Returns how many messages are on each way, at [from * (CORE_NODES_MAX + 1) + to]; valid until the next call. */
const uint32_t *lab_counts(const struct stepper *stepper);

/* Returns the nodes, the committed entries, and the oldest `most` messages of each way, as zero-terminated JSON; valid
 * until the next call. */
const char *lab_view(const struct stepper *stepper, uint32_t most);

#ifdef LAB
/* From now on leaders commit entries of earlier terms by counting their copies, which §5.4.2 forbids; or they do not. */
void lab_break_the_rule(bool broken);
#endif

#endif
