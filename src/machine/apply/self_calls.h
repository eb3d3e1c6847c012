/* machine/apply/self_calls.h - old entries in which a command calls a query of its own service, and then uses its ctx.
 *
 * Up to runtime 4, such an entry succeeded or was refused depending on the history of the node (script/host/ctx_life.h), and the log
 * does not say which. A machine applies it only if something decides, in this order:
 *
 *   1. The operator has listed it as refused.
 *   2. Its leader has marked it as live: no old version has answered it, or could outvote the leader (replica/state/dialects.c).
 *      It succeeds.
 *   3. A seal follows it, and so checks the reading.
 *   4. The operator has given a list that lacks it.
 *   5. This node knows that it is live, although it has no mark: version 0.5.0 writes none. It succeeds.
 *
 * Otherwise the machine parks before it, with PARKED_FOR_AMBIGUITY.
 *
 * The mark lets a cluster stay at runtime 4, because it also decides after a crash, and on a node that joins later. It stands in
 * the place of the entry's author, which 0.3.0 and later ignore where it is not audited. So they still read the log. A DEPLOY has
 * an author, and so no mark. Its own module is new, and cannot lose a ctx, but a service that its init calls can.
 */
#ifndef MACHINE_APPLY_SELF_CALLS_H
#define MACHINE_APPLY_SELF_CALLS_H

#include "machine/machine.h"
#include "script/host/ctx_life.h"

#define SELF_CALLS_MARK "live"

struct self_calls {
    bool is_answered;      /* the operator has given a list */
    struct buffer refused; /* pairs of indexes: its ranges */
    raft_index sealed_to;  /* a digest will check the entries up to here, which have the reading `sealed` */
    enum ctx_reading sealed;
    raft_term live_term; /* entries of this term and later are live; 0: none are */
    /* In a trial, the entries that 1 to 3 leave open are read as CTX_ENDS. This gets the index of each that uses an ended ctx. */
    struct buffer *trial;
};

/* Reads "none", or a list like "12,15-20", and appends its ranges. Returns false if the string is neither. */
bool self_calls_parse(const char *list, struct buffer *ranges);

/* Takes the operator's list from the option, or else from TIDELOCK_REFUSED_ENTRIES. */
void self_calls_init(struct self_calls *calls, const char *list);

struct self_calls *machine_self_calls(struct machine *machine);

/* Whether a leader whose entries are live marks one of this kind. */
bool self_calls_need_mark(uint64_t runtime, uint8_t kind);

enum ctx_reading self_calls_reading(const struct machine *machine, const struct entry *entry);

#endif
