/* machine/old/self_calls.h - old entries in which a command calls a query of its own service, and then uses its ctx.
 *
 * Up to runtime 4, such an entry succeeded or was refused depending on the history of the node (script/old/ctx_reading.h), and the log
 * does not say which. A machine applies it only if something decides, in this order:
 *
 *   1. The operator has listed it as refused.
 *   2. Its author is "live". Versions 0.6.0 to 0.11.0 wrote this mark under a hold, if no older version could have refused
 *      the entry. It succeeds.
 *   3. A seal follows it, and so checks the reading.
 *   4. The operator has given a list that lacks it.
 *
 * Otherwise the machine parks before it, with PARKED_FOR_AMBIGUITY.
 */
#ifndef MACHINE_OLD_SELF_CALLS_H
#define MACHINE_OLD_SELF_CALLS_H

#include "machine/machine.h"
#include "script/old/ctx_reading.h"

struct self_calls {
    bool is_answered;      /* the operator has given a list, or the entries are new */
    struct buffer refused; /* pairs of indexes: its ranges */
    raft_index sealed_to;  /* a digest will check the entries up to here, which have the reading `sealed` */
    enum ctx_reading sealed;
    /* In a trial, the entries that 1 to 3 leave open are read as CTX_ENDS. This gets the index of each that uses an ended ctx. */
    struct buffer *trial;
};

/* Reads "none", or a list like "12,15-20", and appends its ranges. Returns false if the string is neither. */
bool self_calls_parse(const char *list, struct buffer *ranges);

/* Takes the operator's list from the option, or else from TIDELOCK_REFUSED_ENTRIES. */
void self_calls_init(struct self_calls *calls, const char *list);

struct self_calls *machine_self_calls(struct machine *machine);

enum ctx_reading self_calls_reading(const struct machine *machine, const struct entry *entry);

#endif
