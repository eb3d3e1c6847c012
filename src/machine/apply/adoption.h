/* machine/apply/adoption.h - gives a guest's rows to the user who has logged in, once.
 *
 * A client sends tidelock.adopt with a guest's credential. The node that is asked verifies it, and proposes a command of that name
 * with the guest's name instead. The row {"adopted", guest} of HOST_MEMBERSHIP then names the user for good.
 */
#ifndef MACHINE_APPLY_ADOPTION_H
#define MACHINE_APPLY_ADOPTION_H

#include "script/host/vm.h"

struct machine;

/* Runs on_login of all mounts, or of none if one fails. The answer is false if no mount has the hook. An entry must have begun. */
enum vm_outcome adoption_apply(struct machine *machine, struct slice user, struct slice args,
                               struct buffer *result);

/* Appends an error and returns true if `user` is an adopted guest. Nobody could take over what that guest would write. */
bool adoption_refuses(const struct machine *machine, struct slice user, struct buffer *result);

#endif
