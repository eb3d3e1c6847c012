/* replica/event_log.c - see replica/event_log.h, and replica_log_events in replica/replica.h. */
#include "replica/event_log.h"

#include <inttypes.h>
#include <stdio.h>

#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"
#include "wire/json_write.h"

enum { PROGRESS_MS = 50, IDS_BYTES = RAFT_MEMBERS_MAX * 21 + 1 };

void event_log_state(struct replica *replica)
{
    struct event_log *told = &replica->event_log;
    if (told->sink.line == NULL)
        return;
    const raft_term term = replica->core.effects.term;
    const char *role = replica->repair.log != NULL  ? "mending"
                       : replica->core.raft == NULL ? "forming"
                                                    : raft_role_name(replica->core.effects.role);
    if (role == told->role && term == told->term)
        return;
    told->role = role;
    told->term = term;
    TRACE(&told->sink, "{\"kind\":\"state\",\"role\":\"%s\",\"term\":%" PRIu64 "}", role, term);
}

static void list_ids(const struct members *members, enum member_role role, char ids[IDS_BYTES])
{
    size_t used = 0;
    ids[0] = 0;
    for (size_t i = 0; i < members->count; i++)
        if ((members->list[i].roles & role) != 0)
            used += (size_t)snprintf(ids + used, IDS_BYTES - used, "%s%" PRIu64, used > 0 ? "," : "",
                                     members->list[i].id);
}

/* Reports only committed configurations, because a later leader can discard the others. A joint one counts as
 * the configuration that it leads to. */
static void log_members(struct replica *replica)
{
    struct event_log *told = &replica->event_log;
    const struct members *members = NULL;
    char voters[IDS_BYTES], learners[IDS_BYTES];
    for (size_t i = 0; i < replica->configurations.count; i++)
        if (replica->configurations.list[i]->id <= replica->core.effects.commit_index)
            members = replica->configurations.list[i];
    if (members == NULL || members->id == told->members)
        return;
    told->members = members->id;
    list_ids(members, MEMBER_VOTER, voters);
    list_ids(members, MEMBER_LEARNER, learners);
    TRACE(&told->sink, "{\"kind\":\"members\",\"index\":%" PRIu64 ",\"voters\":[%s],\"learners\":[%s]}",
          members->id, voters, learners);
}

/* Reports the field `service` of the status. The recording finds the deploys by comparing it with the previous one. */
static void log_service(struct replica *replica)
{
    struct event_log *told = &replica->event_log;
    const uint64_t version = replica->machine.catalog_version + replica->machine.info_version + 1;
    if (version == told->service || replica->applier.info.size == 0)
        return;
    told->service = version;
    char head[80];
    struct buffer line = {0};
    snprintf(head, sizeof head,
             "{\"kind\":\"service\",\"index\":%" PRIu64 ",\"service\":", replica->applier.applied);
    buffer_append_text(&line, head);
    if (json_write(&line, buffer_slice(&replica->applier.info)) == STATUS_OK) {
        buffer_append(&line, "}", sizeof "}");
        told->sink.line(told->sink.context, (const char *)line.data);
    }
    buffer_close(&line);
}

static void log_snapshot(struct replica *replica)
{
    struct event_log *told = &replica->event_log;
    const struct snapshots *snapshots = &replica->snapshots;
    const bool installed = snapshots->received != told->installed;
    if (!installed && snapshots->taken == told->taken)
        return;
    told->installed = snapshots->received;
    told->taken = snapshots->taken;
    TRACE(&told->sink, "{\"kind\":\"snapshot\",\"index\":%" PRIu64 ",\"installed\":%s}",
          installed ? snapshots->receive.head.index : snapshots->writer.file.index, installed ? "true" : "false");
}

uint64_t replica_log_events(struct replica *replica, uint64_t now_ms)
{
    struct event_log *told = &replica->event_log;
    if (told->sink.line == NULL)
        return UINT64_MAX;
    event_log_state(replica);
    log_members(replica);
    log_snapshot(replica);
    log_service(replica);
    const raft_index last = replica->log.last_index, commit = replica->core.effects.commit_index;
    if (last == told->last && commit == told->commit && replica->applier.applied == told->applied)
        return UINT64_MAX;
    if (now_ms < told->progress_due)
        return told->progress_due;
    told->progress_due = now_ms + PROGRESS_MS;
    told->last = last;
    told->commit = commit;
    told->applied = replica->applier.applied;
    TRACE(&told->sink,
          "{\"kind\":\"progress\",\"last\":%" PRIu64 ",\"commit\":%" PRIu64 ",\"applied\":%" PRIu64 "}", last,
          commit, told->applied);
    return UINT64_MAX;
}
