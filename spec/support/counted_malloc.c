/* spec/support/counted_malloc.c - preloaded into a node: counts its allocations in the 8 bytes of the file ALLOCATIONS. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);
void *__libc_memalign(size_t alignment, size_t size);

static _Atomic uint64_t early;
static _Atomic uint64_t *calls = &early;

__attribute__((constructor)) static void map_file(void)
{
    const int fd = open(getenv("ALLOCATIONS"), O_RDWR);
    void *file = mmap(NULL, sizeof *calls, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (file == MAP_FAILED)
        abort();
    calls = file;
    close(fd);
}

void *malloc(size_t size)
{
    ++*calls;
    return __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    ++*calls;
    return __libc_calloc(count, size);
}

void *realloc(void *old, size_t size)
{
    ++*calls;
    return __libc_realloc(old, size);
}

int posix_memalign(void **block, size_t alignment, size_t size)
{
    ++*calls;
    *block = __libc_memalign(alignment, size);
    return *block == NULL;
}
