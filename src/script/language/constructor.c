/* script/language/constructor.c - see script/language/constructor.h. */
#include "script/language/constructor.h"

#include "base/memory.h"
#include "script/language/rewrite.h"

/* The budget does not charge for the additional slots, so a constant gains at most NAMES_MAX. */
enum { NAMES_MAX = 32, VALUE_NIL = 0 };

/* Whether an instruction cannot belong to the constructor of the table in `reg`, which writes only higher registers. */
static bool ends_constructor(const uint8_t *code, uint8_t reg)
{
    const uint8_t op = code[0];
    return op >= OP_MOV && (op < OP_TSETV || op > OP_TSETR) && code[1] <= reg;
}

/* Appends a pair with the value nil for each name that the constructor at `at` sets. Returns their number. Assignments
 * that directly follow `local t = {...}` count, too; a slot that stays nil is harmless. */
static uint32_t append_names(const struct function *function, uint32_t at, struct buffer *out)
{
    const uint8_t reg = function->code[(size_t)at * 4 + 1];
    uint32_t count = 0;
    while (++at < function->code_count && count < NAMES_MAX) {
        const uint8_t *code = function->code + (size_t)at * 4;
        if (ends_constructor(code, reg))
            break;
        if (code[0] != OP_TSETS || code[3] != reg)
            continue;
        dump_append_text(out, dump_text(function, code[2]));
        buffer_append_byte(out, VALUE_NIL);
        count++;
    }
    return count;
}

void constructor_rewrite(struct rewriting *rewriting)
{
    const struct function *function = rewriting->function;
    struct buffer *out = &rewriting->objects;
    struct buffer names = {0};
    uint32_t *used_at = mem_zalloc(function->texts_count + 1, sizeof *used_at); /* by constant: its TDUP, from 1 */
    for (uint32_t i = 0; i < function->code_count; i++)
        if (function->code[(size_t)i * 4] == OP_TDUP)
            used_at[dump_d(function->code + (size_t)i * 4)] = i + 1;
    for (uint32_t i = function->texts_count; i-- > 0; buffer_clear(&names)) { /* the last one comes first */
        const struct table_constant *table = &function->tables[i];
        const uint32_t count =
            used_at[i] > 0 && !table->has_nil_value ? append_names(function, used_at[i] - 1, &names) : 0;
        if (count == 0)
            continue;
        buffer_append(out, rewriting->unchanged, (size_t)(table->pairs_count_at - rewriting->unchanged));
        dump_append_uleb(out, table->pairs_count + count);
        buffer_append(out, table->list, (size_t)(table->pairs - table->list));
        buffer_append(out, names.data,
                      names.size); /* first, so that a constant of the same name replaces the nil */
        rewriting->unchanged = table->pairs;
    }
    mem_free(used_at);
    buffer_close(&names);
}
