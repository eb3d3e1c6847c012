/* net/client/login.h - the credentials of end users: signed JSON Web Tokens in compact form (RFC 7519, RFC 8725).
 *
 * Keys come only from the trusted issuers (wire/issuer.h), never from a credential's jwk, jku or x5c. A credential costs at most one
 * signature check. Guests have credentials of the same form, which the cluster signs.
 */
#ifndef NET_CLIENT_LOGIN_H
#define NET_CLIENT_LOGIN_H

#include "wire/issuer.h"

enum {
    LOGIN_BYTES_MAX = 16 * 1024,
    LOGIN_EARLY_MS = 60 * 1000 /* the issuer's clock may be so far ahead: applies to nbf, not to exp */
};

/* What a credential is checked against. */
struct login_trust {
    struct slice issuers; /* one after another */
    uint64_t now_ms;
    bool dev; /* accepts the credentials that `tidelock dev` has signed */
};

/* A verified credential. Zeroed: none. */
struct login {
    struct buffer user; /* wire/user.h */
    struct buffer
        claims; /* the chosen ones, as a canonical map; empty: none. Only a list of roles may make it too large. */
    double ends_ms;
    uint64_t key_mark; /* a hash of the key, and of the issuer's settings */
};

enum login_verdict {
    LOGIN_VALID,
    LOGIN_UNKNOWN, /* it is no credential, or its issuer or key is not trusted: a node that is behind may learn more */
    LOGIN_INVALID
};

/* Fills `login`, which is zeroed, if the credential is valid. Otherwise *why gets a static sentence, unless this is no credential. */
enum login_verdict login_verify(struct slice credential, struct login_trust trust, struct login *login,
                                const char **why);

/* True if a verified credential has not expired, and its key is still trusted with the same settings. */
bool login_holds(const struct login *login, struct login_trust trust);

/* True if the key of `tidelock dev` is among these issuers. */
bool login_has_dev_key(struct slice issuers);

void login_close(struct login *login);

/* Appends a credential with this JSON payload, signed by an HS256 key whose id needs no escapes. Returns false if OpenSSL fails. */
bool login_sign(const struct issuer_key *key, struct slice payload, struct buffer *out);

#endif
