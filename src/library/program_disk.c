/* library/program_disk.c - see library/program_disk.h.
 *
 * The program's table has only what cannot be derived. A direct file is synced after each write. All files have the same id,
 * because ids only detect files that an operator has replaced. No file counts as private, because another thread may be reading
 * it, so the node removes old files instead of reusing them.
 */
#include "library/program_disk.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "library/process.h"

#define UNLESS_GONE(call) (process_program_is_gone() ? EIO : (call))

static const uint64_t UNLIMITED_BYTES = (uint64_t)1 << 50;

struct program_disk {
    struct disk disk;
    const struct tidelock_disk *table;
    struct program_file *files; /* the open ones, so that errors can give their current names */
    char error[256];
};

struct program_file {
    struct program_file *next;
    void *handle;
    bool direct;
    int error; /* of the first change that failed; every later sync returns it */
    char name[DISK_NAME_MAX];
};

static const struct tidelock_disk *table_of(struct disk *disk)
{
    return ((struct program_disk *)disk)->table;
}

static struct program_file *file_of(struct disk_file *file)
{
    return (struct program_file *)file;
}

static enum status result(struct disk *disk, const char *name, const char *operation, int error)
{
    struct program_disk *own = (struct program_disk *)disk;
    if (error == 0)
        return STATUS_OK;
    snprintf(own->error, sizeof own->error, "%s: %s: %s", name, operation, strerror(error));
    return error == ENOSPC ? STATUS_NO_SPACE : STATUS_IO;
}

/* For the operations in which ENOENT can mean a missing file. */
static enum status name_result(struct disk *disk, const char *name, const char *operation, int error)
{
    const enum status status = result(disk, name, operation, error);
    return error == ENOENT ? STATUS_NOT_FOUND : status;
}

static enum status change_result(struct disk *disk, struct program_file *file, const char *operation, int error)
{
    if (file->error == 0)
        file->error = error;
    return result(disk, file->name, operation, error);
}

static enum status id_of_name(struct disk *disk, const char *name, uint64_t *id)
{
    const struct tidelock_disk *table = table_of(disk);
    void *handle = NULL;
    const int error = UNLESS_GONE(table->open(table->context, name, false, &handle));
    if (error == 0) {
        if (!process_program_is_gone())
            table->close(table->context, handle);
        *id = 1;
    }
    return name_result(disk, name, "open", error);
}

static enum status id_of_file(struct disk *disk, struct disk_file *file, uint64_t *id)
{
    (void)disk;
    (void)file;
    *id = 1;
    return STATUS_OK;
}

static enum status open_file(struct disk *disk, const char *name, unsigned flags, struct disk_file **opened)
{
    const struct tidelock_disk *table = table_of(disk);
    void *handle = NULL;
    uint64_t id = 0;
    enum status status = (flags & DISK_EXCLUSIVE) != 0 ? id_of_name(disk, name, &id) : STATUS_NOT_FOUND;
    if (status == STATUS_OK) {
        (void)result(disk, name, "open", EEXIST);
        return STATUS_EXISTS;
    }
    if (status == STATUS_NOT_FOUND)
        status = name_result(disk, name, "open",
                             UNLESS_GONE(table->open(table->context, name, (flags & DISK_CREATE) != 0, &handle)));
    if (status != STATUS_OK)
        return status;
    struct program_file **files = &((struct program_disk *)disk)->files;
    struct program_file *file = mem_alloc(sizeof *file);
    *file = (struct program_file){.next = *files, .handle = handle, .direct = (flags & DISK_DIRECT) != 0};
    snprintf(file->name, sizeof file->name, "%s", name);
    *files = file;
    *opened = (struct disk_file *)file;
    return STATUS_OK;
}

static void close_file(struct disk *disk, struct disk_file *file)
{
    struct program_file **at = &((struct program_disk *)disk)->files;
    while (*at != file_of(file))
        at = &(*at)->next;
    *at = file_of(file)->next;
    if (!process_program_is_gone())
        table_of(disk)->close(table_of(disk)->context, file_of(file)->handle);
    mem_free(file);
}

static enum status read_at(struct disk *disk, struct disk_file *file, uint64_t offset, void *data, size_t size,
                           size_t *got)
{
    const struct tidelock_disk *table = table_of(disk);
    *got = 0;
    return result(disk, file_of(file)->name, "read",
                  UNLESS_GONE(table->read(table->context, file_of(file)->handle, offset, data, size, got)));
}

static enum status sync_file(struct disk *disk, struct disk_file *opened)
{
    struct program_file *file = file_of(opened);
    const int error =
        file->error != 0 ? file->error : UNLESS_GONE(table_of(disk)->sync(table_of(disk)->context, file->handle));
    return change_result(disk, file, "sync", error);
}

static enum status write_at(struct disk *disk, struct disk_file *opened, uint64_t offset, const void *data,
                            size_t size)
{
    const struct tidelock_disk *table = table_of(disk);
    struct program_file *file = file_of(opened);
    const enum status status = change_result(
        disk, file, "write", UNLESS_GONE(table->write(table->context, file->handle, offset, data, size)));
    if (status != STATUS_OK || !file->direct)
        return status;
    /* As with O_DSYNC, an earlier failure does not fail this write: the log continues once a full disk has space again. */
    return change_result(disk, file, "sync", UNLESS_GONE(table->sync(table->context, file->handle)));
}

static enum status file_size(struct disk *disk, struct disk_file *file, uint64_t *bytes)
{
    const struct tidelock_disk *table = table_of(disk);
    return result(disk, file_of(file)->name, "length",
                  UNLESS_GONE(table->length(table->context, file_of(file)->handle, bytes)));
}

static enum status resize(struct disk *disk, struct disk_file *file, uint64_t bytes)
{
    const struct tidelock_disk *table = table_of(disk);
    return change_result(disk, file_of(file), "truncate",
                         UNLESS_GONE(table->truncate(table->context, file_of(file)->handle, bytes)));
}

static enum status rename_file(struct disk *disk, const char *from, const char *to)
{
    const int error = UNLESS_GONE(table_of(disk)->rename(table_of(disk)->context, from, to));
    for (struct program_file *file = ((struct program_disk *)disk)->files; file != NULL; file = file->next)
        if (error == 0 && strcmp(file->name, from) == 0)
            snprintf(file->name, sizeof file->name, "%s", to);
    return name_result(disk, from, "rename", error);
}

static enum status exchange(struct disk *disk, const char *one, const char *other)
{
    (void)disk;
    (void)one;
    (void)other;
    return STATUS_UNSUPPORTED;
}

static enum status remove_file(struct disk *disk, const char *name)
{
    return name_result(disk, name, "remove", UNLESS_GONE(table_of(disk)->remove(table_of(disk)->context, name)));
}

static bool is_private(struct disk *disk, const char *name)
{
    (void)disk;
    (void)name;
    return false;
}

static void collect_name(void *names, const char *name)
{
    char padded[DISK_NAME_MAX] = "";
    if (snprintf(padded, sizeof padded, "%s", name) < DISK_NAME_MAX)
        buffer_append(names, padded, sizeof padded);
}

static int compare_names(const void *left, const void *right)
{
    return strcmp(left, right);
}

static enum status list(struct disk *disk, void (*each)(void *context, const char *name), void *context)
{
    struct buffer names = {0};
    const int error = UNLESS_GONE(table_of(disk)->list(table_of(disk)->context, collect_name, &names));
    if (names.size > 0)
        qsort(names.data, names.size / DISK_NAME_MAX, DISK_NAME_MAX, compare_names);
    for (size_t at = 0; error == 0 && at < names.size; at += DISK_NAME_MAX)
        each(context, (const char *)names.data + at);
    buffer_close(&names);
    return result(disk, "the disk", "list", error);
}

static enum status sync_directory(struct disk *disk)
{
    const struct tidelock_disk *table = table_of(disk);
    return result(disk, "the disk", "sync_directory",
                  table->sync_directory != NULL ? UNLESS_GONE(table->sync_directory(table->context)) : 0);
}

static enum status space(struct disk *disk, uint64_t *free, uint64_t *total)
{
    const struct tidelock_disk *table = table_of(disk);
    *free = *total = UNLIMITED_BYTES;
    return result(disk, "the disk", "space",
                  table->space != NULL ? UNLESS_GONE(table->space(table->context, free, total)) : 0);
}

static enum status room(struct disk *disk, uint64_t bytes)
{
    uint64_t free = 0;
    uint64_t total = 0;
    const enum status status = space(disk, &free, &total);
    return status != STATUS_OK || free >= bytes ? status : result(disk, "the disk", "space", ENOSPC);
}

static const char *last_error(struct disk *disk)
{
    return ((struct program_disk *)disk)->error;
}

static void free_disk(struct disk *disk)
{
    mem_free(disk);
}

struct disk *program_disk_open(const void *table)
{
    struct program_disk *made = mem_zalloc(1, sizeof *made);
    made->table = table;
    made->disk = (struct disk){.open = open_file,
                               .close = close_file,
                               .read_at = read_at,
                               .write_at = write_at,
                               .sync = sync_file,
                               .size = file_size,
                               .resize = resize,
                               .rename = rename_file,
                               .exchange = exchange,
                               .remove = remove_file,
                               .id_of_file = id_of_file,
                               .id_of_name = id_of_name,
                               .is_private = is_private,
                               .list = list,
                               .sync_directory = sync_directory,
                               .room = room,
                               .space = space,
                               .error = last_error,
                               .free = free_disk};
    return &made->disk;
}
