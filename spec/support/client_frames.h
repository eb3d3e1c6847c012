/* client_frames.h - the client's side of WebSocket framing, for the load generator and the fuzz target. */
#ifndef SPEC_SUPPORT_CLIENT_FRAMES_H
#define SPEC_SUPPORT_CLIENT_FRAMES_H

#include "wire/websocket.h"

/* Appends a frame with a masked payload. */
static inline void client_frame_write(struct buffer *out, unsigned first_byte, struct slice payload, uint32_t mask)
{
    const size_t start = websocket_frame_begin(out, first_byte);
    buffer_append(out, payload.data, payload.size);
    websocket_frame_end(out, start);
    out->data[start + 1] |= 0x80;
    uint8_t *key = buffer_reserve(out, sizeof mask) - payload.size;
    out->size += sizeof mask;
    memcpy(key, &mask, sizeof mask);
    size_t at = 0;
    for (uint32_t word = 0; at + sizeof word <= payload.size; at += sizeof word) {
        memcpy(&word, payload.data + at, sizeof word);
        word ^= mask;
        memcpy(key + sizeof mask + at, &word, sizeof word);
    }
    for (; at < payload.size; at++)
        key[sizeof mask + at] = payload.data[at] ^ key[at % sizeof mask];
}

/* Removes the frame at the front of `input`. Returns false if it is incomplete. `text` is empty unless it is a whole text message. */
static inline bool client_frame_read(struct slice *input, struct slice *text)
{
    if (input->size < 2)
        return false;
    const size_t header = input->data[1] < 126 ? 2 : input->data[1] == 126 ? 4 : 10;
    size_t size = header == 2 ? input->data[1] : 0;
    for (size_t i = 2; i < header && i < input->size; i++)
        size = size << 8 | input->data[i];
    if (input->size < header || input->size - header < size)
        return false;
    *text = slice_make(input->data + header, input->data[0] == (WEBSOCKET_FINAL | WEBSOCKET_TEXT) ? size : 0);
    *input = slice_make(input->data + header + size, input->size - header - size);
    return true;
}

#endif
