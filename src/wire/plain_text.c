/* wire/plain_text.c - see wire/plain_text.h. */
#include "wire/plain_text.h"

#include <stdio.h>

#include "base/platform.h"
#include "wire/pack.h"

enum { CONTROLS_PART = 50 }; /* a text has fewer control characters than one in so many bytes */

static bool wrong(struct plain_fault *fault, uint32_t line, uint32_t column, const char *what)
{
    fault->line = line;
    fault->column = column;
    snprintf(fault->what, sizeof fault->what, "%s", what);
    return false;
}

static bool begins(const struct buffer *text, const char *bytes, size_t size)
{
    return text->size >= size && memcmp(text->data, bytes, size) == 0;
}

/* --- lines ------------------------------------------------------------------------------------------------------------ */

static void end_lines(struct buffer *text)
{
    uint8_t *to = text->size > 0 ? memchr(text->data, '\r', text->size) : NULL;
    const uint8_t *end = text->data + text->size;
    for (const uint8_t *at = to; at != NULL && at < end; at++) {
        const bool ends = *at == '\r'; /* read before writing: `to` may point to the same byte */
        at += ends && at + 1 < end && at[1] == '\n';
        *to++ = ends ? '\n' : *at;
    }
    if (to != NULL)
        text->size = (size_t)(to - text->data);
    if (text->size > 0 && text->data[text->size - 1] != '\n')
        buffer_append_byte(text, '\n');
}

/* Removes byte-order marks. A file that was joined from several files has one at each place where a file began, always
 * at the start of a line. */
static void drop_marks(struct buffer *text)
{
    static const char mark[] = "\xEF\xBB\xBF";
    uint8_t *to = text->size > 0 ? platform_memmem(text->data, text->size, mark, sizeof mark - 1) : NULL;
    const uint8_t *end = text->data + text->size;
    for (const uint8_t *at = to; to != NULL && at < end;) {
        const bool begins_line = to == text->data || to[-1] == '\n';
        if (begins_line && end - at >= 3 && memcmp(at, mark, sizeof mark - 1) == 0)
            at += sizeof mark - 1;
        else
            *to++ = *at++;
    }
    if (to != NULL)
        text->size = (size_t)(to - text->data);
}

void plain_place(struct slice text, size_t at, uint32_t *line, uint32_t *column)
{
    *line = *column = 1;
    for (size_t i = 0; i < at && i < text.size; i++) {
        *column += (text.data[i] & 0xC0) != 0x80;
        if (text.data[i] == '\n') {
            ++*line;
            *column = 1;
        }
    }
}

/* --- UTF-16 --------------------------------------------------------------------------------------------------------- */

enum wide { WIDE_NO, WIDE_LITTLE, WIDE_BIG };

/* Detects UTF-16 without a mark by the first two characters, which are ASCII in all files that tidelock reads. */
static enum wide find_wide(struct buffer *text)
{
    enum wide wide = begins(text, "\xFF\xFE", 2) ? WIDE_LITTLE : begins(text, "\xFE\xFF", 2) ? WIDE_BIG : WIDE_NO;
    if (wide != WIDE_NO) {
        buffer_consume(text, 2);
        return wide;
    }
    const uint8_t *at = text->data;
    if (text->size < 4 || text->size % 2 != 0)
        return WIDE_NO;
    if (at[0] != 0 && at[1] == 0 && at[2] != 0 && at[3] == 0)
        return WIDE_LITTLE;
    return at[0] == 0 && at[1] != 0 && at[2] == 0 && at[3] != 0 ? WIDE_BIG : WIDE_NO;
}

void plain_append(struct buffer *out, uint32_t code)
{
    static const uint8_t heads[] = {0, 0xC0, 0xE0, 0xF0};
    int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    buffer_append_byte(out, (uint8_t)(heads[more] | code >> (6 * more)));
    while (more-- > 0)
        buffer_append_byte(out, (uint8_t)(0x80 | (code >> (6 * more) & 0x3F)));
}

static uint32_t unit_at(const struct buffer *text, size_t at, enum wide wide)
{
    const uint8_t *byte = text->data + at;
    return wide == WIDE_LITTLE ? byte[0] | (uint32_t)byte[1] << 8 : byte[1] | (uint32_t)byte[0] << 8;
}

static bool narrow(struct buffer *text, enum wide wide, struct plain_fault *fault)
{
    struct buffer out = {0};
    bool good = text->size % 2 == 0;
    size_t at = 0;
    for (; at + 1 < text->size && good; at += 2) {
        uint32_t code = unit_at(text, at, wide);
        if (code >= 0xD800 && code < 0xE000) {
            uint32_t low = code < 0xDC00 && at + 3 < text->size ? unit_at(text, at + 2, wide) : 0;
            good = low >= 0xDC00 && low < 0xE000;
            code = 0x10000 + ((code & 0x3FF) << 10) + (low & 0x3FF);
            at += 2;
        }
        if (good)
            plain_append(&out, code);
    }
    struct buffer before = *text;
    *text = out;
    buffer_close(&before);
    if (good)
        return true;
    uint32_t line = 0;
    uint32_t column = 0;
    end_lines(text);
    plain_place(buffer_slice(text), text->size > 0 ? text->size - 1 : 0, &line, &column);
    return wrong(fault, line, column, "the file is UTF-16, and damaged here; save it anew, as UTF-8");
}

/* --- encodings ---------------------------------------------------------------------------------------------------------- */

/* Returns the number of bytes before the first one that is not UTF-8. */
static size_t sound_size(struct slice text)
{
    size_t at = 0;
    while (at < text.size) {
        size_t more = text.data[at] < 0xC0 ? 1 : text.data[at] < 0xE0 ? 2 : text.data[at] < 0xF0 ? 3 : 4;
        more = more < text.size - at ? more : text.size - at;
        if (!pack_is_utf8(slice_make(text.data + at, more)))
            break;
        at += more;
    }
    return at;
}

/* Whether these bytes, which are no UTF-8, are no text in any other encoding either. */
static bool is_binary(struct slice text)
{
    size_t controls = 0;
    for (size_t at = 0; at < text.size; at++) {
        const uint8_t byte = text.data[at];
        if (byte == 0)
            return true;
        controls += byte < ' ' && (byte < '\t' || byte > '\r');
    }
    return controls > text.size / CONTROLS_PART;
}

/* The message names Windows-1252: most editors that save neither UTF-8 nor UTF-16 save it, and it includes Latin-1. */
static bool check_encoding(struct slice text, struct plain_fault *fault)
{
    char what[sizeof fault->what];
    const uint8_t *zero = text.size > 0 ? memchr(text.data, 0, text.size) : NULL;
    bool sound = pack_is_utf8(text);
    if (sound && zero == NULL)
        return true;
    size_t at = sound ? (size_t)(zero - text.data) : sound_size(text);
    uint32_t line = 0;
    uint32_t column = 0;
    plain_place(text, at, &line, &column);
    if (!sound && is_binary(text))
        return wrong(fault, line, column,
                     "this is no text file: it holds bytes that no text has; name another file");
    snprintf(
        what, sizeof what,
        sound ? "a zero byte, which no text has; take it out, or look whether the file is whole"
              : "byte %02X is no UTF-8: the file is in another encoding, most likely Latin-1; save it as UTF-8, or "
                "convert it: iconv -f WINDOWS-1252 -t UTF-8 FILE > NEW",
        text.data[at]);
    return wrong(fault, line, column, what);
}

bool plain_text(struct buffer *text, enum plain_bytes bytes, struct plain_fault *fault)
{
    if (begins(text, "\xFF\xFE\0\0", 4) || begins(text, "\0\0\xFE\xFF", 4))
        return wrong(fault, 1, 1, "the file is UTF-32; save it as UTF-8");
    enum wide wide = find_wide(text);
    if (wide != WIDE_NO && !narrow(text, wide, fault))
        return false;
    end_lines(text);
    drop_marks(text);
    return bytes == PLAIN_ANY || check_encoding(buffer_slice(text), fault);
}
