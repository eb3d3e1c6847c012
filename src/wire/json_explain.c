/* wire/json_explain.c - explains to people why a text is not valid JSON. See wire/json_read.h.
 *
 * The parser gives the place of the error. This file recognizes common mistakes at that place.
 */
#include <stdio.h>
#include <string.h>

#include "wire/json_read.h"

enum { SHOWN_MAX = 40 };

struct place {
    struct slice text;
    size_t at; /* where the parser stopped */
    enum json_fault why;
    struct plain_fault *fault;
};

static uint8_t byte_at(const struct place *place)
{
    return place->at < place->text.size ? place->text.data[place->at] : 0;
}

static bool begins(const struct place *place, const char *word)
{
    const size_t size = strlen(word);
    return place->text.size - place->at >= size && memcmp(place->text.data + place->at, word, size) == 0;
}

static bool begins_any(const struct place *place, const char *const *words)
{
    while (*words != NULL && !begins(place, *words))
        words++;
    return *words != NULL;
}

/* Returns the place of the last byte before `place` that is not blank; `place` itself if there is none. */
static size_t before(const struct place *place)
{
    for (size_t at = place->at; at > 0;)
        if (strchr(" \t\r\n", place->text.data[--at]) == NULL)
            return at;
    return place->at;
}

/* --- words and numbers ------------------------------------------------------------------------------------------------- */

static int word_size(const struct place *place)
{
    static const char inside[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_+-.";
    struct place at = *place;
    while (at.at - place->at < SHOWN_MAX && byte_at(&at) != 0 && strchr(inside, byte_at(&at)) != NULL)
        at.at++;
    return (int)(at.at - place->at);
}

/* Finds how other languages write true, false and null. */
static const char *find_constant(const struct place *place, int size)
{
    static const char *const words[][2] = {{"True", "true"},   {"TRUE", "true"}, {"False", "false"},
                                           {"FALSE", "false"}, {"None", "null"}, {"nil", "null"},
                                           {"NULL", "null"},   {"Null", "null"}, {"undefined", "null"}};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if ((size_t)size == strlen(words[i][0]) && begins(place, words[i][0]))
            return words[i][1];
    return NULL;
}

/* Explains a wrong word. Returns false if there is no word. */
static bool say_word(const struct place *place)
{
    const int size = word_size(place);
    const char *word = (const char *)place->text.data + place->at;
    char *what = place->fault->what;
    const size_t room = sizeof place->fault->what;
    static const char *const no_numbers[] = {"NaN", "Infinity", "-Infinity", NULL};
    const char *constant = find_constant(place, size);
    if (size == 0)
        return false;
    if (place->why == JSON_NO_NAME)
        snprintf(what, room, "a name stands in double quotes: \"%.*s\"", size, word);
    else if (place->why == JSON_INEXACT && memchr(word, 'e', (size_t)size) != NULL)
        snprintf(what, room, "%.*s is larger than any number here; write it as text, \"%.*s\"", size, word, size,
                 word);
    else if (place->why == JSON_INEXACT)
        snprintf(what, room, "%.*s: whole numbers are exact up to 2^53; write it as text, \"%.*s\"", size, word,
                 size, word);
    else if (begins_any(place, no_numbers))
        snprintf(what, room, "there is no %.*s among the numbers: leave it out, or write it as text", size, word);
    else if (constant != NULL)
        snprintf(what, room, "%.*s is written %s", size, word, constant);
    else if (strchr("+-.0123456789", *word) != NULL)
        snprintf(what, room, "%.*s: numbers are like 12, -0.5 and 1e3; if it is text, write \"%.*s\"", size, word,
                 size, word);
    else
        snprintf(what, room, "text stands in double quotes: \"%.*s\"", size, word);
    return true;
}

/* --- signs ---------------------------------------------------------------------------------------------------------------- */

/* Explains signs that never occur in JSON. Returns NULL for all others. */
static const char *find_foreign(const struct place *place)
{
    static const char *const comments[] = {"//", "/*", "#", "--", NULL};
    static const char *const curly[] = {"\xE2\x80\x98", "\xE2\x80\x99", "\xE2\x80\x9C", "\xE2\x80\x9D",
                                        "\xE2\x80\x9E", "\xC2\xAB",     "\xC2\xBB",     NULL};
    static const char *const unseen[] = {"\xC2\xA0",     "\xE2\x80\x8B", "\xE2\x80\xAF",
                                         "\xEF\xBB\xBF", "\xE3\x80\x80", NULL};
    if (begins(place, "'"))
        return "JSON has double quotes, not single ones";
    if (begins(place, "```"))
        return "``` is of the page that this was copied from: take such lines out";
    if (begins_any(place, comments))
        return "JSON has no comments: take it out";
    if (begins_any(place, curly))
        return "these are the quotes of a word processor: write \"";
    return begins_any(place, unseen) ? "a special blank, though it looks like any other: write a plain one" : NULL;
}

static const char *find_control(const struct place *place)
{
    if (begins(place, "\n"))
        return "the line ends within a text: \" is missing, or \\n for a line end in it";
    return begins(place, "\t") ? "a tab in a text is written \\t"
                               : "a control character in a text is written \\u and its number, in four hex digits";
}

/* Explains a wrong sign, or what is missing before it. */
static const char *find_sign(const struct place *place)
{
    const uint8_t here = byte_at(place);
    const bool closes = here == ']' || here == '}';
    if (here == ';' && (place->why == JSON_LIST_OPEN || place->why == JSON_OBJECT_OPEN))
        return "JSON has commas here, not ;";
    switch (place->why) {
    case JSON_CONTROL:
        return find_control(place);
    case JSON_ESCAPE:
        return "there is no such escape; a backslash itself is written \\\\";
    case JSON_LIST_OPEN:
        if (here == ':')
            return "names with values stand in { }, not in [ ]";
        return closes ? "a list ends with ], not with }" : "a comma is missing before this";
    case JSON_OBJECT_OPEN:
        return closes ? "an object ends with }, not with ]" : "a comma is missing before this";
    case JSON_NO_COLON:
        return "a : is missing before this";
    case JSON_MORE:
        return closes ? "there is one bracket too many"
                      : "one value ends before this, and more follows: several stand in one list, [ ]";
    case JSON_NO_VALUE:
        return here == ',' ? "a value is missing before this comma" : "a value is missing here";
    case JSON_NULL_IN_LIST:
        return "null in a list would be lost: leave it out";
    case JSON_NULL_IN_OBJECT:
        return "null in an object would be lost: leave the name out";
    case JSON_DEEP:
        return "it must be nested less deep";
    case JSON_ENCODING:
        return "it is not in UTF-8";
    default:
        return NULL;
    }
}

void json_explain(struct slice text, enum json_null null, enum number_length longest, struct plain_fault *fault)
{
    static const size_t prefix = sizeof "must be JSON: " - 1; /* stripped from the parser's own sentences */
    struct buffer value = {0};
    struct place place = {.text = text, .fault = fault};
    place.why = json_parse(text, null, longest, &value, &place.at);
    buffer_close(&value);
    *fault = (struct plain_fault){0};
    if (place.why == JSON_GOOD)
        return;
    const bool inside = place.why == JSON_CONTROL || place.why == JSON_ESCAPE || place.why == JSON_TEXT_OPEN;
    if (place.at == text.size && place.why >= JSON_NO_VALUE && place.why <= JSON_OBJECT_OPEN)
        place.why = JSON_ENDS;
    const bool missing = place.why == JSON_NO_VALUE || place.why == JSON_NO_NAME;
    const size_t comma = before(&place);
    const char *said = inside || place.at >= text.size ? NULL : find_foreign(&place);
    if (said == NULL && missing && text.data[comma] == ',' && strchr("]}", byte_at(&place)) != NULL) {
        said = "nothing follows this comma: take it out";
        place.at = comma;
    }
    if (place.why == JSON_ENDS && comma < place.at)
        place.at = comma + 1; /* right after the last visible byte */
    plain_place(text, place.at, &fault->line, &fault->column);
    if (said == NULL && (missing || place.why == JSON_INEXACT) && say_word(&place))
        return;
    said = said != NULL ? said : find_sign(&place);
    snprintf(fault->what, sizeof fault->what, "%s", said != NULL ? said : json_sentence(place.why) + prefix);
}

void json_say(struct slice text, enum json_null null, enum number_length longest, char why[JSON_WHY_BYTES])
{
    struct plain_fault fault;
    json_explain(text, null, longest, &fault);
    if (text.size > 0 && memchr(text.data, '\n', text.size) != NULL)
        snprintf(why, JSON_WHY_BYTES, "must be JSON: %s (line %u, column %u)", fault.what, fault.line,
                 fault.column);
    else
        snprintf(why, JSON_WHY_BYTES, "must be JSON: %s (column %u)", fault.what, fault.column);
}
