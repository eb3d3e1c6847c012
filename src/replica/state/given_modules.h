/* replica/state/given_modules.h - modules named at a start though the log has the code. Private to replica/. */
#ifndef REPLICA_STATE_GIVEN_MODULES_H
#define REPLICA_STATE_GIVEN_MODULES_H

#include "replica/replica.h"

/* Once a turn: warns of files that differ from the code in force, when this node knows that. */
void given_turn(struct replica *replica);

/* A leader whose service has no code yet proposes what it was formed with. */
void initial_code_propose(struct replica *replica);
void initial_code_init(struct replica *replica, const struct replica_options *options);
void initial_code_free(struct replica *replica);

#endif
