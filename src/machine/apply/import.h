/* machine/apply/import.h - entries IMPORT: a batch of rows for a map, or of calls of one command, applied all or none.
 *
 * The payload is the arguments of tidelock.import (lua/help/protocol.md), and perhaps a ticket without a session. Each target has one
 * host row with its position, a text that only the client interprets. A batch applies only at the position that it names, and
 * replaces it, so a batch that is sent twice applies once.
 *
 * From runtime 4 on, a batch of rows also moves the mount's ctx.id past the whole numbers of up to 12 digits in its keys, and a
 * batch of "new" rows is refused if it would replace one. With RULE_HARM_NAMED, the modes "keep" and "replace" refuse to change a
 * row, and to remove its expiry.
 */
#ifndef MACHINE_APPLY_IMPORT_H
#define MACHINE_APPLY_IMPORT_H

#include "machine/machine.h"
#include "script/host/vm.h"

struct session_ticket;

/* Appends the payload for the arguments of a request. Returns NULL, or why they are malformed. */
const char *import_encode(struct slice args, struct buffer *payload);

/* Applies a batch as part of machine->entry. `from`: the caller in a dry run; NULL: the ticket in the payload. */
enum vm_outcome import_apply(struct machine *machine, struct slice payload, const struct session_ticket *from,
                             struct buffer *result);

/* Removes the positions of a mount that is undeployed. */
void import_forget(struct machine *machine, struct slice mount);

#endif
