/* wire/issuer.h - a trusted issuer of end users' credentials. The request tidelock.users, its entry and its row have one form:
 *
 *     [name, audience, {name in ctx.claims = name in the credential}, [[kid, algorithm, first, second], ...]]
 *
 * From runtime 4 on, three more elements may follow:
 *
 *     the claim that holds the audience, {required claim = values}, {refused claim = values}
 *
 * Then `audience` is also a list of values: alternatives, with one space between them.
 *
 * Under RULE_ISSUER_ROLES, an eighth element may name the roles that ctx.claims.role keeps, with commas between them.
 * Only an empty one removes the roles of an issuer, so that a client which does not know them cannot.
 *
 * A key has one algorithm, so a credential cannot choose another (RFC 8725, 3.1). `first` and `second` are the members n and e of an
 * RS256 key, and x and y of an ES256 key, as bytes (RFC 7518, 6). HS256 is only for the issuers that tidelock itself signs for:
 * `first` is the secret, and `second` is empty.
 */
#ifndef WIRE_ISSUER_H
#define WIRE_ISSUER_H

#include "wire/pack.h"

#define ISSUER_GUEST "guest"
#define ISSUER_DEV   "dev"

enum {
    ISSUERS_MAX = 16,
    ISSUER_KEYS_MAX = 16,
    ISSUER_CLAIMS_MAX = 16,
    ISSUER_TEXT_MAX = 255,
    ISSUER_VALUES_MAX = 1024,
    ISSUER_ROLES_MAX = 4096 /* bytes */
};

/* All slices are borrowed from the packed issuer. */
struct issuer {
    struct slice name;
    struct slice audience;
    struct slice claims; /* the packed map */
    struct slice head;   /* all bytes before the keys */
    struct slice tail;   /* all bytes after them; empty: it has the form of runtime 3 */
    struct slice audience_claim;
    struct slice required, refused; /* packed maps, or empty */
    struct slice roles;             /* empty: users keep all of theirs; no data: the element is absent */
    struct pack_reader keys;
    uint32_t key_count;
};

struct issuer_key {
    struct slice id, algorithm, first, second;
    struct slice packed;
};

/* Reads the next issuer. Returns false at the end, or if it has another form. */
bool issuer_read(struct pack_reader *reader, struct issuer *issuer);

/* Takes the next key from `issuer->keys`. Returns false after the last one. */
bool issuer_next_key(struct issuer *issuer, struct issuer_key *key);

/* Finds an issuer in a sequence of them. */
bool issuer_find(struct slice issuers, struct slice name, struct issuer *issuer);

/* Returns why these bytes are no issuer that this runtime may trust, as a static sentence; NULL: they are one. */
const char *issuer_check(struct slice packed, uint64_t runtime);

#endif
