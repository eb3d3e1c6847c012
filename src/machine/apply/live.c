/* machine/apply/live.c - see machine/apply/live.h. */
#include "machine/apply/live.h"

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "rows/read_notes.h"
#include "state/tree.h"

enum { BUCKETS_MIN = 1024 };

#define ALL UINT32_MAX

/* A place that a query has read: a key in a bucket, or a range in the tree of intervals. Searches need the last fields,
 * which are near the bytes. */
struct place {
    struct place *of_query; /* the next one of the same query */
    uint64_t serial;        /* no other place has it */
    /* Of a range: the tree is ordered by lo, then serial; a parent has a greater weight than its children */
    uint64_t weight;
    const struct place *farthest; /* the one below or at this place whose hi is the greatest */
    union {
        struct {
            struct place *left;
            struct place *right;
        };
        struct { /* of a key */
            struct place *next;
            struct place **here; /* what points to it */
        };
    };
    uint32_t query;
    uint32_t lo_size;
    uint32_t hi_size;
    bool range;
    uint8_t bytes[]; /* lo, then hi */
};

struct live_query {
    struct place *places;
    bool known;
    bool hit;
};

struct live {
    struct live_query *queries;
    size_t queries_capacity;
    size_t known;
    struct place **buckets;
    size_t buckets_count; /* a power of two */
    size_t keys;
    struct place *ranges; /* the root */
    uint64_t serial;
    size_t bytes;          /* of all places */
    struct buffer hits;    /* numbers of queries */
    struct buffer changes; /* index, size of the key, key: for each row that was changed after entry `since` */
    raft_index since;
};

static struct slice lo_of(const struct place *place)
{
    return slice_make(place->bytes, place->lo_size);
}

static struct slice hi_of(const struct place *place)
{
    return slice_make(place->bytes + place->lo_size, place->hi_size);
}

struct live *live_new(raft_index applied)
{
    struct live *live = mem_zalloc(1, sizeof *live);
    live->buckets_count = BUCKETS_MIN;
    live->buckets = mem_zalloc(live->buckets_count, sizeof(struct place *));
    live->since = applied;
    return live;
}

/* --- keys ------------------------------------------------------------------------------------------------------------- */

static struct place **bucket_of(const struct live *live, struct slice key)
{
    return &live->buckets[hash64(key.data, key.size) & (live->buckets_count - 1)];
}

static void add_to_bucket(struct live *live, struct place *place)
{
    struct place **bucket = bucket_of(live, lo_of(place));
    place->next = *bucket;
    place->here = bucket;
    if (place->next != NULL)
        place->next->here = &place->next;
    *bucket = place;
}

static void add_key(struct live *live, struct place *place)
{
    if (2 * ++live->keys > live->buckets_count) {
        struct place **old = live->buckets;
        const size_t count = live->buckets_count;
        live->buckets_count *= 2;
        live->buckets = mem_zalloc(live->buckets_count, sizeof(struct place *));
        for (size_t i = 0; i < count; i++)
            for (struct place *at = old[i], *next = NULL; at != NULL; at = next) {
                next = at->next;
                add_to_bucket(live, at);
            }
        mem_free(old);
    }
    add_to_bucket(live, place);
}

static void remove_key(struct live *live, struct place *place)
{
    *place->here = place->next;
    if (place->next != NULL)
        place->next->here = place->here;
    live->keys--;
}

/* --- ranges: a treap with the greatest end of each subtree ------------------------------------------------------------- */

/* Whether `left` ends before `right`; an empty end is open. */
static bool ends_before(const struct place *left, const struct place *right)
{
    if (left->hi_size == 0 || right->hi_size == 0)
        return left->hi_size > 0;
    return slice_compare(hi_of(left), hi_of(right)) < 0;
}

static void find_farthest(struct place *place)
{
    place->farthest = place;
    if (place->left != NULL && ends_before(place->farthest, place->left->farthest))
        place->farthest = place->left->farthest;
    if (place->right != NULL && ends_before(place->farthest, place->right->farthest))
        place->farthest = place->right->farthest;
}

static int order(const struct place *left, const struct place *right)
{
    const int by_lo = slice_compare(lo_of(left), lo_of(right));
    return by_lo != 0 ? by_lo : (left->serial > right->serial) - (left->serial < right->serial);
}

static struct place *rotate(struct place *place, bool right)
{
    struct place *up = right ? place->left : place->right;
    if (right) {
        place->left = up->right;
        up->right = place;
    } else {
        place->right = up->left;
        up->left = place;
    }
    find_farthest(place);
    find_farthest(up);
    return up;
}

/* Returns the new root of the subtree. The depth is logarithmic, for weights are as good as random. */
static struct place *add_range(struct place *root, struct place *place)
{
    if (root == NULL) {
        find_farthest(place);
        return place;
    }
    const bool left = order(place, root) < 0;
    struct place **child = left ? &root->left : &root->right;
    *child = add_range(*child, place);
    if ((*child)->weight > root->weight)
        return rotate(root, left);
    find_farthest(root);
    return root;
}

static struct place *join(struct place *left, struct place *right)
{
    if (left == NULL || right == NULL)
        return left != NULL ? left : right;
    struct place *root = left->weight > right->weight ? left : right;
    if (root == left)
        left->right = join(left->right, right);
    else
        right->left = join(left, right->left);
    find_farthest(root);
    return root;
}

static struct place *remove_range(struct place *root, const struct place *place)
{
    CHECK(root != NULL);
    if (root == place)
        return join(root->left, root->right);
    if (order(place, root) < 0)
        root->left = remove_range(root->left, place);
    else
        root->right = remove_range(root->right, place);
    find_farthest(root);
    return root;
}

/* --- queries ---------------------------------------------------------------------------------------------------------- */

static void forget_places(struct live *live, struct live_query *query)
{
    for (struct place *place = query->places, *next = NULL; place != NULL; place = next) {
        next = place->of_query;
        live->bytes -= sizeof *place + place->lo_size + place->hi_size;
        if (place->range)
            live->ranges = remove_range(live->ranges, place);
        else
            remove_key(live, place);
        mem_free(place);
    }
    query->places = NULL;
}

void live_free(struct live *live)
{
    for (size_t i = 0; i < live->queries_capacity; i++)
        forget_places(live, &live->queries[i]);
    mem_free(live->queries);
    mem_free(live->buckets);
    buffer_close(&live->hits);
    buffer_close(&live->changes);
    mem_free(live);
}

void live_begin_run(struct live *live, uint32_t query)
{
    const size_t before = live->queries_capacity;
    MEM_RESERVE(live->queries, live->queries_capacity, (size_t)query + 1);
    if (live->queries_capacity > before)
        memset(live->queries + before, 0, (live->queries_capacity - before) * sizeof *live->queries);
    live->known += !live->queries[query].known;
    live->queries[query].known = true;
}

void live_drop(struct live *live, uint32_t query)
{
    if (query >= live->queries_capacity || !live->queries[query].known)
        return;
    forget_places(live, &live->queries[query]);
    live->queries[query] = (struct live_query){0};
    live->known--;
}

/* `only`: this query alone is meant; ALL: any is. */
static void hit(struct live *live, uint32_t number, uint32_t only)
{
    struct live_query *query = &live->queries[number];
    if (query->hit || (only != ALL && number != only))
        return;
    query->hit = true;
    buffer_append(&live->hits, &number, sizeof number);
}

void live_take_hits(struct live *live, struct buffer *hits)
{
    for (size_t at = 0; at < live->hits.size; at += sizeof(uint32_t)) {
        uint32_t number = 0;
        memcpy(&number, live->hits.data + at, sizeof number);
        live->queries[number].hit = false;
    }
    buffer_append(hits, live->hits.data, live->hits.size);
    buffer_clear(&live->hits);
}

/* --- changes ---------------------------------------------------------------------------------------------------------- */

struct change_head {
    raft_index index;
    uint64_t size; /* of the key behind it */
};

/* Hits the queries that have read a range with this key. */
static void hit_ranges(struct live *live, const struct place *root, struct slice key, uint32_t only)
{
    while (root != NULL && slice_compare(lo_of(root), key) > 0)
        root = root->left; /* it begins behind the key, and so does all to its right */
    if (root == NULL || (root->farthest->hi_size > 0 && slice_compare(key, hi_of(root->farthest)) >= 0))
        return;
    hit_ranges(live, root->left, key, only);
    if (root->hi_size == 0 || slice_compare(key, hi_of(root)) < 0)
        hit(live, root->query, only);
    hit_ranges(live, root->right, key, only);
}

/* Hits the queries that have read a place with this key. */
static void hit_key(struct live *live, struct slice key, uint32_t only)
{
    for (const struct place *place = *bucket_of(live, key); place != NULL; place = place->next)
        if (slice_equal(lo_of(place), key))
            hit(live, place->query, only);
    hit_ranges(live, live->ranges, key, only);
}

/* Hits the query if one of its places may have been changed after entry `at`. */
static void look_back(struct live *live, uint32_t query, raft_index at)
{
    if (at < live->since)
        hit(live, query, ALL);
    for (size_t offset = 0; offset < live->changes.size && !live->queries[query].hit;) {
        struct change_head head;
        memcpy(&head, live->changes.data + offset, sizeof head);
        offset += sizeof head;
        if (head.index > at)
            hit_key(live, slice_make(live->changes.data + offset, (size_t)head.size), query);
        offset += (size_t)head.size;
    }
    if (live->queries[query].hit)
        forget_places(live, &live->queries[query]);
}

static void add_place(struct live *live, uint32_t number, const struct read_place *from)
{
    const size_t size = sizeof(struct place) + from->lo.size + from->hi.size;
    struct place *place = mem_zalloc(1, size);
    struct live_query *query = &live->queries[number];
    const uint64_t serial = ++live->serial;
    place->serial = serial;
    place->weight = hash64(&serial, sizeof serial);
    place->query = number;
    place->range = from->range;
    place->lo_size = (uint32_t)from->lo.size;
    place->hi_size = (uint32_t)from->hi.size;
    memcpy(place->bytes, from->lo.data, from->lo.size);
    if (from->hi.size > 0)
        memcpy(place->bytes + from->lo.size, from->hi.data, from->hi.size);
    place->of_query = query->places;
    query->places = place;
    live->bytes += size;
    if (place->range)
        live->ranges = add_range(live->ranges, place);
    else
        add_key(live, place);
}

void live_put(struct live *live, uint32_t query, struct read_notes *notes, raft_index at)
{
    live_begin_run(live, query);
    forget_places(live, &live->queries[query]);
    if (live->bytes > memory_share(MEMORY_LIVE_READS))
        read_notes_widen(notes);
    struct slice rest = buffer_slice(&notes->bytes);
    struct read_place place;
    while (read_notes_next(&rest, &place))
        add_place(live, query, &place);
    look_back(live, query, at);
}

/* Drops the older half of the changes. */
static void trim_changes(struct live *live)
{
    size_t offset = 0;
    while (offset < live->changes.size / 2) {
        struct change_head head;
        memcpy(&head, live->changes.data + offset, sizeof head);
        offset += sizeof head + (size_t)head.size;
        live->since = head.index;
    }
    buffer_consume(&live->changes, offset);
}

static void keep_change(struct live *live, struct slice key, raft_index index)
{
    const struct change_head head = {.index = index, .size = key.size};
    buffer_append(&live->changes, &head, sizeof head);
    buffer_append(&live->changes, key.data, key.size);
    if (live->changes.size > LIVE_CHANGES_BYTES_MAX)
        trim_changes(live);
}

size_t live_count(const struct live *live)
{
    return live->known;
}

void live_changed(struct live *live, const struct tree *tree, raft_index index, bool frozen)
{
    const size_t before = live->hits.size;
    if (live->known == 0 || !frozen) {
        live->since = index;
        buffer_clear(&live->changes);
    }
    if (live->known == 0)
        return;
    for (tree_mark at = 0; at < tree_savepoint(tree); at++) {
        struct slice key, old;
        (void)tree_change(tree, at, &key, &old);
        if (frozen)
            keep_change(live, key, index);
        hit_key(live, key, ALL);
    }
    for (size_t at = before; at < live->hits.size; at += sizeof(uint32_t)) {
        uint32_t number = 0;
        memcpy(&number, live->hits.data + at, sizeof number);
        forget_places(live, &live->queries[number]);
    }
}
