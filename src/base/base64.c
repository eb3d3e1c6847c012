/* base/base64.c - see base/base64.h. */
#include "base/base64.h"

void base64_encode(struct slice bytes, enum base64_kind kind, struct buffer *text)
{
    static const char standard[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    static const char url[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    const char *const digits = kind == BASE64_URL ? url : standard;
    uint8_t *to = buffer_reserve(text, (bytes.size / 3 + 1) * 4);
    for (size_t i = 0; i < bytes.size; i += 3) {
        const size_t left = bytes.size - i;
        uint32_t word = (uint32_t)bytes.data[i] << 16;
        word |= left > 1 ? (uint32_t)bytes.data[i + 1] << 8 : 0;
        word |= left > 2 ? bytes.data[i + 2] : 0;
        for (uint32_t digit = 0; digit < 4; digit++)
            if (digit <= left)
                *to++ = (uint8_t)digits[(word >> (18 - 6 * digit)) & 63];
            else if (kind == BASE64_STANDARD)
                *to++ = '=';
    }
    text->size = (size_t)(to - text->data);
}

/* Returns the six bits of a character, or -1. */
static int value_of(uint8_t c, bool strict)
{
    if (c >= 'A' && c <= 'Z')
        return c - 'A';
    if (c >= 'a' && c <= 'z')
        return c - 'a' + 26;
    if (c >= '0' && c <= '9')
        return c - '0' + 52;
    if (c == '+' || (c == '-' && !strict))
        return 62;
    return c == '/' || (c == '_' && !strict) ? 63 : -1;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

enum base64_fault base64_decode(struct slice text, bool strict, struct buffer *bytes, size_t *at)
{
    uint32_t held = 0; /* bits that wait for the rest of their byte */
    unsigned bits = 0;
    size_t digits = 0;
    size_t equals = 0;
    uint8_t *to = buffer_reserve(bytes, text.size / 4 * 3 + 3);
    for (*at = 0; *at < text.size; ++*at) {
        const uint8_t c = text.data[*at];
        const int value = value_of(c, strict);
        if (c == '=') {
            equals++;
        } else if (value >= 0 && equals == 0) {
            held = held << 6 | (uint32_t)value;
            bits += 6;
            digits++;
            if (bits >= 8) {
                bits -= 8;
                *to++ = (uint8_t)(held >> bits);
                held &= (1u << bits) - 1;
            }
        } else if (strict || !is_blank(c)) {
            return BASE64_CHARACTER;
        }
    }
    if (digits % 4 == 1 || ((strict || equals > 0) && (equals > 2 || (digits + equals) % 4 != 0)))
        return BASE64_CUT;
    /* With a rest, several texts would stand for the same bytes. */
    if (held != 0)
        return BASE64_REST;
    bytes->size = (size_t)(to - bytes->data);
    return BASE64_GOOD;
}
