/* replica/shared/ways.c - see replica/shared/ways.h. */
#include "replica/shared/ways.h"

#include "replica/replica_private.h"

void ways_end(struct replica *replica)
{
    replica->route.now++;
    replica->route.since = replica->now.boot_ms;
    replica->route.differ = true;
}

void ways_came_back(struct replica *replica, const struct pending *request)
{
    if (request->way == replica->route.now)
        ways_end(replica);
}
