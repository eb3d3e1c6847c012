/* machine/topics.h - hashes the topics of events into buckets, so that a node can tell that a watch has missed nothing
 * without keeping the events. Topics that share a bucket only make that answer more cautious.
 */
#ifndef MACHINE_TOPICS_H
#define MACHINE_TOPICS_H

#include "base/slice.h"

enum { TOPIC_BUCKETS = 1024 };

struct topic_set {
    uint8_t bits[TOPIC_BUCKETS / 8];
};

/* The bucket of "mount.topic", or of "mount.". */
uint32_t topic_bucket(struct slice name);

/* The bucket of "mount." for a name "mount.topic". */
uint32_t topic_mount_bucket(struct slice name);

/* Adds both buckets of each event in `events`: MessagePack lists [index, n, "mount.topic", key, data]. */
void topic_set_add(struct topic_set *set, struct slice events);

bool topic_set_has(const struct topic_set *set, uint32_t bucket);

#endif
