/* base/unicode.h - what Unicode says of characters: their upper and lower case, what they are made of, and where words begin
 * and end.
 *
 * Texts are valid UTF-8 (unicode_check). The tables are ours (base/unicode_tables.lua), so results are the same on every
 * machine.
 */
#ifndef BASE_UNICODE_H
#define BASE_UNICODE_H

#include "base/slice.h"

/* Returns the version of Unicode, like "15.0.0". */
const char *unicode_version(void);

/* Returns the first bytes that are no character; the end: there are none. *count gets the characters before. */
const uint8_t *unicode_check(struct slice text, size_t *count);

/* Returns the character at `at`, of valid text, and moves `at` behind it. */
uint32_t unicode_read(const uint8_t **at);

/* Appends a character: 0 to 0x10FFFF, no surrogate. */
void unicode_append(struct buffer *out, uint32_t code);

/* Appends the text in lower or upper case: one character may become up to three. Sigma at the end of a word is the
 * final one. No rule depends on the language. */
void unicode_lower(struct slice text, struct buffer *out);
void unicode_upper(struct slice text, struct buffer *out);

/* Appends the text in one case for comparing: "strasse" for "Straße" and "STRASSE". */
void unicode_fold_case(struct slice text, struct buffer *out);

/* Appends the text with each letter and its marks as one character, where there is one, or as several: the normal forms C and
 * D. Texts that look alike by their letters and marks become the same. */
void unicode_compose(struct slice text, struct buffer *out);
void unicode_decompose(struct slice text, struct buffer *out);

/* Appends the text for comparing: texts become the same that differ in case alone, or in how marks are written. It is
 * composed. */
void unicode_fold(struct slice text, struct buffer *out);

/* Takes the next stretch between two word boundaries of UAX #29 off the front of `text`, which is not empty. Returns whether
 * it is a word: whether it has a letter or a digit. */
bool unicode_next_stretch(struct slice *text, struct slice *stretch);

#endif
