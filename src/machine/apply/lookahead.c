/* machine/apply/lookahead.c - see machine/apply/lookahead.h. */
#include "machine/apply/lookahead.h"

#include "rows/host_rows.h"
#include "state/key.h"
#include "wire/pack.h"

enum { CHANGES_EXAMINED = 16 }; /* the first ones of a command */

/* Reads a command up to its first argument. `count` gets how many of its arguments may be followed. */
static bool read_command(const struct entry *entry, struct pack_reader *reader, struct slice *name, uint32_t *count)
{
    *reader = pack_reader_make(entry->payload);
    if (entry->kind != ENTRY_COMMAND || pack_read_text(reader, name) != STATUS_OK ||
        pack_read_array(reader, count) != STATUS_OK)
        return false;
    *count = *count < LOOKAHEAD_ARGUMENTS ? *count : LOOKAHEAD_ARGUMENTS;
    return true;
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

void lookahead_step(struct lookahead *ahead, const struct tree *tree, struct slice behind)
{
    struct entry entry;
    struct pack_reader reader;
    struct pack_item argument;
    struct slice name;
    uint32_t count = 0;
    for (size_t i = 0; i < ahead->count; i++)
        tree_prefetch_row(tree, ahead->hints[i], buffer_slice(&ahead->keys[i]));
    ahead->count = 0;
    if (ahead->noted == 0 || entry_peek(behind, &entry) != STATUS_OK ||
        !read_command(&entry, &reader, &name, &count))
        return;
    const struct lookahead_command *command = find_command(ahead, name);
    if (command == NULL)
        return;
    while (count > 0 && command->maps[count - 1] == 0)
        count--;
    for (uint32_t i = 0; i < count && read_argument(&reader, &argument); i++) {
        if (command->maps[i] == 0)
            continue;
        ahead->hints[ahead->count] =
            tree_prefetch_leaf(tree, make_key(&ahead->keys[ahead->count], command->maps[i], &argument));
        ahead->count++;
    }
}

/* Returns the number of a service's map in which the entry changed a row with the argument as its key; 0: none. */
static uint32_t find_map(struct lookahead *ahead, const struct tree *tree, const struct pack_item *argument)
{
    const struct slice wanted = row_key(make_key(&ahead->scratch, 0, argument));
    for (tree_mark at = 0; at < tree_savepoint(tree) && at < CHANGES_EXAMINED; at++) {
        struct slice key;
        struct slice before;
        (void)tree_change(tree, at, &key, &before);
        if (row_number(key) >= USER_MAPS_FIRST && slice_equal(row_key(key), wanted))
            return row_number(key);
    }
    return 0;
}

void lookahead_learn(struct lookahead *ahead, const struct tree *tree, const struct entry *entry)
{
    struct pack_reader reader;
    struct pack_item argument;
    struct slice name;
    uint32_t count = 0;
    uint32_t maps[LOOKAHEAD_ARGUMENTS] = {0};
    bool some = false;
    if (entry->index % LOOKAHEAD_EVERY != 0 || tree_rows(tree) < LOOKAHEAD_ROWS ||
        !read_command(entry, &reader, &name, &count))
        return;
    for (uint32_t i = 0; i < count && read_argument(&reader, &argument); i++) {
        maps[i] = find_map(ahead, tree, &argument);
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

void lookahead_close(struct lookahead *ahead)
{
    for (size_t i = 0; i < LOOKAHEAD_COMMANDS; i++)
        buffer_close(&ahead->commands[i].name);
    for (size_t i = 0; i < LOOKAHEAD_ARGUMENTS; i++)
        buffer_close(&ahead->keys[i]);
    buffer_close(&ahead->scratch);
    *ahead = (struct lookahead){0};
}
