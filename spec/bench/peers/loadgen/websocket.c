/* spec/bench/peers/loadgen/websocket.c - tidelock by WebSocket: [0,id,command,[key,value]] as JSON, in masked frames. */
#include <stdio.h>

#include "loadgen.h"
#include "../../../support/client_frames.h"
#include "wire/websocket.h"

static void open_session(struct connection *connection)
{
    struct slice rest, text;
    client_frame_write(&connection->out, WEBSOCKET_FINAL | WEBSOCKET_TEXT,
                       slice_text("[0,0,\"tidelock.session_open\",[600000]]"), 1);
    do { /* pings may come first */
        buffer_clear(&connection->in);
        connection_exchange(connection);
        buffer_append_byte(&connection->in, 0);
        rest = buffer_slice(&connection->in);
    } while (!client_frame_read(&rest, &text) || text.size < 2 || text.data[1] != '1');
    if (sscanf((const char *)text.data, "[1,0,null,\"%127[^\"]", connection->session) != 1)
        die("the session is refused");
    buffer_clear(&connection->in);
}

static void hello(struct connection *connection)
{
    buffer_append_text(&connection->out,
                       "GET /v1/socket HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                       "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n");
    connection_exchange(connection);
    if (memmem(connection->in.data, connection->in.size, " 101 ", 5) == NULL)
        die("the upgrade is refused");
    buffer_clear(&connection->in);
    if (options.sessions)
        open_session(connection);
}

static void request(struct connection *connection)
{
    static struct buffer text;
    char digits[10];
    size_t at = sizeof digits;
    for (uint32_t id = connection->next_id; id > 0 || at == sizeof digits; id /= 10)
        digits[--at] = (char)('0' + id % 10);
    buffer_clear(&text);
    buffer_append_text(&text, "[0,");
    buffer_append(&text, digits + at, sizeof digits - at);
    buffer_append_text(&text, ",\"");
    buffer_append_text(&text, options.action);
    buffer_append_text(&text, "\",[\"");
    buffer_append(&text, request_key.data, request_key.size);
    if (request_value.size > 0) {
        buffer_append_text(&text, "\",\"");
        buffer_append(&text, request_value.data, request_value.size);
    }
    buffer_append_text(&text, "\"]");
    if (options.sessions) {
        char ticket[256];
        const uint32_t seq = connection->next_id + 1; /* a session's answers come in order */
        (void)snprintf(ticket, sizeof ticket, ",{\"session\":\"%s\",\"seq\":%u,\"done_below\":%u}",
                       connection->session, seq, seq - (uint32_t)connection->waiting);
        buffer_append_text(&text, ticket);
    }
    buffer_append_byte(&text, ']');
    client_frame_write(&connection->out, WEBSOCKET_FINAL | WEBSOCKET_TEXT, buffer_slice(&text),
                       connection->next_id * 2654435761U);
}

static size_t answers(struct connection *connection, struct slice in)
{
    struct slice rest = in, text;
    while (client_frame_read(&rest, &text)) {
        if (text.size < sizeof "[1,0,null" || text.data[1] != '1')
            continue; /* a ping, or the goodbye */
        uint32_t id = 0;
        size_t at = 3;
        for (; text.data[at] != ','; at++)
            id = id * 10 + (uint32_t)(text.data[at] - '0');
        const bool ok = text.data[at + 1] == 'n';
        if (!ok && counts.refused < 3)
            fprintf(stderr, "%.*s\n", (int)text.size, (const char *)text.data);
        connection_answered(connection, id, ok);
    }
    return in.size - rest.size;
}

const struct protocol protocol_websocket = {
    .name = "websocket", .action = "kv.set", .hello = hello, .request = request, .answers = answers};
