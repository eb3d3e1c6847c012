/* resp.c - requests of Redis clients (wire/resp_read.h), in pieces: how one arrives must not change what it is; and answers of any
 * value (wire/resp_write.h). */
#include <stdio.h>

#include "fuzz.h"
#include "wire/pack.h"
#include "wire/resp_read.h"
#include "wire/resp_write.h"

static void honest(void)
{
    fuzz_honest_text("\003*3\r\n$3\r\nSET\r\n$6\r\ncolour\r\n$4\r\nteal\r\n*1\r\n$4\r\nPING\r\n");
    fuzz_honest_text("\001*0\r\n*2\r\n$4\r\nMGET\r\n$0\r\n\r\n");
    fuzz_honest_text("\002SET 'it\\'s' \"a\\x41\\n\"\r\n\r\nINCRBY n -9223372036854775808\n*1\r\n$4\r\nPING\r\n");
    struct buffer out = {0};
    buffer_append_byte(&out, 255); /* an answer */
    pack_map(&out, 2);
    pack_text(&out, slice_text("list"));
    pack_array(&out, 4);
    pack_nil(&out);
    pack_boolean(&out, true);
    pack_number(&out, 1.5);
    pack_i64(&out, -70000);
    pack_text(&out, slice_text("text"));
    pack_text(&out, slice_text("\xff"));
    fuzz_honest(buffer_slice(&out));
    buffer_close(&out);
}

/* Reads either kind of request, and checks the words of an inline one. */
static enum status read_request(struct slice bytes, struct resp_walk *walk, size_t *need, const char **why)
{
    if (bytes.data[0] == '*')
        return resp_read(bytes, walk, need, why);
    struct buffer encoded = {0};
    const enum status status = resp_read_inline(bytes, walk, &encoded, why);
    struct resp_words words = {encoded.data, status == STATUS_OK ? walk->words : 0};
    while (words.left > 0) {
        const struct slice word = resp_next(&words);
        int64_t number = 0;
        char printed[24];
        CHECK(word.size < walk->passed && words.at <= encoded.data + encoded.size);
        if (resp_parse_integer(word, &number))
            CHECK(slice_equal(
                word, slice_make(printed, (size_t)snprintf(printed, sizeof printed, "%lld", (long long)number))));
    }
    buffer_close(&encoded);
    return status;
}

static void read_requests(struct slice input, size_t piece)
{
    struct resp_walk walk = {0};
    for (size_t size = piece; input.size > 0; size += piece) {
        const struct slice there = slice_make(input.data, size < input.size ? size : input.size);
        struct resp_walk again = {0};
        size_t need = 0, need_again = 0;
        const char *why = NULL, *why_again = NULL;
        const enum status status = read_request(there, &walk, &need, &why);
        CHECK(read_request(there, &again, &need_again, &why_again) == status);
        CHECK_EQ(need, need_again);
        CHECK((status == STATUS_OK || status == STATUS_INCOMPLETE) == (why == NULL));
        CHECK(walk.passed <= there.size && (why != NULL || walk.words <= RESP_WORDS_MAX));
        if (status == STATUS_INCOMPLETE && there.size < input.size)
            continue;
        if (status != STATUS_OK)
            break;
        struct resp_words words = there.data[0] == '*' ? resp_words_make(there, &walk) : (struct resp_words){0};
        while (words.left > 0) {
            const struct slice word = resp_next(&words);
            CHECK(word.data + word.size + 2 <= there.data + walk.passed);
        }
        input.data += walk.passed;
        input.size -= walk.passed;
        size = 0;
        walk = (struct resp_walk){0};
    }
}

static void read_any(struct slice input)
{
    const size_t piece = (size_t)fuzz_take(&input, 1);
    struct buffer out = {0};
    if (piece < 255) {
        read_requests(input, piece + 1);
        return;
    }
    for (enum resp_version version = RESP2; version <= RESP3; version++) {
        if (resp_value(&out, input, version) != STATUS_OK)
            CHECK_EQ(out.size, 0);
        buffer_clear(&out);
        if (resp_value_text(&out, input, version) != STATUS_OK)
            CHECK_EQ(out.size, 0);
        buffer_clear(&out);
        resp_refusal(&out, input, version == RESP2);
        CHECK(out.size > 4 && memchr(out.data, '\n', out.size) == out.data + out.size - 1);
        buffer_clear(&out);
    }
    buffer_close(&out);
}

const struct fuzz_target fuzz_resp = {"resp", honest, read_any};
