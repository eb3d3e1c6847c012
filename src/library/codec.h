/* library/codec.h - turns the program's requests into MessagePack-RPC (wire/request.h), and the node's messages into
 * answers. It has no state. */
#ifndef LIBRARY_CODEC_H
#define LIBRARY_CODEC_H

#include "library/handle.h"
#include "wire/error.h"

/* Appends a request, whose id and timeout codec_address fills in. For a watch, `name` is the mount and `args` the topic.
 * Returns false if the request is not valid; `out` then gets an error map in its place. */
bool codec_request(struct buffer *out, enum call_kind kind, const char *name, const char *args,
                   const struct tidelock_request_options *options);

void codec_address(struct buffer *request, uint32_t slot, uint32_t timeout_ms);

/* Appends the request that cancels the stream in this slot. */
void codec_unwatch(struct buffer *out, uint32_t slot);

/* Appends a response with this error map. */
void codec_refusal(struct buffer *out, uint32_t slot, struct slice error, bool definite);

enum incoming_kind { INCOMING_RESPONSE, INCOMING_NOTIFICATION, INCOMING_UNWATCHED, INCOMING_GOODBYE };

/* Its slices are borrowed from the bytes, and empty if the message lacks that part. */
struct incoming {
    enum incoming_kind kind;
    uint64_t slot;
    uint64_t index;
    bool ends; /* no further message follows for this request, even if it is a stream */
    struct slice error;
    struct slice value; /* for a live query, the map around the result; for an event, its parameters */
};

/* Reads one whole message of the node. */
struct incoming codec_read(struct slice bytes);

/* Makes the answer for the callback of `call`. Its strings are in `strings`, which this function clears first. */
struct tidelock_answer codec_answer(const struct incoming *message, const struct call *call,
                                    struct buffer *strings);

#endif
