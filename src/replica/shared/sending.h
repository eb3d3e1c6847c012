/* replica/shared/sending.h - messages to other nodes.
 *
 * Each function returns false if the link is closed or its queue is full. Then nothing was sent. Private to replica/.
 */
#ifndef REPLICA_SHARED_SENDING_H
#define REPLICA_SHARED_SENDING_H

#include "replica/replica.h"

/* Sends a message to a member, on the link that this node has made to it. False also without a link. */
bool link_send_message(struct replica *replica, node_id peer, const struct message *message,
                       const struct slice *records, size_t records_count);
/* Sends a message, with these records behind it, on this link. `mark`: after the byte that begins a connection. */
bool link_send_frame(struct replica *replica, struct link *link, const struct message *message,
                     const struct slice *records, size_t records_count, bool mark);
/* Sends a piece of a snapshot on a bulk link. */
bool link_send_piece(struct replica *replica, struct link *link, const struct message *message);

/* Sends the last message on a link. The caller makes link_receive report that the link is to be closed. */
void link_send_goodbye(struct replica *replica, struct link *link, const struct message *message);
/* Closes a link once its queue is sent. link_closed follows. */
void link_close(struct replica *replica, struct link *link);

#endif
