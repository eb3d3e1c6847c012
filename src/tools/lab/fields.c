/* tools/lab/fields.c - see tools/lab/fields.h. */
#include "tools/lab/fields.h"

#include <string.h>

#include "base/check.h"

#define FIELD(name, member) LAB_FIELD(name, struct raft_message, member)
#define HEAD                FIELD("from", from), FIELD("to", to), FIELD("term", term)

static const struct lab_field request_vote[] = {HEAD,
                                                FIELD("lastLogIndex", request_vote.last_log_index),
                                                FIELD("lastLogTerm", request_vote.last_log_term),
                                                FIELD("transfer", request_vote.transfer),
                                                {0}};
static const struct lab_field vote_response[] = {HEAD, FIELD("voteGranted", vote_response.granted), {0}};
static const struct lab_field append_entries[] = {HEAD,
                                                  FIELD("prevLogIndex", append_entries.prev_log_index),
                                                  FIELD("prevLogTerm", append_entries.prev_log_term),
                                                  FIELD("leaderCommit", append_entries.leader_commit),
                                                  FIELD("round", append_entries.round),
                                                  FIELD("epoch", append_entries.epoch),
                                                  {0}};
static const struct lab_field append_response[] = {HEAD,
                                                   FIELD("success", append_response.success),
                                                   FIELD("matchIndex", append_response.match_index),
                                                   FIELD("rejectIndex", append_response.reject_index),
                                                   FIELD("hintIndex", append_response.hint_index),
                                                   FIELD("hintTerm", append_response.hint_term),
                                                   FIELD("round", append_response.round),
                                                   FIELD("epoch", append_response.epoch),
                                                   FIELD("voteWait", append_response.vote_wait_ms),
                                                   {0}};
static const struct lab_field install_snapshot[] = {
    HEAD,
    FIELD("lastIncludedIndex", install_snapshot.last_included_index),
    FIELD("lastIncludedTerm", install_snapshot.last_included_term),
    FIELD("epoch", install_snapshot.epoch),
    {0}};
static const struct lab_field timeout_now[] = {HEAD, {0}};

static const struct lab_kind kinds[] = {{"RequestVote", RAFT_REQUEST_VOTE, false, request_vote},
                                        {"PreVote", RAFT_REQUEST_VOTE, true, request_vote},
                                        {"VoteReply", RAFT_VOTE_RESPONSE, false, vote_response},
                                        {"PreVoteReply", RAFT_VOTE_RESPONSE, true, vote_response},
                                        {"AppendEntries", RAFT_APPEND_ENTRIES, false, append_entries},
                                        {"AppendReply", RAFT_APPEND_RESPONSE, false, append_response},
                                        {"InstallSnapshot", RAFT_INSTALL_SNAPSHOT, false, install_snapshot},
                                        {"TimeoutNow", RAFT_TIMEOUT_NOW, false, timeout_now}};

const struct lab_kind *lab_kind_named(const char *name)
{
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (strcmp(kinds[i].name, name) == 0)
            return &kinds[i];
    UNREACHABLE();
}

const struct lab_kind *lab_kind_of(const struct raft_message *message)
{
    const bool pre_vote = (message->type == RAFT_REQUEST_VOTE && message->request_vote.pre_vote) ||
                          (message->type == RAFT_VOTE_RESPONSE && message->vote_response.pre_vote);
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (kinds[i].type == message->type && kinds[i].pre_vote == pre_vote)
            return &kinds[i];
    UNREACHABLE();
}

uint64_t lab_field_get(const struct lab_field *field, const void *from)
{
    const void *at = (const char *)from + field->offset;
    if (field->size == sizeof(bool))
        return *(const bool *)at;
    return field->size == sizeof(uint32_t) ? *(const uint32_t *)at : *(const uint64_t *)at;
}

void lab_field_set(const struct lab_field *fields, const char *name, void *into, uint64_t value)
{
    while (fields->name != NULL && strcmp(fields->name, name) != 0)
        fields++;
    CHECK(fields->name != NULL);
    void *at = (char *)into + fields->offset;
    if (fields->size == sizeof(bool))
        *(bool *)at = value != 0;
    else if (fields->size == sizeof(uint32_t))
        *(uint32_t *)at = (uint32_t)value;
    else
        *(uint64_t *)at = value;
}
