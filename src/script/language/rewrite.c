/* script/language/rewrite.c - see script/language/rewrite.h. */
#include "script/language/rewrite.h"

#include <string.h>

#include "base/check.h"
#include "base/memory.h"

uint32_t rewrite_add_text(struct rewriting *rewriting, struct slice text)
{
    for (uint32_t i = 0; i < rewriting->count; i++)
        if (slice_equal(rewriting->texts[i], text))
            return rewriting->function->texts_count + i;
    rewriting->texts = mem_realloc(rewriting->texts, (rewriting->count + 1) * sizeof *rewriting->texts);
    uint8_t *kept = mem_alloc(text.size);
    memcpy(kept, text.data, text.size);
    rewriting->texts[rewriting->count] = slice_make(kept, text.size);
    return rewriting->function->texts_count + rewriting->count++;
}

void rewrite_append(struct rewriting *rewriting, uint32_t like, uint8_t op, uint8_t a, unsigned d)
{
    const struct function *function = rewriting->function;
    const uint8_t code[4] = {op, a, (uint8_t)d, (uint8_t)(d >> 8)};
    buffer_append(&rewriting->code, code, sizeof code);
    if (function->lines != NULL)
        buffer_append(&rewriting->lines, function->lines + (size_t)like * function->line_bytes,
                      function->line_bytes);
}

/* Up to the instructions. */
static void append_head(const struct rewriting *rewriting, struct buffer *body)
{
    const struct function *function = rewriting->function;
    const uint8_t head[4] = {function->start[0], function->start[1], (uint8_t)rewriting->frame, function->start[3]};
    buffer_append(body, head, sizeof head);
    dump_append_uleb(body, function->texts_count + rewriting->count);
    dump_append_uleb(body, function->numbers_count);
    dump_append_uleb(body, (uint32_t)(rewriting->code.size / 4));
    dump_append_uleb(body, function->debug_bytes + (uint32_t)rewriting->lines.size);
    if (function->debug_bytes > 0) {
        dump_append_uleb(body, function->first_line);
        dump_append_uleb(body, function->lines_count);
    }
}

static void append_function(const struct rewriting *rewriting, struct buffer *out)
{
    const struct function *function = rewriting->function;
    struct buffer body = {0};
    append_head(rewriting, &body);
    buffer_append(&body, rewriting->code.data, rewriting->code.size);
    buffer_append(&body, function->upvalues, (size_t)(function->objects - function->upvalues));
    for (uint32_t i = rewriting->count; i > 0; i--) /* the last one comes first */
        dump_append_text(&body, rewriting->texts[i - 1]);
    buffer_append(&body, rewriting->objects.data, rewriting->objects.size);
    const uint8_t *rest = function->lines != NULL ? function->names : function->end;
    buffer_append(&body, rewriting->unchanged, (size_t)(rest - rewriting->unchanged));
    buffer_append(&body, rewriting->lines.data, rewriting->lines.size);
    buffer_append(&body, rest, (size_t)(function->end - rest));
    dump_append_uleb(out, (uint32_t)body.size);
    buffer_append(out, body.data, body.size);
    buffer_close(&body);
}

/* Whether the instructions from `from` to before `to` end by computing a value into a register, as the right operand of
 * `or` does. Statements may look the same, which only costs an optimization. */
static bool ends_with_value(const struct function *function, uint32_t from, int64_t to, uint8_t reg)
{
    if (to <= from)
        return false;
    const uint8_t *last = function->code + (to - 1) * 4;
    if (last[0] == OP_CALL || last[0] == OP_CALLM || last[0] == OP_VARG)
        return last[1] == reg && last[3] != 1;
    if (last[0] < OP_TSETV || last[0] > OP_TSETR)
        return last[1] == reg && last[0] < OP_TSETV && last[0] != OP_UCLO;
    for (const uint8_t *code = function->code + (size_t)from * 4; code < last; code += 4)
        if ((code[0] == OP_TNEW || code[0] == OP_TDUP) && code[1] == reg)
            return true;
    return false;
}

/* Marks the calls whose result is only tested, as in `if next(t) then`, for script/language/pairs.c. */
static void mark_tested_results(struct rewriting *rewriting)
{
    const struct function *function = rewriting->function;
    for (uint32_t i = 0; i + 2 < function->code_count; i++) {
        const uint8_t *call = function->code + (size_t)i * 4;
        const uint8_t *test = call + 4;
        const bool compares = test[0] == OP_ISEQP || test[0] == OP_ISNEP;
        if (call[0] != OP_CALL || call[3] != 2 || test[4] != OP_JMP ||
            !(compares ? test[1] == call[1] : test[0] >= OP_IST && test[0] < OP_ISTYPE && dump_d(test) == call[1]))
            continue;
        if (dump_local_at(function, i + 1, call[1]).data == NULL &&
            (test[0] != OP_IST || !ends_with_value(function, i + 3, dump_jump(test + 4, i + 2), call[1])))
            rewriting->code.data[(size_t)(i + 2) * 4 + 1] = DUMP_TESTS_RESULT;
    }
}

static void rewrite_function(const struct dump *dump, uint32_t at, rewrite_pass *const *passes, struct buffer *out)
{
    const struct function *function = &dump->functions[at];
    struct rewriting rewriting = {
        .dump = dump, .at = at, .function = function, .frame = function->frame, .unchanged = function->objects};
    buffer_append(&rewriting.code, function->code, (size_t)function->code_count * 4);
    mark_tested_results(&rewriting);
    for (; *passes != NULL; passes++)
        (*passes)(&rewriting);
    append_function(&rewriting, out);
    for (uint32_t i = 0; i < rewriting.count; i++)
        mem_free((void *)(uintptr_t)rewriting.texts[i].data);
    mem_free(rewriting.texts);
    buffer_close(&rewriting.code);
    buffer_close(&rewriting.lines);
    buffer_close(&rewriting.objects);
}

static void replace_sizes(struct dump *dump, struct slice sizes)
{
    size_t at = 0;
    for (const struct function *function = dump->functions; function < dump->functions + dump->count; function++) {
        for (const uint8_t *code = function->code; code < function->upvalues; code += 4) {
            if (code[0] == OP_TDUP && at < sizes.size)
                memcpy(&function->tables[dump_d(code)].bytes, sizes.data + at, sizeof(uint32_t));
            at += code[0] == OP_TDUP || code[0] == OP_TNEW ? sizeof(uint32_t) : 0;
        }
    }
    CHECK_EQ(at, sizes.size);
}

enum status rewrite_dump(struct slice bytes, struct slice sizes, rewrite_pass *const *passes, struct buffer *out,
                         size_t *longest)
{
    struct dump dump;
    const enum status status = dump_open(bytes, &dump);
    *longest = dump.longest;
    if (status == STATUS_OK && sizes.size > 0)
        replace_sizes(&dump, sizes);
    if (status == STATUS_OK) {
        /* Up to the first function's length, which stands right before it. */
        struct buffer length = {0};
        dump_append_uleb(&length, (uint32_t)(dump.functions[0].end - dump.functions[0].start));
        const uint8_t *head_end = dump.functions[0].start - length.size;
        buffer_close(&length);
        buffer_append(out, bytes.data, (size_t)(head_end - bytes.data));
        for (uint32_t i = 0; i < dump.count; i++)
            rewrite_function(&dump, i, passes, out);
        buffer_append_byte(out, 0);
    }
    dump_close(&dump);
    return status;
}
