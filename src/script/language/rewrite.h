/* script/language/rewrite.h - other instructions in a compiled file, where LuaJIT's own would depend on a table's past,
 * or take long and cost nothing.
 *
 * An instruction becomes a GGET of a name that no global can have, and the environment, which lacks such a name,
 * answers (script/language/length.h, script/language/concat.h). Or it moves behind the function's end, where other
 * instructions precede it (script/language/heavy.h).
 *
 * Such a name is called a mark. environment_answer passes a mark on only if a GGET asks for it, so an answer may trust the
 * mark's form, and read the registers that it names (stack_register).
 */
#ifndef SCRIPT_LANGUAGE_REWRITE_H
#define SCRIPT_LANGUAGE_REWRITE_H

#include "script/language/dump.h"

/* A function of the dump, as it will be. */
struct rewriting {
    const struct dump *dump;
    uint32_t at; /* in it */
    const struct function *function;
    uint32_t frame;      /* registers */
    struct buffer code;  /* 4 bytes an instruction */
    struct buffer lines; /* of instructions behind the function's own */
    struct slice *texts; /* new constants */
    uint32_t count;
    struct buffer objects; /* replaces the function's object constants that lie before `unchanged` in the dump */
    const uint8_t *unchanged;
};

/* The place of a text among the constants, for D of an instruction; beyond UINT16_MAX there is no room. */
uint32_t rewrite_add_text(struct rewriting *rewriting, struct slice text);

/* Adds an instruction at the end, on the line of the function's own one at `like`. */
void rewrite_append(struct rewriting *rewriting, uint32_t like, uint8_t op, uint8_t a, unsigned d);

/* Reads the number of a register from a mark, where it has two hex digits. */
static inline int rewrite_read_register(const char *digits)
{
    const int high = digits[0] - (digits[0] >= 'a' ? 'a' - 10 : '0');
    return high * 16 + digits[1] - (digits[1] >= 'a' ? 'a' - 10 : '0');
}

typedef void rewrite_pass(struct rewriting *rewriting);

/* Applies the passes, a list that ends with NULL, to each function, and appends the new dump to `out`. *longest receives
 * the size of the longest string constant. `sizes`, unless empty, has a uint32_t for each constructor, which replaces
 * table_constant.bytes. INVALID: the dump is not understood. */
enum status rewrite_dump(struct slice dump, struct slice sizes, rewrite_pass *const *passes, struct buffer *out,
                         size_t *longest) MUST_USE;

#endif
