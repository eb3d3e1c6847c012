/* wire/websocket.c - see wire/websocket.h. */
#include "wire/websocket.h"

#include <wslay/wslay.h>

#include "base/check.h"
#include "wire/pack.h"

enum { SHORT_HEADER_BYTES = 2, MASK_BYTES = 4, MASKED = 0x80 };

static size_t smaller(size_t left, size_t right)
{
    return left < right ? left : right;
}

/* The size of a header's extended length. wslay rejects a length that is not in its shortest form. */
static size_t length_bytes(uint64_t payload_size)
{
    return payload_size < 126 ? 0 : payload_size <= UINT16_MAX ? 2 : 8;
}

static ssize_t feed(uint8_t *to, size_t capacity, int flags, void *context)
{
    struct websocket_reader *reader = context;
    const size_t size = smaller(capacity, reader->input.size - reader->fed);
    (void)flags;
    if (size > 0)
        memcpy(to, reader->input.data + reader->fed, size);
    reader->fed += size;
    return (ssize_t)size;
}

void websocket_reader_close(struct websocket_reader *reader)
{
    wslay_frame_context_free(reader->frames);
    reader->frames = NULL;
    reader->fed = 0;
}

static enum websocket_step end_with(struct websocket_event *event, unsigned code, const char *why)
{
    event->code = (uint16_t)code;
    event->why = why;
    return WEBSOCKET_GOT_END;
}

/* wslay leaves these rules of section 5 to its caller. */
static enum websocket_step check_frame(const struct websocket_reader *reader, const struct wslay_frame_iocb *frame,
                                       struct websocket_event *event)
{
    if (!frame->mask || frame->rsv != 0)
        return end_with(event, WEBSOCKET_PROTOCOL_ERROR, "a frame must be masked, and use no extension");
    if (frame->opcode >= WEBSOCKET_CLOSE && frame->opcode <= WEBSOCKET_PONG)
        return WEBSOCKET_GOT_NOTHING;
    if (frame->opcode == WSLAY_BINARY_FRAME && !reader->fragmented)
        return end_with(event, WEBSOCKET_NOT_TEXT, "binary messages are not supported; send JSON as text");
    if (frame->opcode != (reader->fragmented ? WEBSOCKET_CONTINUATION : WEBSOCKET_TEXT))
        return end_with(event, WEBSOCKET_PROTOCOL_ERROR, "a frame has an unexpected opcode");
    return WEBSOCKET_GOT_NOTHING;
}

/* The reply to a close frame repeats its status code (section 5.5.1). */
static enum websocket_step read_close(struct slice payload, struct websocket_event *event)
{
    if (payload.size == 0)
        return end_with(event, WEBSOCKET_NORMAL, "closed by the client");
    const unsigned code = payload.size >= 2 ? (unsigned)payload.data[0] << 8 | payload.data[1] : 0;
    if (!((code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) || (code >= 3000 && code <= 4999)))
        return end_with(event, WEBSOCKET_PROTOCOL_ERROR, "a close frame has an invalid status code");
    if (!pack_is_utf8(slice_make(payload.data + 2, payload.size - 2)))
        return end_with(event, WEBSOCKET_NOT_UTF8, "the reason in a close frame must be UTF-8");
    return end_with(event, code, "closed by the client");
}

static void keep_payload(struct websocket_reader *reader, const struct wslay_frame_iocb *frame,
                         struct buffer *scratch)
{
    if (wslay_is_ctrl_frame(frame->opcode)) {
        memcpy(reader->control + reader->frame_read, frame->data, frame->data_length);
    } else {
        if (reader->message_size < sizeof reader->prefix)
            memcpy(reader->prefix + reader->message_size, frame->data,
                   smaller(frame->data_length, sizeof reader->prefix - reader->message_size));
        if (!reader->incomplete)
            buffer_append(scratch, frame->data, frame->data_length);
        reader->message_size += frame->data_length;
    }
    reader->frame_read += frame->data_length;
}

/* Marks the input up to the current frame as used. */
static void consume(struct websocket_reader *reader, struct websocket_event *event)
{
    event->used = reader->frame_start;
    reader->fed -= reader->frame_start;
    reader->frame_start = reader->message_size = 0;
    reader->incomplete = reader->repeating = false;
    if (event->used == reader->input.size)
        websocket_reader_close(reader); /* wslay's buffer would nearly double the memory of an idle client */
}

/* Handles a complete frame. WEBSOCKET_GOT_NOTHING: there is nothing to report yet. */
static enum websocket_step finish_frame(struct websocket_reader *reader, const struct wslay_frame_iocb *frame,
                                        const struct buffer *scratch, struct websocket_event *event)
{
    if (wslay_is_ctrl_frame(frame->opcode)) {
        if (reader->repeating)
            return WEBSOCKET_GOT_NOTHING;
        event->payload = slice_make(reader->control, (size_t)frame->payload_length);
        reader->incomplete = reader->fragmented;
        if (!reader->fragmented)
            consume(reader, event);
        if (frame->opcode == WEBSOCKET_CLOSE)
            return read_close(event->payload, event);
        return frame->opcode == WEBSOCKET_PING ? WEBSOCKET_GOT_PING : WEBSOCKET_GOT_PONG;
    }
    reader->fragmented = !frame->fin;
    if (reader->fragmented)
        return WEBSOCKET_GOT_NOTHING;
    if (reader->incomplete) {
        websocket_reader_close(reader);
        *reader = (struct websocket_reader){.input = reader->input, .repeating = true};
        return WEBSOCKET_GOT_NOTHING;
    }
    event->payload = buffer_slice(scratch);
    consume(reader, event);
    return pack_is_utf8(event->payload) ? WEBSOCKET_GOT_TEXT
                                        : end_with(event, WEBSOCKET_NOT_UTF8, "a message must be UTF-8");
}

/* Handles the part of a frame that wslay has returned. */
static enum websocket_step take_part(struct websocket_reader *reader, const struct wslay_frame_iocb *frame,
                                     struct buffer *scratch, struct websocket_event *event)
{
    if (check_frame(reader, frame, event) == WEBSOCKET_GOT_END)
        return WEBSOCKET_GOT_END;
    keep_payload(reader, frame, scratch);
    const uint64_t missing = frame->payload_length - reader->frame_read;
    const uint64_t end = reader->frame_start + SHORT_HEADER_BYTES + length_bytes(frame->payload_length) +
                         MASK_BYTES + frame->payload_length;
    if (end > WEBSOCKET_FRAMED_MAX ||
        (!wslay_is_ctrl_frame(frame->opcode) && reader->message_size + missing > WEBSOCKET_MESSAGE_MAX)) {
        event->payload = slice_make(reader->prefix, smaller(reader->message_size, sizeof reader->prefix));
        return end_with(event, WEBSOCKET_TOO_LARGE, "a message is larger than 2 MiB");
    }
    event->need = missing > 0 ? (size_t)end : 0;
    if (missing > 0)
        return WEBSOCKET_GOT_NOTHING;
    reader->frame_start = (size_t)end;
    reader->frame_read = 0;
    return finish_frame(reader, frame, scratch, event);
}

/* Reads the usual message: one valid text frame below 64 KiB that has arrived completely. wslay would allocate its buffer, and
 * unmask byte by byte. Returns false, and reads nothing, for any other input. */
static bool read_short_text(struct websocket_reader *reader, struct buffer *scratch)
{
    const uint8_t *frame = reader->input.data;
    if (reader->fed > 0 || reader->input.size < SHORT_HEADER_BYTES + MASK_BYTES ||
        frame[0] != (WEBSOCKET_FINAL | WEBSOCKET_TEXT) || frame[1] <= MASKED || frame[1] == MASKED + 127)
        return false;
    const size_t extra = length_bytes(frame[1] - MASKED);
    const size_t size = extra > 0 ? (size_t)frame[2] << 8 | frame[3] : (size_t)frame[1] - MASKED;
    const size_t header = SHORT_HEADER_BYTES + extra + MASK_BYTES;
    if (length_bytes(size) != extra || header + size > reader->input.size)
        return false;
    uint32_t mask;
    memcpy(&mask, frame + header - MASK_BYTES, MASK_BYTES);
    uint8_t *text = memcpy(buffer_reserve(scratch, size + sizeof(uint64_t)), frame + header, size);
    for (uint64_t word, at = 0; at < size; at += sizeof word) { /* the last word may reach into the spare bytes */
        memcpy(&word, text + at, sizeof word);
        word ^= (uint64_t)mask << 32 | mask;
        memcpy(text + at, &word, sizeof word);
    }
    scratch->size = size;
    reader->fed = reader->frame_start = header + size;
    return true;
}

enum websocket_step websocket_read(struct websocket_reader *reader, struct slice input, struct buffer *scratch,
                                   struct websocket_event *event)
{
    static const struct wslay_frame_callbacks callbacks = {.recv_callback = feed};
    enum websocket_step step = WEBSOCKET_GOT_NOTHING;
    CHECK(reader->fed <= input.size);
    *event = (struct websocket_event){0};
    reader->input = input;
    buffer_clear(scratch);
    if (read_short_text(reader, scratch))
        return finish_frame(reader, &(struct wslay_frame_iocb){.fin = 1, .opcode = WEBSOCKET_TEXT}, scratch, event);
    while (step == WEBSOCKET_GOT_NOTHING) {
        struct wslay_frame_iocb frame;
        if (reader->frames == NULL)
            CHECK(wslay_frame_context_init(&reader->frames, &callbacks, reader) == 0);
        const ssize_t result = wslay_frame_recv(reader->frames, &frame);
        if (result == WSLAY_ERR_WANT_READ) {
            reader->incomplete = reader->message_size > 0;
            break;
        }
        step = result < 0 ? end_with(event, WEBSOCKET_PROTOCOL_ERROR,
                                     "a frame has an invalid length, or a control frame is fragmented")
                          : take_part(reader, &frame, scratch, event);
    }
    return step;
}

/* wslay's writer needs the length first. A payload is written in place, so its header is completed afterwards instead. */
size_t websocket_frame_begin(struct buffer *out, unsigned first_byte)
{
    const uint8_t header[SHORT_HEADER_BYTES] = {(uint8_t)first_byte};
    buffer_append(out, header, sizeof header);
    return out->size - sizeof header;
}

void websocket_frame_end(struct buffer *out, size_t start)
{
    const size_t size = out->size - start - SHORT_HEADER_BYTES;
    const size_t extra = length_bytes(size);
    out->data[start + 1] = (uint8_t)(extra == 0 ? size : extra == 2 ? 126 : 127);
    if (extra == 0)
        return;
    buffer_reserve(out, extra);
    uint8_t *length = out->data + start + SHORT_HEADER_BYTES;
    memmove(length + extra, length, size);
    for (size_t i = 0; i < extra; i++)
        length[i] = (uint8_t)((uint64_t)size >> 8 * (extra - 1 - i));
    out->size += extra;
}
