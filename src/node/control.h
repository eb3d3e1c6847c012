/* node/control.h - the main thread of a node, and the requests that other threads leave for it. Private to node/.
 *
 * A node may restart in place with a new loop, so the requests wait in the handle, which outlives each loop.
 */
#ifndef NODE_CONTROL_H
#define NODE_CONTROL_H

#include "node/node.h"

struct node;

/* What the thread runs, and what the node's loop does with each request. */
struct control_ops {
    int (*run)(const struct node_options *options, struct node_handle *handle, struct buffer *why);
    void (*stop)(struct node *node, int signal);
    void (*reload)(struct node *node, int signal);
    bool (*add_client)(void *node, int fd);
    bool (*accept)(void *node, int fd);
};

/* See node_start. */
int control_start(const struct control_ops *ops, const struct node_options *options, struct node_handle **started,
                  struct buffer *why);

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
