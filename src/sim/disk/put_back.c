/* sim/disk/put_back.c - see sim/disk/put_back.h. */
#include "sim/disk/put_back.h"

#include <string.h>

#include "base/memory.h"
#include "sim/disk/directory.h"

static bool is_data(const char *name)
{
    return strncmp(name, "log", strlen("log")) == 0 || strncmp(name, "snapshot", strlen("snapshot")) == 0;
}

static void copy_data(struct directory *to, const struct directory *from)
{
    for (size_t i = 0; i < from->count; i++)
        if (is_data(from->names[i].text))
            directory_set(to, from->names[i].text, from->names[i].inode);
}

struct directory *put_back_keep(struct disk *disk)
{
    struct directory *kept = mem_zalloc(1, sizeof *kept);
    copy_data(kept, &sim_disk_names(disk)->now);
    return kept;
}

void put_back_free(struct directory *kept)
{
    if (kept != NULL)
        directory_close(kept);
    mem_free(kept);
}

void put_back_files(struct disk *disk, const struct directory *kept)
{
    struct sim_names *names = sim_disk_names(disk);
    for (size_t i = names->now.count; kept != NULL && i-- > 0;)
        if (is_data(names->now.names[i].text))
            directory_drop(&names->now, &names->now.names[i]);
    if (kept != NULL)
        copy_data(&names->now, kept);
    for (size_t i = 0; i < names->now.count; i++)
        inode_undo_harm(names->now.names[i].inode);
    directory_copy(&names->durable, &names->now);
    names_forget(names);
}
