/* tools/lab/draft.c - the structs that the page fills by names. See tools/lab/lab.h. */
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/lab/fields.h"
#include "tools/lab/lab.h"

#define OWN(member)  LAB_FIELD(#member, struct stepper_options, member)
#define CORE(member) LAB_FIELD(#member, struct stepper_options, cores.member)

static const struct lab_field options[] = {OWN(nodes),
                                           OWN(entry_bytes),
                                           OWN(start_wait_ms),
                                           CORE(seed),
                                           CORE(election_timeout_ms),
                                           CORE(heartbeat_ms),
                                           CORE(window_messages),
                                           CORE(window_bytes),
                                           CORE(message_bytes_max),
                                           CORE(uncommitted_entries_max),
                                           CORE(lease_drift_ms),
                                           CORE(follow_priority),
                                           CORE(no_pre_vote),
                                           CORE(no_check_quorum),
                                           CORE(no_stickiness),
                                           {0}};

static struct draft {
    struct stepper_options options; /* `formed` has the lists of members, also of a change */
    size_t priorities_count;
    const struct lab_kind *kind; /* NULL: the draft is no message */
    struct raft_message message;
    raft_term *entries;
    size_t entries_count, entries_capacity;
} draft;

void lab_begin(const char *kind)
{
    mem_free(draft.entries);
    memset(&draft, 0, sizeof draft);
    if (kind == NULL)
        return;
    draft.kind = lab_kind_named(kind);
    draft.message.type = draft.kind->type;
    if (draft.kind->type == RAFT_REQUEST_VOTE)
        draft.message.request_vote.pre_vote = draft.kind->pre_vote;
    else if (draft.kind->type == RAFT_VOTE_RESPONSE)
        draft.message.vote_response.pre_vote = draft.kind->pre_vote;
}

/* Returns the next place in a list of members. */
static size_t next_place(size_t *count)
{
    CHECK(*count < RAFT_MEMBERS_MAX);
    return (*count)++;
}

void lab_put(const char *name, uint64_t value)
{
    struct raft_configuration *members = &draft.options.formed;
    if (strcmp(name, "entries") == 0) {
        MEM_RESERVE(draft.entries, draft.entries_capacity, draft.entries_count + 1);
        draft.entries[draft.entries_count++] = value;
    } else if (strcmp(name, "voters") == 0) {
        members->voters[next_place(&members->voters_count)] = value;
    } else if (strcmp(name, "learners") == 0) {
        members->learners[next_place(&members->learners_count)] = value;
    } else if (strcmp(name, "priorities") == 0) {
        members->priorities[next_place(&draft.priorities_count)] = (uint8_t)value;
    } else if (draft.kind != NULL) {
        lab_field_set(draft.kind->fields, name, &draft.message, value);
    } else {
        lab_field_set(options, name, &draft.options, value);
    }
}

struct stepper *lab_new(void)
{
    return stepper_new(&draft.options);
}

void lab_set_disk(struct stepper *stepper, node_id id, raft_term term, node_id voted_for, raft_index base)
{
    stepper_set_disk(stepper, id, term, voted_for, draft.entries, draft.entries_count, base);
}

void lab_change(struct stepper *stepper, node_id id, uint64_t expected_id, bool force)
{
    (void)stepper_change(stepper, id, &draft.options.formed, expected_id, force);
}

void lab_receive(struct stepper *stepper)
{
    struct raft_append_entries *append = &draft.message.append_entries;
    struct raft_run *runs = mem_alloc(draft.entries_count * sizeof *runs);
    for (size_t i = 0; i < draft.entries_count; i++)
        runs[i] = (struct raft_run){.first = append->prev_log_index + 1 + i, .term = draft.entries[i]};
    if (draft.message.type == RAFT_APPEND_ENTRIES)
        append->last_index = append->prev_log_index + draft.entries_count;
    stepper_receive(stepper, &draft.message, runs, draft.entries_count);
    mem_free(runs);
}

#ifdef LAB
bool lab_rule_is_broken;

void lab_break_the_rule(bool broken)
{
    lab_rule_is_broken = broken;
}
#endif
