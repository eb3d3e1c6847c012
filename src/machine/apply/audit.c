/* machine/apply/audit.c - see machine/apply/audit.h. */
#include "machine/apply/audit.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/escape.h"
#include "machine/machine_private.h"
#include "rows/host_rows.h"
#include "wire/pack.h"

static const char *const trails[AUDIT_TRAILS] = {"audit", "audit_code"};

static uint64_t count(const struct machine *machine, enum audit_trail trail)
{
    return row_count(machine->tree, HOST_MEMBERSHIP, slice_text(trails[trail]));
}

static void drop_oldest(struct machine *machine, enum audit_trail trail)
{
    struct buffer oldest = {0};
    struct slice key, value;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text(trails[trail]));
    CHECK(tree_cursor_next(cursor, &key, &value));
    buffer_append(&oldest, key.data, key.size);
    tree_cursor_close(cursor);
    (void)tree_del(machine->tree, buffer_slice(&oldest));
    buffer_close(&oldest);
}

void audit_add(struct machine *machine, enum audit_trail trail, const char *action, const char *format, ...)
{
    const struct entry *entry = machine->entry;
    const struct slice who = entry->kind == ENTRY_OBSERVATION ? slice_text("policy") : entry->author;
    if (machine->limits.runtime < 3 || who.size == 0)
        return;
    char raw[AUDIT_DETAIL_BYTES + 8], detail[AUDIT_DETAIL_BYTES + 1];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(raw, sizeof raw, format, arguments);
    va_end(arguments);
    if (escape_line(detail, sizeof detail - 3, raw, strlen(raw)) > AUDIT_DETAIL_BYTES - 12) /* truncated */
        memcpy(detail + strlen(detail), "...", sizeof "...");
    struct buffer key = {0}, value = {0};
    host_key_numbered(&key, HOST_MEMBERSHIP, slice_text(trails[trail]), entry->index);
    const struct pack_fields fields = pack_fields(&value);
    pack_put_string(fields, "action", action);
    pack_put_string(fields, "detail", detail);
    pack_put_u64(fields, "index", entry->index);
    pack_put_u64(fields, "time_ms", machine->now_ms);
    pack_put_text(fields, "who", who);
    if (count(machine, trail) >= AUDIT_RECORDS_MAX)
        drop_oldest(machine, trail);
    (void)tree_put(machine->tree, buffer_slice(&key), buffer_slice(&value));
    buffer_close(&key);
    buffer_close(&value);
}

void audit_list(const struct machine *machine, struct buffer *result)
{
    struct slice key, value;
    pack_array(result, (uint32_t)(count(machine, AUDIT_ADMIN) + count(machine, AUDIT_CODE)));
    for (size_t i = 0; i < AUDIT_TRAILS; i++) {
        struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text(trails[i]));
        while (tree_cursor_next(cursor, &key, &value))
            buffer_append(result, value.data, value.size);
        tree_cursor_close(cursor);
    }
}
