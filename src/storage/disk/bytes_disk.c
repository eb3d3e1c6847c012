/* storage/disk/bytes_disk.c - a disk that is one file in memory. See disk_of_bytes in storage/disk/disk.h. */
#include "base/memory.h"
#include "storage/disk/disk.h"

struct bytes_disk {
    struct disk disk;
    struct slice bytes;
};

static enum status bytes_open(struct disk *disk, const char *name, unsigned flags, struct disk_file **file)
{
    (void)name;
    (void)flags;
    *file = (struct disk_file *)disk;
    return STATUS_OK;
}

static void bytes_close(struct disk *disk, struct disk_file *file)
{
    (void)disk;
    (void)file;
}

static enum status bytes_read_at(struct disk *disk, struct disk_file *file, uint64_t offset, void *data,
                                 size_t size, size_t *got)
{
    const struct slice bytes = ((struct bytes_disk *)disk)->bytes;
    const size_t left = offset < bytes.size ? bytes.size - (size_t)offset : 0;
    (void)file;
    *got = size < left ? size : left;
    if (*got > 0)
        memcpy(data, bytes.data + offset, *got);
    return STATUS_OK;
}

static enum status bytes_size(struct disk *disk, struct disk_file *file, uint64_t *bytes)
{
    (void)file;
    *bytes = ((struct bytes_disk *)disk)->bytes.size;
    return STATUS_OK;
}

static const char *bytes_error(struct disk *disk)
{
    (void)disk;
    return "";
}

static void bytes_free(struct disk *disk)
{
    mem_free(disk);
}

struct disk *disk_of_bytes(struct slice bytes)
{
    struct bytes_disk *made = mem_alloc(sizeof *made);
    *made = (struct bytes_disk){.disk = {.open = bytes_open,
                                         .close = bytes_close,
                                         .read_at = bytes_read_at,
                                         .size = bytes_size,
                                         .error = bytes_error,
                                         .free = bytes_free},
                                .bytes = bytes};
    return &made->disk;
}
