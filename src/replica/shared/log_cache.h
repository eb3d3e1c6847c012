/* replica/shared/log_cache.h - recent records in memory: for followers, for the log thread, for the machine.
 *
 * A chunk is what came or was made in one turn: whole records, contiguous, never changed. The cache is a row of chunks at
 * the end of the log: very many where turns bring one small entry each, so that one is found by halving. One thread.
 *
 * Chunks are cut from slabs, one behind the other. A slab counts the references to its chunks, and is used again when none is
 * left. Its unused end is smaller than the next chunk, so slabs take at most twice the bytes of their chunks. Under
 * AddressSanitizer each chunk has a slab of its own.
 */
#ifndef REPLICA_SHARED_LOG_CACHE_H
#define REPLICA_SHARED_LOG_CACHE_H

#include "base/spares.h"
#include "wire/entry.h"

/* A chunk takes some 70 bytes beside its records. */
enum { CACHE_CHUNKS_MAX = 1 << 17 };

struct chunk {
    struct slab *slab;
    raft_index first;
    raft_index last;     /* lowered by a cut; the bytes stay while the chunk is held */
    struct buffer bytes; /* in the slab: it cannot grow */
    uint32_t *offsets;   /* of each record, and the end */
};

struct cache {
    struct chunk **ring; /* from `oldest` on, `count` of them */
    size_t capacity;     /* a power of two; 0: nothing was allocated yet */
    size_t oldest;
    size_t count;
    size_t bytes;
    size_t bytes_max;
    uint64_t appended; /* bytes that ever came */
    struct slab *slab; /* from which the next chunk is cut; NULL: none */
    struct spares slabs;
};

/* Begins a chunk for the entries first..last. The caller appends their records to its `bytes`, `bytes_max` at most, and then
 * calls cache_end. */
struct chunk *cache_begin(struct cache *cache, raft_index first, raft_index last, size_t bytes_max);

/* Puts that chunk at the end of the cache. */
void cache_end(struct cache *cache, struct chunk *chunk);

/* Does both for a copy of `records`, which are the whole records first..last. */
struct chunk *cache_append(struct cache *cache, struct slice records, raft_index first, raft_index last);

/* Drops entries from `from` on. */
void cache_cut(struct cache *cache, raft_index from);

/* Drops chunks that have no entry behind `index`, but not the last one. */
void cache_forget(struct cache *cache, raft_index index);

/* Drops such chunks until no more than `bytes` are left. */
void cache_shrink(struct cache *cache, raft_index index, size_t bytes);

/* Frees the slabs that wait for their next use. Returns their bytes. */
size_t cache_free_spares(struct cache *cache);

/* Returns the index of the cache's last entry; 0: the cache is empty. */
raft_index cache_last(const struct cache *cache);

/* The chunk that holds `index`; NULL. Its steps are the logarithm of the number of chunks behind that one. */
struct chunk *cache_find(const struct cache *cache, raft_index index);

/* Records a..b of a chunk. */
struct slice chunk_records(const struct chunk *chunk, raft_index a, raft_index b);

/* A chunk that is held outlives its place in the cache, and the cache. */
void chunk_hold(struct chunk *chunk);
void chunk_release(struct chunk *chunk);

/* Empties it; it may be used on. */
void cache_close(struct cache *cache);

#endif
