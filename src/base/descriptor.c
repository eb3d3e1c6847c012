/* base/descriptor.c - see base/descriptor.h. */
#include "base/descriptor.h"

#include <pthread.h>
#include <unistd.h>

#include "base/check.h"
#include "base/slice.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct buffer is_private; /* one byte for each descriptor */
static size_t private_count;
static unsigned generation;

static void lock(void)
{
    pthread_mutex_lock(&mutex);
}

static void unlock(void)
{
    pthread_mutex_unlock(&mutex);
}

static void close_in_child(void)
{
    for (size_t fd = 0; fd < is_private.size; fd++)
        if (is_private.data[fd])
            close((int)fd);
    is_private.size = private_count = 0;
    generation++;
    unlock();
}

void descriptor_watch_forks(void)
{
    CHECK_EQ(pthread_atfork(lock, unlock, close_in_child), 0);
}

unsigned descriptor_generation(void)
{
    return generation;
}

void descriptor_make_private(int fd)
{
    CHECK(fd >= 0);
    lock();
    while (is_private.size <= (size_t)fd)
        buffer_append_byte(&is_private, 0);
    is_private.data[fd] = 1;
    private_count++;
    unlock();
}

void descriptor_close(int fd)
{
    lock();
    if ((size_t)fd < is_private.size && is_private.data[fd]) {
        is_private.data[fd] = 0;
        if (--private_count == 0)
            buffer_close(&is_private);
    }
    close(fd);
    unlock();
}
