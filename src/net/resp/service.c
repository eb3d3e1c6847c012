/* net/resp/service.c - MOUNT.NAME with words: the arguments by place, then optional ones by name. See net/resp/resp_private.h. */
#include <stdlib.h>

#include "net/resp/resp_private.h"
#include "wire/scalar.h"

enum {
    PLACES_MAX = 64,            /* more than a command can declare */
    PIPELINE_ANSWERS_KEPT = 500 /* of tidelock.once; the limit session_answers is 1,000 by default */
};

/* --- tidelock's own requests ------------------------------------------------------------------------------------------------- */

/* Requests that MessagePack-RPC has in this form, and Redis in another. */
static const char *say_instead(struct slice name)
{
    static const struct {
        const char *name;
        const char *instead;
    } others[] = {{"tidelock.batch", "MULTI and EXEC make one entry of several commands"},
                  {"tidelock.watch", "SUBSCRIBE MOUNT.TOPIC brings events"},
                  {"tidelock.live", "ask the query again, or follow it by HTTP: GET /v1/MOUNT/QUERY?live"},
                  {"tidelock.unwatch", "UNSUBSCRIBE MOUNT.TOPIC ends events"}};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        if (slice_equal(name, slice_text(others[i].name)))
            return others[i].instead;
    return NULL;
}

/* Appends a word for tidelock itself, which declares no arguments: decimal digits are a number. */
static void pack_plain(struct buffer *out, struct slice word)
{
    uint64_t number = 0;
    bool digits = word.size > 0 && word.size < 16;
    for (size_t i = 0; i < word.size && digits; i++) {
        digits = word.data[i] >= '0' && word.data[i] <= '9';
        number = number * 10 + (uint64_t)(word.data[i] - '0');
    }
    if (digits)
        pack_u64(out, number);
    else
        pack_text(out, word);
}

/* --- arguments --------------------------------------------------------------------------------------------------------------- */

/* The arguments of a command that has optional ones. */
struct places {
    struct slice names; /* of the optional ones: see is_query of struct clients_owner */
    size_t first;       /* place of the first of them */
    struct {
        struct slice word;
        enum { PLACE_EMPTY, PLACE_WORD, PLACE_TRUE } kind;
    } list[PLACES_MAX];
    size_t count;
};

/* Takes the next name from a list. `mark` gets the mark of its type (args_list_optional), or 0. */
static struct slice next_name(struct slice *names, uint8_t *mark)
{
    size_t size = 0;
    while (size < names->size && names->data[size] != ' ')
        size++;
    struct slice name = slice_make(names->data, size);
    *names = slice_make(names->data + size + (size < names->size), names->size - size - (size < names->size));
    *mark = size > 0 && strchr("!?#*", name.data[size - 1]) != NULL ? name.data[--name.size] : 0;
    return name;
}

/* True if a word is this name in capitals: so that a value in small letters is never taken for a name. */
static bool is_capital(struct slice word, struct slice name)
{
    bool same = word.size == name.size;
    for (size_t i = 0; i < word.size && same; i++)
        same = word.data[i] == (name.data[i] >= 'a' && name.data[i] <= 'z' ? name.data[i] - 32 : name.data[i]);
    return same;
}

/* Finds an optional argument by its name. Returns its place; 0: there is none, or it is a required one. */
static size_t find_named(const struct places *places, struct slice word, uint8_t *mark)
{
    struct slice names = places->names;
    for (size_t place = places->first; names.size > 0; place++)
        if (is_capital(word, next_name(&names, mark)))
            return place + 1;
    return 0;
}

static bool may_be_name(struct slice word)
{
    for (size_t i = 0; i < word.size; i++) {
        const uint8_t c = word.data[i];
        if (!((c >= 'A' && c <= 'Z') || c == '_' || (i > 0 && c >= '0' && c <= '9')))
            return false;
    }
    return word.size > 0;
}

/* Judges by the mark alone, so it accepts a value that is out of bounds. */
static bool may_be_value(struct slice word, struct slice name, uint8_t mark)
{
    if (mark == '!' || mark == '?')
        return slice_is(word, "true") || slice_is(word, "false") || (mark == '!' && slice_equal(word, name));
    if (mark == '#')
        return word.size > 0 && strchr("+-.0123456789", word.data[0]) != NULL;
    return mark == 0 || !may_be_name(word);
}

/* True if the call also fits the declaration with `word` as the next value by place. */
static bool fits_as_value(const struct places *places, struct slice word, struct resp_words rest)
{
    struct slice names = places->names;
    uint8_t mark = 0;
    for (size_t place = places->first; names.size > 0; place++) {
        const struct slice name = next_name(&names, &mark);
        if (place < places->count)
            continue;
        if (!may_be_value(word, name, mark))
            return false;
        if (rest.left == 0)
            return true;
        word = resp_next(&rest);
        if (find_named(places, word, &mark) > place + 1 && (mark == '!' || rest.left > 0))
            return true;
    }
    return false;
}

/* Puts the words at their places. Answers what is wrong. */
static bool place_words(struct client *client, struct places *places, struct resp_words *words)
{
    bool by_name = false;
    while (words->left > 0) {
        const struct slice word = resp_next(words);
        uint8_t mark = 0;
        const int size = (int)(word.size < 64 ? word.size : 64);
        size_t place = places->count >= places->first ? find_named(places, word, &mark) : 0;
        const bool is_flag = mark == '!';
        /* A name at its own place is always a name, so that every value has a spelling. */
        if (!by_name && place > places->count + 1 && (is_flag || words->left > 0) &&
            fits_as_value(places, word, *words)) {
            resp_wrong(
                client,
                "%.*s may be a value or the name of an argument; give the first optional argument by its name, "
                "in capitals (tidelock help redis)",
                size, (const char *)word.data);
            return false;
        }
        if (place == 0 && by_name) {
            resp_wrong(client, "after an argument by its name, '%.*s' must be the name of another one, in capitals",
                       size, (const char *)word.data);
            return false;
        }
        if (place == 0 && places->count == PLACES_MAX) {
            resp_wrong(client, "too many arguments");
            return false;
        }
        if (place == 0) {
            places->list[places->count].kind = PLACE_WORD;
            places->list[places->count++].word = word;
            continue;
        }
        by_name = true;
        if (places->list[place - 1].kind != PLACE_EMPTY || (!is_flag && words->left == 0)) {
            resp_wrong(client, is_flag || words->left > 0 ? "%.*s is given twice" : "%.*s wants a value", size,
                       (const char *)word.data);
            return false;
        }
        places->list[place - 1].kind = is_flag ? PLACE_TRUE : PLACE_WORD;
        if (!is_flag)
            places->list[place - 1].word = resp_next(words);
        places->count = place > places->count ? place : places->count;
    }
    return true;
}

static bool ask_placed(struct client *client, struct resp_ask *ask, struct slice name, struct slice optional,
                       struct resp_words *words)
{
    struct places places = {.first = (size_t)strtoul((const char *)optional.data, NULL, 10)};
    (void)next_name(&optional, &(uint8_t){0});
    places.names = optional;
    if (!place_words(client, &places, words))
        return false;
    resp_ask(ask, name, (uint32_t)places.count);
    for (size_t i = 0; i < places.count; i++) {
        if (places.list[i].kind == PLACE_WORD)
            pack_text(ask->bytes, places.list[i].word);
        else if (places.list[i].kind == PLACE_TRUE)
            pack_boolean(ask->bytes, true);
        else
            pack_nil(ask->bytes);
    }
    return true;
}

static void ask_plain(struct resp_ask *ask, struct slice name, struct resp_words *words, bool is_host)
{
    resp_ask(ask, name, words->left);
    while (words->left > 0) {
        const struct slice word = resp_next(words);
        if (is_host)
            pack_plain(ask->bytes, word);
        else
            pack_text(ask->bytes, word);
    }
}

/* Without a possible name, the words have the same places under any code. */
static bool may_have_names(struct resp_words words)
{
    while (words.left > 0)
        if (may_be_name(resp_next(&words)))
            return true;
    return false;
}

static bool call(struct client *client, struct slice name, struct resp_words *words)
{
    static const char host[] = "tidelock.";
    char text[REQUEST_NAME_MAX];
    struct slice optional = {0};
    if (name.size > sizeof text) {
        resp_wrong(client, "a name has at most %zu bytes", sizeof text);
        return true;
    }
    for (size_t i = 0; i < name.size; i++) /* names of services have small letters alone */
        text[i] = (char)(name.data[i] >= 'A' && name.data[i] <= 'Z' ? name.data[i] + 32 : name.data[i]);
    name = slice_make(text, name.size);
    const bool is_host = name.size >= sizeof host && memcmp(text, host, sizeof host - 1) == 0;
    const char *instead = is_host ? say_instead(name) : NULL;
    if (instead != NULL) {
        resp_wrong(client, "%s (tidelock help redis)", instead);
        return true;
    }
    const enum client_code code =
        !is_host && may_have_names(*words) ? client_check_code(client, 0) : CLIENT_CODE_USABLE;
    if (code == CLIENT_CODE_AWAITED)
        return false;
    if (code == CLIENT_CODE_BEHIND) {
        struct resp *resp = client_state(client);
        resp->multi.broken = resp->multi.open;
        resp_say_error(client, "CLUSTERDOWN", CLIENT_BEHIND);
        return true;
    }
    if (!resp_may_begin(client, client_is_query(client, name, &optional) ? RESP_READS : RESP_WRITES))
        return false;
    struct resp_ask ask = resp_ask_make(client);
    if (optional.size == 0 || words->left == 0)
        ask_plain(&ask, name, words, is_host);
    else if (!ask_placed(client, &ask, name, optional, words))
        return true;
    resp_send(client, &ask, RESP_FORM_VALUE);
    return true;
}

/* SESSION SEQ MOUNT.NAME words...: runs a command exactly once. */
static bool call_in_session(struct client *client, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    double seq = 0;
    if (resp->multi.open || words->left < 3) {
        resp_wrong(client,
                   "tidelock.once takes a session, a number and MOUNT.NAME with its words, and not within MULTI");
        return true;
    }
    const struct slice session = resp_next(words);
    const struct pack_item number = {.type = PACK_STR, .bytes = resp_next(words)};
    if (session.size == 0 || session.size > REQUEST_SESSION_MAX || convert_int(&number, &seq) != NULL || seq < 1) {
        resp_wrong(client, "tidelock.once takes a session from tidelock.session_open, and a whole number from 1");
        return true;
    }
    resp->session = session;
    resp->seq = (uint64_t)seq;
    if ((client_calls(client) == 0 && !resp->held_once) || resp->done_below > resp->seq)
        resp->done_below = resp->seq;
    else if (resp->seq - resp->done_below >= PIPELINE_ANSWERS_KEPT)
        resp->done_below = resp->seq - PIPELINE_ANSWERS_KEPT + 1;
    const bool taken = call(client, resp_next(words), words);
    resp->held_once = !taken;
    resp->session = (struct slice){0};
    resp->seq = 0;
    return taken;
}

bool resp_call_service(struct client *client, struct slice name, struct resp_words *words)
{
    return resp_is(name, "TIDELOCK.ONCE") ? call_in_session(client, words) : call(client, name, words);
}
