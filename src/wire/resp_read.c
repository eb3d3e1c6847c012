/* wire/resp_read.c - see wire/resp_read.h. */
#include "wire/resp_read.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/check.h"
#include "wire/resp_write.h"

enum { DIGITS_MAX = 9 };

/* Reads the line `mark` NUMBER \r\n at bytes.data[at], and moves `at` behind it. */
static enum status read_count(struct slice bytes, size_t *at, uint8_t mark, uint32_t *count)
{
    size_t place = *at;
    uint32_t number = 0;
    if (place == bytes.size)
        return STATUS_INCOMPLETE;
    if (bytes.data[place++] != mark)
        return STATUS_INVALID;
    const size_t first = place;
    for (; place < bytes.size && bytes.data[place] >= '0' && bytes.data[place] <= '9'; place++) {
        if (place - first == DIGITS_MAX)
            return STATUS_TOO_LARGE;
        number = number * 10 + (uint32_t)(bytes.data[place] - '0');
    }
    if (place == bytes.size)
        return STATUS_INCOMPLETE;
    if (place == first || bytes.data[place] != '\r')
        return STATUS_INVALID;
    if (place + 1 == bytes.size)
        return STATUS_INCOMPLETE;
    if (bytes.data[place + 1] != '\n')
        return STATUS_INVALID;
    *count = number;
    *at = place + 2;
    return STATUS_OK;
}

static enum status refuse(enum status status, const char *sentence, const char **why)
{
    *why = sentence;
    return status;
}

static enum status read_head(struct slice bytes, struct resp_walk *walk, const char **why)
{
    enum status status = read_count(bytes, &walk->passed, '*', &walk->words);
    if (status == STATUS_INVALID)
        return refuse(status, "a request begins with * and the number of its words", why);
    if (status == STATUS_TOO_LARGE || (status == STATUS_OK && walk->words > RESP_WORDS_MAX))
        return refuse(STATUS_TOO_LARGE, "a request has at most 4096 words", why);
    walk->begun = status == STATUS_OK;
    walk->left = walk->words;
    return status;
}

enum status resp_read(struct slice bytes, struct resp_walk *walk, size_t *need, const char **why)
{
    *need = 0;
    if (!walk->begun) {
        enum status status = read_head(bytes, walk, why);
        if (status != STATUS_OK)
            return status;
    }
    while (walk->left > 0) {
        size_t at = walk->passed;
        uint32_t size = 0;
        enum status status = read_count(bytes, &at, '$', &size);
        if (status == STATUS_INVALID)
            return refuse(status, "each word of a request begins with $ and its size in bytes", why);
        if (status == STATUS_TOO_LARGE || (status == STATUS_OK && at + size + 2 > RESP_REQUEST_BYTES_MAX))
            return refuse(STATUS_TOO_LARGE, "a request has at most 2 MiB", why);
        if (status == STATUS_INCOMPLETE)
            return status;
        if (bytes.size - at < (size_t)size + 2) {
            *need = at + size + 2;
            return STATUS_INCOMPLETE;
        }
        if (bytes.data[at + size] != '\r' || bytes.data[at + size + 1] != '\n')
            return refuse(STATUS_INVALID, "a word is longer than its size says", why);
        walk->passed = at + size + 2;
        walk->left--;
    }
    return STATUS_OK;
}

/* Reads a line that resp_read has checked. */
static const uint8_t *skip_count(const uint8_t *at, uint32_t *count)
{
    *count = 0;
    for (at++; *at != '\r'; at++)
        *count = *count * 10 + (uint32_t)(*at - '0');
    return at + 2;
}

struct resp_words resp_words_make(struct slice bytes, const struct resp_walk *walk)
{
    uint32_t count = 0;
    return (struct resp_words){.at = skip_count(bytes.data, &count), .left = walk->words};
}

struct slice resp_next(struct resp_words *words)
{
    uint32_t size = 0;
    CHECK(words->left > 0);
    const uint8_t *at = skip_count(words->at, &size);
    words->at = at + size + 2;
    words->left--;
    return slice_make(at, size);
}

bool resp_parse_integer(struct slice word, int64_t *number)
{
    const bool negative = word.size > 0 && word.data[0] == '-';
    const size_t first = negative ? 1 : 0;
    uint64_t value = 0;
    if (word.size == first || word.size - first > 19 || (word.data[first] == '0' && word.size > 1))
        return false;
    for (size_t i = first; i < word.size; i++) {
        if (!isdigit(word.data[i]))
            return false;
        value = value * 10 + (uint64_t)(word.data[i] - '0');
    }
    if (value > (uint64_t)INT64_MAX + first)
        return false;
    *number = negative ? -(int64_t)(value - 1) - 1 : (int64_t)value;
    return true;
}

/* --- inline commands ------------------------------------------------------------------------------------------------------- */

/* Decodes the escape sequence that follows a backslash within double quotes, and moves `at` past it. */
static uint8_t unescape(struct slice line, size_t *at)
{
    static const char letters[] = "nrtba", bytes[] = "\n\r\t\b\a";
    const uint8_t *first = line.data + (*at)++;
    if (*first == 'x' && line.size - *at >= 2 && isxdigit(first[1]) && isxdigit(first[2])) {
        const char digits[] = {(char)first[1], (char)first[2], 0};
        *at += 2;
        return (uint8_t)strtoul(digits, NULL, 16);
    }
    const char *letter = memchr(letters, *first, sizeof letters - 1);
    return letter != NULL ? (uint8_t)bytes[letter - letters] : *first;
}

/* Decodes the word at line.data[*at]. Returns false if a quote is not closed, or is followed by more of the word. */
static bool read_word(struct slice line, size_t *at, struct buffer *word)
{
    uint8_t quote = 0;
    while (*at < line.size) {
        uint8_t byte = line.data[(*at)++];
        const bool escapes = byte == '\\' && *at < line.size;
        if (quote == 0 && isspace(byte))
            return true;
        if (quote == 0 && (byte == '"' || byte == '\'')) {
            quote = byte;
            continue;
        }
        if (quote != 0 && byte == quote)
            return *at == line.size || isspace(line.data[*at]);
        if (escapes && (quote == '"' || (quote == '\'' && line.data[*at] == '\'')))
            byte = unescape(line, at);
        buffer_append_byte(word, byte);
    }
    return quote == 0;
}

enum status resp_read_inline(struct slice bytes, struct resp_walk *walk, struct buffer *encoded, const char **why)
{
    const size_t limit = bytes.size < RESP_INLINE_BYTES_MAX ? bytes.size : RESP_INLINE_BYTES_MAX;
    while (!walk->begun && walk->passed < limit)
        walk->begun = bytes.data[walk->passed++] == '\n';
    if (!walk->begun)
        return limit < RESP_INLINE_BYTES_MAX
                   ? STATUS_INCOMPLETE
                   : refuse(STATUS_TOO_LARGE, "an inline request has at most 32 KiB", why);
    const struct slice line = slice_make(bytes.data, walk->passed - 1);
    struct buffer word = {0};
    bool balanced = true;
    walk->words = 0;
    for (size_t at = 0; at < line.size && balanced;) {
        if (isspace(line.data[at])) {
            at++;
            continue;
        }
        buffer_clear(&word);
        balanced = read_word(line, &at, &word);
        resp_text(encoded, buffer_slice(&word));
        walk->words++;
    }
    buffer_close(&word);
    if (!balanced)
        return refuse(STATUS_INVALID, "unbalanced quotes in request", why);
    return walk->words > RESP_WORDS_MAX ? refuse(STATUS_TOO_LARGE, "a request has at most 4096 words", why)
                                        : STATUS_OK;
}
