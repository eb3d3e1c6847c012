/* tools/bench/load_request.h - makes requests of one kind, whose arguments vary: for tools/bench/load.h.
 *
 * A kind is a list of parts: bytes that are the same in each request, and between them numbers and letters that are drawn.
 */
#ifndef TOOLS_BENCH_LOAD_REQUEST_H
#define TOOLS_BENCH_LOAD_REQUEST_H

#include "base/prng.h"
#include "base/slice.h"
#include "tools/bench/zipf.h"

enum { LOAD_PARTS_MAX = 160 };

enum load_part_kind {
    LOAD_BYTES,  /* the same in each request */
    LOAD_NUMBER, /* a number that is drawn, packed */
    LOAD_TEXT,   /* a text: the next `size` parts are what it consists of */
    LOAD_BINARY, /* the same, and the text is not UTF-8 */
    LOAD_DIGITS, /* within a text: the digits of a number that is drawn */
    LOAD_LETTERS /* within a text: `size` letters, of which the first 8 are drawn */
};

struct load_part {
    enum load_part_kind kind;
    struct slice bytes; /* of LOAD_BYTES */
    size_t size;        /* of LOAD_TEXT, LOAD_BINARY and LOAD_LETTERS */
};

/* One kind of request. A zeroed struct has no parts. */
struct load_request {
    bool has_options;
    struct load_part parts[LOAD_PARTS_MAX];
    size_t parts_count;
    struct buffer letters; /* what LOAD_LETTERS takes */
};

/* Where the numbers come from. */
struct load_source {
    struct prng prng;
    struct zipf zipf;
    uint64_t most; /* numbers are from 1 to this */
    bool by_zipf;  /* by Zipf's law; false: all alike */
};

/* zipf: the exponent of tools/bench/zipf.h; 0: all numbers alike. */
void load_source_begin(struct load_source *source, uint64_t most, double zipf);

/* Sets the parts: the bytes after the id of [0, id, name, args] or [0, id, name, args, options] (wire/request.h). The bytes are
 * copied. load_request_close frees them. */
void load_request_set(struct load_request *request, bool has_options, const struct load_part *parts, size_t count);
void load_request_close(struct load_request *request);

/* Appends a whole request. `number` stands in all places for numbers; 0: they are drawn, and differ, if a few draws find
 * other ones. */
void load_request_pack(const struct load_request *request, struct load_source *source, uint64_t id, uint64_t number,
                       struct buffer *out);

#endif
