/* tools/history/search.h - searches for an order of the operations on one key that explains every result.
 *
 * The search is Wing and Gong's. The operations that can come next are those that began before the earliest end of all
 * unplaced ones. Place one of them, continue, and backtrack to try another. Lowe's memory avoids repeated work: a
 * configuration (the placed operations, and the value) is searched only once. These rules keep the search small:
 *
 * - Some operations change nothing if they can be placed at all: get, and a cas or del with result 0. They are placed
 *   as soon as their result fits. This never hurts, so no alternative is tried.
 * - The target is the unplaced operation that ends first. A configuration is identified by its target, and by the
 *   unplaced operations in progress at the target's end. These have one bit for each slot, and there are as many slots
 *   as operations at the same time. So its size grows neither with the history nor with the time of one operation.
 * - Operations of unknown outcome are tried last, and of several identical ones only the first. One is placed only
 *   right before an operation that needs its effect, or does something else because of it. Otherwise it may come
 *   later, or never. If a configuration was searched with fewer of them used, it covers those with more.
 * - All values that no operation returned or expected count as one value.
 * - If only append changes the key, each value is a prefix of the longest one that was read.
 */
#ifndef TOOLS_HISTORY_SEARCH_H
#define TOOLS_HISTORY_SEARCH_H

#include "tools/history/history.h"
#include "tools/history/values.h"

enum { SEARCH_NEVER = UINT32_MAX };

/* An operation. Its values are numbers from the search's own table. */
struct search_op {
    enum history_kind kind;
    uint32_t began;
    uint32_t ended; /* SEARCH_NEVER: it may happen at any time after `began`, or never */
    bool known;     /* the result below is checked */
    uint32_t result;
    int64_t result_number;
    uint32_t old, value;
    int64_t number;
    /* search_prepare sets the fields from here on. */
    bool changes_nothing;
    uint32_t slot; /* ended: its slot; unknown outcome: its bit in `used` */
    uint32_t twin; /* unknown outcome: the previous identical operation, or SEARCH_NEVER */
};

struct search_link {
    uint32_t next, before;
};

struct search_frame {
    uint32_t placed; /* number of placed operations before this frame was entered */
    uint32_t value;  /* the key's value at that time */
    uint32_t cursor; /* the next operation to try */
    uint32_t trying; /* enum trying */
};

struct search {
    /* Set by the caller. */
    const struct history_limits *limits;
    struct search_op *ops; /* sorted by begin */
    uint32_t count;
    size_t capacity;
    struct values values;
    uint32_t first; /* the key's initial value */
    /* Compute `states` as clients would see them: do not merge values, and place operations of unknown outcome
     * everywhere. This makes the search longer. */
    bool all_states;

    /* The results. `furthest` is the last end that the search reached but could not pass; `states` has the possible
     * values of the key there. If an order was found, `value` is the key's last value. */
    uint32_t furthest;
    uint32_t states[HISTORY_STATES_MAX];
    uint32_t states_count;
    bool states_more;
    bool out_of_memory, stopped;
    uint64_t steps; /* of all runs */
    uint32_t value;

    /* Internal state. */
    /* unplaced operations sorted by begin: a ring of the ended ones, and one of the others */
    struct search_link *order;
    struct search_link *ends; /* the ended ones, sorted by end */
    uint32_t lists_capacity;
    uint32_t slots, pending;    /* numbers of slots, and of operations of unknown outcome */
    uint32_t words, used_words; /* sizes of `open` and `used`, in words of 64 bits */
    uint64_t *open, *used;
    uint32_t words_capacity, used_capacity;
    uint8_t *chains; /* for each value: a cas of unknown outcome expects it */
    uint32_t chains_count;
    bool chains_any; /* there is an append or incr of unknown outcome, which accepts any value */
    uint32_t ahead;  /* the longest value that was read, or VALUE_MISSING */
    uint32_t *placed;
    uint32_t placed_count;
    size_t placed_capacity;
    struct search_frame *frames;
    uint32_t frames_count;
    size_t frames_capacity;
    uint64_t *memory; /* configurations, one after another */
    size_t memory_size, memory_capacity;
    uint32_t *heads;
    uint32_t heads_size, configurations;
    uint64_t budget;
};

void search_close(struct search *search);

/* Empties the search, for another key or another part of its history. */
void search_reset(struct search *search);

/* Adds an operation. Call this in the order of begins. Its values come from search->values. */
void search_add(struct search *search, const struct search_op *op);

/* Finds errors that need no search (tools/history/quick_checks.c): a read value that no operation had begun to write; or, if
 * only append changes the key, two read values of which neither is a prefix of the other. Returns the first end that
 * shows such an error, unless a failure that is reported later matters, or SEARCH_NEVER. */
uint32_t search_obvious(const struct search *search);

/* True if the key has neither append nor incr, so that each value was written as a whole (tools/history/quick_checks.c). */
bool search_writes_alone(const struct search *search);

/* Returns the longest value that was read, if only append changes the key; otherwise VALUE_MISSING
 * (tools/history/quick_checks.c). */
uint32_t search_longest_read(const struct search *search);

/* Computes the internal fields of all operations (tools/history/prepare.c). */
void search_prepare(struct search *search);

/* Searches for at most `budget` steps. Call it at most once for the added operations. */
enum history_verdict search_run(struct search *search, uint64_t budget);

#endif
