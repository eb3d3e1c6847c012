/* net/socket/output.h - the bytes that a connection has yet to send: its own, and blocks that it shares with other connections.
 *
 * A large notification goes to many clients with the same bytes. The first connection encodes it and turns it into a block
 * with a key. The others find the block by that key and only refer to it. A block is freed when the last of them has sent it.
 */
#ifndef NET_SOCKET_OUTPUT_H
#define NET_SOCKET_OUTPUT_H

#include "base/slice.h"

enum { OUTPUT_BUCKETS = 256 };

/* Identifies the content of a notification for as long as the process runs. It is not a hash, so it has no collisions. */
struct output_key {
    uint64_t high, low;
};

struct output_block;
struct output_reference;

/* The blocks of all connections. Zero it before first use. */
struct output_blocks {
    struct output_block *buckets[OUTPUT_BUCKETS];
    size_t bytes;
};

/* A zeroed struct is empty. */
struct output {
    struct buffer own; /* append to it directly */
    size_t own_sent;
    struct output_reference *first, *last;
    size_t block_sent;    /* of the first block */
    size_t block_pending; /* unsent bytes of all blocks */
};

/* Frees everything. The struct can be used again. */
void output_close(struct output *output);

/* Returns the number of unsent bytes. */
size_t output_pending(const struct output *output);

/* Returns the bytes to send next, which are empty only if nothing is pending. `shared`, if not NULL, tells whether they are a
 * block's. */
struct slice output_next(const struct output *output, bool *shared);

/* Notes that `size` bytes of output_next were sent. */
void output_sent(struct output *output, size_t size);

/* Drops own bytes that were sent, and frees unused capacity beyond `keep` bytes. */
void output_trim(struct output *output, size_t keep);

/* Returns this output's part of the memory of its blocks: each block is divided among those that refer to it. */
size_t output_block_share(const struct output *output);

/* True if there is a block with this key, in any form. */
bool output_has_block(const struct output_blocks *blocks, struct output_key key);

/* Appends the block with this key and form. Returns false if there is none. `form` tells apart the encodings of one content. */
bool output_append_block(struct output *output, struct output_blocks *blocks, struct output_key key, uint32_t form);

/* Moves the own bytes from offset `start` to the end into a new block. */
void output_make_block(struct output *output, size_t start, struct output_blocks *blocks, struct output_key key,
                       uint32_t form);

#endif
