/* replica/links/link.h - links between members. Most of their functions are in replica/replica.h. Private to
 * replica/. */
#ifndef REPLICA_LINKS_LINK_H
#define REPLICA_LINKS_LINK_H

#include "replica/replica.h"

/* Frees all links, without a word to the other ends. */
void link_free_all(struct replica *replica);

void link_check_invariants(const struct replica *replica);

#endif
