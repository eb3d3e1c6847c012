/* wire/patch.c - see wire/patch.h. A hash table has the aligned blocks of the base, and a window slides over the target. */
#include "wire/patch.h"

#include <string.h>

#include "base/checksum.h"
#include "base/memory.h"
#include "wire/pack.h"

enum { BLOCK = 32, PROBES_MAX = 4 * PATCH_BYTES_MAX };

/* Returns the offsets of the blocks by their hash. Of equal blocks the first stays, because it allows the longest copy. */
static uint32_t *index_blocks(struct slice base, size_t slots)
{
    uint32_t *table = mem_zalloc(slots, sizeof *table);
    for (size_t block = base.size / BLOCK; block-- > 0;)
        table[hash64(base.data + block * BLOCK, BLOCK) % slots] = (uint32_t)(block * BLOCK);
    return table;
}

/* Appends the target's bytes from `from` to `to` as a new piece. Returns the number of list elements. */
static uint32_t insert(struct buffer *out, struct slice target, size_t from, size_t to)
{
    if (from < to)
        pack_text(out, slice_make(target.data + from, to - from));
    return from < to;
}

bool patch_write(struct buffer *out, struct slice base, struct slice target)
{
    if (base.size < BLOCK)
        return false;
    const size_t start = out->size, slots = base.size / BLOCK * 4 + 1;
    const size_t end = start + (target.size / 2 < PATCH_BYTES_MAX ? target.size / 2 : PATCH_BYTES_MAX);
    uint32_t *table = index_blocks(base, slots);
    uint32_t count = 0;
    size_t done = 0; /* The patch describes the target up to here. */
    pack_array(out, 0);
    for (size_t at = 0, probes = 0; at + BLOCK <= target.size && probes < PROBES_MAX && out->size <= end;
         probes++) {
        size_t from = table[hash64(target.data + at, BLOCK) % slots];
        if (memcmp(base.data + from, target.data + at, BLOCK) != 0) {
            at++;
            continue;
        }
        for (; at > done && from > 0 && base.data[from - 1] == target.data[at - 1]; at--)
            from--;
        for (; at < done; at++)
            from++;
        size_t size = 0;
        while (from + size < base.size && at + size < target.size &&
               base.data[from + size] == target.data[at + size])
            size++;
        count += insert(out, target, done, at) + 2;
        pack_u64(out, from);
        pack_u64(out, size);
        done = at + size;
        /* Rows resemble each other, so the copy may be from the wrong one. The next windows include the byte that told them apart. */
        at = done - (BLOCK - 1);
    }
    mem_free(table);
    if (out->size + (target.size - done) <= end) {
        count += insert(out, target, done, target.size);
        pack_set_head(out, start, 1, pack_array, count);
        if (out->size <= end)
            return true;
    }
    out->size = start;
    return false;
}
