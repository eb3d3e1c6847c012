/* machine/apply/issuers.h - the rows of trusted issuers: {"issuer", name} of HOST_MEMBERSHIP, with the value of wire/issuer.h.
 *
 * They change by entries TOKEN, so a node knows how current they are in the same way as for tokens.
 */
#ifndef MACHINE_APPLY_ISSUERS_H
#define MACHINE_APPLY_ISSUERS_H

#include "script/host/vm.h"

struct machine;

/* Makes the payload ["issuer", args] of an entry TOKEN. `args` is an issuer, or [name] to distrust it. Returns why it cannot, or NULL. */
const char *issuers_encode(struct slice args, struct buffer *payload);

/* True if the payload of an entry TOKEN is about an issuer. */
bool issuers_is_change(struct slice payload);

/* Applies such an entry: the answer is true. */
enum vm_outcome issuers_change(struct machine *machine, struct slice payload, struct buffer *result);

/* Distrusts an issuer outside the log, in the state that a new cluster begins with. */
void issuers_drop(struct machine *machine, struct slice name);

/* Appends all issuers, one after another. */
void issuers_pack(const struct machine *machine, struct buffer *out);

/* Appends a list of maps {audience, claims, issuer, keys = [{alg, kid}]}, without key material. An issuer of the long form
 * also has audience_claim, refuse and require, and roles if it names them. */
void issuers_list(const struct machine *machine, struct buffer *result);

#endif
