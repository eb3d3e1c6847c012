/* tools/sim/cluster/absurd_message.h - what a member with a bug says: an honest message in which one thing is absurd, and its
 * form is good. */
#ifndef TOOLS_SIM_CLUSTER_ABSURD_MESSAGE_H
#define TOOLS_SIM_CLUSTER_ABSURD_MESSAGE_H

#include "base/prng.h"
#include "wire/message.h"

/* A number that no honest node says: above RAFT_NUMBER_MAX, often one of those at which arithmetic wraps. */
uint64_t absurd_number(struct prng *prng);

/* Puts something absurd into one field of `message`; `room` holds it where it is no number. False: this message has no
 * such field, and stays as it is. */
bool absurd_make(struct prng *prng, struct message *message, struct buffer *room);

/* Like absurd_make, for a whole frame with its records: appends the changed frame to `out`. False: nothing was
 * appended. */
bool absurd_frame(struct prng *prng, struct slice frame, struct buffer *out);

#endif
