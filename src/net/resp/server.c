/* net/resp/server.c - what Redis clients ask about the server: CONFIG GET and INFO. See net/resp/resp_private.h. */
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "net/resp/resp_private.h"

/* --- CONFIG ------------------------------------------------------------------------------------------------------------------ */

/* The settings that clients look at, as they are true of this node. */
static const struct {
    const char *name;
    const char *value;
} settings[] = {{"appendonly", "yes"},
                {"databases", "1"},
                {"maxmemory", "0"},
                {"maxmemory-policy", "noeviction"},
                {"save", ""}};

enum { SETTINGS = sizeof settings / sizeof settings[0] };

static void config_get(struct client *client, struct slice name, struct resp_words *words)
{
    const struct resp *resp = client_state(client);
    struct slice found[SETTINGS] = {0}; /* Redis repeats a name as it was asked for */
    uint32_t count = 0;
    uint64_t place = 0;
    (void)name;
    while (words->left > 0) {
        const struct slice word = resp_next(words);
        char pattern[64] = "";
        if (word.size < sizeof pattern)
            memcpy(pattern, word.data, word.size);
        for (size_t i = 0; i < SETTINGS; i++)
            if (found[i].size == 0 && fnmatch(pattern, settings[i].name, FNM_CASEFOLD) == 0) {
                found[i] = resp_is(word, settings[i].name) ? word : slice_text(settings[i].name);
                count++;
            }
    }
    struct buffer *out = resp_begin(client, &place);
    resp_map(out, count, resp->version);
    for (size_t i = 0; i < SETTINGS; i++)
        if (found[i].size > 0) {
            resp_text(out, found[i]);
            resp_text(out, slice_text(settings[i].value));
        }
    resp_end(client, place);
}

/* --- INFO -------------------------------------------------------------------------------------------------------------------- */

enum { SERVER = 1, PERSISTENCE = 2, REPLICATION = 4, ALL_SECTIONS = 7 };

static void info(struct client *client, struct slice name, struct resp_words *words)
{
    static const uint8_t no_args[1] = {0x90};
    static const struct {
        const char *name;
        uint32_t sections;
    } names[] = {{"server", SERVER},    {"persistence", PERSISTENCE}, {"replication", REPLICATION},
                 {"all", ALL_SECTIONS}, {"default", ALL_SECTIONS},    {"everything", ALL_SECTIONS}};
    struct resp *resp = client_state(client);
    uint32_t sections = words->left == 0 ? ALL_SECTIONS : 0;
    (void)name;
    while (words->left > 0) {
        const struct slice word = resp_next(words);
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
            sections |= resp_is(word, names[i].name) ? names[i].sections : 0;
    }
    resp_request(client, ordered_begin(&resp->ordered), slice_text("tidelock.status"), slice_make(no_args, 1), 0,
                 RESP_FORM_INFO, sections);
}

/* Appends each field of the status that is one word: tidelock_term:3 */
static void append_status(struct buffer *out, struct slice status)
{
    struct pack_reader reader = pack_reader_make(status);
    uint32_t pairs = 0;
    if (pack_read_map(&reader, &pairs) != STATUS_OK)
        return;
    for (uint32_t i = 0; i < pairs; i++) {
        struct slice key;
        struct slice value;
        struct pack_item item;
        char number[32];
        if (pack_read_text(&reader, &key) != STATUS_OK || pack_skip(&reader, PACK_DEPTH_MAX, &value) != STATUS_OK)
            return;
        struct pack_reader inside = pack_reader_make(value);
        if (pack_read(&inside, &item) != STATUS_OK ||
            (item.type != PACK_INT && item.type != PACK_STR && item.type != PACK_BOOLEAN))
            continue;
        snprintf(number, sizeof number, "%lld",
                 item.type == PACK_BOOLEAN ? (long long)item.boolean : (long long)item.integer);
        buffer_append_text(out, "tidelock_");
        buffer_append(out, key.data, key.size);
        buffer_append_byte(out, ':');
        if (item.type == PACK_STR)
            buffer_append(out, item.bytes.data, item.bytes.size);
        else
            buffer_append_text(out, number);
        buffer_append_text(out, "\r\n");
    }
}

static void begin_section(struct buffer *text, const char *lines)
{
    buffer_append_text(text, text->size > 0 ? "\r\n" : "");
    buffer_append_text(text, lines);
}

/* A starting node has no status yet. It reports loading:1, and clients such as ioredis wait until that changes. */
void resp_info_answer(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    const struct resp *resp = client_state(client);
    const uint32_t sections = resp_parts_of(call);
    const bool loading = client_node_is_starting(client);
    struct buffer text = {0};
    struct buffer *out = resp_at(client, call->id);
    if (sections & SERVER) {
        begin_section(&text, "# Server\r\nredis_version:" RESP_REDIS_VERSION
                             "\r\nredis_mode:standalone\r\nserver_name:tidelock\r\n");
        if (answer->ok)
            append_status(&text, answer->value);
    }
    if (sections & PERSISTENCE)
        begin_section(&text, loading ? "# Persistence\r\nloading:1\r\n" : "# Persistence\r\nloading:0\r\n");
    if (sections & REPLICATION)
        begin_section(&text, "# Replication\r\nrole:master\r\n");
    if (answer->ok || loading)
        resp_verbatim(out, buffer_slice(&text), resp->version);
    else
        resp_refusal(out, answer->value, answer->definite);
    buffer_close(&text);
    resp_end(client, call->id);
}

const struct resp_command resp_server_commands[] = {
    {"config", "GET parameter [parameter ...]", -2, RESP_SUBCOMMANDS, RESP_NOTHING, NULL},
    {"config|get", "parameter [parameter ...]", -3, 0, RESP_NOTHING, config_get},
    {"info", "[section ...]", -1, 0, RESP_NOTHING, info},
    {0}};
