/* tools/replay/pair_findings.c - compares values, rows and timers of two machines, and says what differs. See
 * tools/replay/pair_private.h. */
#include <ctype.h>
#include <string.h>

#include "base/check.h"
#include "base/platform.h"
#include "machine/apply/run_entry.h"
#include "tools/replay/pair_private.h"
#include "tools/replay/stored_rows.h"
#include "wire/error.h"
#include "wire/pack.h"

enum { CAUGHT_MAX = 10000, CAUGHT_BYTES_MAX = 256 }; /* of pair.caught: keys, and the bytes of one */

/* --- values ----------------------------------------------------------------------------------------------------------- */

static bool begins_with(struct slice text, size_t at, const char *word)
{
    return text.size - at >= strlen(word) && memcmp(text.data + at, word, strlen(word)) == 0;
}

/* Returns the end of a place that begins at `at`, "kv.lua:12: "; `at` if none does. With `any`, the file may have any name
 * that begins with no digit. */
static size_t pass_place(struct slice text, size_t at, bool any)
{
    size_t end = at;
    while (end < text.size && strchr(" :(\n", text.data[end]) == NULL)
        end++;
    const bool of_lua = end - at > 4 && begins_with(text, end - 4, ".lua");
    const bool named = of_lua || (any && end > at && !isdigit(text.data[at]));
    if (!named || end + 1 >= text.size || text.data[end] != ':' || !isdigit(text.data[end + 1]))
        return at;
    for (end++; end < text.size && isdigit(text.data[end]);)
        end++;
    if (begins_with(text, end, ": "))
        return end + 2;
    return of_lua ? end : at;
}

/* Returns the end of words like " local 'row'" at `at`; `at` if there are none. */
static size_t pass_variable(struct slice text, size_t at)
{
    static const char *const kinds[] = {"local '", "upvalue '", "field '", "global '", "method '"};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (!begins_with(text, at, kinds[i]))
            continue;
        const size_t name = at + strlen(kinds[i]);
        const uint8_t *quote = memchr(text.data + name, '\'', text.size - name);
        return quote != NULL ? (size_t)(quote + 1 - text.data) : at;
    }
    return at;
}

static bool is_of_luajit(struct slice text)
{
    static const char attempt[] = "attempt to ";
    return text.size > 0 && platform_memmem(text.data, text.size, attempt, sizeof attempt - 1) != NULL;
}

/* Returns the place or the variable that begins at `at`; empty: none does. `message`: the text is that of an error, which
 * may begin with a place. */
static struct slice incidental_at(struct slice text, size_t at, bool message, bool of_luajit)
{
    const bool begins = at == 0 || strchr(" :(\n", text.data[at - 1]) != NULL;
    size_t end = begins ? pass_place(text, at, message && at == 0) : at;
    if (end == at && begins && of_luajit)
        end = pass_variable(text, at);
    return slice_make(text.data + at, end - at);
}

/* Returns the key in pair.caught of a place or a variable. A service may cut off the ": " behind a place. */
static struct slice caught_key(struct slice words)
{
    const bool has_colon = words.size > 2 && begins_with(words, words.size - 2, ": ");
    return slice_make(words.data, has_colon ? words.size - 2 : words.size);
}

void pair_note_caught(void *context, struct slice message)
{
    struct pair *pair = context;
    const bool of_luajit = is_of_luajit(message);
    for (size_t at = 0; at < message.size && tree_rows(pair->caught) < CAUGHT_MAX; at++) {
        const struct slice key = caught_key(incidental_at(message, at, false, of_luajit));
        if (key.size > 0 && key.size <= CAUGHT_BYTES_MAX)
            (void)tree_put(pair->caught, key, slice_text(""));
    }
    tree_commit(pair->caught);
}

/* Returns how many bytes of `words` come before a place or variable that was caught; all if none was. A service may put a
 * quote or the like right before a message, which then passes for a part of the file's name. */
static size_t before_caught(const struct pair *pair, struct slice words)
{
    const struct slice key = caught_key(words);
    struct slice value;
    for (size_t at = key.size > CAUGHT_BYTES_MAX ? key.size - CAUGHT_BYTES_MAX : 0; at < key.size; at++)
        if (tree_get(pair->caught, slice_make(key.data + at, key.size - at), &value))
            return at;
    return words.size;
}

/* Appends a text without its places and variables. Unless it is the `message` of an error, it keeps those that no caught
 * error had: they are the service's own data. */
static void append_plain(const struct pair *pair, struct buffer *out, struct slice text, bool message)
{
    const bool of_luajit = is_of_luajit(text);
    for (size_t at = 0; at < text.size;) {
        const struct slice words = incidental_at(text, at, message, of_luajit);
        const size_t kept = message ? 0 : before_caught(pair, words);
        if (kept < words.size) {
            buffer_append(out, words.data, kept);
            at += words.size;
        } else {
            buffer_append_byte(out, text.data[at++]);
        }
    }
}

static bool same_text(const struct pair *pair, struct slice left, struct slice right, bool message)
{
    struct buffer plain[SIDES] = {0};
    if (slice_equal(left, right))
        return true;
    append_plain(pair, &plain[REAL], left, message);
    append_plain(pair, &plain[OTHER], right, message);
    const bool same = slice_equal(buffer_slice(&plain[REAL]), buffer_slice(&plain[OTHER]));
    buffer_close(&plain[REAL]);
    buffer_close(&plain[OTHER]);
    return same;
}

static bool same_items(const struct pair *pair, struct slice left, struct slice right, bool messages)
{
    struct pack_reader readers[SIDES] = {pack_reader_make(left), pack_reader_make(right)};
    while (readers[REAL].at < readers[REAL].end && readers[OTHER].at < readers[OTHER].end) {
        struct pack_item items[SIDES];
        struct slice bytes[SIDES];
        for (int side = REAL; side < SIDES; side++) {
            const uint8_t *from = readers[side].at;
            if (pack_read(&readers[side], &items[side]) != STATUS_OK)
                return false;
            bytes[side] = slice_make(from, (size_t)(readers[side].at - from));
        }
        const bool texts = items[REAL].type == PACK_STR && items[OTHER].type == PACK_STR;
        if (texts ? !same_text(pair, items[REAL].bytes, items[OTHER].bytes, messages)
                  : !slice_equal(bytes[REAL], bytes[OTHER]))
            return false;
    }
    return readers[REAL].at == readers[REAL].end && readers[OTHER].at == readers[OTHER].end;
}

bool pair_same_value(const struct pair *pair, struct slice left, struct slice right)
{
    return slice_equal(left, right) || same_items(pair, left, right, false);
}

bool pair_same_error(const struct pair *pair, struct slice left, struct slice right)
{
    struct slice codes[SIDES], messages[SIDES], data[SIDES];
    if (slice_equal(left, right))
        return true;
    if (error_unpack(left, &codes[REAL], &messages[REAL], &data[REAL]) != STATUS_OK ||
        error_unpack(right, &codes[OTHER], &messages[OTHER], &data[OTHER]) != STATUS_OK ||
        !slice_equal(codes[REAL], codes[OTHER]))
        return false;
    if (slice_equal(codes[REAL], slice_text(error_row(ERROR_BUDGET)->name)))
        return true; /* the message says what ran when it was spent */
    return pair_same_value(pair, data[REAL], data[OTHER]) && same_items(pair, left, right, true);
}

/* --- findings --------------------------------------------------------------------------------------------------------- */

static void pack_side(struct pack_fields finding, const char *name, const struct pair_value *value)
{
    if (!value->there)
        return;
    const struct pack_fields fields = pack_fields(pack_put(finding, name));
    if (value->at_ms != 0)
        pack_put_u64(fields, "at", value->at_ms);
    if (value->failed)
        pack_put_boolean(fields, "failed", true);
    pack_bin(pack_put(fields, "value"), value->bytes);
}

bool pair_find(struct pair *pair, const char *what, const struct pair_value values[SIDES])
{
    if (++pair->findings_count > PAIR_FINDINGS_MAX && pair->shadow)
        return false;
    pair->finding = pack_fields(&pair->findings);
    pack_put_string(pair->finding, "what", what);
    pack_side(pair->finding, "was", &values[REAL]);
    pack_side(pair->finding, "with", &values[OTHER]);
    return true;
}

/* --- rows ------------------------------------------------------------------------------------------------------------- */

/* Reads a row as this machine's module does. A row whose time has passed is not there. */
static struct pair_value read_row(struct machine *machine, struct slice key, struct slice stored,
                                  struct buffer *out)
{
    const struct entry entry = {.index = machine->applied, .term = machine->term};
    const uint64_t deadline_ms = deadline_split(&stored);
    struct pair_value value = {.there = true, .bytes = stored};
    if (stored.data == NULL || deadline_ms <= machine->now_ms)
        return (struct pair_value){0};
    value.at_ms = deadline_ms != DEADLINE_NEVER ? deadline_ms : 0;
    const struct slice mount = vm_mount_of_row(machine->vm, key);
    if (mount.size == 0 || !vm_has_hook(machine->vm, mount, HOOK_upgrade_row))
        return value;
    buffer_clear(out);
    machine_begin(machine, &entry, 0, NULL);
    const enum vm_outcome outcome = vm_read_row(machine->vm, key, stored, out);
    vm_end(machine->vm);
    if (outcome == VM_PARK)
        error_pack(out, ERROR_SCRIPT_ERROR, "upgrade_row needs more memory than a Lua state may have");
    value.failed = outcome != VM_OK;
    value.bytes = buffer_slice(out);
    return value;
}

uint64_t pair_hash_flow(const struct pair_side *side, struct slice key, struct slice stored)
{
    const struct named_map *map = stored.size > 0 ? named_maps_of_row(&side->maps, key) : NULL;
    struct pack_reader reader = pack_reader_make(stored);
    uint32_t count = 0;
    if (map == NULL || map->name[0] != INTERNAL_MARK ||
        (strcmp(map->name + 1, "flows") != 0 && strcmp(map->name + 1, "steps") != 0) ||
        pack_read_map(&reader, &count) != STATUS_OK)
        return 0;
    uint64_t hash = hash64(row_key(key).data, row_key(key).size);
    for (struct slice name, value; count > 0; count--) {
        if (pack_read_text(&reader, &name) != STATUS_OK || pack_skip(&reader, PACK_DEPTH_MAX, &value) != STATUS_OK)
            return 0;
        if (!slice_equal(name, slice_text("version")) && !slice_equal(name, slice_text("received")) &&
            !slice_equal(name, slice_text("digest")))
            hash = hash64_of_two(hash, tree_row_hash(name, value).lo);
    }
    return hash;
}

bool pair_rows_differ(struct pair *pair, const struct slice keys[SIDES], const struct slice stored[SIDES],
                      struct pair_value values[SIDES])
{
    struct machine *other = pair->sides[OTHER].machine;
    if (slice_equal(stored[REAL], stored[OTHER]))
        return false;
    const uint64_t flow = pair_hash_flow(&pair->sides[REAL], keys[REAL], stored[REAL]);
    if (flow != 0 && flow == pair_hash_flow(&pair->sides[OTHER], keys[OTHER], stored[OTHER]))
        return false;
    const struct slice mount = keys[OTHER].size > 0 ? vm_mount_of_row(other->vm, keys[OTHER]) : (struct slice){0};
    const int reader = mount.size > 0 && vm_has_hook(other->vm, mount, HOOK_upgrade_row) ? OTHER : REAL;
    values[REAL] = read_row(pair->sides[reader].machine, keys[reader], stored[REAL], &pair->read[REAL]);
    values[OTHER] = read_row(other, keys[OTHER], stored[OTHER], &pair->read[OTHER]);
    if (values[REAL].there != values[OTHER].there || values[REAL].at_ms != values[OTHER].at_ms)
        return true;
    return pair->shadow ? !pair_same_value(pair, values[REAL].bytes, values[OTHER].bytes)
                        : !slice_equal(values[REAL].bytes, values[OTHER].bytes);
}

/* --- timers ----------------------------------------------------------------------------------------------------------- */

/* A row of the tally has the deadline and the hash of a timer for its key. Its value is this struct, and the timer's row.
 * The id does not count. */
struct timer_count {
    int64_t surplus; /* of the real machine */
    uint64_t deadline_ms;
};

void pair_count_timer(struct pair *pair, int side, uint64_t deadline_ms, struct slice what)
{
    const struct hash128 hash = hash128(what.data, what.size, 0);
    struct timer_count count = {.deadline_ms = deadline_ms};
    struct buffer key = {0};
    struct buffer value = {0};
    struct slice old;
    deadline_append_prefix(&key, deadline_ms);
    buffer_append(&key, &hash, sizeof hash);
    if (tree_get(pair->tally, buffer_slice(&key), &old))
        memcpy(&count, old.data, sizeof count);
    count.surplus += side == REAL ? 1 : -1;
    buffer_append(&value, &count, sizeof count);
    buffer_append(&value, what.data, what.size);
    (void)tree_put(pair->tally, buffer_slice(&key), buffer_slice(&value));
    buffer_close(&key);
    buffer_close(&value);
}

/* Appends ["mount.timer", arguments]. */
static void pack_timer(struct buffer *out, struct slice what)
{
    struct pack_reader reader = pack_reader_make(what);
    struct buffer name = {0};
    struct slice mount;
    struct slice timer;
    CHECK(pack_read_text(&reader, &mount) == STATUS_OK && pack_read_text(&reader, &timer) == STATUS_OK);
    buffer_append(&name, mount.data, mount.size);
    buffer_append_byte(&name, '.');
    buffer_append(&name, timer.data, timer.size);
    pack_array(out, 2);
    pack_text(out, buffer_slice(&name));
    buffer_append(out, pack_rest(&reader).data, pack_rest(&reader).size);
    buffer_close(&name);
}

void pair_find_timers(struct pair *pair)
{
    struct slice key;
    struct slice value;
    if (tree_rows(pair->tally) == 0)
        return;
    struct tree_cursor *cursor = tree_cursor_open(pair->tally, (struct slice){0}, (struct slice){0}, false);
    while (tree_cursor_next(cursor, &key, &value)) {
        struct timer_count count;
        struct pair_value values[SIDES] = {0};
        memcpy(&count, value.data, sizeof count);
        if (count.surplus == 0)
            continue;
        buffer_clear(&pair->read[REAL]);
        pack_timer(&pair->read[REAL], slice_make(value.data + sizeof count, value.size - sizeof count));
        values[count.surplus > 0 ? REAL : OTHER] = (struct pair_value){
            .there = true, .bytes = buffer_slice(&pair->read[REAL]), .at_ms = count.deadline_ms};
        for (int64_t left = count.surplus > 0 ? count.surplus : -count.surplus; left > 0; left--)
            (void)pair_find(pair, "timer", values);
    }
    tree_cursor_close(cursor);
    tree_rollback(pair->tally, 0);
}
