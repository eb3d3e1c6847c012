/* tools/sim/swarm/unsettled.c - what a seed says of its nodes when they do not come to rest: how far each is, why it is down,
 * and what holds the room of a small disk. */
#include <stdio.h>

#include "tools/sim/disk/sim_disk.h"
#include "tools/sim/swarm/swarm_private.h"

enum { NODE_BYTES = 1100 };

struct files {
    struct disk *disk;
    char *text;
    size_t size; /* of the text so far; at most NODE_BYTES */
};

static void say_file(void *context, const char *name)
{
    struct files *files = context;
    struct disk_file *file = NULL;
    uint64_t bytes = 0;
    if (files->size >= NODE_BYTES || files->disk->open(files->disk, name, 0, &file) != STATUS_OK)
        return;
    if (files->disk->size(files->disk, file, &bytes) == STATUS_OK)
        files->size += (size_t)snprintf(files->text + files->size, NODE_BYTES - files->size, " %s %llu", name,
                                        (unsigned long long)bytes);
    files->disk->close(files->disk, file);
}

static void say_node(const struct swarm *swarm, uint32_t node, char text[NODE_BYTES])
{
    struct replica_world_status s;
    struct disk *disk = replica_world_disk(swarm->world, node);
    uint64_t free = 0, volume = 0;
    replica_world_status(swarm->world, node, &s);
    size_t size = (size_t)snprintf(text, NODE_BYTES, "%u %s %s term %llu commit %llu last %llu applied %llu",
                                   node + 1, s.up ? "up" : replica_world_fatal(swarm->world, node),
                                   s.raft      ? raft_role_name((enum raft_role)s.role)
                                   : s.mending ? "mending"
                                               : "forming",
                                   (unsigned long long)s.term, (unsigned long long)s.commit,
                                   (unsigned long long)s.last, (unsigned long long)s.applied);
    if (s.owes && size < NODE_BYTES)
        size += (size_t)snprintf(text + size, NODE_BYTES - size, " owes entries");
    if (s.parked && size < NODE_BYTES)
        size += (size_t)snprintf(text + size, NODE_BYTES - size, " parked: %.100s", s.parked_why);
    if (!swarm->small_disks || size >= NODE_BYTES || disk->space(disk, &free, &volume) != STATUS_OK)
        return;
    size += (size_t)snprintf(text + size, NODE_BYTES - size, ", %llu of %llu bytes free beside",
                             (unsigned long long)free, (unsigned long long)volume);
    struct files files = {.disk = disk, .text = text, .size = size};
    (void)disk->list(disk, say_file, &files);
}

void swarm_say_nodes(const struct swarm *swarm, const char *what, char text[SWARM_BROKEN_BYTES])
{
    char node[NODE_BYTES];
    size_t size = (size_t)snprintf(text, SWARM_BROKEN_BYTES, "%s:", what);
    for (uint32_t i = 0; i < swarm->field.nodes && size < SWARM_BROKEN_BYTES; i++) {
        say_node(swarm, i, node);
        size += (size_t)snprintf(text + size, SWARM_BROKEN_BYTES - size, " [%s]", node);
    }
}
