/* wire/fetch.h - the body of the message FETCH, by which a node with a damaged log asks for entries, and is answered
 * (replica/repair/repair.h).
 *
 * It is a MessagePack list of the fields below. The records of an answer follow the body. An answer may offer a snapshot
 * (replica/repair/repair.h). Only then do `term` and the fields of that file end the list.
 */
#ifndef WIRE_FETCH_H
#define WIRE_FETCH_H

#include "raft/types.h"
#include "wire/pack.h"

struct message_fetch {
    bool answer;
    bool check; /* the entries are only read, to see that they are intact; none is sent */
    /* A question is for the entry `last`, and as many before it as the other node likes, down to `first`. An answer
     * repeats `last`, and says from where it has read; 0: it has read nothing, or its log is damaged, too. */
    raft_index first, last;
    /* In an answer, the sender's log. All 0: it is damaged. */
    raft_index base;    /* it begins after this entry; 0 also if its snapshot is damaged */
    raft_index durable; /* its last durable entry, */
    raft_term durable_term;
    raft_term term; /* with a snapshot: the sender's current term, also if its log is damaged */
};

struct message_snapshot; /* wire/message.h; index 0: none is offered */

void fetch_pack(const struct message_fetch *fetch, const struct message_snapshot *file, struct buffer *out);

/* Returns INVALID for any other form, and for a number above RAFT_NUMBER_MAX. Skips fields of newer versions. */
enum status fetch_unpack(struct slice body, struct message_fetch *fetch, struct message_snapshot *file) MUST_USE;

#endif
