/* state/room.h - how much memory the views of a tree may hold. tree_make_room (state/tree.h) applies it. */
#ifndef STATE_ROOM_H
#define STATE_ROOM_H

#include <stdint.h>

/* A tree is within its room if its views hold at most `views` bytes of old rows, or if all its memory is at most `all`. */
struct tree_room {
    uint64_t views; /* 0: there is no bound */
    uint64_t all;
    /* While the tree's footprint is at most this, its views may together hold one old copy beyond `views`. That is as much as the
     * footprint, or all that the view of tree_allow_copy sees, if that is more and the footprint was within this bound when the view
     * was taken. After the view's release, the second amount shrinks by each byte that is freed. */
    uint64_t copy_max;
};

#endif
