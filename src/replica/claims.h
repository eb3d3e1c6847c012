/* replica/claims.h - fits the claims of a user with many roles into a log entry. */
#ifndef REPLICA_CLAIMS_H
#define REPLICA_CLAIMS_H

#include "base/slice.h"

struct replica;

/* Appends the claims with only those elements of the list `role` that the rule of a deployed function names. */
void replica_shorten_claims(const struct replica *replica, struct slice claims, struct buffer *out);

#endif
