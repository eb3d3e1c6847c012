/* A struct tidelock_disk in memory, for tests. It can lose what was not synced, as a power failure does, and return errors. */
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <tidelock.h>

enum { MEMORY_DISK_FILES = 256, MEMORY_DISK_BYTES = 64 << 20 };

struct memory_file {
    char *bytes, *synced_bytes;
    size_t length, synced_length;
    size_t dirty_from, dirty_to; /* the range that may differ between the two */
    int references;              /* names, synced names and handles */
};

struct memory_name {
    char name[64];
    struct memory_file *file; /* NULL: this entry is free */
};

struct memory_disk {
    struct tidelock_disk table;
    pthread_mutex_t lock;
    struct memory_name names[MEMORY_DISK_FILES], synced_names[MEMORY_DISK_FILES];
    long operations, fail_from, fail_count;
};

static char *memory_resize(char *block, size_t size)
{
    if ((block = (char *)realloc(block, size + 1)) == NULL)
        abort();
    return block;
}

static void memory_release(struct memory_file *file)
{
    if (file != NULL && --file->references == 0) {
        free(file->bytes);
        free(file->synced_bytes);
        free(file);
    }
}

static void memory_copy_names(struct memory_name *to, const struct memory_name *from)
{
    for (int i = 0; i < MEMORY_DISK_FILES; i++)
        if (from[i].file != NULL)
            from[i].file->references++;
    for (int i = 0; i < MEMORY_DISK_FILES; i++) {
        memory_release(to[i].file);
        to[i] = from[i];
    }
}

/* Finds the entry with a name, or for NULL a free one. */
static struct memory_name *memory_find(void *context, const char *name)
{
    struct memory_disk *disk = (struct memory_disk *)context;
    for (struct memory_name *at = disk->names; at < disk->names + MEMORY_DISK_FILES; at++)
        if (name == NULL ? at->file == NULL : at->file != NULL && strcmp(at->name, name) == 0)
            return at;
    return NULL;
}

/* Begins an operation: takes the lock, and returns the error to inject, or 0. */
static int memory_begin(void *context)
{
    struct memory_disk *disk = (struct memory_disk *)context;
    pthread_mutex_lock(&disk->lock);
    const long since = disk->operations++ - disk->fail_from;
    return since >= 0 && since < disk->fail_count ? EIO : 0;
}

static int memory_end(void *disk, int error)
{
    pthread_mutex_unlock(&((struct memory_disk *)disk)->lock);
    return error;
}

static int memory_open(void *disk, const char *name, bool create, void **file)
{
    int error = memory_begin(disk);
    struct memory_name *entry = memory_find(disk, name);
    if (error == 0 && entry == NULL && create && (entry = memory_find(disk, NULL)) != NULL) {
        strcpy(entry->name, name);
        entry->file = (struct memory_file *)memory_resize(NULL, sizeof *entry->file);
        *entry->file = (struct memory_file){
            .bytes = memory_resize(NULL, 0), .synced_bytes = memory_resize(NULL, 0), .references = 1};
    }
    if (error != 0 || entry == NULL)
        return memory_end(disk, error != 0 ? error : create ? ENOSPC : ENOENT);
    entry->file->references++;
    *file = entry->file;
    return memory_end(disk, 0);
}

static void memory_close(void *disk, void *file)
{
    pthread_mutex_lock(&((struct memory_disk *)disk)->lock);
    memory_release((struct memory_file *)file);
    memory_end(disk, 0);
}

static int memory_read(void *disk, void *handle, uint64_t offset, void *data, size_t size, size_t *got)
{
    const struct memory_file *file = (struct memory_file *)handle;
    const int error = memory_begin(disk);
    *got = error != 0 || offset >= file->length ? 0 : file->length - offset < size ? file->length - offset : size;
    if (*got > 0)
        memcpy(data, file->bytes + offset, *got);
    return memory_end(disk, error);
}

static int memory_write(void *disk, void *handle, uint64_t offset, const void *data, size_t size)
{
    struct memory_file *file = (struct memory_file *)handle;
    const int error = memory_begin(disk);
    const size_t from = offset < file->length ? offset : file->length, to = offset + size;
    if (error != 0 || size == 0)
        return memory_end(disk, error);
    if (to > file->length)
        file->bytes = memory_resize(file->bytes, file->length = to);
    memset(file->bytes + from, 0, offset - from);
    memcpy(file->bytes + offset, data, size);
    file->dirty_from = file->dirty_to == 0 || from < file->dirty_from ? from : file->dirty_from;
    file->dirty_to = to > file->dirty_to ? to : file->dirty_to;
    return memory_end(disk, 0);
}

static int memory_length(void *disk, void *file, uint64_t *bytes)
{
    const int error = memory_begin(disk);
    *bytes = ((struct memory_file *)file)->length;
    return memory_end(disk, error);
}

static int memory_truncate(void *disk, void *file, uint64_t bytes)
{
    const int error = memory_begin(disk);
    if (error == 0)
        ((struct memory_file *)file)->length = bytes;
    return memory_end(disk, error);
}

static int memory_sync(void *disk, void *handle)
{
    struct memory_file *file = (struct memory_file *)handle;
    const int error = memory_begin(disk);
    const size_t from = file->dirty_from, to = file->dirty_to < file->length ? file->dirty_to : file->length;
    if (error != 0)
        return memory_end(disk, error);
    file->synced_bytes = memory_resize(file->synced_bytes, file->synced_length = file->length);
    if (from < to)
        memcpy(file->synced_bytes + from, file->bytes + from, to - from);
    file->dirty_to = 0;
    return memory_end(disk, 0);
}

/* `to` NULL removes the file. */
static int memory_rename(void *disk, const char *from, const char *to)
{
    const int error = memory_begin(disk);
    struct memory_name *entry = memory_find(disk, from);
    struct memory_name *dropped = to != NULL ? memory_find(disk, to) : entry;
    if (error != 0 || entry == NULL)
        return memory_end(disk, error != 0 ? error : ENOENT);
    if (dropped != NULL) {
        memory_release(dropped->file);
        dropped->file = NULL;
    }
    if (to != NULL)
        strcpy(entry->name, to);
    return memory_end(disk, 0);
}

static int memory_remove(void *disk, const char *name)
{
    return memory_rename(disk, name, NULL);
}

static int memory_list(void *context, void (*each)(void *argument, const char *name), void *argument)
{
    struct memory_disk *disk = (struct memory_disk *)context;
    const int error = memory_begin(disk);
    for (int i = 0; i < MEMORY_DISK_FILES && error == 0; i++)
        if (disk->names[i].file != NULL)
            each(argument, disk->names[i].name);
    return memory_end(disk, error);
}

static int memory_sync_directory(void *context)
{
    struct memory_disk *disk = (struct memory_disk *)context;
    const int error = memory_begin(disk);
    if (error == 0)
        memory_copy_names(disk->synced_names, disk->names);
    return memory_end(disk, error);
}

static int memory_space(void *context, uint64_t *available, uint64_t *total)
{
    struct memory_disk *disk = (struct memory_disk *)context;
    const int error = memory_begin(disk);
    uint64_t used = 0;
    for (int i = 0; i < MEMORY_DISK_FILES; i++)
        used += disk->names[i].file != NULL ? disk->names[i].file->length : 0;
    *total = MEMORY_DISK_BYTES;
    *available = used < *total ? *total - used : 0;
    return memory_end(disk, error);
}

/* Makes an empty disk. Give a node &disk->table. */
static inline void memory_disk_init(struct memory_disk *disk)
{
    *disk = (struct memory_disk){.lock = PTHREAD_MUTEX_INITIALIZER};
    disk->table = (struct tidelock_disk){.size = sizeof disk->table,
                                         .context = disk,
                                         .open = memory_open,
                                         .close = memory_close,
                                         .read = memory_read,
                                         .write = memory_write,
                                         .length = memory_length,
                                         .truncate = memory_truncate,
                                         .sync = memory_sync,
                                         .rename = memory_rename,
                                         .remove = memory_remove,
                                         .list = memory_list,
                                         .sync_directory = memory_sync_directory,
                                         .space = memory_space};
}

/* After `skip` more operations, `count` of them return EIO. */
static inline void memory_disk_fail(struct memory_disk *disk, long skip, long count)
{
    pthread_mutex_lock(&disk->lock);
    disk->fail_from = disk->operations + skip;
    disk->fail_count = count;
    pthread_mutex_unlock(&disk->lock);
}

/* Discards all that was not synced. No node may be using the disk. */
static inline void memory_disk_crash(void *context)
{
    struct memory_disk *disk = (struct memory_disk *)context;
    memory_copy_names(disk->names, disk->synced_names);
    for (int i = 0; i < MEMORY_DISK_FILES; i++) {
        struct memory_file *file = disk->names[i].file;
        if (file != NULL) {
            file->bytes = memory_resize(file->bytes, file->length = file->synced_length);
            memcpy(file->bytes, file->synced_bytes, file->length);
        }
    }
}

static inline void memory_disk_free(struct memory_disk *disk)
{
    static const struct memory_name none[MEMORY_DISK_FILES] = {{"", NULL}};
    memory_copy_names(disk->names, none);
    memory_copy_names(disk->synced_names, none);
}
