/* request.c - clients' requests (wire/request.h), in pieces: how a request arrives must not change what it is. */
#include "fuzz.h"
#include "wire/request.h"

static void honest(void)
{
    struct buffer out = {0};
    for (uint32_t count = 3; count <= 5; count++) {
        buffer_clear(&out);
        buffer_append_byte(&out, 3); /* bytes a piece */
        pack_array(&out, count);
        pack_u64(&out, count == 3 ? 2 : 0);
        if (count > 3)
            pack_u64(&out, 7);
        pack_text(&out, slice_text("kv.set"));
        pack_array(&out, 2);
        pack_text(&out, slice_text("colour"));
        pack_map(&out, 1);
        pack_text(&out, slice_text("n"));
        pack_number(&out, 1.5);
        if (count == 5) {
            pack_map(&out, 5);
            pack_text(&out, slice_text("traceparent"));
            pack_text(&out, slice_text("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"));
            pack_text(&out, slice_text("timeout_ms"));
            pack_u64(&out, 50);
            pack_text(&out, slice_text("session"));
            pack_text(&out, slice_text("1f-9"));
            pack_text(&out, slice_text("seq"));
            pack_u64(&out, 12);
            pack_text(&out, slice_text("read"));
            pack_text(&out, slice_text("lease"));
        }
        fuzz_honest(buffer_slice(&out));
    }
    buffer_close(&out);
}

static void read_requests(struct slice input)
{
    const size_t piece = (size_t)fuzz_take(&input, 1) + 1;
    struct pack_walk walk;
    struct request request, again;
    const char *why = NULL;
    bool answerable = false;
    pack_walk_begin(&walk, true);
    for (size_t size = piece; input.size > 0; size += piece) {
        size_t used = 0, used_again = 0;
        const struct slice there = slice_make(input.data, size < input.size ? size : input.size);
        enum status status = request_decode(there, &walk, &request, &used, &why, &answerable);
        CHECK(used <= there.size);
        CHECK((status == STATUS_OK || status == STATUS_INCOMPLETE) == (why == NULL));
        CHECK(request_decode(there, NULL, &again, &used_again, &why, &answerable) == status);
        CHECK_EQ(used, used_again);
        CHECK_EQ(request.id, again.id);
        if (status == STATUS_INCOMPLETE && there.size < input.size)
            continue;
        if (used == 0)
            break;
        input.data += used;
        input.size -= used;
        size = 0;
        pack_walk_begin(&walk, true);
    }
}

const struct fuzz_target fuzz_request = {"request", honest, read_requests};
