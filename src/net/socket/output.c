/* net/socket/output.c - see net/socket/output.h. */
#include "net/socket/output.h"

#include "base/check.h"
#include "base/memory.h"

struct output_block {
    struct output_blocks *blocks;
    struct output_block *next; /* in its bucket */
    struct output_key key;
    uint32_t form;
    size_t references;
    size_t size;
    uint8_t bytes[];
};

struct output_reference {
    struct output_block *block;
    size_t at; /* the block is sent before the own byte at this offset */
    struct output_reference *next;
};

static size_t bucket_of(struct output_key key)
{
    return (size_t)(key.high * 31 + key.low) % OUTPUT_BUCKETS;
}

static bool has_key(const struct output_block *block, struct output_key key)
{
    return block->key.high == key.high && block->key.low == key.low;
}

static void release_first(struct output *output)
{
    struct output_reference *reference = output->first;
    struct output_block *block = reference->block;
    output->first = reference->next;
    output->block_sent = 0;
    block->blocks->bytes -= sizeof *reference;
    mem_free(reference);
    if (--block->references > 0)
        return;
    struct output_block **at = &block->blocks->buckets[bucket_of(block->key)];
    while (*at != block)
        at = &(*at)->next;
    *at = block->next;
    block->blocks->bytes -= block->size;
    mem_free(block);
}

void output_close(struct output *output)
{
    while (output->first != NULL)
        release_first(output);
    buffer_close(&output->own);
    *output = (struct output){0};
}

size_t output_pending(const struct output *output)
{
    return output->own.size - output->own_sent + output->block_pending;
}

static bool block_is_next(const struct output *output)
{
    return output->first != NULL && output->first->at == output->own_sent;
}

struct slice output_next(const struct output *output, bool *shared)
{
    if (shared != NULL)
        *shared = block_is_next(output);
    if (block_is_next(output))
        return slice_make(output->first->block->bytes + output->block_sent,
                          output->first->block->size - output->block_sent);
    const size_t end = output->first != NULL ? output->first->at : output->own.size;
    return end > output->own_sent ? slice_make(output->own.data + output->own_sent, end - output->own_sent)
                                  : (struct slice){0};
}

void output_sent(struct output *output, size_t size)
{
    if (!block_is_next(output)) {
        output->own_sent += size;
        return;
    }
    output->block_sent += size;
    output->block_pending -= size;
    if (output->block_sent == output->first->block->size)
        release_first(output);
}

void output_trim(struct output *output, size_t keep)
{
    if (output->own_sent > 0 && output->own_sent >= output->own.size / 2) {
        for (struct output_reference *reference = output->first; reference != NULL; reference = reference->next)
            reference->at -= output->own_sent;
        buffer_consume(&output->own, output->own_sent);
        output->own_sent = 0;
    }
    if (output->own.capacity > keep && output->own.capacity / 2 > output->own.size)
        buffer_fit(&output->own);
}

size_t output_block_share(const struct output *output)
{
    size_t bytes = 0;
    for (const struct output_reference *reference = output->first; reference != NULL; reference = reference->next)
        bytes += sizeof *reference + reference->block->size / reference->block->references;
    return bytes;
}

bool output_has_block(const struct output_blocks *blocks, struct output_key key)
{
    const struct output_block *block = blocks->buckets[bucket_of(key)];
    while (block != NULL && !has_key(block, key))
        block = block->next;
    return block != NULL;
}

static void refer(struct output *output, struct output_block *block)
{
    struct output_reference *reference = mem_alloc(sizeof *reference);
    *reference = (struct output_reference){.block = block, .at = output->own.size};
    if (output->first != NULL)
        output->last->next = reference;
    else
        output->first = reference;
    output->last = reference;
    output->block_pending += block->size;
    block->references++;
    block->blocks->bytes += sizeof *reference;
}

bool output_append_block(struct output *output, struct output_blocks *blocks, struct output_key key, uint32_t form)
{
    struct output_block *block = blocks->buckets[bucket_of(key)];
    while (block != NULL && !(has_key(block, key) && block->form == form))
        block = block->next;
    if (block != NULL)
        refer(output, block);
    return block != NULL;
}

void output_make_block(struct output *output, size_t start, struct output_blocks *blocks, struct output_key key,
                       uint32_t form)
{
    CHECK(start >= output->own_sent && start <= output->own.size);
    const size_t size = output->own.size - start;
    if (size == 0)
        return;
    struct output_block **bucket = &blocks->buckets[bucket_of(key)];
    struct output_block *block = mem_alloc(sizeof *block + size);
    *block = (struct output_block){.blocks = blocks, .next = *bucket, .key = key, .form = form, .size = size};
    memcpy(block->bytes, output->own.data + start, size);
    *bucket = block;
    blocks->bytes += size;
    output->own.size = start;
    refer(output, block);
}
