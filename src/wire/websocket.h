/* wire/websocket.h - the server's side of WebSocket framing (RFC 6455). wslay parses and unmasks frames; this file joins them
 * into messages. Only a short message in one complete frame is read without wslay.
 *
 * An unfinished message stays in the caller's input, where it counts towards the node's memory and its deadline for requests.
 * The reader keeps no copy of it, and parses it a second time once it is complete.
 */
#ifndef WIRE_WEBSOCKET_H
#define WIRE_WEBSOCKET_H

#include "base/slice.h"

enum {
    WEBSOCKET_MESSAGE_MAX = 2 * 1024 * 1024,
    WEBSOCKET_FRAMED_MAX =
        2 * WEBSOCKET_MESSAGE_MAX, /* a message with its headers and interleaved control frames */
    WEBSOCKET_CONTROL_MAX = 125,
    WEBSOCKET_PREFIX_BYTES = 32
};

/* The first byte of a frame is an opcode, plus WEBSOCKET_FINAL in the last frame of a message. */
enum {
    WEBSOCKET_CONTINUATION = 0,
    WEBSOCKET_TEXT = 1,
    WEBSOCKET_CLOSE = 8,
    WEBSOCKET_PING = 9,
    WEBSOCKET_PONG = 10,
    WEBSOCKET_FINAL = 0x80
};

/* Status codes of a close frame (RFC 6455, 7.4.1). */
enum {
    WEBSOCKET_NORMAL = 1000,
    WEBSOCKET_GOING_AWAY = 1001,
    WEBSOCKET_PROTOCOL_ERROR = 1002,
    WEBSOCKET_NOT_TEXT = 1003,
    WEBSOCKET_NOT_UTF8 = 1007,
    WEBSOCKET_POLICY = 1008,
    WEBSOCKET_TOO_LARGE = 1009
};

enum websocket_step {
    WEBSOCKET_GOT_NOTHING, /* more input is needed */
    WEBSOCKET_GOT_TEXT,
    WEBSOCKET_GOT_PING,
    WEBSOCKET_GOT_PONG,
    WEBSOCKET_GOT_END /* a close frame, or a violation of the protocol: do not read on */
};

struct websocket_event {
    /* The message, or the payload of a ping. With WEBSOCKET_TOO_LARGE, the first bytes of the message. Valid until the next call. */
    struct slice payload;
    size_t used;     /* bytes to remove from the input; 0 for a control frame inside a message */
    size_t need;     /* the input cannot make progress before it has this size; 0: unknown */
    uint16_t code;   /* WEBSOCKET_GOT_END: the status code with which to close */
    const char *why; /* WEBSOCKET_GOT_END: static */
};

struct wslay_frame_context;

/* Zero it before first use. It must not move. Between reads that end at the end of a message, it owns no memory. */
struct websocket_reader {
    struct wslay_frame_context *frames;
    struct slice input;
    size_t fed;          /* bytes of the input that wslay has received; it reads ahead */
    size_t frame_start;  /* offset of the current frame in the input */
    size_t frame_read;   /* bytes of its payload so far */
    size_t message_size; /* bytes of the message so far */
    bool fragmented;     /* a frame of the message has ended, and it was not the last */
    bool incomplete;     /* an earlier call returned inside this message, so its payload was not kept */
    bool repeating;      /* in the second pass, whose control frames were reported by the first */
    uint8_t control[WEBSOCKET_CONTROL_MAX];
    uint8_t prefix[WEBSOCKET_PREFIX_BYTES];
};

/* Reads up to the next message or control frame. `input` starts with the bytes that earlier calls have not used. `scratch`
 * receives the message, and need not be kept between calls. */
enum websocket_step websocket_read(struct websocket_reader *reader, struct slice input, struct buffer *scratch,
                                   struct websocket_event *event);

void websocket_reader_close(struct websocket_reader *reader);

/* Starts an unmasked frame. Append its payload, and pass the returned offset to websocket_frame_end. */
size_t websocket_frame_begin(struct buffer *out, unsigned first_byte);
void websocket_frame_end(struct buffer *out, size_t start);

#endif
