/* replica/requests/order.h - commands of one client enter the log in the order in which it sent them.
 *
 * Requests that wait are routed by their age, and a new command waits behind them. Commands that went to the leader may come
 * back one by one, when another node leads or the link breaks. So a later command of the same client waits until those that
 * went the old way have been answered, or wait, too.
 *
 * Two things still break the order. The old leader may hang, so nobody waits for it for longer than two heartbeats. And a
 * node that loses leadership and wins it again may refuse a command in between, and take the next one.
 *
 * Private to replica/.
 */
#ifndef REPLICA_REQUESTS_ORDER_H
#define REPLICA_REQUESTS_ORDER_H

#include "replica/replica.h"

/* Routes a new request, or lets it wait behind older ones until this turn's order_turn. */
void order_begin(struct replica *replica, uint64_t token);
/* Once a turn: routes the requests that wait, if something has changed for them. */
void order_turn(struct replica *replica);
/* Does the same while a deploy goes on in steps. Call it before the leader proposes the next step: else requests that have
 * waited for the last one would wait for that one, too (requests/access.h). */
void order_before_step(struct replica *replica);

#endif
