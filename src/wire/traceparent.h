/* wire/traceparent.h - the `traceparent` of W3C Trace Context: "00-TRACE ID-PARENT ID-FLAGS", in lowercase hex. */
#ifndef WIRE_TRACEPARENT_H
#define WIRE_TRACEPARENT_H

#include "base/slice.h"

enum { TRACEPARENT_BYTES = 55 };

/* The context of a request. A zeroed struct means that it has none. */
struct trace_context {
    uint64_t trace[2]; /* The trace id, high half first. */
    uint64_t parent;   /* The caller's span id, which is never 0. */
    bool unsampled;    /* The request gets no spans, and only its tasks use the context. */
};

/* Returns a zeroed context if `text` is invalid. */
struct trace_context traceparent_read(struct slice text);

/* Appends the traceparent as a MessagePack string, in version 00 and with no flag other than "sampled". */
void traceparent_pack(struct buffer *out, const struct trace_context *context);

#endif
