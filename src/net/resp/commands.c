/* net/resp/commands.c - COMMAND: which commands there are, those of the services included. See net/resp/resp_private.h.
 *
 * redis-cli makes its hints and its help of it.
 */
#include <stdio.h>
#include <string.h>

#include "net/resp/resp_private.h"

enum { NAMES_MAX = 100 }; /* each is compared with all commands */

enum subject { SUBJECT_COUNT, SUBJECT_INFO, SUBJECT_DOCS, SUBJECT_LIST };

/* The answer while it is made. */
struct listing {
    enum subject subject;
    enum resp_version version;
    struct slice wanted; /* the name that is being looked for; without data: all */
    struct buffer items;
    uint32_t count;
};

/* One command. */
struct entry {
    struct slice name;
    struct slice summary;
    struct slice words;
    int arity;        /* as Redis counts: with the name; negative: at least */
    const char *flag; /* NULL: none */
    int last_key;     /* 0: none; -1: all words are keys */
    int key_step;
};

static void command(struct client *client, struct slice name, struct resp_words *words);

static const struct resp_command own[] = {
    {"command", "[COUNT|LIST|DOCS [name ...]|INFO [name ...]]", -1, RESP_SUBCOMMANDS, RESP_NOTHING, command},
    {"command|count", "", 2, 0, RESP_NOTHING, command},
    {"command|list", "", -2, 0, RESP_NOTHING, command},
    {"command|docs", "[name ...]", -2, 0, RESP_NOTHING, command},
    {"command|info", "[name ...]", -2, 0, RESP_NOTHING, command},
    {0}};

static const struct resp_command *const tables[] = {resp_aliases,
                                                    resp_multi_commands,
                                                    resp_channel_commands,
                                                    resp_courtesies,
                                                    resp_server_commands,
                                                    resp_sentinel_commands,
                                                    own};

enum { TABLES = sizeof tables / sizeof tables[0] };

static bool is_subcommand(const struct resp_command *row)
{
    return row->name != NULL && strchr(row->name, '|') != NULL;
}

const struct resp_command *resp_find_command(struct slice name)
{
    for (size_t i = 0; i < TABLES; i++)
        for (const struct resp_command *row = tables[i]; row->name != NULL; row++)
            if (resp_is(name, row->name) && !is_subcommand(row))
                return row;
    return NULL;
}

/* The rows of subcommands follow that of their command. */
const struct resp_command *resp_find_subcommand(const struct resp_command *command, struct slice word)
{
    for (const struct resp_command *row = command + 1; is_subcommand(row); row++)
        if (resp_is(word, row->name + strlen(command->name) + 1))
            return row;
    return NULL;
}

/* --- the request ------------------------------------------------------------------------------------------------------------- */

static void command(struct client *client, struct slice name, struct resp_words *words)
{
    static const uint8_t no_args[1] = {0x90};
    struct resp *resp = client_state(client);
    struct buffer wanted = {0}; /* the names, each behind a byte with its size */
    const enum subject subject = resp_is(name, "command|count")  ? SUBJECT_COUNT
                                 : resp_is(name, "command|list") ? SUBJECT_LIST
                                 : resp_is(name, "command|docs") ? SUBJECT_DOCS
                                                                 : SUBJECT_INFO;
    if (subject == SUBJECT_LIST && words->left > 0) {
        resp_wrong(client, "syntax error: COMMAND LIST takes no filter");
        return;
    }
    if (words->left > NAMES_MAX) {
        resp_wrong(client, "COMMAND takes at most %d names; without names it lists all commands", NAMES_MAX);
        return;
    }
    while (words->left > 0) {
        const struct slice word = resp_next(words);
        const uint8_t size = word.size > UINT8_MAX ? 0 : (uint8_t)word.size; /* no command has such a name */
        buffer_append_byte(&wanted, size);
        buffer_append(&wanted, word.data, size);
    }
    const uint64_t place = ordered_begin(&resp->ordered);
    resp_keep(client, place, &wanted);
    resp_request(client, place, slice_text("tidelock.commands"), slice_make(no_args, 1), 0, RESP_FORM_COMMANDS,
                 (uint32_t)subject);
}

/* --- the answer -------------------------------------------------------------------------------------------------------------- */

static bool is_wanted(const struct listing *listing, const char *name)
{
    return listing->wanted.data == NULL || resp_is(listing->wanted, name);
}

static void write_docs(struct listing *listing, const struct entry *entry)
{
    struct buffer *out = &listing->items;
    resp_text(out, entry->name);
    resp_map(out, entry->words.size > 0 ? 4 : 3, listing->version);
    resp_text(out, slice_text("summary"));
    resp_text(out, entry->summary);
    resp_text(out, slice_text("since"));
    resp_text(out, slice_text("0.2.0"));
    resp_text(out, slice_text("group"));
    resp_text(out, slice_text("generic"));
    if (entry->words.size == 0)
        return;
    resp_text(out, slice_text("arguments"));
    resp_array(out, 1);
    resp_map(out, 2, listing->version);
    resp_text(out, slice_text("name"));
    resp_text(out, entry->words);
    resp_text(out, slice_text("type"));
    resp_text(out, slice_text("string"));
}

static void write_info(struct listing *listing, const struct entry *entry)
{
    struct buffer *out = &listing->items;
    resp_array(out, 10);
    resp_text(out, entry->name);
    resp_integer(out, entry->arity);
    resp_set(out, entry->flag != NULL, listing->version);
    if (entry->flag != NULL)
        resp_simple(out, entry->flag);
    resp_integer(out, entry->last_key != 0);
    resp_integer(out, entry->last_key);
    resp_integer(out, entry->key_step);
    for (int i = 0; i < 4; i++) /* ACL categories, tips, key specifications and subcommands */
        resp_set(out, 0, listing->version);
}

static void add(struct listing *listing, const struct entry *entry)
{
    listing->count++;
    if (listing->subject == SUBJECT_DOCS)
        write_docs(listing, entry);
    else if (listing->subject == SUBJECT_LIST)
        resp_text(&listing->items, entry->name);
    else if (listing->subject != SUBJECT_COUNT)
        write_info(listing, entry);
}

static void add_tables(struct listing *listing)
{
    for (size_t i = 0; i < TABLES; i++)
        for (const struct resp_command *row = tables[i]; row->name != NULL; row++) {
            /* Subcommands are listed only by their names. */
            if (!is_wanted(listing, row->name) || (is_subcommand(row) && listing->wanted.data == NULL))
                continue;
            struct entry entry = {.name = slice_text(row->name),
                                  .summary = slice_text("tidelock help redis"),
                                  .words = slice_text(row->words),
                                  .arity = row->arity};
            if (strncmp(row->words, "key", 3) == 0) {
                entry.last_key = strstr(row->words, "...") != NULL ? -1 : 1;
                entry.key_step = strstr(row->words, "value ...") != NULL ? 2 : 1;
            }
            if (row->flags & RESP_BATCHED)
                entry.flag = row->effect == RESP_WRITES ? "write" : "readonly";
            add(listing, &entry);
        }
}

/* Appends an argument as people write it: key, [TTL ms], [NX] or key...; by_name: an optional one may be given so. */
static void append_argument(struct buffer *words, struct slice arg, bool by_name)
{
    const struct slice name = pack_field_text(arg, "name");
    const struct slice type = pack_field_text(arg, "type");
    if (words->size > 0)
        buffer_append_byte(words, ' ');
    if (resp_field_is_set(arg, "rest") || !resp_field_is_set(arg, "optional")) {
        buffer_append(words, name.data, name.size);
        buffer_append_text(words, resp_field_is_set(arg, "rest") ? "..." : "");
        return;
    }
    buffer_append_byte(words, '[');
    for (size_t i = 0; i < name.size; i++)
        buffer_append_byte(
            words,
            (uint8_t)(by_name && name.data[i] >= 'a' && name.data[i] <= 'z' ? name.data[i] - 32 : name.data[i]));
    if (by_name && !slice_equal(type, slice_text("flag"))) {
        buffer_append_byte(words, ' ');
        buffer_append(words, type.data, type.size);
    }
    buffer_append_byte(words, ']');
}

/* Returns the last element of a list whose head was read. */
static struct slice last_of(struct pack_reader list, uint32_t count)
{
    struct slice last = {0};
    for (uint32_t i = 0; i < count && pack_skip(&list, PACK_DEPTH_MAX, &last) == STATUS_OK; i++)
        continue;
    return last;
}

/* Adds a command or query of a service: {args, help, session}. */
static void add_function(struct listing *listing, struct slice name, struct slice about, bool reads)
{
    struct pack_reader args = pack_reader_make(pack_field_of(about, "args"));
    struct buffer words = {0};
    struct entry entry = {
        .name = name, .summary = pack_field_text(about, "help"), .arity = -1, .flag = reads ? "readonly" : "write"};
    struct slice arg;
    uint32_t count = 0;
    if (pack_read_array(&args, &count) == STATUS_OK) {
        const struct slice last = last_of(args, count);
        bool fixed = true;
        int required = 0;
        for (uint32_t i = 0; i < count && pack_skip(&args, PACK_DEPTH_MAX, &arg) == STATUS_OK; i++) {
            const bool needed = !resp_field_is_set(arg, "optional") && !resp_field_is_set(arg, "rest");
            append_argument(&words, arg, !resp_field_is_set(last, "rest"));
            required += needed;
            fixed = fixed && needed;
        }
        entry.arity = fixed ? required + 1 : -(required + 1);
    }
    entry.words = buffer_slice(&words);
    add(listing, &entry);
    buffer_close(&words);
}

/* Adds the functions of a service: {NAME = about, ...}. */
static void add_functions(struct listing *listing, struct slice mount, struct slice functions, bool reads)
{
    struct pack_reader reader = pack_reader_make(functions);
    uint32_t pairs = 0;
    char text[REQUEST_NAME_MAX];
    if (pack_read_map(&reader, &pairs) != STATUS_OK)
        return;
    for (uint32_t i = 0; i < pairs; i++) {
        struct slice key;
        struct slice about;
        if (pack_read_text(&reader, &key) != STATUS_OK || pack_skip(&reader, PACK_DEPTH_MAX, &about) != STATUS_OK)
            return;
        snprintf(text, sizeof text, "%.*s.%.*s", (int)mount.size, (const char *)mount.data, (int)key.size,
                 (const char *)key.data);
        if (is_wanted(listing, text))
            add_function(listing, slice_text(text), about, reads);
    }
}

/* Adds all services: {MOUNT = {commands, queries, ...}, ...}. */
static void add_services(struct listing *listing, struct slice services)
{
    struct pack_reader reader = pack_reader_make(services);
    uint32_t mounts = 0;
    if (pack_read_map(&reader, &mounts) != STATUS_OK)
        return;
    for (uint32_t i = 0; i < mounts; i++) {
        struct slice mount;
        struct slice service;
        if (pack_read_text(&reader, &mount) != STATUS_OK ||
            pack_skip(&reader, PACK_DEPTH_MAX, &service) != STATUS_OK)
            return;
        add_functions(listing, mount, pack_field_of(service, "commands"), false);
        add_functions(listing, mount, pack_field_of(service, "queries"), true);
    }
}

static void add_all(struct listing *listing, const struct client_answer *answer)
{
    add_tables(listing);
    if (answer->ok) /* without a leader, a client still learns the others */
        add_services(listing, answer->value);
}

void resp_commands_answer(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    const struct resp *resp = client_state(client);
    struct buffer wanted = resp_release(client, call->id);
    struct listing listing = {.subject = (enum subject)resp_parts_of(call), .version = resp->version};
    struct buffer *out = resp_at(client, call->id);
    if (wanted.size == 0)
        add_all(&listing, answer);
    for (size_t at = 0; at < wanted.size; at += 1 + listing.wanted.size) {
        const uint32_t before = listing.count;
        listing.wanted = slice_make(wanted.data + at + 1, wanted.data[at]);
        add_all(&listing, answer);
        if (listing.count == before && listing.subject == SUBJECT_INFO) {
            resp_null(&listing.items, resp->version);
            listing.count++;
        }
    }
    if (listing.subject == SUBJECT_COUNT)
        resp_integer(out, listing.count);
    else if (listing.subject == SUBJECT_DOCS)
        resp_map(out, listing.count, resp->version);
    else
        resp_array(out, listing.count);
    buffer_append(out, listing.items.data, listing.items.size);
    buffer_close(&listing.items);
    buffer_close(&wanted);
    resp_end(client, call->id);
}
