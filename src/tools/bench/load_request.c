/* tools/bench/load_request.c - see tools/bench/load_request.h. */
#include "tools/bench/load_request.h"

#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "wire/pack.h"

enum { DRAWS = 32 }; /* of a number, to differ from the others of its request; then the next free one is taken */

void load_source_begin(struct load_source *source, uint64_t most, double zipf)
{
    *source = (struct load_source){.most = most, .by_zipf = zipf > 0};
    prng_seed(&source->prng, 1);
    if (zipf > 0)
        zipf_prepare(&source->zipf, most, zipf);
}

static uint64_t draw(struct load_source *source)
{
    if (source->by_zipf)
        return zipf_draw(&source->zipf, &source->prng);
    return 1 + prng_below(&source->prng, source->most);
}

static bool is_among(uint64_t number, const uint64_t *list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (list[i] == number)
            return true;
    return false;
}

static uint64_t draw_another(struct load_source *source, const uint64_t *earlier, size_t count)
{
    uint64_t number = draw(source);
    for (int i = 1; i < DRAWS && is_among(number, earlier, count); i++)
        number = draw(source);
    while (count < source->most &&
           is_among(number, earlier, count)) /* a steep law gives the same one nearly always */
        number = number % source->most + 1;
    return number;
}

static size_t count_digits(uint64_t number)
{
    size_t count = 1;
    for (; number >= 10; number /= 10)
        count++;
    return count;
}

static void add_digits(struct buffer *out, uint64_t number)
{
    const size_t size = count_digits(number);
    uint8_t *to = buffer_reserve(out, size);
    for (size_t i = size; i > 0; i--, number /= 10)
        to[i - 1] = (uint8_t)('0' + number % 10);
    out->size += size;
}

/* The first characters are drawn, so hardly any two values are the same. */
static void add_letters(struct buffer *out, struct load_source *source, const struct buffer *letters, size_t size)
{
    const uint64_t drawn = (prng_next(&source->prng) & 0x0f0f0f0f0f0f0f0fu) | 0x4040404040404040u;
    buffer_append(out, letters->data, size);
    memcpy(out->data + out->size - size, &drawn, size < sizeof drawn ? size : sizeof drawn);
}

static bool is_number(const struct load_part *part)
{
    return part->kind == LOAD_NUMBER || part->kind == LOAD_DIGITS;
}

/* Returns the bytes of a text that consists of `count` parts. `numbers` are for its digits. */
static size_t text_size(const struct load_part *parts, size_t count, const uint64_t *numbers)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += parts[i].kind == LOAD_DIGITS    ? count_digits(*numbers++)
                : parts[i].kind == LOAD_LETTERS ? parts[i].size
                                                : parts[i].bytes.size;
    return size;
}

/* Chooses the numbers of a request: its texts begin with their sizes, which depend on them. */
static void choose_numbers(const struct load_request *request, struct load_source *source, uint64_t number,
                           uint64_t *numbers)
{
    size_t count = 0;
    for (size_t i = 0; i < request->parts_count; i++) {
        if (!is_number(&request->parts[i]))
            continue;
        numbers[count] = number > 0 ? number : draw_another(source, numbers, count);
        count++;
    }
}

void load_request_pack(const struct load_request *request, struct load_source *source, uint64_t id, uint64_t number,
                       struct buffer *out)
{
    uint64_t numbers[LOAD_PARTS_MAX];
    const uint64_t *next = numbers;
    choose_numbers(request, source, number, numbers);
    pack_array(out, request->has_options ? 5 : 4);
    pack_u64(out, 0);
    pack_u64(out, id);
    for (size_t i = 0; i < request->parts_count; i++) {
        const struct load_part *part = &request->parts[i];
        if (part->kind == LOAD_BYTES) {
            buffer_append(out, part->bytes.data, part->bytes.size);
        } else if (part->kind == LOAD_LETTERS) {
            add_letters(out, source, &request->letters, part->size);
        } else if (part->kind == LOAD_NUMBER) {
            pack_u64(out, *next++);
        } else if (part->kind == LOAD_DIGITS) {
            add_digits(out, *next++);
        } else {
            pack_text_head(out, text_size(part + 1, part->size, next), part->kind == LOAD_TEXT);
        }
    }
}

void load_request_set(struct load_request *request, bool has_options, const struct load_part *parts, size_t count)
{
    struct buffer *letters = &request->letters;
    CHECK(count <= LOAD_PARTS_MAX);
    for (size_t i = 0; i < count; i++)
        CHECK((parts[i].kind != LOAD_TEXT && parts[i].kind != LOAD_BINARY) || parts[i].size < count - i);
    request->has_options = has_options;
    request->parts_count = count;
    for (size_t i = 0; i < count; i++) {
        request->parts[i] = parts[i];
        if (parts[i].kind == LOAD_BYTES) {
            uint8_t *copy = mem_alloc(parts[i].bytes.size);
            memcpy(copy, parts[i].bytes.data, parts[i].bytes.size);
            request->parts[i].bytes.data = copy;
        }
        while (parts[i].kind == LOAD_LETTERS && letters->size < parts[i].size)
            buffer_append_byte(letters, (uint8_t)('a' + (letters->size * 7 + letters->size / 61) % 26));
    }
}

void load_request_close(struct load_request *request)
{
    for (size_t i = 0; i < request->parts_count; i++)
        mem_free((void *)(uintptr_t)request->parts[i].bytes.data);
    buffer_close(&request->letters);
    request->parts_count = 0;
}
