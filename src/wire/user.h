/* wire/user.h - end users: their names, the rules that admit them, and the errors that they may see.
 *
 * An end user is ISSUER|SUBJECT: "https://login.example|u17", "guest|<32 hex digits>" or "dev|ann". Neither the name of a token nor
 * an issuer contains "|", and "guest" cannot be trusted as an issuer. So the name alone tells what kind of caller it is, and no two
 * callers share one.
 */
#ifndef WIRE_USER_H
#define WIRE_USER_H

#include <string.h>

#include "base/slice.h"

#define USER_GUEST_PREFIX   "guest|"
#define USER_WEBHOOK        USER_GUEST_PREFIX "webhook" /* calls a webhook without a credential */
#define USER_HIDDEN_MESSAGE "the service could not complete this call; only its operators can see why"

enum {
    USER_NAME_MAX = 400,
    USER_CLAIMS_MAX = 1024, /* bytes of the packed map */
    USER_CLAIMS_DEPTH_MAX = 8,
    USER_ROLE_MAX = 64
};

/* True for guests and for users who have logged in; false for a token's name, and for the empty name. */
static inline bool user_is_end_user(struct slice name)
{
    return name.size > 0 && memchr(name.data, '|', name.size) != NULL;
}

static inline bool user_is_guest(struct slice name)
{
    return name.size >= sizeof USER_GUEST_PREFIX - 1 &&
           memcmp(name.data, USER_GUEST_PREFIX, sizeof USER_GUEST_PREFIX - 1) == 0;
}

/* Who may call a command or query. Tokens and the key need only their role, unless it is ALLOW_NOBODY. */
enum user_allow {
    ALLOW_TOKENS, /* no `allow`: no end user */
    ALLOW_GUESTS, /* every end user */
    ALLOW_USERS,  /* those who have logged in */
    ALLOW_ROLE,   /* those whose claim `role` is the rule's role, or a list that has it */
    ALLOW_NOBODY  /* `internal = true`: only ctx.call */
};

struct user_rule {
    enum user_allow allow;
    char role[USER_ROLE_MAX + 1];
};

/* Decides for any client: `user` may also be a token's name, or empty. The node that is asked and the machine both ask this. */
bool user_rule_admits(const struct user_rule *rule, struct slice user, struct slice claims);

/* Returns the static message of a DENIED. It tells an end user neither whether a function exists nor which role it needs. */
const char *user_denial(struct slice user);

/* Records the origin of the error that `out` holds from `start` on, for user_redact_error. It adds the field `public` only if
 * the error would otherwise be misjudged, so that most errors stay as the tests of services know them. Part of runtime 4. */
void user_mark_error(struct buffer *out, size_t start, bool is_public);

/* If an end user gets another form of an error, appends that and returns true. The code always stays. The field `public` decides
 * about the rest. Without it the wording does, because runtime 3 did not record the origin. */
bool user_redact_error(struct slice error, struct buffer *out);

#endif
