/* machine/apply/session.h - clients' sessions: a command runs exactly once, however often it is sent.
 *
 * A session is opened by an entry and has an id (session_id.h). A command that carries a ticket [session, seq,
 * done_below] runs when (session, seq) comes for the first time. Its answer, also an error, is kept, and each
 * repetition gets the same bytes. With done_below the client says that it has all answers below, and these are dropped.
 * A seq below the highest done_below that was seen, and any ticket of a session that is unknown, ended or out of time,
 * is SESSION_EXPIRED, and nothing runs.
 *
 * In an ordered session (runtime 4), a new seq runs only if each lower one has run or is below done_below. Otherwise it is BUSY.
 *
 * A session lives until its ttl has passed since its last entry in cluster time, or since the first entry of a term
 * (time without a leader does not count). From that moment on it is refused, by the stamp; a later entry DUE takes it
 * away and runs on_session_end. One that was refused once is not granted more time by a new term.
 *
 * Limits: "sessions" (to open one more ends the one that would be out of time first), "session_answers" and
 * "session_bytes" (of kept answers: a new seq beyond them is BUSY until done_below moves). Rows of sessions do not
 * count for the quota. They may exceed "state_bytes" by a quarter, so that clients can delete rows from a full state. Beyond
 * that, a session keeps one small answer at a time.
 */
#ifndef MACHINE_APPLY_SESSION_H
#define MACHINE_APPLY_SESSION_H

#include "machine/apply/session_id.h"
#include "machine/machine.h"
#include "script/host/vm.h"

enum { SESSION_TTL_MIN_MS = 100, SESSION_TTL_MAX_MS = 7 * 24 * 3600 * 1000 };

enum { SESSION_KEY_MAX = 6 + 2 * SESSION_TEXT_MAX }; /* the kind of the row, and an id with each byte escaped */

/* The facts of a session, in the order of its row. */
struct session_facts {
    uint64_t ttl_ms;
    uint64_t seen_ms; /* stamp of its last entry */
    uint64_t id;      /* of its deadline */
    uint64_t due_ms;  /* its deadline: not after its end */
    uint64_t done_below;
    uint64_t bytes;    /* of kept answers */
    uint64_t ended_ms; /* its end, once it was refused for it; else 0 */
};

/* Of a command or batch; session.data NULL: it has no session. */
struct session_ticket {
    struct slice session;     /* borrowed */
    struct slice user;        /* borrowed: the name of the client's token, or of an end user; empty: none */
    struct slice claims;      /* borrowed: of an end user, a map; empty: none */
    struct slice traceparent; /* borrowed; empty: the request is not sampled */
    uint64_t seq;
    uint64_t done_below;
    /* Of session_enter, for session_keep_answer: the session's row. */
    struct session_facts facts;
    size_t key_size;
    uint8_t key[SESSION_KEY_MAX];
};

/* Reads the rest of an entry after its command: nothing, or a ticket. False: it is invalid. */
bool session_read_ticket(struct slice rest, struct session_ticket *ticket);

enum session_verdict {
    SESSION_RUN,     /* for the first time, or without a ticket: run it, then session_keep_answer */
    SESSION_ANSWERED /* `outcome` and `result` are the answer: the first one's, or a refusal */
};

/* Call this before a command: decides whether it runs, or has an answer already. */
enum session_verdict session_enter(struct machine *machine, struct session_ticket *ticket, enum vm_outcome *outcome,
                                   struct buffer *result);

/* Call this after a command. Returns false if the state has no room for its answer; `answer` is then replaced by a refusal,
 * and the caller undoes the command. */
bool session_can_keep(const struct machine *machine, struct buffer *answer);

/* Call this after a command: keeps its answer for later attempts. */
void session_keep_answer(struct machine *machine, const struct session_ticket *ticket, enum vm_outcome outcome,
                         struct slice answer);

/* Call this instead if the command may be sent again. session_enter may have dropped answers, so the session must remember the
 * ticket's done_below. Runtimes 1 to 3 forget it. */
void session_keep_no_answer(struct machine *machine, const struct session_ticket *ticket);

/* Applies an entry SESSION. Answers: "open" and "open_ordered" the session's text, "keep" and "end" true. */
enum vm_outcome session_apply(struct machine *machine, const struct entry *entry, struct buffer *result);

/* Extends the payload [verb, argument] of a SESSION by the name of the client's token and the suffix of a new session's id.
 * Both may be empty. A suffix needs runtime 3. */
void session_add_owner(struct slice user, struct slice suffix, struct buffer *payload);

/* Whether the payload of a SESSION keeps a session, and so runs nothing of a service's. */
bool session_only_keeps(struct slice payload);

/* The first entry of a term: every session that was not refused has its ttl again. One row, whatever their number. */
void session_grant(struct machine *machine);

/* After cluster time was set: every session that was not refused ends one ttl from now, and the others end now. */
void session_replan(struct machine *machine);

/* The session's deadline has come (its row is still there). Removes the session and, unless `skipped`, runs
 * on_session_end of each mount that has it. If the session was used meanwhile, moves the deadline to its present end
 * instead. VM_OK or VM_PARK. */
enum vm_outcome session_due(struct machine *machine, struct slice session, bool skipped);

uint64_t session_count(const struct tree *tree);

/* Of rows that a file brought, each of its form: whether each session is waited for. */
bool session_rows_agree(struct tree *tree);

#endif
