/* node/read_ahead.c - see node/read_ahead.h. */
#include "node/read_ahead.h"

#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"
#include "base/trace.h"
#include "node/thread.h"
#include "storage/disk/disk.h"

/* --- reading a file past the page cache ----------------------------------------------------------------------- */

/* Reads one large file from front to end, without filling the page cache.
 *
 * Blocks that the cache has come from there. A thread reads the others directly, a few blocks ahead of the caller. The kernel's
 * own read-ahead would take as much fresh memory as the file has bytes, which costs more than the disk does. */

enum { BLOCK_BYTES = MEM_HUGE_BYTES, SLOTS = 4 };

struct slot {
    uint8_t *bytes; /* made when first needed */
    bool filled;    /* else the block takes the usual way */
};

struct stream {
    struct disk disk;
    struct disk *real;
    struct disk_file *direct; /* the open file once more; NULL: no thread runs */
    uint64_t blocks;          /* whole ones: the file's end takes the usual way */
    pthread_t thread;
    pthread_mutex_t mutex; /* for the three below */
    pthread_cond_t changed;
    uint64_t wanted; /* the caller is done with the blocks before this one */
    uint64_t ready;  /* the thread is done with those before this one */
    bool ends;
    /* The slots of the blocks from `wanted` to before `ready` are the caller's. The others are the thread's. */
    struct slot slots[SLOTS];
};

static struct stream *stream_of(struct disk *disk)
{
    return (struct stream *)disk;
}

static void fill(struct slot *slot, int fd, uint64_t block)
{
    slot->filled = false;
    if (platform_is_cached(fd, block * BLOCK_BYTES, BLOCK_BYTES))
        return;
    if (slot->bytes == NULL)
        slot->bytes = mem_chunk(true);
    slot->filled = pread(fd, slot->bytes, BLOCK_BYTES, (off_t)(block * BLOCK_BYTES)) == BLOCK_BYTES;
}

static void *stream_main(void *argument)
{
    struct stream *stream = argument;
    const int fd = disk_posix_descriptor(stream->direct);
    pthread_mutex_lock(&stream->mutex);
    while (!stream->ends && stream->ready < stream->blocks) {
        const uint64_t block = stream->ready;
        if (block >= stream->wanted + SLOTS) {
            pthread_cond_wait(&stream->changed, &stream->mutex);
            continue;
        }
        pthread_mutex_unlock(&stream->mutex);
        fill(&stream->slots[block % SLOTS], fd, block);
        pthread_mutex_lock(&stream->mutex);
        stream->ready++;
        pthread_cond_broadcast(&stream->changed);
    }
    pthread_mutex_unlock(&stream->mutex);
    return NULL;
}

/* Gives up the blocks before this one, and waits for it. Returns its bytes; NULL: it takes the usual way. */
static const uint8_t *go_to(struct stream *stream, uint64_t block)
{
    if (stream->direct == NULL || block < stream->wanted || block >= stream->blocks)
        return NULL;
    pthread_mutex_lock(&stream->mutex);
    if (block > stream->wanted) {
        stream->wanted = block;
        pthread_cond_broadcast(&stream->changed);
    }
    while (stream->ready <= block)
        pthread_cond_wait(&stream->changed, &stream->mutex);
    pthread_mutex_unlock(&stream->mutex);
    const struct slot *slot = &stream->slots[block % SLOTS];
    return slot->filled ? slot->bytes : NULL;
}

static enum status stream_read_at(struct disk *disk, struct disk_file *file, uint64_t offset, void *data,
                                  size_t size, size_t *got)
{
    struct stream *stream = stream_of(disk);
    enum status status = STATUS_OK;
    size_t part = 1;
    for (*got = 0; status == STATUS_OK && *got < size && part > 0; *got += part) {
        const uint64_t at = offset + *got;
        const size_t within = (size_t)(at % BLOCK_BYTES);
        const uint8_t *block = go_to(stream, at / BLOCK_BYTES);
        part = size - *got < BLOCK_BYTES - within ? size - *got : BLOCK_BYTES - within;
        if (block != NULL)
            memcpy((uint8_t *)data + *got, block + within, part);
        else
            status = stream->real->read_at(stream->real, file, at, (uint8_t *)data + *got, part, &part);
    }
    return status;
}

static enum status stream_open(struct disk *disk, const char *name, unsigned flags, struct disk_file **file)
{
    struct stream *stream = stream_of(disk);
    struct disk *real = stream->real;
    struct disk_file *direct = NULL;
    uint64_t bytes = 0;
    CHECK(stream->direct == NULL);
    const enum status status = real->open(real, name, flags, file);
    if (status != STATUS_OK || !disk_is_posix(real) || real->open(real, name, DISK_DIRECT, &direct) != STATUS_OK)
        return status;
    if (disk_posix_descriptor(direct) < 0 || real->size(real, direct, &bytes) != STATUS_OK ||
        bytes < SLOTS * BLOCK_BYTES || !thread_reserve(1)) {
        real->close(real, direct);
        return STATUS_OK;
    }
    stream->direct = direct;
    stream->blocks = bytes / BLOCK_BYTES;
    stream->wanted = stream->ready = 0;
    stream->ends = false;
    stream->thread = thread_start("tidelock-stream", stream_main, stream);
    return STATUS_OK;
}

static void stream_close(struct disk *disk, struct disk_file *file)
{
    struct stream *stream = stream_of(disk);
    stream->real->close(stream->real, file);
    if (stream->direct == NULL)
        return;
    pthread_mutex_lock(&stream->mutex);
    stream->ends = true;
    pthread_cond_broadcast(&stream->changed);
    pthread_mutex_unlock(&stream->mutex);
    CHECK_EQ(pthread_join(stream->thread, NULL), 0);
    stream->real->close(stream->real, stream->direct);
    stream->direct = NULL;
}

static enum status stream_size(struct disk *disk, struct disk_file *file, uint64_t *bytes)
{
    return stream_of(disk)->real->size(stream_of(disk)->real, file, bytes);
}

static const char *stream_error(struct disk *disk)
{
    return stream_of(disk)->real->error(stream_of(disk)->real);
}

static void stream_free(struct disk *disk)
{
    struct stream *stream = stream_of(disk);
    for (size_t i = 0; i < SLOTS; i++)
        mem_pages_free(stream->slots[i].bytes, BLOCK_BYTES);
    pthread_cond_destroy(&stream->changed);
    pthread_mutex_destroy(&stream->mutex);
    mem_free(stream);
}

/* Makes a disk that reads the files of `disk`, a real one, in this way. It borrows `disk` until it is freed. It has only open,
 * close, read_at, size, error and free, and one open file at a time. Reads in another order, and reads that fail directly,
 * take the usual way. */
static struct disk *file_stream_disk(struct disk *disk)
{
    struct stream *stream = mem_zalloc(1, sizeof *stream);
    stream->disk = (struct disk){.open = stream_open,
                                 .close = stream_close,
                                 .read_at = stream_read_at,
                                 .size = stream_size,
                                 .error = stream_error,
                                 .free = stream_free};
    stream->real = disk;
    CHECK_EQ(pthread_mutex_init(&stream->mutex, NULL), 0);
    CHECK_EQ(pthread_cond_init(&stream->changed, NULL), 0);
    return &stream->disk;
}

/* --- the thread ----------------------------------------------------------------------------------------------- */

static void *thread_main(void *argument)
{
    struct read_ahead *ahead = argument;
    struct snapshot_built *built = &ahead->built;
    struct buffer ignored = {0};
    struct disk *disk = file_stream_disk(ahead->disk);
    char name[DISK_NAME_MAX];
    snapshot_name(name, ahead->index);
    LOG(LOG_INFO, "snapshot", "this node reads its snapshot, file %s", name);
    if (snapshot_build(disk, name, ahead->options, ahead->progress, &built->machine, &built->head,
                       &built->configuration, &ignored) == STATUS_OK)
        built->index = ahead->index;
    buffer_close(&ignored);
    disk->free(disk);
    mem_give_back_end();
    return NULL;
}

void read_ahead_begin(struct read_ahead *ahead)
{
    size_t count = 0;
    ahead->runs =
        snapshot_list(ahead->disk, &ahead->index, 1, &count) == STATUS_OK && count > 0 && thread_reserve(1);
    if (ahead->runs)
        ahead->thread = thread_start("tidelock-load", thread_main, ahead);
}

void read_ahead_end(struct read_ahead *ahead, struct snapshot_built *built)
{
    if (!ahead->runs)
        return;
    atomic_store(&ahead->progress->cancel, built == NULL);
    CHECK_EQ(pthread_join(ahead->thread, NULL), 0);
    atomic_store(&ahead->progress->cancel, false);
    ahead->runs = false;
    if (built != NULL) {
        *built = ahead->built;
        return;
    }
    snapshot_built_close(&ahead->built);
    atomic_store(&ahead->progress->rows_done, 0);
}
