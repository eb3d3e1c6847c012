/* node/read_ahead.c - see node/read_ahead.h. */
#include "node/read_ahead.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "node/file_stream.h"
#include "node/thread.h"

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
    mem_give_back_own();
    return NULL;
}

void read_ahead_begin(struct read_ahead *ahead)
{
    size_t count = 0;
    ahead->runs = snapshot_list(ahead->disk, &ahead->index, 1, &count) == STATUS_OK && count > 0;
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
