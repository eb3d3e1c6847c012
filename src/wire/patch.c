/* wire/patch.c - see wire/patch.h. The common beginning and end are copied. For the rest, a hash table has the aligned blocks of the
 * base, and a window slides over the target. */
#include "wire/patch.h"

#include <string.h>

#include "base/checksum.h"
#include "base/memory.h"
#include "wire/pack.h"

enum { WORD = 8, BLOCK = 32, PROBES_MAX = 4 * PATCH_BYTES_MAX };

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

/* Appends a copy of `size` bytes of the base. Returns the number of list elements. */
static uint32_t copy(struct buffer *out, size_t from, size_t size)
{
    if (size == 0)
        return 0;
    pack_u64(out, from);
    pack_u64(out, size);
    return 2;
}

/* Returns how many bytes are equal from `left` and `right` on, up to `most`. */
static size_t equal_after(const uint8_t *left, const uint8_t *right, size_t most)
{
    size_t size = 0;
    while (size + WORD <= most && memcmp(left + size, right + size, WORD) == 0)
        size += WORD;
    while (size < most && left[size] == right[size])
        size++;
    return size;
}

/* The same for the bytes before them. */
static size_t equal_before(const uint8_t *left, const uint8_t *right, size_t most)
{
    size_t size = 0;
    while (size + WORD <= most && memcmp(left - size - WORD, right - size - WORD, WORD) == 0)
        size += WORD;
    while (size < most && *(left - size - 1) == *(right - size - 1))
        size++;
    return size;
}

/* Appends pieces for the target after byte `*done`, and advances that, until `out` exceeds `end`. Returns the number of list elements. */
static uint32_t copy_blocks(struct buffer *out, size_t end, struct slice base, struct slice target, size_t *done)
{
    const size_t slots = base.size / BLOCK * 4 + 1;
    uint32_t *table = index_blocks(base, slots);
    uint32_t count = 0;
    for (size_t at = *done < BLOCK ? 0 : *done - (BLOCK - 1), probes = 0;
         at + BLOCK <= target.size && probes < PROBES_MAX && out->size <= end; probes++) {
        size_t from = table[hash64(target.data + at, BLOCK) % slots];
        if (memcmp(base.data + from, target.data + at, BLOCK) != 0) {
            at++;
            continue;
        }
        for (; at > *done && from > 0 && base.data[from - 1] == target.data[at - 1]; at--)
            from--;
        for (; at < *done; at++)
            from++;
        const size_t most = base.size - from < target.size - at ? base.size - from : target.size - at;
        const size_t size = equal_after(base.data + from, target.data + at, most);
        count += insert(out, target, *done, at);
        count += copy(out, from, size);
        *done = at + size;
        /* Rows resemble each other, so the copy may be from the wrong one. The next windows include the byte that told them apart. */
        at = *done - (BLOCK - 1);
    }
    mem_free(table);
    return count;
}

bool patch_write(struct buffer *out, struct slice base, struct slice target)
{
    if (base.size < BLOCK)
        return false;
    const size_t start = out->size, common = base.size < target.size ? base.size : target.size;
    const size_t end = start + (target.size / 2 < PATCH_BYTES_MAX ? target.size / 2 : PATCH_BYTES_MAX);
    size_t done = equal_after(base.data, target.data, common); /* The patch describes the target up to here. */
    const size_t tail = equal_before(base.data + base.size, target.data + target.size, common - done);
    target.size -= tail;
    pack_array(out, 0);
    uint32_t count = copy(out, 0, done);
    if (target.size - done >= BLOCK) /* Most changes are one short edit, which needs no table. */
        count += copy_blocks(out, end, base, target, &done);
    if (out->size + (target.size - done) <= end) {
        count += insert(out, target, done, target.size);
        count += copy(out, base.size - tail, tail);
        pack_set_head(out, start, 1, pack_array, count);
        if (out->size <= end)
            return true;
    }
    out->size = start;
    return false;
}
