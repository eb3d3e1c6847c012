/* wire/csv_pack.c - see wire/csv_pack.h. */
#include "wire/csv_pack.h"

#include "wire/pack.h"

enum { COLUMNS_MAX = 256, NUMBER_BYTES_MAX = 15, ITEM_HEAD = 3 };

static bool pack_cell(struct buffer *out, struct slice cell, uint8_t class)
{
    const bool negative = cell.data[0] == '-';
    const uint8_t *const first = cell.data + negative, *const end = cell.data + cell.size, *at = first;
    uint64_t digits = 0;
    double scale = 1;
    for (; class != 't' && at < end && *at >= '0' && *at <= '9'; at++)
        digits = 10 * digits + (uint64_t)(*at - '0');
    if (class == 't' || class == 'k') {
        pack_text(out, cell);
        return at == first;
    }
    if (cell.size > NUMBER_BYTES_MAX || at == first || (*first == '0' && (at > first + 1 || negative)))
        return false;
    if (class == 'n' && (end - at == 2 || end - at == 3) && *at == '.') /* three digits may be thousands */
        for (at++; at < end && *at >= '0' && *at <= '9'; at++, scale *= 10)
            digits = 10 * digits + (uint64_t)(*at - '0');
    pack_number(out,
                (negative ? -1 : 1) * (double)digits / scale); /* both are exact, so this rounds as strtod does */
    return at == end;
}

size_t csv_pack_line(struct slice text, uint8_t separator, size_t width, struct slice layout, struct buffer *out)
{
    struct slice cells[COLUMNS_MAX];
    size_t at = 0;
    if (width == 0 || width > COLUMNS_MAX)
        return 0;
    for (size_t i = 0; i < width; i++, at++) {
        const size_t from = at;
        while (at < text.size && text.data[at] != separator && text.data[at] != '\n' && text.data[at] != '\r')
            at++;
        if (at == from || at == text.size || (text.data[at] == separator) != (i + 1 < width) ||
            text.data[from] <= ' ' || text.data[from] == '"' || text.data[from] == '\'')
            return 0;
        cells[i] = slice_make(text.data + from, at - from);
    }
    for (size_t i = 0; i < layout.size; i += ITEM_HEAD + (size_t)layout.data[i + 2]) {
        const uint8_t *item = layout.data + i;
        if (layout.size - i < ITEM_HEAD || item[2] > layout.size - i - ITEM_HEAD || item[0] >= width)
            return 0;
        buffer_append(out, item + ITEM_HEAD, item[2]);
        if (!pack_cell(out, cells[item[0]], item[1]))
            return 0;
    }
    return at + (text.data[at - 1] == '\r' && at < text.size && text.data[at] == '\n');
}
