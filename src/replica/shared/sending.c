/* replica/shared/sending.c - messages to other nodes.
 *
 * Each function returns false if the link is closed or its queue is full. Then nothing was sent.
 */
#include "replica/shared/shared.h"

#include "base/check.h"
#include "replica/replica_private.h"
#include "replica/shared/link_delay.h"
#include "replica/shared/recorder.h"

bool link_send_frame(struct replica *replica, struct link *link, const struct message *message,
                     const struct slice *records, size_t records_count, bool mark)
{
    struct slice parts[64];
    size_t bytes = 0;
    CHECK(records_count < 63);
    for (size_t i = 0; i < records_count; i++) {
        parts[i + 1] = records[i];
        bytes += records[i].size;
    }
    buffer_clear(&replica->spares.frame);
    if (mark)
        buffer_append_byte(&replica->spares.frame, MESSAGE_MARK);
    message_encode(&replica->spares.frame, message, bytes);
    parts[0] = buffer_slice(&replica->spares.frame);
    return replica->env.send(replica->env.context, link, parts, records_count + 1);
}

bool link_send_message(struct replica *replica, node_id id, const struct message *message,
                       const struct slice *records, size_t records_count)
{
    struct peer *peer = replica_peer(replica, id);
    if (peer == NULL || peer->contact.out == NULL)
        return false;
    if (message->type == MESSAGE_RAFT)
        recorder_sent(replica, peer);
    if (message->type == MESSAGE_RAFT && message->raft.type == RAFT_APPEND_ENTRIES)
        link_delay_sent(replica, peer->contact.out, message->raft.append_entries.round);
    struct message stamped = *message;
    stamped.wall_ms = replica->now.wall_ms;
    return link_send_frame(replica, peer->contact.out, &stamped, records, records_count, false);
}

bool link_send_piece(struct replica *replica, struct link *link, const struct message *message)
{
    return link_send_frame(replica, link, message, &message->records, 1, false);
}

void link_send_goodbye(struct replica *replica, struct link *link, const struct message *message)
{
    (void)link_send_frame(replica, link, message, NULL, 0, false);
    link->closing = true;
}

void link_close(struct replica *replica, struct link *link)
{
    link->closing = true;
    replica->env.close(replica->env.context, link);
}

void link_drop(struct replica *replica, struct link *link)
{
    link->closing = true;
    replica->env.drop(replica->env.context, link);
}
