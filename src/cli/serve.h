/* cli/serve.h - runs the node of `tidelock start`, and turns the signals of the process into requests to it. */
#ifndef CLI_SERVE_H
#define CLI_SERVE_H

#include "node/node.h"

/* Returns the exit code when the node has stopped. `why` gets the reason, unless the log already has it. */
int serve_node(struct node_options *options, enum log_format format, struct buffer *why);

#endif
