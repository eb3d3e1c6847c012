/* machine/snapshot/check.c - whether a file holds exactly the rows of a state: by their sum, and if not, which one it
 * lost.
 *
 * The sum is that of the tree's digest, whatever the order. If the sums differ, a second pass marks each row of the
 * view that came back the same, one bit a row by its rank. The first row without a mark was lost or changed.
 */
#include "base/memory.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "machine/snapshot/snapshot_private.h"
#include "rows/row_text.h"

/* --- sums ------------------------------------------------------------------------------------------------------------- */

enum status snapshot_sum_row(void *context, struct slice key, struct slice value, struct buffer *why)
{
    struct snapshot_sum *sum = context;
    struct hash128 hash = tree_row_hash(key, value);
    sum->digest += (unsigned __int128)hash.hi << 64 | hash.lo;
    sum->bytes += key.size + value.size;
    if (++sum->rows <= sum->rows_max)
        return STATUS_OK;
    snapshot_say(why, "more rows than the state has: ");
    snapshot_say_row(why, sum->maps, key);
    snapshot_say(why, " is one too many");
    return STATUS_INVALID;
}

bool snapshot_sum_agrees(const struct snapshot_sum *sum, const struct snapshot_head *head)
{
    return sum->rows == head->rows && sum->bytes == head->bytes && (uint64_t)sum->digest == head->tree_digest.lo &&
           (uint64_t)(sum->digest >> 64) == head->tree_digest.hi;
}

/* --- what was lost ---------------------------------------------------------------------------------------------------- */

struct comparing {
    const struct view *view;
    const struct format_maps *maps;
    uint8_t *same;       /* a bit for each row that came back as it was */
    uint64_t changed_at; /* the least rank of a row with another value; UINT64_MAX: none */
    struct buffer changed;
    struct buffer odd; /* the first row that was put though the view has none, or twice */
};

static void note_odd(struct comparing *comparing, struct slice key, const char *what)
{
    if (comparing->odd.size > 0)
        return;
    snapshot_say_row(&comparing->odd, comparing->maps, key);
    snapshot_say(&comparing->odd, " %s", what);
}

static void say_change(struct buffer *out, struct slice was, struct slice value)
{
    const unsigned long long expired = deadline_split(&was);
    const unsigned long long expires = deadline_split(&value);
    if (!slice_equal(was, value)) {
        snapshot_say(out, " was ");
        row_text_value(out, was);
        snapshot_say(out, " and came back as ");
        row_text_value(out, value);
    } else if (expires == DEADLINE_NEVER) {
        snapshot_say(out, " has lost its expiry time; write the third result of map:pairs(), and put the row with "
                          "{ expires = time }");
    } else if (expired == DEADLINE_NEVER) {
        snapshot_say(out, " had no expiry time and came back with %llu", expires);
    } else {
        snapshot_say(out, " had the expiry time %llu and came back with %llu", expired, expires);
    }
}

static enum status compare_row(void *context, struct slice key, struct slice value, struct buffer *why)
{
    struct comparing *comparing = context;
    struct slice was;
    (void)why;
    if (!view_get(comparing->view, key, &was)) {
        note_odd(comparing, key, "was put, and the state has no such row");
        return STATUS_OK;
    }
    uint64_t rank = view_count(comparing->view, slice_make(NULL, 0), key);
    uint8_t bit = (uint8_t)(1u << (rank % 8));
    if (slice_equal(was, value)) {
        if ((comparing->same[rank / 8] & bit) != 0)
            note_odd(comparing, key, "was put twice");
        comparing->same[rank / 8] |= bit;
    } else if (rank < comparing->changed_at) {
        comparing->changed_at = rank;
        buffer_clear(&comparing->changed);
        snapshot_say_row(&comparing->changed, comparing->maps, key);
        say_change(&comparing->changed, was, value);
    }
    return STATUS_OK;
}

/* Says the first row without a mark. False: each has one. */
static bool say_first(const struct comparing *comparing, struct buffer *why)
{
    uint64_t rank = 0;
    struct slice key;
    struct slice value;
    struct view_cursor *cursor = view_cursor_open(comparing->view, slice_make(NULL, 0), slice_make(NULL, 0), false);
    bool found = false;
    while (!found && view_cursor_next(cursor, &key, &value)) {
        found = (comparing->same[rank / 8] & 1u << (rank % 8)) == 0;
        rank += !found;
    }
    if (found && rank == comparing->changed_at) {
        buffer_append(why, comparing->changed.data, comparing->changed.size);
    } else if (found) {
        snapshot_say_row(why, comparing->maps, key);
        snapshot_say(why, " is lost");
    }
    view_cursor_close(cursor);
    return found;
}

void snapshot_say_lost(const struct machine_frozen *frozen, struct disk *disk, const char *name,
                       size_t lua_bytes_max, struct snapshot_progress *progress, struct buffer *why)
{
    struct comparing comparing = {.view = frozen->view, .changed_at = UINT64_MAX};
    struct buffer unsaid = {0};
    struct row_source source = {.why = &unsaid, .progress = progress, .row = compare_row, .context = &comparing};
    comparing.same = mem_zalloc((size_t)(frozen->head.rows / 8 + 1), 1);
    comparing.maps = &source.maps;
    enum status status = row_source_open(&source, disk, name);
    if (status == STATUS_OK)
        status = row_source_host(&source);
    if (status == STATUS_OK)
        status = row_source_service(&source, slice_make(NULL, 0), lua_bytes_max);
    if (status != STATUS_OK)
        buffer_append(why, unsaid.data, unsaid.size);
    else if (comparing.odd.size > 0)
        buffer_append(why, comparing.odd.data, comparing.odd.size);
    else if (!say_first(&comparing, why))
        snapshot_say(why, "a second look finds nothing wrong: the format does not read the same each time");
    row_source_close(&source);
    buffer_close(&unsaid);
    buffer_close(&comparing.changed);
    buffer_close(&comparing.odd);
    mem_free(comparing.same);
}
