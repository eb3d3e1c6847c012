/* tools/sim/disk/copy_disk.c - empties and copies simulated disks. See tools/sim/disk/sim_disk.h. */
#include "base/check.h"
#include "tools/sim/disk/directory.h"
#include "tools/sim/disk/sim_disk.h"

static struct directory *durable_names(const struct disk *disk)
{
    return &sim_disk_names((struct disk *)(uintptr_t)disk)->durable;
}

void sim_disk_wipe(struct disk *disk)
{
    struct sim_names *names = sim_disk_names(disk);
    directory_close(&names->now);
    directory_close(&names->durable);
    names_forget(names);
}

/* A file of its own with the durable bytes of `from`. */
static void copy_inode(struct sim_names *to, const char *text, const struct inode *from)
{
    struct inode *made = inode_new(to);
    buffer_append(&made->durable, from->durable.data, from->durable.size);
    buffer_append(&made->now, from->durable.data, from->durable.size);
    directory_set(&to->now, text, made);
    directory_set(&to->durable, text, made);
}

void sim_disk_copy(struct disk *to, const struct disk *from)
{
    const struct directory *names = durable_names(from);
    sim_disk_wipe(to);
    for (size_t i = 0; i < names->count; i++)
        copy_inode(sim_disk_names(to), names->names[i].text, names->names[i].inode);
}

void sim_disk_copy_file(struct disk *to, const struct disk *from, const char *text)
{
    const struct name *name = directory_find(durable_names(from), text);
    CHECK(name != NULL);
    copy_inode(sim_disk_names(to), text, name->inode);
}
