/* machine/apply/audit.c - see machine/apply/audit.h. */
#include "machine/apply/audit.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/escape.h"
#include "machine/machine_private.h"
#include "rows/host_rows.h"
#include "rows/roles.h"
#include "script/language/runtime.h"
#include "wire/pack.h"

static const char *const trails[AUDIT_TRAILS] = {"audit", "audit_code", "audit_work"};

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

/* Appends the name and the scalars among the arguments. JSON would tie this replicated text to a format that may change. */
static void describe_call(struct buffer *out, struct slice name, struct slice args)
{
    struct pack_reader reader = pack_reader_make(args);
    struct pack_item item;
    buffer_append_text(out, out->size > 0 ? "; " : "");
    buffer_append(out, name.data, name.size);
    while (out->size < AUDIT_DETAIL_BYTES && pack_read(&reader, &item) == STATUS_OK) {
        char word[AUDIT_DETAIL_BYTES + 1] = "";
        if (item.type == PACK_STR || item.type == PACK_BIN)
            snprintf(word, sizeof word, " %.*s", (int)item.bytes.size, (const char *)item.bytes.data);
        else if (item.type == PACK_INT)
            snprintf(word, sizeof word, " %lld", (long long)item.integer);
        else if (item.type == PACK_BOOLEAN)
            snprintf(word, sizeof word, " %s", item.boolean ? "true" : "false");
        buffer_append_text(out, word);
    }
}

static bool is_operators_command(const struct machine *machine, struct slice name)
{
    const size_t mount = roles_mount_of(name).size, task = roles_task_of(name).size;
    return task > 0 && slice_is(slice_make(name.data + mount, task - mount), ".tasks") &&
           vm_find_command(machine->vm, name) != NULL;
}

void audit_work(struct machine *machine, struct slice name, struct slice args)
{
    if (!runtime_has(machine->limits.runtime, RULE_WORK_AUDITED))
        return;
    struct buffer detail = {};
    struct pack_reader batch = pack_reader_make(args);
    uint32_t left = 0, parts = 0;
    if (name.size == 0)
        CHECK(pack_read_array(&batch, &left) == STATUS_OK);
    else if (machine->entry->kind != ENTRY_COMMAND || is_operators_command(machine, name))
        describe_call(&detail, name, args);
    for (; left > 0; left--) {
        CHECK(pack_read_array(&batch, &parts) == STATUS_OK && pack_read_text(&batch, &name) == STATUS_OK &&
              pack_skip(&batch, PACK_DEPTH_MAX, &args) == STATUS_OK);
        if (is_operators_command(machine, name))
            describe_call(&detail, name, args);
    }
    if (detail.size > 0)
        audit_add(machine, AUDIT_WORK, "tasks", "%.*s", (int)detail.size, (const char *)detail.data);
    buffer_close(&detail);
}

void audit_list(const struct machine *machine, struct buffer *result)
{
    struct slice key, value;
    pack_array(result,
               (uint32_t)(count(machine, AUDIT_ADMIN) + count(machine, AUDIT_CODE) + count(machine, AUDIT_WORK)));
    for (size_t i = 0; i < AUDIT_TRAILS; i++) {
        struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text(trails[i]));
        while (tree_cursor_next(cursor, &key, &value))
            buffer_append(result, value.data, value.size);
        tree_cursor_close(cursor);
    }
}
