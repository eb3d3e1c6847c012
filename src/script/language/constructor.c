/* script/language/constructor.c - see script/language/constructor.h. */
#include "script/language/constructor.h"

#include "base/memory.h"
#include "script/language/rewrite.h"

/* The budget does not charge for the additional slots, so a constant gains at most NAMES_MAX. */
enum { NAMES_MAX = 32 };

/* Nor does it charge for the holes of a list, so a list with more slots than these allow is stored as pairs. */
enum { FREE_SLOTS = 64, SLOTS_PER_VALUE = 4 };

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
        buffer_append_byte(out, DUMP_NIL);
        count++;
    }
    return count;
}

/* Appends the constant that the instruction `at` copies. */
static void append_table(const struct function *function, const struct table_constant *table, uint32_t at,
                         struct buffer *out)
{
    const bool sparse = table->list_size > FREE_SLOTS + SLOTS_PER_VALUE * table->list_values;
    const uint8_t *next = sparse ? table->list : table->pairs;
    struct buffer pairs = {0};
    uint32_t count =
        append_names(function, at, &pairs); /* first, so that a constant of the same name replaces the nil */
    for (uint32_t index = 0; next < table->end; index++) {
        const struct slice key = next < table->pairs ? (struct slice){0} : dump_next_item(table, &next);
        const struct slice value = dump_next_item(table, &next);
        if (value.data[0] == DUMP_NIL)
            continue;
        if (key.size == 0) {
            buffer_append_byte(&pairs, DUMP_INTEGER);
            dump_append_uleb(&pairs, index);
        }
        buffer_append(&pairs, key.data, key.size);
        buffer_append(&pairs, value.data, value.size);
        count++;
    }
    dump_append_uleb(out, sparse ? 0 : table->list_size);
    dump_append_uleb(out, count);
    buffer_append(out, table->list, sparse ? 0 : (size_t)(table->pairs - table->list));
    buffer_append(out, pairs.data, pairs.size);
    buffer_close(&pairs);
}

void constructor_rewrite(struct rewriting *rewriting)
{
    const struct function *function = rewriting->function;
    uint32_t *used_at = mem_zalloc(function->texts_count + 1, sizeof *used_at); /* by constant: its TDUP, from 1 */
    for (uint32_t i = 0; i < function->code_count; i++)
        if (function->code[(size_t)i * 4] == OP_TDUP)
            used_at[dump_d(function->code + (size_t)i * 4)] = i + 1;
    for (uint32_t i = function->texts_count; i-- > 0;) { /* the last one comes first */
        const struct table_constant *table = &function->tables[i];
        if (used_at[i] == 0 || table->start == NULL)
            continue;
        buffer_append(&rewriting->objects, rewriting->unchanged, (size_t)(table->start - rewriting->unchanged));
        append_table(function, table, used_at[i] - 1, &rewriting->objects);
        rewriting->unchanged = table->end;
    }
    mem_free(used_at);
}
