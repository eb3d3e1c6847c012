/* machine/snapshot/compare.h - finds the first row in which two frozen states differ, and checks one state against its
 * row hashes.
 *
 * Two nodes whose digests differ at the same index find the first row that differs with a few small messages. One sends
 * the sums of its rows, in parts. The other answers in which part its sum differs, and so on, until the part is a few
 * rows. Sums are made of the bytes as they are now, not of the hashes that rows were put with, so rows that rotted
 * since differ, too. Any thread.
 */
#ifndef MACHINE_SNAPSHOT_COMPARE_H
#define MACHINE_SNAPSHOT_COMPARE_H

#include "base/cancel.h"
#include "base/slice.h"

struct machine_frozen;
struct machine;

enum { COMPARE_PARTS = 16, COMPARE_ROWS = 48 };

/* Tells of the rows with lo <= key < hi (empty: open): appends one MessagePack value, at most some 64 KiB. Discard it after a cancel. */
void compare_tell(const struct machine_frozen *frozen, struct slice lo, struct slice hi, struct cancel *cancel,
                  struct buffer *out);

enum compare_verdict {
    COMPARE_SAME,    /* all these rows are the same here */
    COMPARE_PART,    /* the first difference lies within lo and hi, as they are set */
    COMPARE_ROW,     /* `what` names it: kv.rows key "a" is 5 here, and another there */
    COMPARE_NONSENSE /* the message is not one of compare_tell */
};

/* Holds the own rows between lo and hi against what the other told of the same. Appends to `what`. */
enum compare_verdict compare_with(const struct machine_frozen *frozen, struct buffer *lo, struct buffer *hi,
                                  struct slice told, struct buffer *what);

/* Checks from row *from on (empty: the first) that the rows' bytes are those that were put; about bytes_max of them, or fewer after a cancel.
 * Sets *from to the next row; empty: that was the end. False: `what` names a row that is not, or says that the rows do
 * not sum to the digest (looked at when one call sees all). */
bool compare_self(const struct machine_frozen *frozen, struct buffer *from, uint64_t bytes_max,
                  struct cancel *cancel, struct buffer *what);

/* Flips a bit of a row's value in memory: of the first user row from the given rank on (wrapping) whose value is then
 * still a value. Names the row in `what`. For proofs that it is found. False: no such row. */
bool machine_rot(struct machine *machine, uint64_t rank, struct buffer *what);

#endif
