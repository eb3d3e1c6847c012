/* base/memory.h - the only calls of the system's allocator.
 *
 * Callers do not handle failed allocations: a failure stops the process with one clear line (Raft tolerates a stopped
 * node). So none of these functions returns NULL for size > 0. All are thread-safe.
 */
#ifndef BASE_MEMORY_H
#define BASE_MEMORY_H

#include <stddef.h>

/* Allocates `size` bytes, not cleared. size 0 gives a pointer that mem_free takes. The caller owns it. */
void *mem_alloc(size_t size);

/* Allocates `count` * `size` bytes, cleared; the product is checked. */
void *mem_zalloc(size_t count, size_t size);

/* Resizes an allocation (NULL: allocates). The old pointer is invalid afterwards. */
void *mem_realloc(void *old, size_t size);

/* MEM_RESERVE(list, capacity, count) makes room for `count` elements in `list`, a pointer variable, which may get another
 * value. `capacity` is the size_t variable that says for how many elements there is room: 0 with a list that is NULL.
 * Room at least doubles when it grows, so adding elements one by one is cheap. */
#define MEM_RESERVE(list, capacity, count) ((list) = mem_reserve(list, &(capacity), count, sizeof *(list)))

/* The part of MEM_RESERVE that allocates. */
void *mem_grow(void *list, size_t *capacity, size_t count, size_t size);

inline void *mem_reserve(void *list, size_t *capacity, size_t count, size_t size)
{
    return count <= *capacity ? list : mem_grow(list, capacity, count, size);
}

/* Allocates `size` bytes, a multiple of `alignment`, at a multiple of `alignment`, a power of two. mem_free frees
 * them. */
void *mem_alloc_aligned(size_t alignment, size_t size);

/* Frees what the functions above returned. NULL does nothing. */
void mem_free(void *pointer);

/* Allocates `size` bytes, cleared, for a large table of which little may be used: a page takes memory once it is
 * written. mem_pages_free frees them, and wants the same size. */
void *mem_pages(size_t size);
void mem_pages_free(void *pages, size_t size);

/* Gives the whole pages within a part of such a table back to the system. They read as zeros afterwards. */
void mem_pages_give_back(void *part, size_t size);

enum { MEM_HUGE_BYTES = 2 * 1024 * 1024 };

/* Allocates MEM_HUGE_BYTES, cleared, and asks the system to make one huge page of them. Random reads in a large memory
 * then wait less for page tables. The first write may take all of that memory. mem_pages_free frees them. */
void *mem_huge_page(void);

/* Asks the system to use huge pages for the untouched parts of a block of several MiB. */
void mem_prefer_huge(void *block, size_t size);

/* A long run of calls of mem_alloc by one thread, for blocks that stay. By itself the allocator grows a thread's heap by a
 * system call and a page fault for every 4 KiB. For a run it grows in large steps, by huge pages. So an allocation may
 * wait for milliseconds. A zeroed struct is a run that begins. */
struct mem_run {
    size_t bytes; /* since the last step */
    void *anchor; /* the first bytes of the last step: they keep the allocator from giving the rest back */
};

/* Call it before each allocation of the run. */
void mem_run_next(struct mem_run *run, size_t size);
void mem_run_close(struct mem_run *run);

/* Has the allocator keep freed memory for the next large block. By itself it gives more than 128 KiB back to the system,
 * and a service that builds a long text spends a third of its time on fresh pages. Of the whole process: calling it again
 * changes nothing. */
void mem_keep_freed(void);

/* Gives freed memory back to the system: the end of the calling thread's heap, which no other thread can do. */
void mem_give_back_own(void);

/* Gives the freed pages within all heaps back. That takes a system call for each stretch, and other threads wait
 * meanwhile if they allocate. */
void mem_give_back_all(void);

#endif
