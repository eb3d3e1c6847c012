/* script/module/error_codes.c - see script/module/error_codes.h. */
#include "script/module/error_codes.h"

#include <string.h>

#include "wire/error.h"
#include "wire/pack.h"

/* Returns the code that `text` begins with, in quotes; otherwise an empty slice. */
static struct slice quoted_code(struct slice text)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
    size_t end = 1;
    if (text.data[0] != '\'' && text.data[0] != '"')
        return (struct slice){0};
    while (end < text.size && memchr(letters, text.data[end], sizeof letters - 1) != NULL)
        end++;
    const bool found = end < text.size && text.data[end] == text.data[0] &&
                       error_code_of_service((const char *)text.data + 1, end - 1);
    return slice_make(text.data + 1, found ? end - 1 : 0);
}

static bool begins_with_keyword(struct slice text)
{
    return text.size >= 4 && (memcmp(text.data, "fail", 4) == 0 || memcmp(text.data, "need", 4) == 0 ||
                              memcmp(text.data, "code", 4) == 0);
}

void error_codes_pack(struct slice sources, struct buffer *out)
{
    struct slice codes[ERROR_CODES_MAX];
    uint32_t count = 0;
    bool after_keyword = false;
    for (size_t i = 0; i < sources.size && count < ERROR_CODES_MAX; i++) {
        const struct slice rest = slice_make(sources.data + i, sources.size - i);
        after_keyword = rest.data[0] != '\n' && (after_keyword || begins_with_keyword(rest));
        const struct slice code = after_keyword ? quoted_code(rest) : (struct slice){0};
        if (code.size == 0)
            continue;
        uint32_t at = 0;
        while (at < count && slice_compare(codes[at], code) < 0)
            at++;
        if (at < count && slice_equal(codes[at], code))
            continue;
        memmove(&codes[at + 1], &codes[at], (count++ - at) * sizeof *codes);
        codes[at] = code;
    }
    if (count > 0)
        pack_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        pack_text(out, codes[i]);
}
