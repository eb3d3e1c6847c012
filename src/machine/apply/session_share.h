/* machine/apply/session_share.h - whose session ends at the limit `sessions`: one of the credential that has the most, so that a
 * client cannot end the sessions of all others by opening its own. An owner is a result of session_id_owner. */
#ifndef MACHINE_APPLY_SESSION_SHARE_H
#define MACHINE_APPLY_SESSION_SHARE_H

#include "rows/deadlines.h"

enum { SESSION_ANY_OWNER = -1 };

/* Returns the owner that has the most sessions. Only the 10,000 sessions with the latest deadlines are counted. */
int session_largest_owner(struct tree *tree);

/* Finds the owner's first session whose deadline is *due_ms or later, which must exist. Writes its id and its deadline. */
void session_first_of_owner(struct tree *tree, int owner, uint64_t *due_ms, struct buffer *id);

#endif
