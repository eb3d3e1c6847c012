/* replica/shared/log_cache.c - see replica/shared/log_cache.h. */
#include "replica/shared/log_cache.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/sanitizer.h"

enum {
    SLAB_BYTES = 256 * 1024, /* a larger chunk gets a multiple of it */
    SPARE_BYTES_MAX = 2 * 1024 * 1024
};

struct slab {
    size_t references; /* to its chunks, and one while it is the cache's `slab` */
    size_t size;       /* of `bytes` */
    size_t used;
    uint8_t bytes[];
};

/* --- slabs -------------------------------------------------------------------------------------------------------- */

/* `spares` may be NULL. */
static void release(struct slab *slab, struct spares *spares)
{
    CHECK(slab->references > 0);
    if (--slab->references == 0 && (spares == NULL || slab->size > SPARE_BYTES_MAX || !spares_keep(spares, slab)))
        mem_free(slab);
}

static void leave_slab(struct cache *cache)
{
    if (cache->slab != NULL)
        release(cache->slab, &cache->slabs);
    cache->slab = NULL;
}

/* Begins a slab with room for `size` bytes. A spare that is too small makes way for it, so the spares grow with the chunks. */
static void next_slab(struct cache *cache, size_t size)
{
    const size_t step = ADDRESS_SANITIZER ? 1 : cache->bytes_max < SLAB_BYTES ? cache->bytes_max : SLAB_BYTES;
    leave_slab(cache);
    struct slab *slab = spares_take(&cache->slabs);
    if (slab == NULL || slab->size < size) {
        mem_free(slab);
        size = (size + step - 1) / step * step;
        slab = mem_alloc(sizeof *slab + size);
        slab->size = size;
    }
    slab->references = 1;
    slab->used = 0;
    cache->slab = slab;
}

size_t cache_free_spares(struct cache *cache)
{
    size_t bytes = 0;
    for (struct slab *slab = NULL; (slab = spares_take(&cache->slabs)) != NULL; mem_free(slab))
        bytes += slab->size;
    return bytes;
}

void chunk_hold(struct chunk *chunk)
{
    chunk->slab->references++;
}

void chunk_release(struct chunk *chunk)
{
    release(chunk->slab, NULL);
}

/* --- the row of chunks -------------------------------------------------------------------------------------------- */

/* The chunk in place `at`, counted from the oldest. */
static struct chunk **place(const struct cache *cache, size_t at)
{
    return &cache->ring[(cache->oldest + at) & (cache->capacity - 1)];
}

static void drop_oldest(struct cache *cache)
{
    struct chunk *chunk = *place(cache, 0);
    cache->oldest++;
    cache->count--;
    cache->bytes -= chunk->bytes.size;
    release(chunk->slab, &cache->slabs);
}

static void drop_youngest(struct cache *cache)
{
    struct chunk *chunk = *place(cache, --cache->count);
    cache->bytes -= chunk->bytes.size;
    release(chunk->slab, &cache->slabs);
}

static void add_youngest(struct cache *cache, struct chunk *chunk)
{
    if (cache->count == cache->capacity) {
        struct cache grown = *cache;
        grown.capacity = cache->capacity > 0 ? cache->capacity * 2 : 64;
        grown.ring = mem_alloc(grown.capacity * sizeof *grown.ring);
        grown.oldest = 0;
        for (size_t i = 0; i < cache->count; i++)
            *place(&grown, i) = *place(cache, i);
        mem_free(cache->ring);
        *cache = grown;
    }
    *place(cache, cache->count++) = chunk;
}

/* How many chunks begin at or before `index`: it is in the last of them, if in any. Most callers want one of the youngest, so the
 * search begins there, in steps that double. */
static size_t begun_by(const struct cache *cache, raft_index index)
{
    size_t end = cache->count; /* those from here on begin behind `index` */
    size_t step = 1;
    for (; step <= end && (*place(cache, end - step))->first > index; step *= 2)
        end -= step;
    size_t from = step <= end ? end - step + 1 : 0;
    for (size_t left = end - from; left > 0;) {
        size_t half = (left + 1) / 2;
        from += (*place(cache, from + half - 1))->first <= index ? half : 0;
        left -= half;
    }
    return from;
}

static bool has_too_many(const struct cache *cache)
{
    return cache->count > CACHE_CHUNKS_MAX;
}

struct chunk *cache_begin(struct cache *cache, raft_index first, raft_index last, size_t bytes_max)
{
    CHECK(last >= first);
    CHECK(cache->count == 0 || cache_last(cache) + 1 == first);
    const size_t offsets_bytes = (size_t)(last - first + 2) * sizeof(uint32_t);
    const size_t head = (sizeof(struct chunk) + offsets_bytes + 7) / 8 * 8; /* records are aligned */
    if (cache->slab == NULL || cache->slab->size - cache->slab->used < head + bytes_max)
        next_slab(cache, head + bytes_max);
    uint8_t *at = cache->slab->bytes + cache->slab->used;
    struct chunk *chunk = (struct chunk *)at;
    *chunk = (struct chunk){.slab = cache->slab,
                            .first = first,
                            .last = last,
                            .bytes = {.data = at + head, .capacity = bytes_max},
                            .offsets = (uint32_t *)(chunk + 1)};
    return chunk;
}

void cache_end(struct cache *cache, struct chunk *chunk)
{
    const raft_index first = chunk->first;
    const raft_index last = chunk->last;
    uint32_t offset = 0;
    for (raft_index index = first; index <= last; index++) {
        struct entry entry;
        CHECK(entry_peek(slice_make(chunk->bytes.data + offset, chunk->bytes.size - offset), &entry) == STATUS_OK);
        CHECK_EQ(entry.index, index);
        chunk->offsets[index - first] = offset;
        offset += entry.size;
    }
    chunk->offsets[last - first + 1] = offset;
    CHECK_EQ(offset, chunk->bytes.size);
    chunk->slab->used = (size_t)(chunk->bytes.data + offset - chunk->slab->bytes);
    chunk_hold(chunk);
    if (ADDRESS_SANITIZER)
        leave_slab(cache);
    add_youngest(cache, chunk);
    cache->bytes += chunk->bytes.size;
    cache->appended += chunk->bytes.size;
    while (cache->count > 1 && (cache->bytes > cache->bytes_max || has_too_many(cache)))
        drop_oldest(cache);
}

struct chunk *cache_append(struct cache *cache, struct slice records, raft_index first, raft_index last)
{
    struct chunk *chunk = cache_begin(cache, first, last, records.size);
    buffer_append(&chunk->bytes, records.data, records.size);
    cache_end(cache, chunk);
    return chunk;
}

void cache_forget(struct cache *cache, raft_index index)
{
    while (cache->count > 1 && (*place(cache, 0))->last <= index)
        drop_oldest(cache);
}

void cache_shrink(struct cache *cache, raft_index index, size_t bytes)
{
    while (cache->bytes > bytes && cache->count > 1 && (*place(cache, 0))->last <= index)
        drop_oldest(cache);
}

void cache_cut(struct cache *cache, raft_index from)
{
    while (cache->count > 0 && (*place(cache, cache->count - 1))->first >= from)
        drop_youngest(cache);
    if (cache->count == 0)
        return;
    struct chunk *kept = *place(cache, cache->count - 1);
    if (kept->last >= from)
        kept->last = from - 1;
}

raft_index cache_last(const struct cache *cache)
{
    return cache->count > 0 ? (*place(cache, cache->count - 1))->last : 0;
}

struct chunk *cache_find(const struct cache *cache, raft_index index)
{
    size_t begun = begun_by(cache, index);
    struct chunk *chunk = begun > 0 ? *place(cache, begun - 1) : NULL;
    return chunk != NULL && index <= chunk->last ? chunk : NULL;
}

struct slice chunk_records(const struct chunk *chunk, raft_index a, raft_index b)
{
    CHECK(a >= chunk->first);
    CHECK(b >= a);
    CHECK(b <= chunk->last);
    uint32_t start = chunk->offsets[a - chunk->first];
    return slice_make(chunk->bytes.data + start, chunk->offsets[b - chunk->first + 1] - start);
}

void cache_close(struct cache *cache)
{
    while (cache->count > 0)
        drop_oldest(cache);
    leave_slab(cache);
    (void)cache_free_spares(cache);
    mem_free(cache->ring);
    cache->ring = NULL;
    cache->capacity = 0;
    cache->oldest = 0;
}
