/* script/language/random_stream.c - see script/language/random_stream.h. */
#include "script/language/random_stream.h"

#include <string.h>

#include "base/check.h"
#include "script/language/lua_state.h"
#include "wire/pack.h"

/* A client's query or dry run is identified by its request, and not by its time. It therefore repeats its numbers when it
 * runs again on the same state, and no other user or request sees them. */
static void make_key(const struct vm_entry *entry, uint8_t key[SHA256_BYTES])
{
    STACK_BUFFER(identity);
    pack_u64(&identity, entry->purpose);
    pack_u64(&identity, entry->seed);
    pack_u64(&identity, entry->index);
    pack_u64(&identity, entry->part);
    if (entry->request != NULL) {
        pack_text(&identity, entry->user);
        pack_text(&identity, entry->request->name);
        pack_text(&identity, entry->request->args);
    }
    sha256_hmac(entry->secret, SHA256_BYTES, identity.data, identity.size, key);
    buffer_close(&identity);
}

uint64_t random_stream_draw(struct vm *vm)
{
    enum { WORDS = SHA256_BYTES / sizeof(uint64_t) };
    struct random_stream *stream = &vm->streams[vm->frame.depth];
    if (stream->drawn == 0) {
        CHECK(vm->entry.secret != NULL);
        if (vm->progress.streams == 0)
            make_key(&vm->entry, vm->progress.random_key);
        stream->number = ++vm->progress.streams;
    }
    if (stream->drawn % WORDS == 0) {
        uint64_t input[WORDS + 2] = {[WORDS] = stream->number, stream->drawn};
        memcpy(input, vm->progress.random_key, SHA256_BYTES);
        sha256(input, sizeof input, stream->block);
    }
    uint64_t bits;
    memcpy(&bits, stream->block + stream->drawn++ % WORDS * sizeof bits, sizeof bits);
    return bits;
}
