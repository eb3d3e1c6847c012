/* base/hash_set.c - see base/hash_set.h. Open addressing with linear probing. */
#include "base/hash_set.h"

#include "base/memory.h"

enum { FIRST_CAPACITY = 1024 };

static bool is_zero(struct hash128 hash)
{
    return hash.lo == 0 && hash.hi == 0;
}

/* Returns the slot that has the hash, or the free one where it belongs. */
static struct hash128 *find_slot(const struct hash_set *set, struct hash128 hash)
{
    size_t at = hash.lo & (set->capacity - 1);
    while (!is_zero(set->slots[at]) && (set->slots[at].lo != hash.lo || set->slots[at].hi != hash.hi))
        at = (at + 1) & (set->capacity - 1);
    return &set->slots[at];
}

static void grow(struct hash_set *set)
{
    const struct hash_set old = *set;
    set->capacity = old.capacity > 0 ? 2 * old.capacity : FIRST_CAPACITY;
    set->slots = mem_zalloc(set->capacity, sizeof *set->slots);
    for (size_t i = 0; i < old.capacity; i++)
        if (!is_zero(old.slots[i]))
            *find_slot(set, old.slots[i]) = old.slots[i];
    mem_free(old.slots);
}

bool hash_set_add(struct hash_set *set, struct hash128 hash)
{
    if (4 * (set->count + 1) > 3 * set->capacity)
        grow(set);
    struct hash128 *slot = find_slot(set, hash);
    if (is_zero(hash) ? set->has_zero : !is_zero(*slot))
        return false;
    set->has_zero = set->has_zero || is_zero(hash);
    *slot = hash;
    set->count++;
    return true;
}

void hash_set_close(struct hash_set *set)
{
    mem_free(set->slots);
    *set = (struct hash_set){0};
}
