/* wire/span.h - a span of a distributed trace, and its encoding as OTLP JSON. */
#ifndef WIRE_SPAN_H
#define WIRE_SPAN_H

#include "wire/traceparent.h"

struct span {
    const char *name; /* Static memory. */
    struct trace_context context;
    uint64_t id;
    uint64_t start_us, end_us; /* Since the Unix epoch. */
    uint64_t index;            /* The log index, or 0. */
    char method[96];           /* The request's name. Only the span of a whole request has one. */
    char code[40];             /* The error code, or empty. */
};

/* Receives the spans of a node. Tracing is off if `add` is NULL. */
struct span_sink {
    void *context;
    void (*add)(void *context, const struct span *span);
    void (*count_dropped)(void *context, size_t count);
    uint64_t (*now_us)(void);
    uint64_t seed; /* Random bits for span ids. */
};

/* Appends one line, a TracesData message with these spans of one node. */
void span_write_line(struct buffer *out, uint64_t node, const struct span *spans, size_t count);

#endif
