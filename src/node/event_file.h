/* node/event_file.h - appends the events of a node to the file of `tidelock start --record`. */
#ifndef NODE_EVENT_FILE_H
#define NODE_EVENT_FILE_H

/* A sink's function (base/trace.h), whose context is the struct node. It adds the node's id and the time in ms of the
 * monotonic clock. It opens the file for each line, so the reader can remove a file that has grown large. Several nodes
 * can share one file. A line that cannot be written is lost. */
void event_file_append(void *node, const char *event);

#endif
