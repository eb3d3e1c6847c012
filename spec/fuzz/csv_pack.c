/* csv_pack.c - plain lines of an import (wire/csv_pack.h): a line that is taken has ended, and its numbers are those of strtod. */
#include <stdlib.h>

#include "fuzz.h"
#include "wire/csv_pack.h"
#include "wire/pack.h"

static void honest(void)
{
    fuzz_honest_text("-12.25,7,k1,Item one\r\nnext");
    fuzz_honest_text("0.5,-99999999999999,-k,caf\xC3\xA9\n");
}

static void read_line(struct slice input)
{
    static const uint8_t layout[] = {0, 'n', 1, 0x94, 1, 'i', 0, 2, 'k', 0, 3, 't', 0};
    struct buffer out = {0};
    const size_t size = csv_pack_line(input, ',', 4, slice_make(layout, sizeof layout), &out);
    if (size > 0) {
        struct pack_reader reader = pack_reader_make(buffer_slice(&out));
        struct pack_item item;
        struct slice text;
        uint32_t count = 0;
        char line[40] = "", *at = line;
        CHECK(size <= input.size && (input.data[size - 1] == '\n' || input.data[size - 1] == '\r'));
        memcpy(line, input.data, size < sizeof line ? size : sizeof line - 1);
        CHECK(pack_read_array(&reader, &count) == STATUS_OK);
        for (int i = 0; i < 2; i++) {
            CHECK(pack_read(&reader, &item) == STATUS_OK);
            CHECK(strtod(at, &at) == (item.type == PACK_INT ? (double)item.integer : item.number) && *at++ == ',');
        }
        CHECK(pack_read_text(&reader, &text) == STATUS_OK && pack_read_text(&reader, &text) == STATUS_OK);
        CHECK_EQ(pack_rest(&reader).size, 0);
    }
    CHECK(csv_pack_line(slice_text("1,a\n"), ',', 2, input, &out) % 4 == 0); /* any bytes as a layout */
    buffer_close(&out);
}

const struct fuzz_target fuzz_csv_pack = {"csv_pack", honest, read_line};
