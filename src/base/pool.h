/* base/pool.h - an allocator for small blocks: rows and nodes of the state tree, objects of a Lua state.
 *
 * The general allocator is too slow for such blocks. A pool cuts them from slabs, and keeps freed ones in lists by size.
 * Larger blocks go to base/memory.h. The caller passes a block's size when it frees the block. The first slabs are
 * small, so a small pool takes little memory; the later ones are huge pages. A pool returns memory to the system only
 * when it is closed. Only one thread at a time may use a pool. Under AddressSanitizer each block is a separate
 * allocation, so that misuse is detected. So it is where memory is scarce (base/memory.h): freed blocks of one size
 * cannot serve another, so the lists could keep many times the memory that is in use.
 */
#ifndef BASE_POOL_H
#define BASE_POOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/memory.h"
#include "base/sanitizer.h"

enum {
    POOL_STEP = 4,
    POOL_SHORT_MAX = 256,
    POOL_SMALL_MAX = 512,
    POOL_LISTS = POOL_SMALL_MAX / POOL_STEP,
    POOL_LINE = 64, /* bytes of a cache line */
    POOL_LINED_SIZES = 2
};

/* A zeroed struct is an empty pool. Set `tight` and `lined_sizes` before the first block. */
struct pool {
    bool tight;  /* small blocks are aligned to 4 bytes, not to 8 */
    bool direct; /* it has no slabs: memory was scarce at its first block */
    uint8_t *at; /* the unused part of the newest slab */
    size_t left;
    void *slabs; /* all slabs, newest first */
    size_t slabs_count;
    uint8_t *spare; /* the next slab, from pool_prepare; NULL: none */
    /* Blocks of exactly these sizes come from the slabs too, and begin with a cache line. Each size is a multiple of
     * POOL_LINE, above POOL_SHORT_MAX and of at most 32 KiB; 0: none. */
    size_t lined_sizes[POOL_LINED_SIZES];
    void *lined_lists[POOL_LINED_SIZES];
    void *lists[POOL_LISTS]; /* freed blocks of (i + 1) * POOL_STEP bytes */
    size_t large_bytes;      /* of the blocks that came from base/memory.h, with the allocator's heads */
    struct mem_run large_run;
};

/* The parts of pool_alloc and pool_free for any block. */
void *pool_alloc_any(struct pool *pool, size_t size);
void pool_free_any(struct pool *pool, void *block, size_t size);

/* The bytes that a small block takes. A freed one must hold a pointer. */
inline size_t pool_small_bytes(const struct pool *pool, size_t size)
{
    return ((size - 1) | (pool->tight && size > sizeof(void *) ? POOL_STEP - 1 : sizeof(void *) - 1)) + 1;
}

/* The list of freed small blocks for this size. */
inline void **pool_small_list(struct pool *pool, size_t size)
{
    return &pool->lists[pool_small_bytes(pool, size) / POOL_STEP - 1];
}

/* True if a block of this size is small in every pool: most are. */
inline bool pool_is_short(size_t size)
{
    return !ADDRESS_SANITIZER && size > 0 && size <= POOL_SHORT_MAX;
}

/* Takes the first block of a list that has one. The first bytes of a freed block hold the pointer to the next one. */
inline void *pool_take(void **list)
{
    void *block = *list;
    memcpy(list, block, sizeof *list);
    __builtin_prefetch(*list); /* what a view has kept was freed long after its last use */
    return block;
}

inline void pool_give(void **list, void *block)
{
    memcpy(block, list, sizeof *list);
    *list = block;
}

/* Allocates `size` > 0 bytes, not cleared. They are aligned to 8 bytes; in a tight pool to 4, unless the size is lined. */
inline void *pool_alloc(struct pool *pool, size_t size)
{
    void **list = pool_is_short(size) ? pool_small_list(pool, size) : NULL;
    return list != NULL && *list != NULL ? pool_take(list) : pool_alloc_any(pool, size);
}

/* Frees a block that pool_alloc gave for this size. */
inline void pool_free(struct pool *pool, void *block, size_t size)
{
    if (pool_is_short(size) && !pool->direct)
        pool_give(pool_small_list(pool, size), block);
    else
        pool_free_any(pool, block, size);
}

/* True if the pool will soon need a huge page. The system may take milliseconds to give one. */
bool pool_needs_page(const struct pool *pool);

/* Gets that page at once, if one is needed. So a thread that may wait can spare another one the wait. If the large blocks
 * grow, it also prepares the calling thread's heap for more of them (mem_run_reach). */
void pool_prepare(struct pool *pool);

/* Frees all slabs, and with them every small or lined block. The caller must have freed other blocks one by one. */
void pool_close(struct pool *pool);

#endif
