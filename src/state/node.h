/* state/node.h - rows and nodes of the tree: their layout, and searches in them. Private to state/.
 *
 * A row is one block: header, key, value. A leaf holds pointers to rows, and for each row a word: eight bytes of its
 * key, from where the keys of this node begin to differ. So a search reads the node alone until it has found its place.
 * Nodes and rows store the epoch in which they were created. If a view may see one (created at or before the youngest
 * view), it is never changed: tree.c copies it, and keeps the old one until no view can see it.
 */
#ifndef STATE_NODE_H
#define STATE_NODE_H

#include "base/checksum.h"
#include "base/pool.h"
#include "base/slice.h"

#ifndef TREE_NODE_BYTES
/* approximate; small in builds that look for bugs, so that nodes split and merge often */
#define TREE_NODE_BYTES 2048
#endif

enum {
    NODE_MAX = TREE_NODE_BYTES / 32, /* rows of a leaf, children of an inner node */
    NODE_MIN = NODE_MAX / 4,         /* the fewest that a split gives to a node */
    /* A node with fewer looks for a neighbour to merge with. So two neighbours hold more than this together, in any order of deletion. */
    NODE_THIN = NODE_MAX / 2,
    /* A full leaf gives rows to one that is at most NODE_SHARE_FAR away, and has NODE_SHARE_MIN places for each step. */
    NODE_SHARE_MIN = (NODE_MAX + 31) / 32,
    NODE_SHARE_FAR = 4,
    NODE_COMMON_MAX = 48 /* longest common beginning of keys, in bytes, that a node stores */
};

enum { ROW_SHORT_KEY_MAX = 127, ROW_SHORT_VALUE_MAX = 511 };

#define ROW_BORN_MAX UINT64_C(0xFFFFFFFFFFFF)

/* A state may have many millions of rows: so the head has 24 bytes, and none to fill it up. A row whose key or value is
 * too long for it has short_key 0, and its bytes begin with a struct row_sizes. */
struct row {
    struct hash128 hash;
    uint64_t born : 48;
    uint64_t short_key : 7;
    uint64_t short_value : 9;
    uint8_t bytes[];
} __attribute__((packed, aligned(4)));

struct row_sizes {
    uint32_t value;
    uint16_t key;
} __attribute__((packed, may_alias));

struct node {
    uint64_t born;
    uint16_t count; /* rows, or children */
    uint16_t
        common; /* bytes in common_bytes, with which every key of this node begins; in an inner one all but the least */
    bool leaf;
    uint8_t common_bytes[NODE_COMMON_MAX];
    uint64_t words[NODE_MAX];
    union {
        struct row *rows[NODE_MAX]; /* leaf */
        /* inner: key i is at or below all keys of child i, and above all of child i - 1. Each is a row without a value,
         * which this node owns; firsts[0] is the least. */
        struct row *firsts[NODE_MAX];
    };
    struct node *children[]; /* inner: NODE_MAX children, then NODE_MAX counts */
};

struct row *row_new(struct pool *pool, struct slice key, struct slice value, uint64_t born);

static inline struct slice row_key(const struct row *row)
{
    const struct row_sizes *sizes = (const struct row_sizes *)row->bytes;
    return row->short_key > 0 ? slice_make(row->bytes, row->short_key) : slice_make(sizes + 1, sizes->key);
}

static inline struct slice row_value(const struct row *row)
{
    const struct slice key = row_key(row);
    const struct row_sizes *sizes = (const struct row_sizes *)row->bytes;
    return slice_make(key.data + key.size, row->short_key > 0 ? (size_t)row->short_value : sizes->value);
}

static inline size_t row_bytes(const struct row *row)
{
    const struct slice value = row_value(row);
    return (size_t)(value.data - (const uint8_t *)row) + value.size;
}

/* Prefetches the head and the words of a node. gcc drops the call of a function that only prefetches, unless it is inlined
 * first. */
__attribute__((always_inline)) static inline void node_prefetch_words(const struct node *node)
{
#pragma GCC unroll 16
    for (size_t at = 0; at < offsetof(struct node, rows); at += POOL_LINE)
        __builtin_prefetch((const char *)node + at);
}

/* Prefetches these, and a node's rows' or children's addresses. Otherwise a search would wait for one after the other. The
 * caller says whether it is a leaf: to read that would wait, too. */
__attribute__((always_inline)) static inline void node_prefetch(const struct node *node, bool leaf)
{
    const char *addresses = leaf ? (const char *)node->rows : (const char *)node->children;
    node_prefetch_words(node);
#pragma GCC unroll 16
    for (size_t at = 0; at < sizeof node->rows; at += POOL_LINE)
        __builtin_prefetch(addresses + at);
}

/* Prefetches a short row, or the beginning of a long one. */
__attribute__((always_inline)) static inline void row_prefetch(const struct row *row)
{
    for (uintptr_t line = 0; line < 3; line++)
        __builtin_prefetch((const void *)((uintptr_t)row + line * POOL_LINE));
}

/* Prepares an empty pool for rows and nodes. */
void node_prepare_pool(struct pool *pool);

struct node *node_new(struct pool *pool, bool leaf, uint64_t born);
struct node *node_copy(struct pool *pool, const struct node *node, uint64_t born);
size_t node_bytes(const struct node *node);

/* The numbers of rows below each child of an inner node. */
uint64_t *node_counts(struct node *node);
const uint64_t *node_counts_const(const struct node *node);
uint64_t node_total(const struct node *node);

/* Computes `common` and all words again from the keys. */
void node_reword(struct node *node);

/* Sets rows[at] and its word. Shortens the common part if the key does not share it. `count` already includes the
 * row. */
void node_set(struct node *node, size_t at, struct row *row);

/* Works like node_set for a child of an inner node: `first` replaces the key that this child had. */
void node_replace(struct node *node, size_t at, struct row *first);

/* Moves the first `count` rows of a leaf to the end of the leaf before it; its last ones to the beginning of the leaf
 * behind it. */
void node_give_left(struct node *leaf, struct node *left, size_t count);
void node_give_right(struct node *leaf, struct node *right, size_t count);

/* Returns the place that a row with this key most likely has, without reading a row. It may be `count`. */
size_t node_guess(const struct node *node, struct slice key);

/* Returns the first place whose key is >= `key`. *equal: the keys are equal. */
size_t node_search(const struct node *node, struct slice key, bool *equal);

/* Returns the child of an inner node whose range includes `key`. */
size_t node_child(const struct node *node, struct slice key);

#endif
