/* node/control.h - the main thread of a node, and the requests that other threads leave for it. Private to node/.
 *
 * A node may restart in place with a new loop, so the requests wait in the handle, which outlives each loop.
 */
#ifndef NODE_CONTROL_H
#define NODE_CONTROL_H

struct node;

/* Makes the node's loop take the handle's requests, including those that already wait. */
void control_attach(struct node *node);
void control_detach(struct node *node);

/* Lets node_start return: the options, the lock, the identity and the port are good. */
void control_opened(struct node *node);

/* Serves local clients from now on. Until then their requests wait in their sockets. */
void control_admit_clients(struct node *node);

/* Tells the program when the node begins to serve. Call it after each turn. */
void control_turn(struct node *node);

#endif
