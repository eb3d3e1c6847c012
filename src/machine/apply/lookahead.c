/* machine/apply/lookahead.c - see machine/apply/lookahead.h. */
#include "machine/apply/lookahead.h"

#include "base/check.h"
#include "rows/host_rows.h"
#include "state/key.h"
#include "wire/pack.h"

enum { CHANGES_EXAMINED = 16 }; /* the first ones of a command */

/* Finds the name of a command, and where its list of arguments begins. */
static bool read_command(const struct entry *entry, struct slice *name, struct slice *args)
{
    struct pack_reader reader = pack_reader_make(entry->payload);
    if (entry->kind != ENTRY_COMMAND || pack_read_text(&reader, name) != STATUS_OK)
        return false;
    *args = pack_rest(&reader);
    return true;
}

/* Reads a list up to its first argument. Returns how many of them may be followed. */
static uint32_t open_arguments(struct pack_reader *reader)
{
    uint32_t count = 0;
    if (pack_read_array(reader, &count) != STATUS_OK)
        return 0;
    return count < LOOKAHEAD_ARGUMENTS ? count : LOOKAHEAD_ARGUMENTS;
}

/* Reads an argument. False: it is no short text, and no whole number. */
static bool read_argument(struct pack_reader *reader, struct pack_item *item)
{
    return pack_read(reader, item) == STATUS_OK &&
           (item->type == PACK_INT ||
            ((item->type == PACK_STR || item->type == PACK_BIN) && item->bytes.size <= LOOKAHEAD_TEXT_BYTES));
}

static struct slice make_key(struct buffer *key, uint32_t map, const struct pack_item *argument)
{
    buffer_clear(key);
    row_number_write(buffer_reserve(key, ROW_NUMBER_BYTES), map);
    key->size = ROW_NUMBER_BYTES;
    if (argument->type == PACK_INT)
        key_append_number(key, (double)argument->integer);
    else
        key_append_text(key, argument->bytes);
    return buffer_slice(key);
}

static struct lookahead_command *find_command(struct lookahead *ahead, struct slice name)
{
    for (size_t i = 0; i < LOOKAHEAD_COMMANDS && i < ahead->noted; i++)
        if (slice_equal(buffer_slice(&ahead->commands[i].name), name))
            return &ahead->commands[i];
    return NULL;
}

void lookahead_add(struct lookahead *ahead, struct slice name, struct slice args)
{
    struct pack_reader reader = pack_reader_make(args);
    struct pack_item argument;
    CHECK(lookahead_has_room(ahead));
    size_t key = ahead->firsts[ahead->calls];
    const struct lookahead_command *command = find_command(ahead, name);
    uint32_t count = command != NULL ? open_arguments(&reader) : 0;
    while (count > 0 && command->maps[count - 1] == 0)
        count--;
    for (uint32_t i = 0; i < count && read_argument(&reader, &argument); i++) {
        if (command->maps[i] == 0)
            continue;
        ahead->hints[key].key = make_key(&ahead->keys[key], command->maps[i], &argument);
        key++;
    }
    ahead->firsts[++ahead->calls] = key;
}

void lookahead_begin_call(struct lookahead *ahead, const struct tree *tree)
{
    if (ahead->calls == 0)
        return;
    const size_t count = ahead->firsts[ahead->calls];
    if (ahead->begun == 0)
        tree_prefetch(tree, ahead->hints, count);
    for (size_t i = ahead->firsts[ahead->begun]; i < ahead->firsts[ahead->begun + 1]; i++)
        tree_expect(tree, &ahead->hints[i], count - i);
    if (++ahead->begun == ahead->calls)
        ahead->begun = ahead->calls = 0;
}

/* Adds the calls of the first records, as many as there is room for. */
static __attribute__((noinline, flatten)) void add_records(struct lookahead *ahead, struct slice records)
{
    struct entry entry;
    while (lookahead_has_room(ahead) && entry_peek(records, &entry) == STATUS_OK) {
        struct slice name = {0};
        struct slice args = {0};
        (void)read_command(&entry, &name, &args);
        lookahead_add(ahead, name, args);
        records = slice_make(records.data + entry.size, records.size - entry.size);
    }
}

void lookahead_step(struct lookahead *ahead, const struct tree *tree, struct slice records)
{
    if (lookahead_has_room(ahead))
        add_records(ahead, records);
    lookahead_begin_call(ahead, tree);
}

/* Returns the number of a service's map in which one of the rows has the argument as its key; 0: none. */
static uint32_t find_map(struct lookahead *ahead, const struct slice *keys, size_t count,
                         const struct pack_item *argument)
{
    const struct slice wanted = row_key(make_key(&ahead->scratch, 0, argument));
    for (size_t i = 0; i < count; i++)
        if (row_number(keys[i]) >= USER_MAPS_FIRST && slice_equal(row_key(keys[i]), wanted))
            return row_number(keys[i]);
    return 0;
}

/* A call has used the rows with these keys. */
static void learn(struct lookahead *ahead, struct slice name, struct slice args, const struct slice *keys,
                  size_t keys_count)
{
    struct pack_reader reader = pack_reader_make(args);
    struct pack_item argument;
    const uint32_t count = open_arguments(&reader);
    uint32_t maps[LOOKAHEAD_ARGUMENTS] = {0};
    bool some = false;
    for (uint32_t i = 0; i < count && read_argument(&reader, &argument); i++) {
        maps[i] = find_map(ahead, keys, keys_count, &argument);
        some = some || maps[i] != 0;
    }
    if (!some) /* it may have been refused: what was noted stays */
        return;
    struct lookahead_command *command = find_command(ahead, name);
    if (command == NULL) {
        command = &ahead->commands[ahead->noted++ % LOOKAHEAD_COMMANDS];
        buffer_clear(&command->name);
        buffer_append(&command->name, name.data, name.size);
    }
    memcpy(command->maps, maps, sizeof maps);
}

void lookahead_learn(struct lookahead *ahead, const struct tree *tree, const struct entry *entry)
{
    struct slice name;
    struct slice args;
    struct slice keys[CHANGES_EXAMINED];
    struct slice before;
    size_t count = 0;
    if (tree_rows(tree) < LOOKAHEAD_ROWS || !read_command(entry, &name, &args))
        return;
    for (; count < tree_savepoint(tree) && count < CHANGES_EXAMINED; count++)
        (void)tree_change(tree, count, &keys[count], &before);
    learn(ahead, name, args, keys, count);
}

void lookahead_learn_query(struct lookahead *ahead, const struct tree *tree, struct slice name, struct slice args,
                           struct slice key)
{
    if (ahead->queries++ % LOOKAHEAD_EVERY == 0 && tree_rows(tree) >= LOOKAHEAD_ROWS && key.size > ROW_NUMBER_BYTES)
        learn(ahead, name, args, &key, 1);
}

void lookahead_close(struct lookahead *ahead)
{
    for (size_t i = 0; i < LOOKAHEAD_COMMANDS; i++)
        buffer_close(&ahead->commands[i].name);
    for (size_t i = 0; i < LOOKAHEAD_CALLS * LOOKAHEAD_ARGUMENTS; i++)
        buffer_close(&ahead->keys[i]);
    buffer_close(&ahead->scratch);
    *ahead = (struct lookahead){0};
}
