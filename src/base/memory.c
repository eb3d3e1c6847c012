/* base/memory.c - see base/memory.h. */
#include "base/memory.h"

#include <malloc.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <sys/mman.h>

#include "base/check.h"

/* Where malloc's own adjustment of both ends. */
enum { MAPPED_BYTES = 32 * 1024 * 1024, KEPT_BYTES = 64 * 1024 * 1024 };

extern inline void *mem_reserve(void *list, size_t *capacity, size_t count, size_t size);

__attribute__((noreturn)) static void out_of_memory(size_t size)
{
    fprintf(stderr, "out of memory: %zu bytes could not be allocated\n", size);
    abort();
}

void *mem_alloc(size_t size)
{
    void *pointer = malloc(size > 0 ? size : 1);
    if (pointer == NULL)
        out_of_memory(size);
    return pointer;
}

void *mem_zalloc(size_t count, size_t size)
{
    void *pointer = calloc(count > 0 ? count : 1, size > 0 ? size : 1);
    if (pointer == NULL)
        out_of_memory(size);
    return pointer;
}

void *mem_realloc(void *old, size_t size)
{
    void *pointer = realloc(old, size > 0 ? size : 1);
    if (pointer == NULL)
        out_of_memory(size);
    return pointer;
}

void *mem_grow(void *list, size_t *capacity, size_t count, size_t size)
{
    size_t more = *capacity * 2 + 8;
    size_t bytes;
    if (more < count)
        more = count;
    if (__builtin_mul_overflow(more, size, &bytes))
        out_of_memory(SIZE_MAX);
    *capacity = more;
    return mem_realloc(list, bytes);
}

void *mem_alloc_aligned(size_t alignment, size_t size)
{
    CHECK((alignment & (alignment - 1)) == 0);
    void *pointer = NULL;
    if (posix_memalign(&pointer, alignment, size) != 0)
        out_of_memory(size);
    return pointer;
}

void mem_free(void *pointer)
{
    free(pointer);
}

void *mem_pages(size_t size)
{
    void *pages = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (pages == MAP_FAILED)
        out_of_memory(size);
    return pages;
}

void mem_pages_free(void *pages, size_t size)
{
    CHECK(pages == NULL || munmap(pages, size) == 0);
}

void *mem_huge_page(void)
{
    /* A huge page must be aligned. So map twice as much, and keep the highest aligned part. Linux maps downwards, so
     * that part borders on the previous page, and both share one mapping. */
    uint8_t *wide = mem_pages(2 * MEM_HUGE_BYTES);
    const size_t behind = (uintptr_t)wide % MEM_HUGE_BYTES;
    uint8_t *page = wide + (MEM_HUGE_BYTES - behind);
    mem_pages_free(wide, MEM_HUGE_BYTES - behind);
    if (behind > 0)
        mem_pages_free(page + MEM_HUGE_BYTES, behind);
    (void)madvise(page, MEM_HUGE_BYTES, MADV_HUGEPAGE); /* a system without huge pages gives small ones */
    return page;
}

void mem_keep_freed(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
}
