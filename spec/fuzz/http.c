/* http.c - requests of HTTP (wire/http_read.h, wire/http_args.h), in pieces: how a request arrives must not change what it is. */
#include "fuzz.h"
#include "wire/http_args.h"
#include "wire/http_read.h"

static void honest(void)
{
    static const char *const requests[] = {
        "\3GET /v1/kv/get?key=a%20b&n=5&args=[1] HTTP/1.1\r\nHost: localhost:7301\r\nTidelock-Read: stale\r\n\r\n",
        "\20GET /v1/kv/get?args=%5B%22a%22,null%5D&live&read=lease HTTP/1.1\r\nHost: a\r\nConnection: "
        "close\r\n\r\n",
        "\5\r\nGET HTTP://[::1]:7301?live&tidelock_token=a HTTP/1.1\r\nHost: a\r\nAccept: "
        "text/html;x=\"a,\\\"\";q=0.5\r\n"
        "Accept: */*\r\nCookie: a=b\r\nCookie: tidelock_token=\"c\"\r\nAuthorization: Bearer  d\r\n\r\n",
        "\7POST /v1/kv/set HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: "
        "17\r\n\r\n[\"a\",{\"b\":[1.5]}]",
        "\50POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nExpect: "
        "100-continue\r\n\r\n4\r\n[\"a\"\r\n2;x=y\r\n,1\r\n1\r\n]"
        "\r\n0\r\nX: y\r\n\r\nHEAD / HTTP/1.1\r\nHost: a\r\n\r\n"};
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++)
        fuzz_honest_text(requests[i]);
}

static void read_args(const struct http_request *request)
{
    struct buffer args = {0};
    struct http_options options;
    char why[HTTP_WHY_BYTES] = "";
    bool by_name = false;
    CHECK(request->path.size > 0);
    if (http_args_of_query(request->query, &options, &args, why))
        CHECK(pack_check(buffer_slice(&args)) == STATUS_OK);
    else
        CHECK(why[0] != 0);
    buffer_clear(&args);
    if (http_args_of_body(request->body, &by_name, &args, why)) {
        struct pack_reader reader = pack_reader_make(buffer_slice(&args));
        CHECK(pack_skip(&reader, PACK_DEPTH_MAX + 1, NULL) == STATUS_OK && pack_rest(&reader).size == 0);
    }
    buffer_close(&args);
}

static void read_field(struct slice value)
{
    struct slice part;
    (void)http_prefers_html(value);
    (void)http_host_name(value, &part);
    CHECK(part.size <= value.size);
    CHECK(http_bearer_token(value).size + http_cookie(value, HTTP_TOKEN_NAME).size <= 2 * value.size);
    for (struct slice list = value; http_next_element(&list, ',', &part);)
        CHECK(part.size > 0 && part.data >= value.data && part.data + part.size <= value.data + value.size);
}

/* Both readers have read the same bytes, `pieces` in several pieces. */
static void compare(struct http_reader *pieces, struct http_reader *whole, struct slice bytes, size_t used,
                    size_t again)
{
    struct http_request one, other;
    CHECK_EQ(pieces->state, whole->state);
    CHECK_EQ(pieces->status, whole->status);
    if (pieces->state != HTTP_AT_END)
        return;
    CHECK_EQ(used, again);
    http_read_request(pieces, bytes, &one);
    http_read_request(whole, bytes, &other);
    CHECK(one.method == other.method && one.keep_alive == other.keep_alive);
    CHECK(slice_equal(one.path, other.path) && slice_equal(one.query, other.query) &&
          slice_equal(one.body, other.body));
    for (size_t i = 0; i < HTTP_FIELDS; i++) {
        CHECK(slice_equal(one.fields[i], other.fields[i]));
        read_field(one.fields[i]);
    }
    read_args(&one);
}

static void read_requests(struct slice input)
{
    const size_t piece = (size_t)fuzz_take(&input, 1) + 1;
    struct http_reader pieces = {0}, whole = {0};
    http_read_begin(&pieces);
    for (size_t size = piece; input.size > 0; size += piece) {
        size_t used = 0, again = 0;
        const struct slice there = slice_make(input.data, size < input.size ? size : input.size);
        const enum http_state state = http_read(&pieces, there, &used);
        CHECK(state != HTTP_AT_END || (used > 0 && used <= there.size));
        http_read_begin(&whole);
        (void)http_read(&whole, there, &again);
        compare(&pieces, &whole, there, used, again);
        if (state == HTTP_AT_FAULT || (state != HTTP_AT_END && there.size == input.size))
            break;
        if (state != HTTP_AT_END)
            continue;
        input.data += used;
        input.size -= used;
        size = 0;
        http_read_begin(&pieces);
    }
    http_read_close(&pieces);
    http_read_close(&whole);
}

const struct fuzz_target fuzz_http = {"http", honest, read_requests};
