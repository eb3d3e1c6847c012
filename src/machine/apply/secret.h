/* machine/apply/secret.h - the secret from which the random numbers of services and policies follow (script/language/random_stream.h).
 *
 *     HOST_MEMBERSHIP {"secret"} -> the id of the cluster that drew it, and its bytes
 *
 * The entry RUNTIME that brings RULE_SECRET_RANDOM also brings the secret. A restore keeps the row, so that it writes the same
 * bytes on every node. The new cluster has another id, and therefore needs another secret (replica/state/runtimes.c).
 *
 * The machines of tools have no leader, and may have no row. Their secret is zero, so their numbers follow from the id alone.
 * Private to machine/.
 */
#ifndef MACHINE_APPLY_SECRET_H
#define MACHINE_APPLY_SECRET_H

#include "base/sha256.h"
#include "base/slice.h"

struct machine;

struct cluster_secret {
    uint64_t cluster_id;
    uint8_t bytes[SHA256_BYTES];
};

/* Makes this the secret of the present cluster. Ignores a text of another size. */
void secret_put(struct machine *machine, struct slice bytes);

/* Reads machine->secret from its row: after a rollback, and in a machine that was built. */
void secret_load(struct machine *machine);

/* Whether the runtime needs a secret that this cluster has not drawn yet. */
bool secret_is_missing(const struct machine *machine);

/* Whether this is the key of the row, whose value no message and no export may hold. */
bool secret_is_row(struct slice key);

#endif
