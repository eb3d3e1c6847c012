/* tools/bench/client_frames.h - the client's side of WebSocket framing, as far as a load generator needs it. It trusts the node,
 * which fragments no response. */
#ifndef TOOLS_BENCH_CLIENT_FRAMES_H
#define TOOLS_BENCH_CLIENT_FRAMES_H

#include "base/slice.h"

/* Appends a frame with a masked payload. */
void client_frame_write(struct buffer *out, unsigned first_byte, struct slice payload, uint32_t mask);

/* Removes the frame at the front of `input`. Returns false if it is incomplete. `text` is empty unless it is a whole text message. */
bool client_frame_read(struct slice *input, struct slice *text);

#endif
