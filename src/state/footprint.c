/* state/footprint.c - see state/footprint.h. */
#include "state/footprint.h"

#include "state/tree_private.h"

uint64_t tree_footprint(const struct tree *tree)
{
    return tree->bytes + tree->rows * ROW_OVERHEAD_BYTES;
}

uint64_t tree_written(const struct tree *tree)
{
    return tree->written;
}
