/* net/resp/scan.c - SCAN, as pages of the query MOUNT.list. See net/resp/resp_private.h.
 *
 * A page continues after the last key of the previous one. Clients parse cursors as 64-bit integers or as doubles, so a cursor
 * cannot contain that key. It names a slot in which this node keeps the key, and has a hash to verify it. A cursor that does not
 * match, for example after a failover, restarts the scan: Redis allows SCAN to repeat keys, but not to miss any.
 * A scan takes the slot that has been unused longest when it first needs a cursor, and frees it with its last page.
 *
 * `list` returns the values too, so a page can exceed a limit. The reply is then an empty page, which Redis also allows, and the
 * next one is smaller. Asking again at once is not possible, because an answer must not call back into the replica.
 */
#include <stdio.h>

#include "base/checksum.h"
#include "net/resp/resp_private.h"
#include "wire/error.h"

enum {
    SLOTS = 1024,
    RESTARTS_MAX = 7, /* without a limit, a scan through a round-robin proxy would never end */
    KEY_BYTES_MAX = 1024,
    PATTERN_BYTES_MAX = 256,
    COUNT_DEFAULT = 10,
    COUNT_MAX = 1000,
    PAGE_KEY_BYTES = 64 * 1024 /* bounds the time that matching takes */
};

struct scans {
    uint64_t pages;            /* counts the replies that had a cursor */
    uint64_t last_used[SLOTS]; /* `pages` at each slot's last reply; 0: the slot is free */
    struct scan_slot {
        uint8_t key[KEY_BYTES_MAX];
        size_t size;
        bool at_start;      /* there is no key yet, not even the empty one */
        uint32_t count_max; /* of the next page; 0: no page has been too large */
    } slots[SLOTS];
};

/* What the answer needs to know of its request. */
struct scan {
    uint64_t cursor; /* 0: the scan starts or restarts, and has no slot yet */
    uint32_t slot, restarts, count, count_max;
    size_t pattern_size;
    uint8_t pattern[PATTERN_BYTES_MAX];
};

/* Returns a positive number below 2^53. Only the hashes of keys are odd. */
static uint64_t cursor_of(const struct scan_slot *slots, uint32_t slot, uint32_t restarts)
{
    const uint64_t hash = slots[slot].at_start ? 2 : hash64(slots[slot].key, slots[slot].size) >> 24 | 1;
    return (hash * (RESTARTS_MAX + 1) + restarts) * SLOTS + slot;
}

/* Returns the slot for the cursor of a reply, and marks it as used. */
static uint32_t use_slot(struct scans *scans, const struct scan *scan)
{
    uint32_t slot = scan->slot;
    if (scan->cursor == 0)
        for (uint32_t i = 0; i < SLOTS; i++)
            if (scans->last_used[i] < scans->last_used[slot])
                slot = i;
    scans->last_used[slot] = ++scans->pages;
    return slot;
}

/* Matches one byte against the element of the pattern at *at, which is not a star, and moves *at past that element. */
static bool match_element(struct slice pattern, size_t *at, uint8_t byte)
{
    const uint8_t *p = pattern.data;
    const uint8_t first = p[(*at)++];
    if (first == '\\' && *at < pattern.size)
        return p[(*at)++] == byte;
    if (first != '[')
        return first == '?' || first == byte;
    const bool negated = *at < pattern.size && p[*at] == '^';
    bool found = false;
    size_t i = *at + negated;
    for (; i < pattern.size && p[i] != ']'; i++) {
        const uint8_t from = p[i];
        if (from == '\\' && i + 1 < pattern.size) {
            found |= p[++i] == byte;
        } else if (i + 2 < pattern.size && p[i + 1] == '-') {
            i += 2;
            found |= (from <= byte && byte <= p[i]) || (p[i] <= byte && byte <= from);
        } else {
            found |= from == byte;
        }
    }
    *at = i + (i < pattern.size);
    return found != negated;
}

/* Matches a glob as Redis does. fnmatch cannot, because keys may contain zero bytes. */
static bool match(struct slice pattern, struct slice key)
{
    size_t at = 0, after_star = 0, retry_from = 0;
    for (size_t i = 0; i < key.size;) {
        if (at < pattern.size && pattern.data[at] == '*') {
            after_star = ++at;
            retry_from = i;
        } else if (at < pattern.size && match_element(pattern, &at, key.data[i])) {
            i++;
        } else if (after_star > 0) {
            at = after_star;
            i = ++retry_from;
        } else {
            return false;
        }
    }
    while (at < pattern.size && pattern.data[at] == '*')
        at++;
    return at == pattern.size;
}

/* Reads [MATCH pattern] [COUNT n]. Answers with an error if they are invalid. */
static bool read_options(struct client *client, struct resp_words *words, struct scan *scan)
{
    while (words->left > 0) {
        const struct slice option = resp_next(words);
        const bool has_value = words->left > 0;
        const struct slice value = has_value ? resp_next(words) : (struct slice){0};
        int64_t count = 0;
        if (has_value && resp_is(option, "MATCH") && value.size <= PATTERN_BYTES_MAX) {
            memcpy(scan->pattern, value.data, value.size);
            scan->pattern_size = value.size;
        } else if (resp_is(option, "COUNT") && resp_parse_integer(value, &count) && count > 0) {
            scan->count = count < COUNT_MAX ? (uint32_t)count : COUNT_MAX;
        } else {
            resp_wrong(client, "syntax error: SCAN takes a cursor, MATCH with up to %d bytes, and a positive COUNT",
                       PATTERN_BYTES_MAX);
            return false;
        }
    }
    return true;
}

void resp_scan(struct client *client, struct slice name, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    struct scan scan = {.count = COUNT_DEFAULT, .pattern = "*", .pattern_size = 1};
    int64_t cursor = 0;
    (void)name;
    if (!resp_parse_integer(resp_next(words), &cursor) || cursor < 0) {
        resp_wrong(client, "invalid cursor");
        return;
    }
    if (!read_options(client, words, &scan))
        return;
    struct scans *scans = client_shared_pages(client, sizeof *scans);
    const struct scan_slot *slots = scans->slots;
    scan.slot = (uint32_t)(cursor % SLOTS);
    scan.restarts = (uint32_t)(cursor / SLOTS % (RESTARTS_MAX + 1));
    const bool continues = (uint64_t)cursor == cursor_of(slots, scan.slot, scan.restarts);
    if (!continues && cursor != 0 && ++scan.restarts > RESTARTS_MAX) {
        resp_wrong(client, "invalid cursor: this scan was restarted too often; send all its pages to one node, "
                           "and leave fewer other scans unfinished (tidelock help redis)");
        return;
    }
    if (continues) {
        scan.cursor = (uint64_t)cursor;
        scan.count_max = slots[scan.slot].count_max;
    }
    if (scan.count_max > 0 && scan.count > scan.count_max)
        scan.count = scan.count_max;
    const bool has_key = continues && !slots[scan.slot].at_start;

    size_t literal = 0;
    while (literal < scan.pattern_size && strchr("*?[\\", scan.pattern[literal]) == NULL)
        literal++;
    struct buffer *args = client_scratch(client);
    pack_array(args, has_key ? 3 : 2);
    pack_text(args, slice_make(scan.pattern, literal));
    pack_u64(args, scan.count);
    if (has_key)
        pack_text(args, slice_make(slots[scan.slot].key, slots[scan.slot].size));

    char query[REQUEST_NAME_MAX];
    struct buffer kept = {0};
    const uint64_t place = ordered_begin(&resp->ordered);
    snprintf(query, sizeof query, "%s.list", client_settings(client)->resp_mount);
    buffer_append(&kept, &scan, sizeof scan);
    resp_keep(client, place, &kept);
    resp_request(client, place, slice_text(query), buffer_slice(args), has_key ? 3 : 2, RESP_FORM_SCAN, 1);
}

static void write_head(struct buffer *out, uint64_t cursor, uint32_t keys)
{
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long)cursor);
    resp_array(out, 2);
    resp_text(out, slice_text(text));
    resp_array(out, keys);
}

/* Writes the reply for rows [[key, value], ...]. Returns false if they have another shape. */
static bool write_page(struct buffer *out, struct scans *scans, const struct scan *scan, struct slice rows)
{
    struct pack_reader reader = pack_reader_make(rows);
    struct buffer keys = {0};
    struct slice key = {0};
    uint32_t count = 0, examined = 0, matched = 0;
    bool valid = pack_read_array(&reader, &count) == STATUS_OK;
    for (size_t bytes = 0; valid && examined < count && bytes < PAGE_KEY_BYTES; examined++, bytes += key.size) {
        struct pack_reader row = reader;
        uint32_t fields = 0;
        valid = pack_skip(&reader, PACK_SKIP_DEPTH, NULL) == STATUS_OK &&
                pack_read_array(&row, &fields) == STATUS_OK && fields > 0 &&
                pack_read_text(&row, &key) == STATUS_OK && key.size <= KEY_BYTES_MAX;
        if (valid && match(slice_make(scan->pattern, scan->pattern_size), key)) {
            resp_text(&keys, key);
            matched++;
        }
    }
    uint64_t cursor = 0;
    if (valid && key.data != NULL && (examined < count || count >= scan->count)) {
        const uint32_t slot = use_slot(scans, scan);
        memcpy(scans->slots[slot].key, key.data, key.size);
        scans->slots[slot].size = key.size;
        scans->slots[slot].at_start = false;
        /* Later values may be smaller. */
        scans->slots[slot].count_max = scan->count_max > 0 ? scan->count + scan->count / 4 + 1 : 0;
        cursor = cursor_of(scans->slots, slot, scan->restarts);
    } else if (scan->cursor != 0) {
        scans->last_used[scan->slot] = 0;
    }
    if (valid) {
        write_head(out, cursor, matched);
        buffer_append(out, keys.data, keys.size);
    }
    buffer_close(&keys);
    return valid;
}

static bool exceeds_limit(struct slice error)
{
    struct slice code = {0}, message = {0}, data = {0};
    return error_unpack(error, &code, &message, &data) == STATUS_OK &&
           (slice_equal(code, slice_text("TOO_LARGE")) || slice_equal(code, slice_text("BUDGET")));
}

/* Writes an empty page. A scan that has a cursor keeps it, because its slot may have another key by now. */
static void shrink_page(struct buffer *out, struct scans *scans, const struct scan *scan)
{
    const uint32_t slot = use_slot(scans, scan);
    scans->slots[slot].count_max = (scan->count + 3) / 4;
    if (scan->cursor == 0)
        scans->slots[slot].at_start = true;
    write_head(out, scan->cursor != 0 ? scan->cursor : cursor_of(scans->slots, slot, scan->restarts), 0);
}

void resp_scan_answer(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    struct scans *scans = client_shared_pages(client, sizeof *scans);
    struct buffer kept = resp_release(client, call->id);
    struct buffer *out = resp_at(client, call->id);
    const struct scan *scan = (const void *)kept.data;
    if (!answer->ok && scan->count > 1 && exceeds_limit(answer->value))
        shrink_page(out, scans, scan);
    else if (!answer->ok)
        resp_refusal(out, answer->value, answer->definite);
    else if (!write_page(out, scans, scan, answer->value))
        resp_error(out, slice_text("ERR"),
                   slice_text("SCAN needs a query `list` that returns [[key, value], ...] (tidelock help redis)"));
    buffer_close(&kept);
    resp_end(client, call->id);
}
