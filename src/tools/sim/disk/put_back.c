/* tools/sim/disk/put_back.c - see tools/sim/disk/put_back.h. */
#include "tools/sim/disk/put_back.h"

#include <string.h>

#include "base/memory.h"
#include "tools/sim/disk/directory.h"

static bool is_data(const char *name)
{
    return strncmp(name, "log", strlen("log")) == 0 || strncmp(name, "snapshot", strlen("snapshot")) == 0;
}

static bool is_named(const struct directory *directory, const struct inode *inode)
{
    for (size_t i = 0; i < directory->count; i++)
        if (directory->names[i].inode == inode)
            return true;
    return false;
}

/* Leaves out a spare or free file that has become a segment. */
static void copy_data(struct directory *to, const struct directory *from)
{
    for (size_t i = 0; i < from->count; i++)
        if (is_data(from->names[i].text) && !is_named(to, from->names[i].inode))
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

static bool is_segment(const char *name)
{
    return strncmp(name, "log-", strlen("log-")) == 0 && strlen(name) == strlen("log-00000001");
}

/* Returns the last segment that was kept, if it is still in place; else NULL. */
static const char *last_in_place(const struct directory *now, const struct directory *kept)
{
    const struct name *last = NULL;
    for (size_t i = 0; i < kept->count; i++)
        if (is_segment(kept->names[i].text) && (last == NULL || strcmp(kept->names[i].text, last->text) > 0))
            last = &kept->names[i];
    for (size_t i = 0; i < now->count && last != NULL; i++)
        if (now->names[i].inode == last->inode && strcmp(now->names[i].text, last->text) == 0)
            return last->text;
    return NULL;
}

void put_back_files(struct disk *disk, const struct directory *kept)
{
    struct sim_names *names = sim_disk_names(disk);
    /* A start that finds a sound log marks its end, and may begin a segment for that. */
    const char *last = kept != NULL ? last_in_place(&names->now, kept) : NULL;
    for (size_t i = names->now.count; kept != NULL && i-- > 0;)
        if (is_data(names->now.names[i].text) &&
            !(last != NULL && is_segment(names->now.names[i].text) && strcmp(names->now.names[i].text, last) > 0))
            directory_drop(&names->now, &names->now.names[i]);
    if (kept != NULL)
        copy_data(&names->now, kept);
    for (size_t i = 0; i < names->now.count; i++)
        inode_undo_harm(names->now.names[i].inode);
    directory_copy(&names->durable, &names->now);
    names_forget(names);
}
