/* tools/sim/disk/directory.c - see tools/sim/disk/directory.h. */
#include "tools/sim/disk/directory.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"

struct inode *inode_new(struct sim_names *names)
{
    struct inode *inode = mem_zalloc(1, sizeof *inode);
    inode->id = ++names->last_id;
    return inode;
}

void inode_release(struct inode *inode)
{
    if (--inode->references > 0)
        return;
    buffer_close(&inode->durable);
    buffer_close(&inode->now);
    buffer_close(&inode->given_up);
    buffer_close(&inode->harmed);
    buffer_close(&inode->good);
    mem_free(inode);
}

void inode_note_harm(struct inode *inode, uint64_t offset, const uint8_t *good, size_t size)
{
    inode_set_bytes(&inode->harmed, offset + size, NULL, 0);
    inode_set_bytes(&inode->good, offset + size, NULL, 0);
    for (size_t i = 0; i < size; i++) {
        if (inode->harmed.data[offset + i] != 0)
            continue;
        inode->good.data[offset + i] = good[i];
        inode->harmed.data[offset + i] = HARM_DESTROYED;
    }
}

void inode_lose_block(struct inode *inode, uint64_t offset)
{
    static const uint8_t zeros[DISK_BLOCK_BYTES];
    const size_t left = inode->durable.size - (size_t)offset;
    const size_t size = left < sizeof zeros ? left : sizeof zeros;
    inode_note_harm(inode, offset, inode->durable.data + offset, size);
    memset(inode->harmed.data + offset, HARM_UNREADABLE, size);
    inode_set_bytes(&inode->durable, offset, zeros, size);
    inode_set_bytes(&inode->now, offset, zeros, size);
}

bool inode_is_unreadable(const struct inode *inode, uint64_t offset, size_t size)
{
    const size_t end = inode->harmed.size < inode->now.size ? inode->harmed.size : inode->now.size;
    return offset < end && memchr(inode->harmed.data + offset, HARM_UNREADABLE,
                                  size < end - offset ? size : end - (size_t)offset) != NULL;
}

void inode_forget_harm(struct inode *inode, uint64_t offset, uint64_t size)
{
    const size_t noted = inode->harmed.size;
    if (offset < noted)
        memset(inode->harmed.data + offset, 0, (size_t)(size < noted - offset ? size : noted - offset));
}

void inode_undo_harm(struct inode *inode)
{
    for (size_t at = 0; at < inode->harmed.size; at++) {
        if (inode->harmed.data[at] == 0)
            continue;
        inode_set_bytes(&inode->durable, at, inode->good.data + at, 1);
        inode_set_bytes(&inode->now, at, inode->good.data + at, 1);
    }
    buffer_clear(&inode->harmed);
}

void inode_settle(struct inode *inode, struct prng *prng)
{
    struct buffer *durable = &inode->durable;
    struct buffer *now = &inode->now;
    size_t size = prng_below(prng, 2) == 0 || now->size < durable->size ? durable->size : now->size;
    for (size_t at = 0; at < size && at < now->size; at += SECTOR) {
        size_t part = now->size - at < SECTOR ? now->size - at : SECTOR;
        if (prng_below(prng, 2) == 0)
            inode_set_bytes(durable, at, now->data + at, part);
    }
    inode_set_bytes(durable, size, NULL, 0);
    buffer_clear(now);
    buffer_append(now, durable->data, durable->size);
    buffer_clear(&inode->given_up);
}

struct name *directory_find(struct directory *directory, const char *text)
{
    for (size_t i = 0; i < directory->count; i++)
        if (strcmp(directory->names[i].text, text) == 0)
            return &directory->names[i];
    return NULL;
}

void directory_set(struct directory *directory, const char *text, struct inode *inode)
{
    struct name *name = directory_find(directory, text);
    inode->references++;
    if (name != NULL) {
        inode_release(name->inode);
    } else {
        MEM_RESERVE(directory->names, directory->capacity, directory->count + 1);
        name = &directory->names[directory->count++];
        snprintf(name->text, sizeof name->text, "%s", text);
    }
    name->inode = inode;
}

void directory_drop(struct directory *directory, struct name *name)
{
    inode_release(name->inode);
    *name = directory->names[--directory->count];
}

void directory_copy(struct directory *to, const struct directory *from)
{
    for (size_t i = 0; i < from->count; i++)
        from->names[i].inode->references++;
    for (size_t i = 0; i < to->count; i++)
        inode_release(to->names[i].inode);
    MEM_RESERVE(to->names, to->capacity, from->count);
    if (from->count > 0)
        memcpy(to->names, from->names, from->count * sizeof *to->names);
    to->count = from->count;
}

void directory_list(const struct directory *directory, void (*each)(void *context, const char *name), void *context)
{
    const char *last = "";
    for (size_t round = 0; round < directory->count; round++) {
        const char *next = NULL;
        for (const struct name *name = directory->names; name < directory->names + directory->count; name++)
            if (strcmp(name->text, last) > 0 && (next == NULL || strcmp(name->text, next) < 0))
                next = name->text;
        each(context, next);
        last = next;
    }
}

void directory_close(struct directory *directory)
{
    for (size_t i = 0; i < directory->count; i++)
        inode_release(directory->names[i].inode);
    mem_free(directory->names);
    *directory = (struct directory){0};
}

void names_note(struct sim_names *names, enum name_change what, const char *from, const char *to,
                struct inode *inode)
{
    MEM_RESERVE(names->changes, names->changes_capacity, names->changes_count + 1);
    struct change *change = &names->changes[names->changes_count++];
    *change = (struct change){.what = what, .inode = inode};
    snprintf(change->from, sizeof change->from, "%s", from);
    snprintf(change->to, sizeof change->to, "%s", to);
    inode->references++;
}

void names_forget(struct sim_names *names)
{
    for (size_t i = 0; i < names->changes_count; i++)
        inode_release(names->changes[i].inode);
    names->changes_count = 0;
}

/* A change reaches the disk, whatever became of those before it. */
static void make_change(struct directory *names, const struct change *change)
{
    struct name *from = directory_find(names, change->from);
    if (from != NULL && from->inode == change->inode && change->what != NAME_MADE)
        directory_drop(names, from);
    if (change->what != NAME_REMOVED)
        directory_set(names, change->to, change->inode);
}

/* A file system that keeps the order of changes leaves a part of these cases; nothing that POSIX promises does. */
void names_settle(struct sim_names *names, struct prng *prng)
{
    uint64_t luck = prng_below(prng, 4);
    bool made = false;
    for (size_t i = 0; i < names->changes_count; i++) {
        if (names->changes[i].what != NAME_EXCHANGED)
            made = luck == 0 || (luck > 1 && prng_below(prng, 2) == 0);
        if (made)
            make_change(&names->durable, &names->changes[i]);
    }
    names_forget(names);
    directory_copy(&names->now, &names->durable);
}

void inode_set_bytes(struct buffer *to, uint64_t offset, const uint8_t *data, size_t size)
{
    if (offset + size > to->size) {
        size_t more = (size_t)(offset + size - to->size);
        memset(buffer_reserve(to, more), 0, more);
        to->size += more;
    }
    if (size > 0)
        memcpy(to->data + offset, data, size);
}
