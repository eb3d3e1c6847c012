/* state/key.h - order-preserving keys: tuples whose bytes sort like their values.
 *
 * A key is a list of 1..16 elements, each a boolean, a finite number or a text; {k} and k are the same key. Order:
 * boolean < number < text, false < true, numbers by value (-0 is 0), text by bytes; element by element, a prefix first.
 * Encoding of an element: one type byte, then bytes that memcmp orders (number: 8 bytes big-endian with the sign trick;
 * text: its bytes with 0x00 escaped as 00 FF, ended by 00). So the code of the text "z" is the beginning of the code of
 * "z\0": a key that begins with the bytes of a list need not begin with its elements. key_after_elements tells them apart.
 */
#ifndef STATE_KEY_H
#define STATE_KEY_H

#include "base/slice.h"
#include "base/status.h"

enum {
    KEY_ELEMENTS_MAX = 16,
    KEY_BYTES_MAX = 1024 /* default of the replicated limit: bytes of an encoded user key */
};

enum key_type { KEY_FALSE = 1, KEY_TRUE = 2, KEY_NUMBER = 3, KEY_TEXT = 4 };

/* One decoded element. A text is unescaped into the reader's scratch, which is valid until the next key_read. */
struct key_element {
    enum key_type type;
    double number;
    struct slice text;
};

/* Walks the elements of an encoded key; zero it, set `rest`. */
struct key_reader {
    struct slice rest;
    struct buffer scratch;
};

/* Append one element. The number must be finite (checked). */
void key_append_boolean(struct buffer *key, bool value);
void key_append_number(struct buffer *key, double value);
void key_append_text(struct buffer *key, struct slice text);

/* Reads the next element. OK; INCOMPLETE at the end of the key; CORRUPT for bytes that the functions above never
 * write. */
enum status key_read(struct key_reader *reader, struct key_element *element) MUST_USE;

/* Takes the first element off a key. False: these bytes begin with none. */
bool key_pass(struct slice *key);

/* True if these bytes are whole elements, at least one. */
bool key_is_whole(struct slice key);

/* Appends the code of `text` without its end mark. Every key whose next element is a text that starts with `text`
 * starts with these bytes. */
void key_append_text_prefix(struct buffer *key, struct slice text);

/* Turns `key`, in place, into the smallest byte string above all that begin with its bytes: the upper bound for a map's
 * number, or for key_append_text_prefix. `key` is not empty, and not all FF (no encoded key is). */
void key_after_prefix(struct buffer *key);

/* Turns `key`, which ends with a whole element, into the upper bound of the keys that begin with its elements. */
void key_after_elements(struct buffer *key);

#endif
