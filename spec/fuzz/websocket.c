/* websocket.c - WebSocket frames (wire/websocket.h), in pieces: how they arrive must not change what is read. */
#include "fuzz.h"
#include "../support/client_frames.h"
#include "wire/json_read.h"
#include "wire/request.h"
#include "wire/websocket.h"

static void honest(void)
{
    static uint8_t spaces[5000];
    memset(spaces, ' ', sizeof spaces);
    for (size_t size = 1; size <= sizeof spaces; size *= 17) {
        struct buffer input = {0};
        buffer_append_byte(&input, (uint8_t)size);
        client_frame_write(&input, WEBSOCKET_FINAL | WEBSOCKET_TEXT,
                           slice_text("[0,1,\"kv.set\",[\"\xc3\xa9\",{\"a\":[null]}],{}]"), 0);
        client_frame_write(&input, WEBSOCKET_TEXT, slice_text("[2,\"kv.get\","), 0x01020304);
        client_frame_write(&input, WEBSOCKET_FINAL | WEBSOCKET_PING, slice_text("ping"), 7);
        client_frame_write(&input, WEBSOCKET_CONTINUATION, slice_make(spaces, size), 0);
        client_frame_write(&input, WEBSOCKET_FINAL | WEBSOCKET_CONTINUATION, slice_text("[]]"), 0);
        client_frame_write(&input, WEBSOCKET_FINAL | WEBSOCKET_PONG, slice_text(""), 0);
        client_frame_write(&input, WEBSOCKET_FINAL | WEBSOCKET_CLOSE, slice_text("\3\350bye"), 0);
        fuzz_honest(buffer_slice(&input));
        buffer_close(&input);
    }
}

/* A message that is JSON is one whole MessagePack value, so the node never waits for the rest of a request. */
static void read_message(struct slice text)
{
    struct buffer packed = {0};
    struct request request;
    size_t used = 0;
    const char *why = NULL;
    bool answerable = false;
    CHECK(text.size <= WEBSOCKET_MESSAGE_MAX && pack_is_utf8(text));
    if (json_to_pack(text, JSON_NULL_ANYWHERE, NUMBER_LONG, &packed) == NULL) {
        CHECK(request_decode(buffer_slice(&packed), NULL, &request, &used, &why, &answerable) != STATUS_INCOMPLETE);
        CHECK_EQ(used, packed.size);
    }
    buffer_close(&packed);
}

/* Appends all that the reader reports when the input arrives `piece` bytes at a time. */
static void transcribe(struct slice input, size_t piece, struct buffer *transcript)
{
    struct websocket_reader reader = {0};
    struct buffer scratch = {0};
    struct websocket_event event = {0};
    enum websocket_step step = WEBSOCKET_GOT_NOTHING;
    for (size_t used = 0, arrived = 0; step != WEBSOCKET_GOT_END; used += event.used) {
        if (step == WEBSOCKET_GOT_NOTHING && arrived == input.size)
            break;
        if (step == WEBSOCKET_GOT_NOTHING)
            arrived = arrived + piece < input.size ? arrived + piece : input.size;
        step = websocket_read(&reader, slice_make(input.data + used, arrived - used), &scratch, &event);
        CHECK(event.used <= arrived - used && event.need <= WEBSOCKET_FRAMED_MAX);
        if (step == WEBSOCKET_GOT_NOTHING) {
            CHECK(event.used == 0 && (event.need == 0 || event.need > arrived - used));
            continue;
        }
        pack_u64(transcript, step);
        pack_u64(transcript, event.used);
        pack_u64(transcript, event.code);
        if (step != WEBSOCKET_GOT_END)
            pack_text(transcript, event.payload);
        if (step == WEBSOCKET_GOT_TEXT)
            read_message(event.payload);
    }
    websocket_reader_close(&reader);
    buffer_close(&scratch);
}

static void read_frames(struct slice input)
{
    const size_t piece = (size_t)fuzz_take(&input, 1) + 1;
    struct buffer pieces = {0}, whole = {0};
    transcribe(input, piece, &pieces);
    transcribe(input, input.size, &whole);
    CHECK(slice_equal(buffer_slice(&pieces), buffer_slice(&whole)));
    buffer_close(&pieces);
    buffer_close(&whole);
}

const struct fuzz_target fuzz_websocket = {"websocket", honest, read_frames};
