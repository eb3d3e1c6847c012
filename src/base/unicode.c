/* base/unicode.c - see base/unicode.h. */
#include "base/unicode.h"

#include "base/unicode_tables.h"
#include "base/utf8.h"

#define COUNT(list) (sizeof(list) / sizeof(list)[0])

/* The values of Word_Break. Pictographic characters have their own, as one rule names them (WB3c); some are letters. */
enum word_class {
    OTHER,
    CR,
    LF,
    NEWLINE,
    EXTEND,
    ZWJ,
    FORMAT,
    KATAKANA,
    HEBREW_LETTER,
    LETTER,
    SINGLE_QUOTE,
    DOUBLE_QUOTE,
    MID_NUM_LET,
    MID_LETTER,
    MID_NUM,
    NUMERIC,
    EXTEND_NUM_LET,
    SPACE,
    REGIONAL_INDICATOR,
    PICTOGRAPHIC,
    LETTER_PICTOGRAPHIC
};

enum { CLASS = 31, ALPHANUMERIC = 32, CASED = 64, CASE_IGNORABLE = 128 };
enum { CAPITAL_SIGMA = 0x3A3, FINAL_SIGMA = 0x3C2 };

const char *unicode_version(void)
{
    return UNICODE_VERSION;
}

/* --- characters ------------------------------------------------------------------------------------------------------- */

const uint8_t *unicode_check(struct slice text, size_t *count)
{
    const uint8_t *at = text.data;
    const uint8_t *const end = at + text.size;
    for (*count = 0; at < end; ++*count) {
        const size_t size = utf8_size(at, (size_t)(end - at));
        if (size == 0)
            break;
        at += size;
    }
    return at;
}

uint32_t unicode_read(const uint8_t **at)
{
    uint32_t code = *(*at)++;
    if (code < 0x80)
        return code;
    const unsigned more = code < 0xE0 ? 1 : code < 0xF0 ? 2 : 3;
    code &= 0x3Fu >> more;
    for (unsigned i = 0; i < more; i++)
        code = code << 6 | (*(*at)++ & 0x3F);
    return code;
}

void unicode_append(struct buffer *out, uint32_t code)
{
    uint8_t *to = buffer_reserve(out, 4);
    if (code < 0x80) {
        to[0] = (uint8_t)code;
        out->size += 1;
        return;
    }
    const size_t more = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    for (size_t i = more; i > 0; i--, code >>= 6)
        to[i] = (uint8_t)(0x80 | (code & 0x3F));
    to[0] = (uint8_t)((0xFF00u >> (more + 1) & 0xFF) | code);
    out->size += more + 1;
}

static unsigned properties_of(uint32_t code)
{
    size_t low = 0;
    size_t high = code < 0x80 ? ASCII_RANGES : COUNT(properties);
    while (high - low > 1) {
        const size_t middle = (low + high) / 2;
        if (properties[middle] >> 8 <= code)
            low = middle;
        else
            high = middle;
    }
    return properties[low] & 0xFF;
}

/* --- case ------------------------------------------------------------------------------------------------------------- */

struct case_table {
    const struct case_range *ranges;
    size_t ranges_count;
    const struct case_long *longs;
    size_t longs_count;
};

static const struct case_table lower = {lower_ranges, COUNT(lower_ranges), lower_long, COUNT(lower_long)};
static const struct case_table fold = {fold_ranges, COUNT(fold_ranges), fold_long, COUNT(fold_long)};
static const struct case_table upper = {upper_ranges, COUNT(upper_ranges), upper_long, COUNT(upper_long)};

static void append_changed(const struct case_table *table, uint32_t code, struct buffer *out)
{
    for (size_t i = 0; i < table->longs_count && table->longs[i].from <= code; i++) {
        const struct case_long *one = &table->longs[i];
        for (size_t k = 0; one->from == code && k < 3 && one->to[k] != 0; k++)
            unicode_append(out, one->to[k]);
        if (one->from == code)
            return;
    }
    size_t low = 0;
    size_t high = table->ranges_count;
    while (high - low > 1) {
        const size_t middle = (low + high) / 2;
        if (table->ranges[middle].first <= code)
            low = middle;
        else
            high = middle;
    }
    const struct case_range *range = &table->ranges[low];
    const uint32_t behind = code - range->first; /* huge for a character before the first range */
    const bool moves = behind < (uint32_t)range->count * range->step && behind % range->step == 0;
    unicode_append(out, moves ? (uint32_t)((int32_t)code + range->distance) : code);
}

/* Whether the sigma from `at` to `behind` ends a word: a letter with case stands before it, and none behind it. Some
 * characters do not count, such as apostrophes. */
static bool is_final_sigma(struct slice text, const uint8_t *at, const uint8_t *behind)
{
    unsigned before = CASE_IGNORABLE;
    unsigned after = CASE_IGNORABLE;
    while (at > text.data && (before & CASE_IGNORABLE) != 0) {
        do
            at--;
        while ((*at & 0xC0) == 0x80);
        const uint8_t *next = at;
        before = properties_of(unicode_read(&next));
    }
    while (behind < text.data + text.size && (after & CASE_IGNORABLE) != 0)
        after = properties_of(unicode_read(&behind));
    return (before & (CASED | CASE_IGNORABLE)) == CASED && (after & (CASED | CASE_IGNORABLE)) != CASED;
}

static void change_case(const struct case_table *table, uint8_t first, struct slice text, struct buffer *out)
{
    const uint8_t *at = text.data;
    const uint8_t *const end = at + text.size;
    while (at < end) {
        const uint8_t *const from = at;
        const uint32_t code = unicode_read(&at);
        if (code < 0x80)
            buffer_append_byte(out, (uint8_t)((uint8_t)(code - first) < 26 ? code ^ 0x20 : code));
        else if (code == CAPITAL_SIGMA && table == &lower && is_final_sigma(text, from, at))
            unicode_append(out, FINAL_SIGMA);
        else
            append_changed(table, code, out);
    }
}

void unicode_lower(struct slice text, struct buffer *out)
{
    change_case(&lower, 'A', text, out);
}

void unicode_upper(struct slice text, struct buffer *out)
{
    change_case(&upper, 'a', text, out);
}

void unicode_fold_case(struct slice text, struct buffer *out)
{
    change_case(&fold, 'A', text, out);
}

/* --- words ------------------------------------------------------------------------------------------------------------ */

static bool is_newline(unsigned class)
{
    return class == CR || class == LF || class == NEWLINE;
}

/* Whether the character belongs to the one before it. No rule but WB3 and WB4 sees it. */
static bool is_attached(unsigned class)
{
    return class == EXTEND || class == FORMAT || class == ZWJ;
}

static bool is_letter(unsigned class)
{
    return class == LETTER || class == HEBREW_LETTER || class == LETTER_PICTOGRAPHIC;
}

static bool is_within_letters(unsigned class)
{
    return class == MID_LETTER || class == MID_NUM_LET || class == SINGLE_QUOTE;
}

static bool is_within_digits(unsigned class)
{
    return class == MID_NUM || class == MID_NUM_LET || class == SINGLE_QUOTE;
}

/* The class of the next character that rules see, from `at` on; OTHER if none asks for what stands behind `class`. */
static unsigned look_ahead(unsigned class, const uint8_t *at, const uint8_t *end)
{
    unsigned next = EXTEND;
    if (!is_within_letters(class) && !is_within_digits(class) && class != DOUBLE_QUOTE)
        return OTHER;
    while (at < end && is_attached(next))
        next = properties_of(unicode_read(&at)) & CLASS;
    return next;
}

/* The rules WB5 to WB13: whether no boundary lies between `left` and `right`. `before` stands before `left`, `after`
 * behind `right`. */
static bool joins(unsigned before, unsigned left, unsigned right, unsigned after)
{
    const bool word_left = is_letter(left) || left == NUMERIC || left == KATAKANA;
    const bool word_right = is_letter(right) || right == NUMERIC || right == KATAKANA;
    if ((word_left && word_right && (left == KATAKANA) == (right == KATAKANA)) ||
        (right == EXTEND_NUM_LET && (word_left || left == EXTEND_NUM_LET)) ||
        (left == EXTEND_NUM_LET && word_right))
        return true;
    if (is_letter(left) && is_within_letters(right) && is_letter(after))
        return true;
    if (is_letter(before) && is_within_letters(left) && is_letter(right))
        return true;
    if ((left == NUMERIC && is_within_digits(right) && after == NUMERIC) ||
        (before == NUMERIC && is_within_digits(left) && right == NUMERIC))
        return true;
    return (left == HEBREW_LETTER &&
            (right == SINGLE_QUOTE || (right == DOUBLE_QUOTE && after == HEBREW_LETTER))) ||
           (before == HEBREW_LETTER && left == DOUBLE_QUOTE && right == HEBREW_LETTER);
}

bool unicode_next_stretch(struct slice *text, struct slice *stretch)
{
    const uint8_t *at = text->data;
    const uint8_t *const end = at + text->size;
    unsigned properties_here = properties_of(unicode_read(&at));
    unsigned found = properties_here;
    unsigned last = properties_here & CLASS;          /* the character before, whatever it is */
    unsigned left = is_attached(last) ? OTHER : last; /* the last one that rules see, and the one before that */
    unsigned before = OTHER;
    bool flag = left == REGIONAL_INDICATOR; /* two of them are one flag */
    while (at < end) {
        const uint8_t *next = at;
        properties_here = properties_of(unicode_read(&next));
        const unsigned class = properties_here & CLASS;
        const bool pictographic = class == PICTOGRAPHIC || class == LETTER_PICTOGRAPHIC;
        const bool attached = is_attached(class);
        const bool half_flag = flag && left == REGIONAL_INDICATOR && class == REGIONAL_INDICATOR;
        if (is_newline(last) || is_newline(class)) {
            if (last != CR || class != LF)
                break;
        } else if (!attached && !half_flag && !(last == ZWJ && pictographic) &&
                   !(last == SPACE && class == SPACE) &&
                   !joins(before, left, class, look_ahead(class, next, end))) {
            break;
        }
        found |= properties_here;
        last = class;
        at = next;
        if (attached)
            continue;
        before = left;
        left = class;
        flag = class == REGIONAL_INDICATOR && !half_flag;
    }
    *stretch = slice_make(text->data, (size_t)(at - text->data));
    *text = slice_make(at, (size_t)(end - at));
    return (found & ALPHANUMERIC) != 0;
}
