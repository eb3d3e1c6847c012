/* net/resp/alias.c - commands of Redis for the mount that --resp names. See net/resp/resp_private.h.
 *
 * Each becomes a command or query of that service: GET is MOUNT.get, SET is MOUNT.set. examples/kv.lua has them all.
 */
#include <stdio.h>

#include "net/resp/resp_private.h"

enum { MOUNT_NAME_BYTES = 256 };

/* Services compute with doubles, which are exact up to 2^53. */
static const int64_t INCREMENT_MAX = INT64_C(1) << 53;
/* A deadline, which is the present time plus this, must stay below 2^53, too. */
static const int64_t TTL_MS_MAX = INT64_C(9000000000000000);

/* Writes MOUNT.NAME, for a command that the service has under `name`. Returns `to`. */
static struct slice name_of(struct client *client, const char *name, char to[MOUNT_NAME_BYTES])
{
    const int size = snprintf(to, MOUNT_NAME_BYTES, "%s.%s", client_settings(client)->resp_mount, name);
    return slice_make(to, (size_t)size);
}

static bool has_query(struct client *client, const char *name)
{
    char text[MOUNT_NAME_BYTES];
    struct slice optional;
    return client_is_query(client, name_of(client, name, text), &optional);
}

/* True within MULTI if the service has the query `quiet`, which answers for a missing key where the usual one refuses. A
 * refusal would undo the whole transaction. A node that has not loaded the service yet knows neither, and assumes that it has. */
static bool needs_quiet(struct client *client, const char *usual, const char *quiet)
{
    const struct resp *resp = client_state(client);
    return resp->multi.open && (has_query(client, quiet) || !has_query(client, usual));
}

/* --- those that hand their words on ---------------------------------------------------------------------------------------- */

static void pass_on(struct client *client, const char *name, struct resp_words *words, enum resp_form form)
{
    struct resp_ask ask = resp_ask_make(client);
    char text[MOUNT_NAME_BYTES];
    resp_ask(&ask, name_of(client, name, text), words->left);
    while (words->left > 0)
        pack_text(ask.bytes, resp_next(words));
    resp_send(client, &ask, form);
}

static void get(struct client *client, struct slice name, struct resp_words *words)
{
    (void)name;
    if (needs_quiet(client, "get", "mget"))
        pass_on(client, "mget", words, RESP_FORM_FIRST);
    else
        pass_on(client, "get", words, RESP_FORM_TEXT);
}

static void mget(struct client *client, struct slice name, struct resp_words *words)
{
    (void)name;
    pass_on(client, "mget", words, RESP_FORM_TEXTS);
}

static void exists(struct client *client, struct slice name, struct resp_words *words)
{
    (void)name;
    pass_on(client, "exists", words, RESP_FORM_COUNT);
}

static void ttl(struct client *client, struct slice name, struct resp_words *words)
{
    pass_on(client, needs_quiet(client, "ttl", "pttl") ? "pttl" : "ttl", words,
            resp_is(name, "PTTL") ? RESP_FORM_MS : RESP_FORM_SECONDS);
}

/* --- writing --------------------------------------------------------------------------------------------------------------- */

struct set_options {
    bool nx;
    int64_t ttl_ms; /* 0: the row stays */
};

/* Reads a time to live in units of `unit_ms`. Answers with an error if it is below `least` or too long. */
static bool read_ttl(struct client *client, struct slice name, struct slice word, int64_t unit_ms, int64_t least,
                     int64_t *ms)
{
    if (!resp_take_integer(client, word, ms))
        return false;
    if (*ms < least || *ms > TTL_MS_MAX / unit_ms) {
        resp_wrong(client, "invalid expire time in '%.*s' command", resp_shown(name), (const char *)name.data);
        return false;
    }
    *ms *= unit_ms;
    return true;
}

/* Reads [EX s | PX ms] [NX]. As in Redis, an option may be repeated, and the last one counts. Answers what is wrong. */
static bool read_set_options(struct client *client, struct slice name, struct resp_words *words,
                             struct set_options *options)
{
    struct slice ttl_word = {0};
    int64_t unit_ms = 0;
    while (words->left > 0) {
        const struct slice word = resp_next(words);
        const int64_t unit = resp_is(word, "EX") ? 1000 : resp_is(word, "PX") ? 1 : 0;
        if (resp_is(word, "NX")) {
            options->nx = true;
        } else if (unit != 0 && words->left > 0 && (unit_ms == 0 || unit_ms == unit)) {
            unit_ms = unit;
            ttl_word = resp_next(words);
        } else {
            const bool of_redis = resp_is(word, "XX") || resp_is(word, "GET") || resp_is(word, "KEEPTTL") ||
                                  resp_is(word, "EXAT") || resp_is(word, "PXAT");
            resp_wrong(client, "syntax error%s",
                       of_redis ? ": SET takes a key, a value, NX, and EX seconds or PX milliseconds" : "");
            return false;
        }
    }
    return unit_ms == 0 || read_ttl(client, name, ttl_word, unit_ms, 1, &options->ttl_ms);
}

/* The options go by name, so a service may declare them in any order. */
static void send_set(struct client *client, struct slice key, struct slice value, struct set_options options)
{
    struct resp_ask ask = resp_ask_make(client);
    char text[MOUNT_NAME_BYTES];
    const bool named = options.nx || options.ttl_ms > 0;
    resp_ask(&ask, name_of(client, "set", text), named ? 3 : 2);
    pack_text(ask.bytes, key);
    pack_text(ask.bytes, value);
    if (named) {
        const struct pack_fields fields = pack_fields(ask.bytes);
        if (options.nx)
            pack_put_boolean(fields, "nx", true);
        if (options.ttl_ms > 0)
            pack_put_u64(fields, "ttl", (uint64_t)options.ttl_ms);
    }
    resp_send(client, &ask, options.nx ? RESP_FORM_OK_OR_NO : RESP_FORM_OK);
}

static void set(struct client *client, struct slice name, struct resp_words *words)
{
    struct set_options options = {0};
    const struct slice key = resp_next(words);
    const struct slice value = resp_next(words);
    if (read_set_options(client, name, words, &options))
        send_set(client, key, value, options);
}

/* SETEX and PSETEX */
static void setex(struct client *client, struct slice name, struct resp_words *words)
{
    struct set_options options = {0};
    const struct slice key = resp_next(words);
    if (read_ttl(client, name, resp_next(words), resp_is(name, "PSETEX") ? 1 : 1000, 1, &options.ttl_ms))
        send_set(client, key, resp_next(words), options);
}

/* One entry, whatever the number of keys. */
static void each(struct client *client, const char *name, struct resp_words *words, uint32_t args,
                 enum resp_form form)
{
    struct resp_ask ask = resp_ask_make(client);
    char text[MOUNT_NAME_BYTES];
    const struct slice full = name_of(client, name, text);
    while (words->left >= args) {
        resp_ask(&ask, full, args);
        for (uint32_t i = 0; i < args; i++)
            pack_text(ask.bytes, resp_next(words));
    }
    resp_send(client, &ask, form);
}

static void mset(struct client *client, struct slice name, struct resp_words *words)
{
    (void)name;
    if (words->left % 2 != 0)
        resp_wrong(client, "wrong number of arguments for 'mset' command");
    else
        each(client, "set", words, 2, RESP_FORM_OK);
}

static void del(struct client *client, struct slice name, struct resp_words *words)
{
    (void)name;
    each(client, "del", words, 1, RESP_FORM_COUNT);
}

static void expire(struct client *client, struct slice name, struct resp_words *words)
{
    struct resp_ask ask = resp_ask_make(client);
    char text[MOUNT_NAME_BYTES];
    const int64_t unit_ms = resp_is(name, "PEXPIRE") ? 1 : 1000;
    const struct slice key = resp_next(words);
    const struct slice ttl_word = resp_next(words);
    int64_t ms = 0;
    if (words->left > 0) {
        const struct slice option = resp_next(words);
        resp_wrong(client, "Unsupported option %.*s", resp_shown(option), (const char *)option.data);
        return;
    }
    if (!read_ttl(client, name, ttl_word, unit_ms, INT64_MIN / unit_ms, &ms))
        return;
    resp_ask(&ask, name_of(client, "expire", text), 2);
    pack_text(ask.bytes, key);
    pack_i64(ask.bytes, ms < 0 ? 0 : ms);
    resp_send(client, &ask, RESP_FORM_COUNT);
}

/* INCR, INCRBY, DECR and DECRBY */
static void incr(struct client *client, struct slice name, struct resp_words *words)
{
    struct resp_ask ask = resp_ask_make(client);
    char text[MOUNT_NAME_BYTES];
    int64_t by = 1;
    const struct slice key = resp_next(words);
    if (words->left > 0 && !resp_take_integer(client, resp_next(words), &by))
        return;
    if (by > INCREMENT_MAX || by < -INCREMENT_MAX) {
        resp_wrong(client, "increment or decrement would overflow");
        return;
    }
    resp_ask(&ask, name_of(client, "incr", text), 2);
    pack_text(ask.bytes, key);
    pack_i64(ask.bytes, name.data[0] == 'd' ? -by : by);
    resp_send(client, &ask, RESP_FORM_VALUE);
}

const struct resp_command resp_aliases[] = {
    {"get", "key", 2, RESP_BATCHED, RESP_READS, get},
    {"set", "key value [NX] [EX seconds|PX milliseconds]", -3, RESP_BATCHED, RESP_WRITES, set},
    {"del", "key [key ...]", -2, RESP_BATCHED, RESP_WRITES, del},
    {"incr", "key", 2, RESP_BATCHED, RESP_WRITES, incr},
    {"mget", "key [key ...]", -2, RESP_BATCHED, RESP_READS, mget},
    {"mset", "key value [key value ...]", -3, RESP_BATCHED, RESP_WRITES, mset},
    {"exists", "key [key ...]", -2, RESP_BATCHED, RESP_READS, exists},
    {"expire", "key seconds", -3, RESP_BATCHED, RESP_WRITES, expire},
    {"ttl", "key", 2, RESP_BATCHED, RESP_READS, ttl},
    {"incrby", "key increment", 3, RESP_BATCHED, RESP_WRITES, incr},
    {"decr", "key", 2, RESP_BATCHED, RESP_WRITES, incr},
    {"decrby", "key decrement", 3, RESP_BATCHED, RESP_WRITES, incr},
    {"pexpire", "key milliseconds", -3, RESP_BATCHED, RESP_WRITES, expire},
    {"pttl", "key", 2, RESP_BATCHED, RESP_READS, ttl},
    {"setex", "key seconds value", 4, RESP_BATCHED, RESP_WRITES, setex},
    {"psetex", "key milliseconds value", 4, RESP_BATCHED, RESP_WRITES, setex},
    {"unlink", "key [key ...]", -2, RESP_BATCHED, RESP_WRITES, del},
    {"scan", "cursor [MATCH pattern] [COUNT count]", -2, 0, RESP_READS, resp_scan},
    {0}};
