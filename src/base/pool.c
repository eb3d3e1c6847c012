/* base/pool.c - see base/pool.h. */
#include "base/pool.h"

#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/sanitizer.h"

enum {
    SMALL_SLABS = 32, /* the first slabs of a pool; all later ones are huge pages */
    SMALL_SLAB_BYTES = 64 * 1024,
    HEAD_BYTES = sizeof(size_t), /* that the general allocator adds to a block, at least */
    LOW_BYTES = 64 * 1024        /* a slab with less room needs a successor soon */
};

extern inline size_t pool_small_bytes(const struct pool *pool, size_t size);
extern inline void **pool_small_list(struct pool *pool, size_t size);
extern inline bool pool_is_short(size_t size);
extern inline void *pool_take(void **list);
extern inline void pool_give(void **list, void *block);
extern inline void *pool_alloc(struct pool *pool, size_t size);
extern inline void pool_free(struct pool *pool, void *block, size_t size);

/* The first bytes of a slab hold the pointer to the next one. */
static void *next_of(const void *block)
{
    void *next = NULL;
    memcpy(&next, block, sizeof next);
    return next;
}

static void link_to(void *block, void *next)
{
    memcpy(block, &next, sizeof next);
}

/* Begins the next slab. The rest of the old one is lost: it is smaller than one block. */
static void add_slab(struct pool *pool)
{
    const bool small = pool->slabs_count++ < SMALL_SLABS;
    uint8_t *slab = pool->spare;
    if (slab == NULL)
        slab = small ? mem_alloc_aligned(POOL_LINE, SMALL_SLAB_BYTES) : mem_huge_page();
    pool->spare = NULL;
    link_to(slab, pool->slabs);
    pool->slabs = slab;
    pool->at = slab + sizeof(void *);
    pool->left = (small ? SMALL_SLAB_BYTES : MEM_HUGE_BYTES) - sizeof(void *);
}

/* Small blocks come from the slab's beginning, lined ones from its end. So no bytes lie between them for alignment. */
__attribute__((noinline)) static void *cut(struct pool *pool, size_t bytes, bool lined)
{
    if (pool->left < bytes)
        add_slab(pool);
    pool->left -= bytes;
    if (lined)
        return pool->at + pool->left;
    pool->at += bytes;
    return pool->at - bytes;
}

/* Returns the list of freed blocks for this size if it is lined, else NULL. */
static void **lined_list(struct pool *pool, size_t size)
{
    for (size_t i = 0; i < POOL_LINED_SIZES; i++)
        if (size == pool->lined_sizes[i])
            return &pool->lined_lists[i];
    return NULL;
}

void *pool_alloc_any(struct pool *pool, size_t size)
{
    CHECK(size > 0);
    void **list = lined_list(pool, size);
    const bool lined = list != NULL;
    if (pool->slabs == NULL && !pool->direct)
        pool->direct = ADDRESS_SANITIZER || memory_is_scarce();
    if (pool->direct || (!lined && size > POOL_SMALL_MAX)) {
        pool->large_bytes += size + HEAD_BYTES;
        return mem_alloc(size);
    }
    if (!lined)
        list = pool_small_list(pool, size);
    return *list != NULL ? pool_take(list) : cut(pool, lined ? size : pool_small_bytes(pool, size), lined);
}

void pool_free_any(struct pool *pool, void *block, size_t size)
{
    CHECK(size > 0);
    void **list = lined_list(pool, size);
    if (pool->direct || (list == NULL && size > POOL_SMALL_MAX)) {
        pool->large_bytes -= size + HEAD_BYTES;
        mem_free(block);
        return;
    }
    pool_give(list != NULL ? list : pool_small_list(pool, size), block);
}

bool pool_needs_page(const struct pool *pool)
{
    return pool->left < LOW_BYTES && pool->slabs_count >= SMALL_SLABS && pool->spare == NULL;
}

void pool_prepare(struct pool *pool)
{
    mem_run_reach(&pool->large_run, pool->large_bytes);
    if (!pool_needs_page(pool))
        return;
    pool->spare = mem_huge_page();
    link_to(pool->spare, NULL); /* the first write takes the time */
}

void pool_close(struct pool *pool)
{
    mem_run_close(&pool->large_run);
    mem_pages_free(pool->spare, MEM_HUGE_BYTES);
    while (pool->slabs != NULL) {
        void *next = next_of(pool->slabs);
        if (--pool->slabs_count < SMALL_SLABS)
            mem_free(pool->slabs);
        else
            mem_pages_free(pool->slabs, MEM_HUGE_BYTES);
        pool->slabs = next;
    }
    *pool = (struct pool){0};
}
