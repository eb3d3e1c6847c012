/* machine/snapshot/check_host_rows.c - see machine/snapshot/check_host_rows.h. */
#include "machine/snapshot/check_host_rows.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "rows/host_rows.h"
#include "machine/code/open_work.h"
#include "machine/code/waiting.h"
#include "machine/membership/membership_private.h"
#include "machine/apply/schedule.h"
#include "machine/apply/session.h"
#include "machine/apply/tokens.h"
#include "raft/types.h"
#include "script/module/bundle.h"
#include "rows/deadlines.h"
#include "script/language/value.h"
#include "script/language/runtime.h"
#include "state/key.h"
#include "wire/error.h"
#include "wire/issuer.h"
#include "wire/pack.h"

/* --- one row by its form ---------------------------------------------------------------------------------------------- */

/* Of keys: t a text, n a whole number, * whatever follows. Of values: u a number up to RAFT_NUMBER_MAX, U any whole
 * one, n a number, b a boolean, t a text, v any value, e an error map, c changes of members, l one of Lua's, r roles, a an
 * address, i an issuer, w a reason, m a mount's name, p a policy's, s a secret, 1 to 9 a list of so many, which follow;
 * * whatever follows. */
struct form {
    enum host_kind kind;
    const char *first; /* text of the key; NULL: any */
    const char *key;
    const char *value;
};

static const struct form forms[] = {
    {HOST_IDS, NULL, "t", "u"},
    {HOST_BUNDLES, NULL, "t", "*"}, /* looked at when they are mounted */
    {HOST_REFUSED, NULL, "t", "t"},
    {HOST_FORMAT, "format", "t", "*"},
    {HOST_SESSIONS, NULL, "t", "7uuuuuUu"},
    {HOST_ANSWERS, NULL, "tn", "bv"},
    {HOST_DUE, NULL, "nnn", "*"}, /* by its kind: is_due */
    {HOST_DUE_OF, NULL, "n", "u"},
    {HOST_DUE_OF, NULL, "t", "u"},
    {HOST_COUNTERS, "skipped", "tn", "b"},
    {HOST_COUNTERS, "skipped", "tnn", "b"},
    {HOST_COUNTERS, "due", "t", "u"},
    {HOST_COUNTERS, "failed", "t", "u"},
    {HOST_COUNTERS, "failed_timer", "ttn", "uUUuet*"}, /* is_failed_timer */
    {HOST_COUNTERS, "failure", "tt", "3UUe"},
    {HOST_COUNTERS, "grant", "t", "u"},
    {HOST_COUNTERS, "history", "tntn*", "l"},
    {HOST_COUNTERS, "history_order", "tn", "ut"},
    {HOST_COUNTERS, "ids_since", "t", "u"},
    {HOST_COUNTERS, "ids_skipped", "t", "u"},
    {HOST_COUNTERS, "maps", "t", "u"},
    {HOST_COUNTERS, "old_task_ids", "t", "u"},
    {HOST_COUNTERS, "bundles", "t", "u"},
    {HOST_COUNTERS, "restored", "t", "u"},
    {HOST_MIGRATION, "facts", "t", "5mUUUU"},
    {HOST_MIGRATION, "failed", "t", "v"},
    {HOST_MIGRATION, "back", "t", "be"},
    {HOST_MIGRATION, "begun", "t", "u"},
    {HOST_MIGRATION, "check", "t", "t"},
    {HOST_MIGRATION, "defaults", "t", "mt*"},
    {HOST_MIGRATION, "deploy", "t", "*"}, /* waiting_is_sound */
    {HOST_MIGRATION, "drop", "t", "t"},
    {HOST_MIGRATION, "ended", "tn", "tv"},
    {HOST_MIGRATION, "fitting", "t", "bbbuut"},
    {HOST_MIGRATION, "indexed", "t", "t"},
    {HOST_MIGRATION, "reached", "t", "u"},
    {HOST_MIGRATION, "runtime", "t", "u"},
    {HOST_MIGRATION, "swept", "t", "u"},
    {HOST_MIGRATION, "waits", "t", "3UUU"},
    {HOST_JOURNAL, "row", "tn", "*"}, /* is_journal */
    {HOST_UPGRADES, NULL, "t", "u"},
    {HOST_MEMBERSHIP, "adopted", "tt", "t"},
    {HOST_MEMBERSHIP, "alarm", "t", "v"},
    {HOST_MEMBERSHIP, "aside", "tn", "*"},
    {HOST_MEMBERSHIP, "audit", "tn", "v"},
    {HOST_MEMBERSHIP, "audit_code", "tn", "v"},
    {HOST_MEMBERSHIP, "audit_work", "tn", "v"},
    {HOST_MEMBERSHIP, "decision", "t", "7UUbttct"},
    {HOST_MEMBERSHIP, "doing", "t", "U"},
    {HOST_MEMBERSHIP, "due", "t", "U"},
    {HOST_MEMBERSHIP, "facts", "tn", "5UUbbU"},
    {HOST_MEMBERSHIP, "facts", "tn", "7UUbbUbb"},
    {HOST_MEMBERSHIP, "facts", "tn", "8UUbbUbbU"},
    {HOST_MEMBERSHIP, "failed_bytes", "tt", "u"},
    {HOST_MEMBERSHIP, "handing", "t", "2UU"},
    {HOST_MEMBERSHIP, "history", "tn", "7vvvvvvv"},
    {HOST_MEMBERSHIP, "import", "tttn", "ut"},
    {HOST_MEMBERSHIP, "input", "t", "t"},
    {HOST_MEMBERSHIP, "input_answer", "t", "l"},
    {HOST_MEMBERSHIP, "input_error", "t", "t"},
    {HOST_MEMBERSHIP, "invited", "tn", "3aUw"},
    {HOST_MEMBERSHIP, "issuer", "tt", "i"},
    {HOST_MEMBERSHIP, "keyed", "t", "b"},
    {HOST_MEMBERSHIP, "leader", "t", "U"},
    {HOST_MEMBERSHIP, "memory", "tt*", "l"},
    {HOST_MEMBERSHIP, "misfits", "tt", "v"},
    {HOST_MEMBERSHIP, "policy", "t", "*"},
    {HOST_MEMBERSHIP, "policy_facts", "t", "3pnU"},
    {HOST_MEMBERSHIP, "policy_runtime", "t", "u"},
    {HOST_MEMBERSHIP, "reach", "tt", "r"},
    {HOST_MEMBERSHIP, "removed", "tt", "v"},
    {HOST_MEMBERSHIP, "runtime", "tt", "u"},
    {HOST_MEMBERSHIP, "secret", "t", "Us"},
    {HOST_MEMBERSHIP, "steady", "t", "U"},
    {HOST_MEMBERSHIP, "token", "tt", "3trU"},
    {HOST_MEMBERSHIP, "transferred", "t", "U"},
    {HOST_MEMBERSHIP, "unreported", "t", "U"},
    {HOST_MEMBERSHIP, "waiting", "t", "v"},
};

enum { FORMS = sizeof forms / sizeof forms[0] };

/* Kinds of which a newer version may have rows with other first texts. */
static bool may_grow(uint32_t kind)
{
    return kind == HOST_COUNTERS || kind == HOST_MIGRATION || kind == HOST_MEMBERSHIP;
}

static bool is_whole(double number)
{
    return number >= 0 && number <= (double)RAFT_NUMBER_MAX && number == floor(number);
}

/* Whether a key is of this form. *known: its first text is the form's. */
static bool key_fits(struct slice key, const struct form *form, bool *known)
{
    struct key_reader reader = {.rest = row_key(key)};
    struct key_element element;
    enum status status = key_read(&reader, &element);
    *known = form->first == NULL || (status == STATUS_OK && element.type == KEY_TEXT &&
                                     slice_equal(element.text, slice_text(form->first)));
    const char *at = form->key;
    bool good = true;
    for (; status == STATUS_OK && good && *at != 0; status = key_read(&reader, &element)) {
        good = *at == '*' || (*at == 't' && element.type == KEY_TEXT) ||
               (*at == 'n' && element.type == KEY_NUMBER && is_whole(element.number));
        at += *at != '*';
    }
    buffer_close(&reader.scratch);
    return good && status == STATUS_INCOMPLETE && (*at == 0 || *at == '*') && key_is_whole(row_key(key));
}

static bool is_value(struct pack_reader *reader, uint32_t depth);

static bool are_changes(struct pack_reader *reader)
{
    struct changes *changes = mem_alloc(sizeof *changes);
    struct refusal unsaid;
    bool good = changes_read(reader, changes, &unsaid) && changes->count > 0;
    mem_free(changes);
    return good;
}

static bool is_number(struct pack_reader *reader)
{
    struct pack_item item;
    return pack_read(reader, &item) == STATUS_OK &&
           (item.type == PACK_INT || (item.type == PACK_FLOAT && isfinite(item.number)));
}

static bool part_fits(struct pack_reader *reader, char form)
{
    struct slice text;
    struct slice parts[3];
    uint64_t number = 0;
    uint32_t count = 0;
    bool boolean = false;
    switch (form) {
    case 'u':
        return pack_read_u64(reader, &number) == STATUS_OK && number <= RAFT_NUMBER_MAX;
    case 'U':
        return pack_read_u64(reader, &number) == STATUS_OK;
    case 'n':
        return is_number(reader);
    case 'b':
        return pack_read_boolean(reader, &boolean) == STATUS_OK;
    case 't':
        return pack_read_text(reader, &text) == STATUS_OK;
    case 'a':
        return pack_read_text(reader, &text) == STATUS_OK && text.size < MEMBER_ADDRESS_BYTES;
    case 'w':
        return pack_read_text(reader, &text) == STATUS_OK && text.size <= MEMBERSHIP_WHY_BYTES;
    case 'm':
        return pack_read_text(reader, &text) == STATUS_OK && text.size > 0 &&
               text.size < sizeof((struct machine_migration *)0)->mount;
    case 'p':
        return pack_read_text(reader, &text) == STATUS_OK && text.size < POLICY_NAME_BYTES;
    case 's':
        return pack_read_text(reader, &text) == STATUS_OK && text.size == SHA256_BYTES;
    case 'c':
        return are_changes(reader);
    case 'l':
        return is_value(reader, 0);
    case 'r':
        return pack_skip(reader, PACK_DEPTH_MAX, &text) == STATUS_OK && token_roles_are_sound(text);
    case 'i':
        return pack_skip(reader, PACK_DEPTH_MAX, &text) == STATUS_OK && issuer_check(text, RUNTIME_NEWEST) == NULL;
    case 'e':
        return pack_skip(reader, PACK_DEPTH_MAX, &text) == STATUS_OK &&
               error_unpack(text, &parts[0], &parts[1], &parts[2]) == STATUS_OK;
    case 'v':
        return pack_skip(reader, PACK_DEPTH_MAX, &text) == STATUS_OK;
    default:
        return pack_read_array(reader, &count) == STATUS_OK && count == (uint32_t)(form - '0');
    }
}

static bool value_fits(struct slice value, const char *form)
{
    struct pack_reader reader = pack_reader_make(value);
    for (; *form != 0 && *form != '*'; form++)
        if (!part_fits(&reader, *form))
            return false;
    return *form == '*' || pack_rest(&reader).size == 0;
}

/* The three numbers of what waits. */
static bool read_due(struct slice key, struct deadline *due)
{
    struct key_reader reader = {.rest = row_key(key)};
    struct key_element elements[3];
    for (size_t i = 0; i < 3; i++)
        if (key_read(&reader, &elements[i]) != STATUS_OK || elements[i].type != KEY_NUMBER)
            return false;
    *due = (struct deadline){.kind = (enum deadline_kind)elements[0].number,
                             .deadline_ms = (uint64_t)elements[1].number,
                             .id = (uint64_t)elements[2].number};
    return due->kind >= DEADLINE_TIMER && due->kind <= DEADLINE_KINDS;
}

/* Takes a row's key, and its value if there is one. */
static bool take_row(struct slice bytes, struct slice *key, struct slice *value)
{
    struct pack_reader reader = pack_reader_make(bytes);
    *value = slice_make(NULL, 0);
    return pack_read_text(&reader, key) == STATUS_OK && key->size > ROW_NUMBER_BYTES &&
           (pack_rest(&reader).size == 0 || pack_read_text(&reader, value) == STATUS_OK) &&
           pack_rest(&reader).size == 0;
}

static bool is_due(struct slice key, struct slice what)
{
    struct deadline due;
    struct slice row;
    struct slice value;
    if (!read_due(key, &due))
        return false;
    if (due.kind == DEADLINE_TIMER)
        return value_fits(what, "ttv");
    if (due.kind == DEADLINE_SCHEDULE)
        return schedule_row_is_sound(what);
    if (due.kind == DEADLINE_SESSION)
        return what.size > 0 && what.size <= SESSION_TEXT_MAX;
    return take_row(what, &row, &value) && row_number(row) >= USER_MAPS_FIRST &&
           (value.data == NULL || service_row_is_sound(row, value));
}

/* Checks the arguments by their kind (machine/apply/failed_timers.h). */
static bool is_failed_timer(struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    struct slice key;
    struct slice row;
    for (const char *form = "uUUuet"; *form != 0; form++)
        if (!part_fits(&reader, *form))
            return false;
    const struct slice args = pack_rest(&reader);
    if (value.data[0] == DEADLINE_ROW)
        return take_row(args, &key, &row) && row_number(key) >= USER_MAPS_FIRST && row.data != NULL &&
               service_row_is_sound(key, row);
    if (value.data[0] == DEADLINE_SCHEDULE)
        return value_fits(args, "1u");
    return (value.data[0] == DEADLINE_TIMER || value.data[0] == DEADLINE_SESSION) && value_fits(args, "v");
}

/* Checks a line of the journal: it holds a row from before a migration, or says that there was none. A bundle that was
 * in force is put back, so its line has a value. */
static bool is_journal(struct slice line)
{
    struct slice key;
    struct slice value;
    if (!take_row(line, &key, &value))
        return false;
    if (value.data == NULL)
        return row_number(key) != HOST_BUNDLES;
    if (row_number(key) < USER_MAPS_FIRST)
        return row_number(key) != HOST_JOURNAL && host_row_is_sound(key, value);
    (void)deadline_split(&value);
    return service_row_is_sound(key, value);
}

bool host_row_is_sound(struct slice key, struct slice value)
{
    const uint32_t kind = row_number(key);
    if (key.size > ROW_KEY_MAX)
        return false;
    bool known = kind == HOST_EXPORT || kind == HOST_LIMITS || kind == HOST_MAPS; /* read with doubt anyway */
    bool good = known;
    for (size_t i = 0; i < FORMS && !good; i++) {
        bool same = false;
        if ((uint32_t)forms[i].kind != kind)
            continue;
        good = key_fits(key, &forms[i], &same) && same && value_fits(value, forms[i].value);
        known = known || same;
    }
    if (host_key_is_failed_timer(key))
        return good && is_failed_timer(value);
    if (kind == HOST_DUE)
        return good && is_due(key, value);
    if (kind == HOST_JOURNAL)
        return good && is_journal(value);
    return good || (!known && may_grow(kind));
}

/* --- rows of services ------------------------------------------------------------------------------------------------- */

/* Whether a value that begins with the host's mark has a version after it (script/host/row_upgrade.h), or a list (script/host/graph.h). */
static bool is_marked_well(struct slice value)
{
    static const uint8_t mark[] = {0x93, 0xA2, 0x01, 'v'};
    struct pack_item item;
    if (value.size <= sizeof mark || memcmp(value.data, mark, sizeof mark) != 0)
        return true;
    struct pack_reader reader = pack_reader_make(slice_make(value.data + sizeof mark, value.size - sizeof mark));
    return pack_read(&reader, &item) == STATUS_OK &&
           (item.type == PACK_ARRAY || (item.type == PACK_INT && item.integer >= 0));
}

/* Whether the next value is one that value_push accepts. */
static bool is_value(struct pack_reader *reader, uint32_t depth)
{
    struct pack_item item;
    struct slice name;
    if (depth > VALUE_DEPTH_MAX + 1 || pack_read(reader, &item) != STATUS_OK || item.type == PACK_UINT ||
        (item.type == PACK_FLOAT && !isfinite(item.number)) ||
        (item.type == PACK_INT && fabs((double)item.integer) > (double)RAFT_NUMBER_MAX))
        return false;
    if (item.type != PACK_ARRAY && item.type != PACK_MAP)
        return true;
    for (uint32_t i = 0; i < item.count; i++) {
        if (item.type == PACK_MAP && pack_read_text(reader, &name) != STATUS_OK)
            return false;
        if (item.type == PACK_ARRAY && pack_rest(reader).size > 0 && *reader->at == 0xC0)
            return false; /* null has no place in a list */
        if (!is_value(reader, depth + 1))
            return false;
    }
    return true;
}

bool service_row_is_sound(struct slice key, struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    return key.size <= ROW_KEY_MAX && key_is_whole(row_key(key)) && is_value(&reader, 0) &&
           pack_rest(&reader).size == 0 && is_marked_well(value);
}

/* --- rows that speak of one another ----------------------------------------------------------------------------------- */

/* A row with a deadline: it stands there, with that deadline, and knows what waits for it. */
static bool is_awaited(const struct tree *tree, const struct deadline *due, struct slice row)
{
    struct slice value;
    struct slice of;
    uint64_t id = 0;
    bool good = tree_get(tree, row, &value) && deadline_split(&value) == due->deadline_ms &&
                host_get(tree, HOST_DUE_OF, row, slice_make(NULL, 0), &of);
    struct pack_reader reader = pack_reader_make(good ? of : slice_make(NULL, 0));
    return good && pack_read_u64(&reader, &id) == STATUS_OK && id == due->id;
}

/* Whether timers and rows with a ttl match their deadlines, one for one. Sessions: session_rows_agree. */
static bool waits_agree(struct tree *tree, uint64_t expiring)
{
    struct slice key;
    struct slice what;
    const uint64_t last_id = deadline_last_id(tree);
    uint64_t timers = 0;
    uint64_t rows = 0;
    bool good = true;
    struct tree_cursor *cursor = row_cursor(tree, HOST_DUE, (struct slice){0});
    while (good && tree_cursor_next(cursor, &key, &what)) {
        struct deadline due;
        struct deadline timer;
        struct slice row;
        struct slice value;
        good = read_due(key, &due) && due.id <= last_id;
        if (good && due.kind == DEADLINE_TIMER && !deadline_is_internal(what)) {
            timers++;
            good = deadline_find_timer(tree, due.id, &timer) && timer.deadline_ms == due.deadline_ms;
        } else if (good && due.kind == DEADLINE_ROW && take_row(what, &row, &value) && value.data == NULL) {
            rows++;
            good = is_awaited(tree, &due, row);
        }
    }
    tree_cursor_close(cursor);
    return good && rows == expiring && row_count(tree, HOST_DUE_OF, (struct slice){0}) == timers + rows;
}

const char *host_rows_wrong(const struct machine *machine, uint64_t expiring)
{
    struct slice value;
    if (!waits_agree(machine->tree, expiring))
        return "its timers, or its rows with a ttl, are not those that it waits for";
    if (!session_rows_agree(machine->tree))
        return "its sessions are not those that it waits for";
    if (membership_get(machine, "policy_facts", &value) && !membership_get(machine, "policy", &value))
        return "its membership policy is missing";
    if (machine->sweep.lines > row_count(machine->tree, HOST_JOURNAL, (struct slice){0}))
        return "a migration has left fewer lines of its journal than it says";
    return NULL;
}

/* --- code ------------------------------------------------------------------------------------------------------------- */

static int by_number(const void *left, const void *right)
{
    const uint32_t a = *(const uint32_t *)left;
    const uint32_t b = *(const uint32_t *)right;
    return (a > b) - (a < b);
}

/* Each map has a number of its own, and the next one will, too. */
static bool are_numbered(const struct machine *machine, const struct format_maps *maps)
{
    const uint64_t next = host_counter(machine->tree, "maps");
    uint32_t *numbers = mem_alloc((maps->count + 1) * sizeof *numbers);
    for (size_t i = 0; i < maps->count; i++)
        numbers[i] = maps->list[i].number;
    qsort(numbers, maps->count, sizeof *numbers, by_number);
    bool good = maps->count == 0 || numbers[maps->count - 1] < next;
    for (size_t i = 1; i < maps->count; i++)
        good = good && numbers[i - 1] != numbers[i];
    mem_free(numbers);
    return good;
}

/* A migration in progress needs a module that can continue it, and all lines of its journal. */
static bool may_migrate(const struct machine *machine)
{
    struct buffer key = {0};
    struct slice value;
    struct slice mount;
    uint64_t facts[4] = {0}; /* the last: lines */
    uint32_t count = 0;
    host_key(&key, HOST_MIGRATION, slice_text("facts"), slice_make(NULL, 0));
    bool good = true;
    if (tree_get(machine->tree, buffer_slice(&key), &value)) {
        struct pack_reader reader = pack_reader_make(value);
        good = pack_read_array(&reader, &count) == STATUS_OK && pack_read_text(&reader, &mount) == STATUS_OK &&
               (vm_migrates(machine->vm, mount, 0) || open_work_is_checking(machine) ||
                migration_get(machine, "indexed", &value));
        for (size_t i = 0; i < 4; i++)
            good = good && pack_read_u64(&reader, &facts[i]) == STATUS_OK;
    }
    for (uint64_t n = 0; good && n < facts[3]; n++) {
        host_key_numbered(&key, HOST_JOURNAL, slice_text("row"), n);
        good = tree_get(machine->tree, buffer_slice(&key), &value);
    }
    buffer_close(&key);
    return good;
}

const char *host_code_wrong(const struct machine *machine, const struct format_maps *maps)
{
    if (!are_numbered(machine, maps))
        return "two of its maps have one number";
    return may_migrate(machine) && waiting_is_sound(machine) ? NULL : "a migration goes on that nobody can end";
}
