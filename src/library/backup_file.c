/* library/backup_file.c - see library/backup_file.h. */
#include "library/backup_file.h"

#include <stdio.h>
#include <string.h>

#include "node/node.h"

enum { PATH_BYTES = 4096 };

enum status backup_file_open_beside(const char *path, struct disk **disk, const char **name, struct buffer *why)
{
    char directory[PATH_BYTES] = ".";
    const char *slash = strrchr(path, '/');
    *name = slash != NULL ? slash + 1 : path;
    if (slash != NULL)
        snprintf(directory, sizeof directory, "%.*s", slash > path ? (int)(slash - path) : 1, path);
    return disk_posix_open(directory, false, false, disk, why);
}

void backup_file_temporary_name(char name[DISK_NAME_MAX])
{
    snprintf(name, DISK_NAME_MAX, "tidelock-%016llx.part", (unsigned long long)node_random());
}

static enum status sync_file(struct disk *disk, const char *name)
{
    struct disk_file *file = NULL;
    enum status status = disk->open(disk, name, 0, &file);
    if (status != STATUS_OK)
        return status;
    status = disk->sync(disk, file);
    disk->close(disk, file);
    return status;
}

enum status backup_file_publish(struct disk *disk, const char *from, const char *to, struct buffer *why)
{
    struct disk_file *file = NULL;
    const bool exists = disk->open(disk, to, 0, &file) == STATUS_OK;
    if (exists)
        disk->close(disk, file);
    enum status status = exists ? STATUS_EXISTS : sync_file(disk, from);
    if (status == STATUS_OK)
        status = disk->rename(disk, from, to);
    if (status == STATUS_OK)
        status = disk->sync_directory(disk);
    if (status ==
        STATUS_EXISTS) { /* also from the rename, for a name that cannot be opened, such as a directory's */
        buffer_append_text(why, to);
        buffer_append_text(why, " is there already");
    }
    if (status != STATUS_OK && why->size == 0)
        buffer_append_text(why, disk->error(disk));
    return status;
}
