/* wire/plain_text.c - see wire/plain_text.h. */
#include "wire/plain_text.h"

#include <stdio.h>

#include "base/utf8.h"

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

void plain_append(struct buffer *out, uint32_t code)
{
    static const uint8_t heads[] = {0, 0xC0, 0xE0, 0xF0};
    int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    buffer_append_byte(out, (uint8_t)(heads[more] | code >> (6 * more)));
    while (more-- > 0)
        buffer_append_byte(out, (uint8_t)(0x80 | (code >> (6 * more) & 0x3F)));
}

size_t plain_check(struct slice text, const char *remedy, struct plain_fault *fault)
{
    for (size_t at = 0, size = 0; at < text.size; at += size) {
        const uint8_t byte = text.data[at];
        size = utf8_size(text.data + at, text.size - at);
        if (byte == 0 || size == 0) {
            plain_place(text, at, &fault->line, &fault->column);
            snprintf(fault->what, sizeof fault->what, "byte %02X is not UTF-8 text; %s", byte, remedy);
            return at;
        }
    }
    return text.size;
}

bool plain_text(struct buffer *text, struct plain_fault *fault)
{
    static const char mark[] = "\xEF\xBB\xBF";
    static const char remedy[] = "convert the file from its encoding, such as WINDOWS-1252 or UTF-16: "
                                 "iconv -f ENCODING -t UTF-8 FILE > NEW";
    end_lines(text);
    if (text->size >= sizeof mark - 1 && memcmp(text->data, mark, sizeof mark - 1) == 0)
        buffer_consume(text, sizeof mark - 1);
    return plain_check(buffer_slice(text), remedy, fault) == text->size;
}

void plain_explain(struct buffer *out, const char *path, const struct plain_fault *fault)
{
    char place[32];
    snprintf(place, sizeof place, ":%u:%u: ", fault->line, fault->column);
    buffer_append_text(out, path);
    buffer_append_text(out, place);
    buffer_append_text(out, fault->what);
}
