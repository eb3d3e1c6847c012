/* replica/claims.h - fits the claims of a user with many roles into a log entry, as runtimes 1 to 9 do (replica/old/claims.c). */
#ifndef REPLICA_CLAIMS_H
#define REPLICA_CLAIMS_H

#include "base/slice.h"

struct replica;

/* Appends the claims with only those elements of the list `role` that the rule of a deployed function names. Once any service was
 * deployed under RULE_ISSUER_ROLES, it appends nothing, and returns false. The switch itself is too early: --roles cannot be set before it. */
bool replica_shorten_claims(const struct replica *replica, struct slice claims, struct buffer *out);

#endif
