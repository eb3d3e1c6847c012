/* base/unicode_marks.c - letters and their marks, as one character each or as several: unicode_compose, unicode_decompose,
 * unicode_fold. See base/unicode.h.
 *
 * Each stretch between two ASCII characters is taken apart, its marks are put in order, and the parts of one character are
 * joined: the normal forms C and D of UAX #15.
 */
#include "base/unicode_marks.h"

#include <string.h>

#include "base/memory.h"
#include "base/unicode.h"

#define COUNT(list) (sizeof(list) / sizeof(list)[0])

/* Syllables of Hangul are made up by numbers, of a first consonant, a vowel, and perhaps a last consonant. */
enum {
    SYLLABLE = 0xAC00,
    FIRST = 0x1100,
    VOWEL = 0x1161,
    LAST = 0x11A7, /* one before the first of them: none */
    FIRST_COUNT = 19,
    VOWEL_COUNT = 21,
    LAST_COUNT = 28
};

enum { PART_MIN = 0xC0 /* no character before it is made of others */, MARK_MIN = 0x300, FEW_MARKS = 16 };

struct character {
    uint32_t code;
    uint8_t class; /* 0: no mark, which others can follow */
};

/* A stretch of text. */
struct characters {
    struct character *list;
    size_t capacity;
    size_t count;
};

static uint8_t class_of(uint32_t code)
{
    size_t low = 0;
    size_t high = COUNT(combining);
    if (code < MARK_MIN)
        return 0;
    while (high - low > 1) {
        const size_t middle = (low + high) / 2;
        if (combining[middle] >> 8 <= code)
            low = middle;
        else
            high = middle;
    }
    return (uint8_t)combining[low];
}

/* --- taking apart ----------------------------------------------------------------------------------------------------- */

static void add(struct characters *all, uint32_t code)
{
    MEM_RESERVE(all->list, all->capacity, all->count + 1);
    all->list[all->count++] = (struct character){.code = code, .class = class_of(code)};
}

/* The two characters that this one is made of; NULL: it is made of none. */
static const uint32_t *find_parts(uint32_t code)
{
    size_t low = 0;
    size_t high = COUNT(parts) / 3;
    while (high - low > 1) {
        const size_t middle = (low + high) / 2;
        if (parts[3 * middle] <= code)
            low = middle;
        else
            high = middle;
    }
    return parts[3 * low] == code ? &parts[3 * low + 1] : NULL;
}

static void take_apart(struct characters *all, uint32_t code)
{
    uint32_t behind[8]; /* parts of parts: at most four */
    size_t count = 0;
    const uint32_t syllable = code - SYLLABLE; /* huge for characters before it */
    if (syllable < FIRST_COUNT * VOWEL_COUNT * LAST_COUNT) {
        add(all, FIRST + syllable / LAST_COUNT / VOWEL_COUNT);
        add(all, VOWEL + syllable / LAST_COUNT % VOWEL_COUNT);
        if (syllable % LAST_COUNT != 0)
            add(all, LAST + syllable % LAST_COUNT);
        return;
    }
    for (const uint32_t *two = NULL; code >= PART_MIN && (two = find_parts(code)) != NULL; code = two[0])
        if (two[1] != 0)
            behind[count++] = two[1];
    add(all, code);
    while (count > 0)
        add(all, behind[--count]);
}

/* --- the order of marks ----------------------------------------------------------------------------------------------- */

/* Sorts marks by class. Those of one class keep their order. */
static void sort_marks(struct character *marks, size_t count)
{
    if (count > FEW_MARKS) {
        size_t places[257] = {0};
        struct character *const before = mem_alloc(count * sizeof *before);
        memcpy(before, marks, count * sizeof *before);
        for (size_t i = 0; i < count; i++)
            places[before[i].class + 1]++;
        for (size_t i = 1; i < COUNT(places); i++)
            places[i] += places[i - 1];
        for (size_t i = 0; i < count; i++)
            marks[places[before[i].class]++] = before[i];
        mem_free(before);
        return;
    }
    for (size_t i = 1; i < count; i++) {
        const struct character mark = marks[i];
        size_t at = i;
        for (; at > 0 && marks[at - 1].class > mark.class; at--)
            marks[at] = marks[at - 1];
        marks[at] = mark;
    }
}

static void order(struct characters *all)
{
    for (size_t i = 0, from = 0; i <= all->count; i++) {
        if (i < all->count && all->list[i].class != 0)
            continue;
        sort_marks(all->list + from, i - from);
        from = i + 1;
    }
}

/* --- joining ---------------------------------------------------------------------------------------------------------- */

/* The character that is made of these two; 0: there is none. */
static uint32_t join(uint32_t first, uint32_t second)
{
    size_t low = 0;
    size_t high = COUNT(by_parts);
    if (first - FIRST < FIRST_COUNT && second - VOWEL < VOWEL_COUNT)
        return SYLLABLE + ((first - FIRST) * VOWEL_COUNT + second - VOWEL) * LAST_COUNT;
    if (first - SYLLABLE < FIRST_COUNT * VOWEL_COUNT * LAST_COUNT && (first - SYLLABLE) % LAST_COUNT == 0 &&
        second - LAST - 1 < LAST_COUNT - 1)
        return first + second - LAST;
    if (second < MARK_MIN)
        return 0;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        const uint32_t *const one = &parts[3 * by_parts[middle]];
        if (one[1] == first && one[2] == second)
            return one[0];
        if (one[1] < first || (one[1] == first && one[2] < second))
            low = middle + 1;
        else
            high = middle;
    }
    return 0;
}

static void join_all(struct characters *all)
{
    struct character *const list = all->list;
    size_t letter = SIZE_MAX; /* the last one that is no mark */
    size_t count = 0;
    for (size_t i = 0; i < all->count; i++) {
        /* A mark of the same class, or a letter, parts it from the letter. */
        const bool near = letter != SIZE_MAX && (count == letter + 1 || list[count - 1].class < list[i].class);
        const uint32_t joined = near ? join(list[letter].code, list[i].code) : 0;
        if (joined != 0) {
            list[letter].code = joined;
            continue;
        }
        if (list[i].class == 0)
            letter = count;
        list[count++] = list[i];
    }
    all->count = count;
}

/* --- texts ------------------------------------------------------------------------------------------------------------ */

static void normalize(struct slice text, bool joins, struct buffer *out)
{
    struct characters all = {0};
    const uint8_t *at = text.data;
    const uint8_t *const end = at + text.size;
    while (at < end) {
        if (*at < 0x80 && (at + 1 == end || at[1] < 0x80)) {
            buffer_append_byte(out, *at++);
            continue;
        }
        all.count = 0;
        do
            take_apart(&all, unicode_read(&at));
        while (at < end && *at >= 0x80);
        order(&all);
        if (joins)
            join_all(&all);
        for (size_t i = 0; i < all.count; i++)
            unicode_append(out, all.list[i].code);
    }
    mem_free(all.list);
}

void unicode_compose(struct slice text, struct buffer *out)
{
    normalize(text, true, out);
}

void unicode_decompose(struct slice text, struct buffer *out)
{
    normalize(text, false, out);
}

void unicode_fold(struct slice text, struct buffer *out)
{
    struct buffer apart = {0};
    struct buffer folded = {0};
    unicode_decompose(text, &apart); /* a mark that becomes a letter (U+0345) stands behind the others first */
    unicode_fold_case(buffer_slice(&apart), &folded);
    unicode_compose(buffer_slice(&folded), out);
    buffer_close(&apart);
    buffer_close(&folded);
}
