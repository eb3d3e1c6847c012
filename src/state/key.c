/* state/key.c - see state/key.h. */
#include "state/key.h"

#include <math.h>
#include <string.h>

#include "base/check.h"

void key_append_boolean(struct buffer *key, bool value)
{
    buffer_append_byte(key, value ? KEY_TRUE : KEY_FALSE);
}

void key_append_number(struct buffer *key, double value)
{
    CHECK(value - value == 0.0); /* finite */
    if (value == 0.0)
        value = 0.0; /* -0 is 0 */
    uint64_t bits;
    memcpy(&bits, &value, 8);
    /* Negative numbers: flip all bits, so that the more negative sorts first. Others: set the top bit, so that they
     * sort above all negative ones. */
    bits = (bits >> 63) != 0 ? ~bits : bits | (uint64_t)1 << 63;
    uint8_t *at = buffer_reserve(key, 9);
    at[0] = KEY_NUMBER;
    bits = __builtin_bswap64(bits);
    memcpy(at + 1, &bits, 8);
    key->size += 9;
}

/* Copies `size` bytes, at most eight. Returns 0 if none of them is zero. */
static inline uint64_t copy_word(uint8_t *to, const uint8_t *from, size_t size)
{
    uint64_t word = UINT64_MAX;
    memcpy(&word, from, size);
    memcpy(to, &word, size);
    return (word - UINT64_C(0x0101010101010101)) & ~word & UINT64_C(0x8080808080808080);
}

/* Writes a text with FF behind each zero, and returns its end. Most have no zero: these go in words. */
static inline uint8_t *write_text(uint8_t *to, struct slice text)
{
    if (text.size >= 8) {
        uint64_t zeros = copy_word(to + text.size - 8, text.data + text.size - 8, 8);
        for (size_t i = 0; i + 8 < text.size; i += 8)
            zeros |= copy_word(to + i, text.data + i, 8);
        if (zeros == 0)
            return to + text.size;
    } else if (text.size >= 4 &&
               (copy_word(to, text.data, 4) | copy_word(to + text.size - 4, text.data + text.size - 4, 4)) == 0) {
        return to + text.size;
    }
    for (size_t i = 0; i < text.size; i++) {
        *to++ = text.data[i];
        if (text.data[i] == 0)
            *to++ = 0xFF;
    }
    return to;
}

void key_append_text(struct buffer *key, struct slice text)
{
    uint8_t *at = buffer_reserve(key, 2 + 2 * text.size);
    *at++ = KEY_TEXT;
    at = write_text(at, text);
    *at++ = 0;
    key->size = (size_t)(at - key->data);
}

void key_append_text_prefix(struct buffer *key, struct slice text)
{
    key_append_text(key, text);
    key->size--;
}

static enum status read_number(struct slice *rest, double *number)
{
    if (rest->size < 9)
        return STATUS_CORRUPT;
    uint64_t bits = 0;
    memcpy(&bits, rest->data + 1, 8);
    bits = __builtin_bswap64(bits);
    bits = (bits >> 63) != 0 ? bits & ~((uint64_t)1 << 63) : ~bits;
    memcpy(number, &bits, 8);
    rest->data += 9;
    rest->size -= 9;
    return STATUS_OK;
}

static enum status read_text(struct key_reader *reader, struct slice *text)
{
    const uint8_t *at = reader->rest.data;
    size_t size = reader->rest.size;
    buffer_clear(&reader->scratch);
    uint8_t *to = buffer_reserve(&reader->scratch, size);
    size_t length = 0;
    size_t i = 1;
    for (;; i++) {
        if (i >= size)
            return STATUS_CORRUPT;
        if (at[i] == 0) {
            if (i + 1 >= size || at[i + 1] != 0xFF)
                break; /* a bare zero ends the text */
            i++;
            to[length++] = 0;
        } else {
            to[length++] = at[i];
        }
    }
    reader->scratch.size = length;
    *text = slice_make(to, length);
    reader->rest.data = at + i + 1;
    reader->rest.size = size - i - 1;
    return STATUS_OK;
}

enum status key_read(struct key_reader *reader, struct key_element *element)
{
    if (reader->rest.size == 0)
        return STATUS_INCOMPLETE;
    element->type = (enum key_type)reader->rest.data[0];
    switch (element->type) {
    case KEY_FALSE:
    case KEY_TRUE:
        reader->rest.data++;
        reader->rest.size--;
        return STATUS_OK;
    case KEY_NUMBER:
        return read_number(&reader->rest, &element->number);
    case KEY_TEXT:
        return read_text(reader, &element->text);
    default:
        return STATUS_CORRUPT;
    }
}

/* Skips a text. False: it has no end mark. */
static bool pass_text(struct slice *rest)
{
    for (size_t i = 1; i < rest->size; i++) {
        if (rest->data[i] != 0)
            continue;
        if (i + 1 == rest->size || rest->data[i + 1] != 0xFF) {
            *rest = slice_make(rest->data + i + 1, rest->size - i - 1);
            return true;
        }
        i++;
    }
    return false;
}

bool key_pass(struct slice *key)
{
    const uint8_t type = key->size > 0 ? key->data[0] : 0;
    double number = 0;
    if (type == KEY_FALSE || type == KEY_TRUE)
        *key = slice_make(key->data + 1, key->size - 1);
    else if (type == KEY_TEXT ? !pass_text(key)
                              : type != KEY_NUMBER || read_number(key, &number) != STATUS_OK || !isfinite(number))
        return false;
    return true;
}

bool key_is_whole(struct slice key)
{
    const bool some = key.size > 0;
    while (key.size > 0)
        if (!key_pass(&key))
            return false;
    return some;
}

void key_after_prefix(struct buffer *key)
{
    while (key->size > 0 && key->data[key->size - 1] == 0xFF)
        key->size--;
    CHECK(key->size > 0);
    key->data[key->size - 1]++;
}

/* The new byte is above the type of any next element, and below the FF of a text that goes on. */
void key_after_elements(struct buffer *key)
{
    buffer_append_byte(key, KEY_TEXT + 1);
}
