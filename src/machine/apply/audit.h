/* machine/apply/audit.h - the audit trail: who changed code, access, limits or members, or operated on tasks, flows or timers.
 *
 * A record is a row {name of its trail, index} of HOST_MEMBERSHIP, with the map {action, detail, index, time_ms, who}. It is
 * written where the change is applied, so a refused request leaves none. Its text is replicated state: a released runtime's wording
 * must not change.
 */
#ifndef MACHINE_APPLY_AUDIT_H
#define MACHINE_APPLY_AUDIT_H

#include "base/slice.h"

struct machine;

enum { AUDIT_RECORDS_MAX = 1000 /* in each trail */, AUDIT_DETAIL_BYTES = 512 };

/* Separate trails keep the role deploy from pushing out the records of administrators, and bulk retries those of code. */
enum audit_trail { AUDIT_ADMIN, AUDIT_CODE, AUDIT_WORK, AUDIT_TRAILS };

/* Records the change that the current entry makes, if the entry has an author (wire/entry.h). The detail must contain no secret. */
__attribute__((format(printf, 4, 5))) void audit_add(struct machine *machine, enum audit_trail trail,
                                                     const char *action, const char *format, ...);

/* Records the operators' commands in the current entry, which has succeeded. An empty `name` means that `args` is a batch. */
void audit_work(struct machine *machine, struct slice name, struct slice args);

/* Appends the list of all records: trail by trail, each oldest first. */
void audit_list(const struct machine *machine, struct buffer *result);

#endif
