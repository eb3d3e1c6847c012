/* machine/apply/tokens.h - the tokens that clients show: replicated rows, with what each may do.
 *
 * Nobody stores a token itself, only its SHA-256. It is a long random text, so that nobody can guess it from that. The
 * row "anonymous" says what clients without a token may do.
 */
#ifndef MACHINE_APPLY_TOKENS_H
#define MACHINE_APPLY_TOKENS_H

#include "machine/apply/access.h"
#include "script/host/vm.h"

struct machine;

enum { TOKENS_MAX = 1000, TOKEN_MOUNTS_MAX = 64 };

/* Earlier releases recorded with this entry TOKEN that the cluster had a key. It must replay, but nothing reads its row {"keyed"}. */
#define TOKENS_KEYED "\xA5keyed"

/* The roles of a revoked "anonymous". Its row stays, because a cluster without a key is open to all without it. */
#define TOKENS_NO_ROLES "\x81\xA1*\xA4none"

/* Makes the payload of an entry TOKEN of a request's arguments: [name, hash in hexadecimal digits, {mount = role}, ends_ms],
 * or [name]. Returns why it cannot, or NULL. */
const char *tokens_encode(struct slice args, struct buffer *payload);

/* If these arguments revoke "anonymous", returns static ones that leave it a row with the role none. Otherwise returns `args`. */
struct slice tokens_keep_anonymous(struct slice args);

/* Whether the arguments of tidelock.tokens, or their entry, give the role browse before runtime 10, when some nodes may not know it. */
bool tokens_need_later_runtime(struct slice args, uint64_t runtime);

/* Applies an entry TOKEN: the answer is true. */
enum vm_outcome tokens_change(struct machine *machine, struct slice payload, struct buffer *result);

/* Revokes a token outside the log, in the state that a new cluster begins with. False: there is none. */
bool tokens_drop(struct machine *machine, struct slice name);

/* Appends a list of maps {ends_ms, name, roles}, without hashes. */
void tokens_list(const struct machine *machine, struct buffer *result);

/* Whether a value is a map of mounts, or "*" for all, with their roles. */
bool token_roles_are_sound(struct slice roles);

#endif
