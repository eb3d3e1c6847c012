/* net/http/output.c - the place and the head of each response. See net/http/http_private.h. */
#include "net/http/http_private.h"

#include "base/memory_budget.h"

struct buffer *http_output(struct client *client, uint64_t place)
{
    struct http_client *state = client_state(client);
    return ordered_at(&state->ordered, place, connection_output(client_connection(client)));
}

void http_written(struct client *client, uint64_t place, bool complete)
{
    struct http_client *state = client_state(client);
    ordered_written(&state->ordered, place, complete, connection_output(client_connection(client)));
    client_waits(client, ordered_count(&state->ordered), state->ordered.bytes);
}

struct http_head http_head_of(struct client *client, const struct client_call *call, int status, const char *type)
{
    const struct http_client *state = client_state(client);
    const bool last = call->id == state->place && (state->dismissed || client_is_refused(client));
    return (struct http_head){.status = status,
                              .type = type,
                              .closes = last || (call->flags & CALL_CLOSES) != 0,
                              .shared = (call->flags & CALL_SHARED) != 0,
                              .origin = (call->flags & CALL_WITH_COOKIES) != 0 ? buffer_slice(&state->origin)
                                                                               : (struct slice){0}};
}

size_t http_result_bytes_max(void)
{
    const size_t half = memory_share(MEMORY_OUTPUT) / 2;
    return half < HTTP_RESULT_BYTES_MAX ? half : HTTP_RESULT_BYTES_MAX;
}
