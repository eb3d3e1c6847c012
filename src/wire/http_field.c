/* wire/http_field.c - see wire/http_field.h. */
#include "wire/http_field.h"

#include <string.h>
#include <strings.h>

enum { WEIGHT_MAX = 1000 }; /* q=1, in thousandths */

static bool is_one_of(uint8_t byte, const char *set)
{
    return byte != 0 && strchr(set, byte) != NULL;
}

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

static uint8_t lowercase(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte - 'A' + 'a') : byte;
}

static struct slice skip(struct slice text, size_t count)
{
    return count < text.size ? slice_make(text.data + count, text.size - count) : (struct slice){0};
}

static struct slice trim(struct slice text)
{
    while (text.size > 0 && is_one_of(text.data[text.size - 1], " \t"))
        text.size--;
    while (text.size > 0 && is_one_of(text.data[0], " \t"))
        text = skip(text, 1);
    return text;
}

/* Removes everything up to and including the first separator from `text`, and returns what preceded it. */
static struct slice take_until(struct slice *text, char separator)
{
    size_t size = 0;
    while (size < text->size && text->data[size] != (uint8_t)separator)
        size++;
    const struct slice front = slice_make(text->data, size);
    *text = skip(*text, size + 1);
    return trim(front);
}

bool http_same_word(struct slice text, const char *word)
{
    size_t i = 0;
    for (; i < text.size && word[i] != 0; i++)
        if (lowercase(text.data[i]) != (uint8_t)word[i])
            return false;
    return i == text.size && word[i] == 0;
}

bool http_next_element(struct slice *list, char separator, struct slice *element)
{
    *element = (struct slice){0};
    while (list->size > 0 && element->size == 0) {
        size_t size = 0;
        for (bool quoted = false; size < list->size && (quoted || list->data[size] != (uint8_t)separator); size++) {
            if (list->data[size] == '"')
                quoted = !quoted;
            else if (quoted && list->data[size] == '\\' && size + 1 < list->size)
                size++;
        }
        *element = trim(slice_make(list->data, size));
        *list = skip(*list, size + 1);
    }
    return element->size > 0;
}

bool http_list_has(struct slice list, const char *word)
{
    struct slice element;
    while (http_next_element(&list, ',', &element))
        if (http_same_word(element, word))
            return true;
    return false;
}

bool http_is_media_type(struct slice value, const char *type)
{
    value = take_until(&value, ';');
    return http_same_word(take_until(&value, ' '), type); /* some clients omit the semicolon before a charset */
}

/* Returns the q parameter of an element of Accept, in thousandths. */
static int weight_of(struct slice range)
{
    struct slice parameter;
    while (http_next_element(&range, ';', &parameter)) {
        if (!http_same_word(take_until(&parameter, '='), "q"))
            continue;
        int weight = slice_equal(take_until(&parameter, '.'), slice_text("1")) ? WEIGHT_MAX : 0;
        int unit = WEIGHT_MAX / 10;
        for (size_t i = 0; i < parameter.size && is_digit(parameter.data[i]); i++, unit /= 10)
            weight += (parameter.data[i] - '0') * unit;
        return weight;
    }
    return WEIGHT_MAX;
}

/* Returns the weight of exactly this media range; -1 if it is not listed. */
static int weight_in(struct slice accept, const char *type)
{
    struct slice range;
    while (http_next_element(&accept, ',', &range))
        if (http_is_media_type(range, type))
            return weight_of(range);
    return -1;
}

bool http_prefers_html(struct slice accept)
{
    static const char *const most_specific_first[] = {"text/plain", "text/*", "*/*"};
    const int html = weight_in(accept, "text/html");
    int plain = -1;
    for (size_t i = 0; i < sizeof most_specific_first / sizeof most_specific_first[0] && plain < 0; i++)
        plain = weight_in(accept, most_specific_first[i]);
    return html > 0 && html >= plain;
}

/* The characters of a host in RFC 3986, section 3.2.2. */
static bool is_host_byte(uint8_t byte)
{
    return is_digit(byte) || (lowercase(byte) >= 'a' && lowercase(byte) <= 'z') ||
           is_one_of(byte, ".-_~%!$&'()*+,;=");
}

bool http_host_name(struct slice authority, struct slice *name)
{
    const bool brackets = authority.size > 0 && authority.data[0] == '[';
    struct slice rest = skip(authority, brackets);
    size_t size = 0;
    while (size < rest.size && (is_host_byte(rest.data[size]) || (brackets && rest.data[size] == ':')))
        size++;
    *name = slice_make(rest.data, size);
    if (brackets && (size == 0 || size == rest.size || rest.data[size] != ']'))
        return false;
    rest = skip(rest, size + brackets);
    for (size_t i = 0; i < rest.size; i++)
        if (i == 0 ? rest.data[i] != ':' : !is_digit(rest.data[i]))
            return false;
    return true;
}

struct slice http_bearer_token(struct slice authorization)
{
    return http_same_word(take_until(&authorization, ' '), "bearer") ? trim(authorization) : (struct slice){0};
}

/* Quotes do not protect a semicolon in a cookie (RFC 6265, section 4.1.1), so this is no list of RFC 9110. */
struct slice http_cookie(struct slice cookies, const char *name)
{
    while (cookies.size > 0) {
        struct slice value = take_until(&cookies, ';');
        if (!slice_equal(take_until(&value, '='), slice_text(name)))
            continue;
        const bool quoted = value.size >= 2 && value.data[0] == '"' && value.data[value.size - 1] == '"';
        return quoted ? slice_make(value.data + 1, value.size - 2) : value;
    }
    return (struct slice){0};
}

size_t http_find_field(struct slice head, struct slice name, struct slice *value)
{
    size_t count = 0;
    (void)take_until(&head, '\n');
    while (head.size > 0 && !is_one_of(head.data[0], "\r\n")) {
        struct slice line = take_until(&head, '\n');
        const struct slice given = take_until(&line, ':');
        if (given.size == name.size &&
            strncasecmp((const char *)given.data, (const char *)name.data, name.size) == 0) {
            *value = take_until(&line, '\r');
            count++;
        }
    }
    return count;
}
