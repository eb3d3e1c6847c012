/* net/resp_courtesy.c - what Redis clients ask for when they connect. See net/resp_private.h. */
#include <stdio.h>
#include <string.h>

#include "net/resp_private.h"

/* The version of Redis whose protocol this is. Clients choose commands by it. */
static const char redis_version[] = "7.0.0";

static void ping(struct client *client, struct slice name, struct resp_words *words)
{
    const struct resp *resp = client_state(client);
    uint64_t place = 0;
    (void)name;
    if (client_node_is_starting(client)) { /* health checks rely on PING */
        resp_refuse(client);
    } else if (resp->version == RESP2 && resp->channels != NULL) { /* a subscriber expects lists alone */
        struct buffer *out = resp_begin(client, &place);
        resp_array(out, 2);
        resp_text(out, slice_text("pong"));
        resp_text(out, words->left > 0 ? resp_next(words) : slice_text(""));
        resp_end(client, place);
    } else if (words->left > 0) {
        resp_text(resp_begin(client, &place), resp_next(words));
        resp_end(client, place);
    } else {
        resp_say(client, "PONG");
    }
}

static void echo(struct client *client, struct slice name, struct resp_words *words)
{
    uint64_t place = 0;
    (void)name;
    resp_text(resp_begin(client, &place), resp_next(words));
    resp_end(client, place);
}

/* Takes [username] token: the token says who it is. */
static bool take_token(struct client *client, struct slice token)
{
    uint64_t place = 0;
    if (client_authenticate(client, token))
        return true;
    resp_error(resp_begin(client, &place), slice_text("WRONGPASS"),
               slice_text("this token is not known here: it was revoked, has ended, or is of another cluster"));
    resp_end(client, place);
    return false;
}

static void auth(struct client *client, struct slice name, struct resp_words *words)
{
    struct slice token = {0};
    (void)name;
    while (words->left > 0)
        token = resp_next(words);
    if (take_token(client, token))
        resp_say(client, "OK");
}

static void select_database(struct client *client, struct slice name, struct resp_words *words)
{
    (void)name;
    if (slice_equal(resp_next(words), slice_text("0")))
        resp_say(client, "OK");
    else
        resp_wrong(client, "DB index is out of range: there is only 0; give each purpose a service of its own");
}

/* --- HELLO ------------------------------------------------------------------------------------------------------------------- */

static bool set_name(struct client *client, struct slice name)
{
    struct resp *resp = client_state(client);
    bool good = name.size < sizeof resp->name;
    for (size_t i = 0; i < name.size; i++)
        good = good && name.data[i] > ' ' && name.data[i] < 0x7F;
    if (!good) {
        resp_wrong(client, "a client's name has at most %zu letters, and neither spaces nor special characters",
                   sizeof resp->name - 1);
        return false;
    }
    memcpy(resp->name, name.data, name.size);
    resp->name[name.size] = 0;
    return true;
}

static void text_field(struct buffer *out, const char *name, const char *value)
{
    resp_text(out, slice_text(name));
    resp_text(out, slice_text(value));
}

static void hello(struct client *client, struct slice name, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    const struct slice wanted = words->left > 0 ? resp_next(words) : (struct slice){0};
    uint64_t place = 0;
    (void)name;
    if (wanted.data != NULL && !slice_equal(wanted, slice_text("2")) && !slice_equal(wanted, slice_text("3"))) {
        resp_error(resp_begin(client, &place), slice_text("NOPROTO"), slice_text("unsupported protocol version"));
        resp_end(client, place);
        return;
    }
    while (words->left > 0) {
        const struct slice option = resp_next(words);
        if (resp_is(option, "AUTH") && words->left >= 2) {
            (void)resp_next(words); /* the token says who it is */
            if (!take_token(client, resp_next(words)))
                return;
            continue;
        }
        if (!resp_is(option, "SETNAME") || words->left == 0) {
            resp_wrong(client,
                       "syntax error in HELLO: it takes a version, AUTH with a name and a token, and SETNAME "
                       "with a name");
            return;
        }
        if (!set_name(client, resp_next(words)))
            return;
    }
    if (wanted.data != NULL)
        resp->version = wanted.data[0] == '3' ? RESP3 : RESP2;
    struct buffer *out = resp_begin(client, &place);
    resp_map(out, 7, resp->version);
    text_field(out, "server", "tidelock");
    text_field(out, "version", redis_version);
    resp_text(out, slice_text("proto"));
    resp_integer(out, resp->version);
    resp_text(out, slice_text("id"));
    resp_integer(out, (int64_t)resp->number);
    text_field(out, "mode", "standalone");
    text_field(out, "role", "master");
    resp_text(out, slice_text("modules"));
    resp_array(out, 0);
    resp_end(client, place);
}

/* --- CLIENT, CONFIG ---------------------------------------------------------------------------------------------------------- */

static void client_command(struct client *client, struct slice name, struct resp_words *words)
{
    const struct resp *resp = client_state(client);
    const struct slice what = resp_next(words);
    uint64_t place = 0;
    char text[200];
    (void)name;
    if (resp_is(what, "SETNAME") && words->left == 1) {
        if (set_name(client, resp_next(words)))
            resp_say(client, "OK");
    } else if (resp_is(what, "SETINFO") && words->left == 2) {
        resp_say(client, "OK");
    } else if (resp_is(what, "ID") && words->left == 0) {
        resp_integer(resp_begin(client, &place), (int64_t)resp->number);
        resp_end(client, place);
    } else if (resp_is(what, "GETNAME") && words->left == 0) {
        resp_text(resp_begin(client, &place), slice_text(resp->name));
        resp_end(client, place);
    } else if (resp_is(what, "INFO") && words->left == 0) {
        snprintf(text, sizeof text, "id=%llu addr=%s name=%s db=0 resp=%d", (unsigned long long)resp->number,
                 connection_name(client_connection(client)), resp->name, (int)resp->version);
        resp_text(resp_begin(client, &place), slice_text(text));
        resp_end(client, place);
    } else {
        resp_wrong(client, "CLIENT takes ID, INFO, GETNAME, SETNAME name, and SETINFO name value");
    }
}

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

static void config(struct client *client, struct slice name, struct resp_words *words)
{
    const struct resp *resp = client_state(client);
    bool wanted[SETTINGS] = {false};
    uint32_t count = 0;
    uint64_t place = 0;
    (void)name;
    if (!resp_is(resp_next(words), "GET") || words->left == 0) {
        resp_wrong(client,
                   "CONFIG takes GET alone: a node is configured where it is started (tidelock start --help)");
        return;
    }
    while (words->left > 0) {
        const struct slice word = resp_next(words);
        for (size_t i = 0; i < SETTINGS; i++)
            wanted[i] =
                wanted[i] || slice_equal(word, slice_text(settings[i].name)) || slice_equal(word, slice_text("*"));
    }
    for (size_t i = 0; i < SETTINGS; i++)
        count += wanted[i];
    struct buffer *out = resp_begin(client, &place);
    resp_map(out, count, resp->version);
    for (size_t i = 0; i < SETTINGS; i++)
        if (wanted[i])
            text_field(out, settings[i].name, settings[i].value);
    resp_end(client, place);
}

/* --- INFO -------------------------------------------------------------------------------------------------------------------- */

static void info(struct client *client, struct slice name, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    static const uint8_t no_args[1] = {0x90};
    (void)name;
    (void)words;
    resp_request(client, ordered_begin(&resp->ordered), slice_text("tidelock.status"), slice_make(no_args, 1), 0,
                 RESP_FORM_INFO, 1);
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

void resp_info_answer(struct client *client, uint64_t place, const struct client_answer *answer)
{
    struct buffer text = {0};
    struct buffer *out = resp_at(client, place);
    buffer_append_text(&text,
                       "# Server\r\n# This is tidelock, which speaks the protocol of Redis: tidelock help redis\r\n"
                       "redis_version:");
    buffer_append_text(&text, redis_version);
    buffer_append_text(&text, "\r\nredis_mode:standalone\r\nrole:master\r\nloading:0\r\n");
    append_status(&text, answer->value);
    if (answer->ok)
        resp_text(out, buffer_slice(&text));
    else
        resp_refusal(out, answer->value, answer->definite);
    buffer_close(&text);
    resp_end(client, place);
}

/* --- leaving ----------------------------------------------------------------------------------------------------------------- */

static void reset(struct client *client, struct slice name, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    (void)name;
    (void)words;
    resp_channels_end(client);
    resp_multi_forget(resp);
    resp->version = RESP2;
    resp->name[0] = 0;
    (void)client_authenticate(client, (struct slice){0});
    resp_say(client, "RESET");
}

static void quit(struct client *client, struct slice name, struct resp_words *words)
{
    (void)name;
    (void)words;
    resp_say(client, "OK");
    client_stop(client, "said QUIT");
}

const struct resp_command resp_courtesies[] = {
    {"PING", "[message]", 0, 1, false, RESP_NOTHING, ping},
    {"ECHO", "message", 1, 1, false, RESP_NOTHING, echo},
    {"HELLO", "[protover [AUTH username token] [SETNAME clientname]]", 0, 6, false, RESP_ALONE, hello},
    {"AUTH", "[username] token", 1, 2, false, RESP_NOTHING, auth},
    {"SELECT", "0", 1, 1, false, RESP_NOTHING, select_database},
    {"CLIENT", "ID|INFO|GETNAME|SETNAME name|SETINFO name value", 1, 3, false, RESP_NOTHING, client_command},
    {"CONFIG", "GET parameter [parameter ...]", 1, 100, false, RESP_NOTHING, config},
    {"INFO", "", 0, 100, false, RESP_NOTHING, info},
    {"RESET", "", 0, 0, true, RESP_ALONE, reset},
    {"QUIT", "", 0, RESP_WORDS_MAX, true, RESP_NOTHING, quit},
    {0}};
