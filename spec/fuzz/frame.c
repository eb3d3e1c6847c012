/* frame.c - frames of peers (wire/message.h): a type and a body, with the head that makes them a frame. A frame that is
 * taken means the same when it is said again, and has no number beyond the bound. */
#include <string.h>

#include "base/checksum.h"
#include "fuzz.h"
#include "tools/sim/cluster/absurd_message.h"
#include "wire/message.h"
#include "wire/pack.h"

static void add(const struct message *message)
{
    struct buffer frame = {0};
    struct buffer input = {0};
    message_encode(&frame, message, 0);
    buffer_append_byte(&input, (uint8_t)message->type);
    buffer_append(&input, frame.data + MESSAGE_HEADER_BYTES, frame.size - MESSAGE_HEADER_BYTES);
    fuzz_honest(buffer_slice(&input));
    buffer_close(&frame);
    buffer_close(&input);
}

static void honest(void)
{
    static const uint8_t nil[] = {0xC0};
    for (int type = MESSAGE_HELLO; type <= MESSAGE_ALIVE; type++) {
        struct message message = {.type = (enum message_type)type, .wall_ms = 1700000000000};
        if (type == MESSAGE_HELLO)
            message.hello = (struct message_hello){.protocol_min = 1,
                                                   .protocol_max = 1,
                                                   .from = 1,
                                                   .to = 2,
                                                   .address = slice_text("h:7300"),
                                                   .runtime_newest = 9};
        if (type == MESSAGE_GOODBYE)
            message.goodbye.text = slice_text("why");
        if (type == MESSAGE_FORWARD)
            message.forward = (struct message_forward){.name = slice_text("kv.set"), .args = slice_make(nil, 1)};
        if (type == MESSAGE_FORWARDED)
            message.forwarded.value = slice_make(nil, 1);
        if (type == MESSAGE_COMPARED)
            message.compared.told = slice_make(nil, 1);
        if (type == MESSAGE_FETCH)
            message.snapshot.index = 9;
        for (int raft = RAFT_REQUEST_VOTE; type == MESSAGE_RAFT && raft <= RAFT_TIMEOUT_NOW; raft++) {
            message.raft =
                (struct raft_message){.type = (enum raft_message_type)raft, .from = 1, .to = 2, .term = 3};
            message.digests.asked = 5;
            add(&message);
        }
        if (type != MESSAGE_RAFT)
            add(&message);
    }
}

/* The frame of a type and a body. */
static void make(struct slice input, struct buffer *frame)
{
    uint8_t head[MESSAGE_HEADER_BYTES] = {0};
    head[8] = (uint8_t)fuzz_take(&input, 1);
    const uint32_t body = (uint32_t)input.size;
    const uint32_t size = body + MESSAGE_HEADER_BYTES;
    memcpy(head, &size, 4);
    memcpy(head + 12, &body, 4);
    buffer_append(frame, head, sizeof head);
    buffer_append(frame, input.data, input.size);
    const uint32_t crc = crc32c(0, frame->data + 8, frame->size - 8);
    memcpy(frame->data + 4, &crc, 4);
}

static void read_frame(struct slice input)
{
    struct buffer frame = {0}, again = {0}, third = {0};
    struct message message;
    size_t used = 0;
    fuzz_whatever(message_decode(input, &message, &used)); /* as it is */
    make(input, &frame);
    if (message_decode(buffer_slice(&frame), &message, &used) == STATUS_OK) {
        CHECK_EQ(used, frame.size);
        CHECK(message.type != MESSAGE_RAFT || message.raft.term <= RAFT_NUMBER_MAX);
        message_encode(&again, &message, 0);
        CHECK(message_decode(buffer_slice(&again), &message, &used) == STATUS_OK);
        message_encode(&third, &message, 0);
        CHECK(slice_equal(buffer_slice(&again), buffer_slice(&third)));
    }
    buffer_close(&frame);
    buffer_close(&again);
    buffer_close(&third);
}

const struct fuzz_target fuzz_frame = {"frame", honest, read_frame};
