/* wire/span.c - see wire/span.h. OTLP JSON has ids in hex, enums as numbers, and 64-bit integers as decimal strings. */
#include "wire/span.h"

#include <inttypes.h>
#include <stdio.h>

enum { KIND_INTERNAL = 1, KIND_SERVER = 2 };

/* Names and codes are ASCII in practice. Replacing all other bytes keeps even a truncated string valid JSON. */
static void write_attribute(struct buffer *out, const char *key, const char *type, const char *value)
{
    char head[80];
    snprintf(head, sizeof head, "%s{\"key\":\"%s\",\"value\":{\"%s\":\"",
             out->data[out->size - 1] == '[' ? "" : ",", key, type);
    buffer_append_text(out, head);
    for (const uint8_t *at = (const uint8_t *)value; *at != 0; at++)
        buffer_append_byte(out, *at < ' ' || *at > '~' || *at == '"' || *at == '\\' ? '?' : *at);
    buffer_append_text(out, "\"}}");
}

static void write_span(struct buffer *out, const struct span *span)
{
    char text[320];
    snprintf(text, sizeof text,
             "{\"traceId\":\"%016" PRIx64 "%016" PRIx64 "\",\"spanId\":\"%016" PRIx64
             "\",\"parentSpanId\":\"%016" PRIx64 "\",\"name\":\"%s\",\"kind\":%d,\"startTimeUnixNano\":\"%" PRIu64
             "000\",\"endTimeUnixNano\":\"%" PRIu64 "000\",\"attributes\":[",
             span->context.trace[0], span->context.trace[1], span->id, span->context.parent, span->name,
             span->method[0] != 0 ? KIND_SERVER : KIND_INTERNAL, span->start_us,
             span->end_us > span->start_us ? span->end_us : span->start_us); /* The clock may have been set back. */
    buffer_append_text(out, text);
    if (span->method[0] != 0)
        write_attribute(out, "rpc.method", "stringValue", span->method);
    snprintf(text, sizeof text, "%" PRIu64, span->index);
    if (span->index != 0)
        write_attribute(out, "tidelock.index", "intValue", text);
    if (span->code[0] != 0)
        write_attribute(out, "error.type", "stringValue", span->code);
    buffer_append_text(out, span->code[0] != 0 ? "],\"status\":{\"code\":2}}" : "]}");
}

void span_write_line(struct buffer *out, uint64_t node, const struct span *spans, size_t count)
{
    char id[24];
    snprintf(id, sizeof id, "%" PRIu64, node);
    buffer_append_text(out, "{\"resourceSpans\":[{\"resource\":{\"attributes\":[");
    write_attribute(out, "service.name", "stringValue", "tidelock");
    write_attribute(out, "service.instance.id", "stringValue", id);
    buffer_append_text(out, "]},\"scopeSpans\":[{\"scope\":{\"name\":\"tidelock\"},\"spans\":[");
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            buffer_append_byte(out, ',');
        write_span(out, &spans[i]);
    }
    buffer_append_text(out, "]}]}]}\n");
}
