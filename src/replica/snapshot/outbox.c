/* replica/snapshot/outbox.c - see replica/snapshot/outbox.h. */
#include "replica/snapshot/outbox.h"

#include "replica/log/core_step.h"
#include "replica/log/send_entries.h"
#include "replica/replica_private.h"
#include "replica/snapshot/send.h"

static void send_message(struct replica *replica, struct raft_message *raft)
{
    if (raft->type == RAFT_APPEND_ENTRIES) {
        log_send_append(replica, raft);
        return;
    }
    struct message message = {.type = MESSAGE_RAFT, .raft = *raft};
    if (raft->type == RAFT_INSTALL_SNAPSHOT && !snapshot_send_offer(replica, &message))
        return;
    (void)log_send_raft(replica, &message, NULL, 0);
}

/* Sends what may go. Sending entries steps the core, which may want more sent: the outbox grows while it is drained. */
void outbox_drain(struct replica *replica)
{
    struct outbox *outbox = &replica->core.outbox;
    struct outbox *held = &replica->core.held;
    size_t kept = 0;
    for (size_t i = 0; i < held->count; i++) {
        if (held->list[i].after_write <= replica->log.persisted)
            outbox_add(outbox, &held->list[i]);
        else
            held->list[kept++] = held->list[i];
    }
    held->count = kept;
    for (size_t i = 0; i < outbox->count; i++) {
        struct raft_message message = outbox->list[i];
        if (message.after_write > replica->log.persisted)
            outbox_add(held, &message);
        else
            send_message(replica, &message);
    }
    outbox->count = 0;
}
