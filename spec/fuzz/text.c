/* text.c - text files as they are saved (wire/plain_text.h): what is accepted is plain. */
#include "fuzz.h"
#include "wire/pack.h"
#include "wire/plain_text.h"

static void honest(void)
{
    fuzz_honest_text("\xEF\xBB\xBF-- caf\xC3\xA9\r\nreturn '\xF0\x9F\x98\x80'\r");
    fuzz_honest_text("1,two\n\"th\"\"ree\"");
}

static void read_text(struct slice input)
{
    struct plain_fault fault;
    struct buffer text = {};
    buffer_append(&text, input.data, input.size);
    const bool good = plain_text(&text, &fault);
    CHECK(good == (pack_is_utf8(input) && (input.size == 0 || memchr(input.data, 0, input.size) == nullptr)));
    if (!good)
        CHECK(fault.line > 0 && fault.column > 0 && fault.what[0] != 0);
    else if (text.size > 0)
        CHECK(pack_is_utf8(buffer_slice(&text)) && text.size <= input.size + 1 && text.data[text.size - 1] == '\n' &&
              memchr(text.data, '\r', text.size) == nullptr);
    buffer_close(&text);
}

const struct fuzz_target fuzz_text = {"text", honest, read_text};
