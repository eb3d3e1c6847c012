/* library/backup_file.h - the file of a backup, for the library and for the commands backup and restore. */
#ifndef LIBRARY_BACKUP_FILE_H
#define LIBRARY_BACKUP_FILE_H

#include "storage/disk/disk.h"

/* Opens the directory of a path as a disk, without its lock. *name gets the rest of the path. */
enum status backup_file_open_beside(const char *path, struct disk **disk, const char **name, struct buffer *why);

/* The name is random, because the directory is the operator's: FILE.part or FILE.new may exist there. */
void backup_file_temporary_name(char name[DISK_NAME_MAX]);

/* Makes a file durable, and gives it its name. Never replaces an existing file. */
enum status backup_file_publish(struct disk *disk, const char *from, const char *to, struct buffer *why);

#endif
