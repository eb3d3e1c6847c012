/* node/span_file.h - writes a node's spans to the file of --trace, on a thread of its own. Private to node/. */
#ifndef NODE_SPAN_FILE_H
#define NODE_SPAN_FILE_H

#include "wire/span.h"

struct span_file;

enum {
    SPAN_FILE_PER_SECOND = 10000,
    SPAN_FILE_WAITING_MAX = 10000,     /* Spans that the thread has not taken yet. */
    SPAN_FILE_BYTES = 64 * 1024 * 1024 /* A file of this size is renamed to PATH.1. */
};

/* Creates the file if necessary, and starts the thread. Borrows `path`. Returns NULL if the file cannot be written, and
 * sets *why to the reason. Several nodes may share a file. */
struct span_file *span_file_open(const char *path, uint64_t node, const char **why);

/* The following functions accept NULL, which stands for a node that does not trace. */

/* Writes the remaining spans, and frees `file`. */
void span_file_close(struct span_file *file);

/* Returns a sink whose functions never wait for the file. */
struct span_sink span_file_sink(struct span_file *file, uint64_t seed);

/* Counts the spans that exceeded a limit or could not be written. */
uint64_t span_file_dropped(const struct span_file *file);

#endif
