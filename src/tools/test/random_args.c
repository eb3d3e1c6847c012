/* tools/test/random_args.c - random arguments for calls, by a seed, from the types that a command declares. Values
 * are few and small, so that calls of several clients meet at the same keys; now and then one is at an edge. See
 * tools/test/sim_hooks.h. */
#include <math.h>
#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "script/language/dump.h"
#include "script/module/args_private.h"
#include "script/module/bytecode.h"
#include "script/module/row_schema_private.h"
#include "tools/test/sim_hooks.h"
#include "script/host/vm_private.h"
#include "wire/json_read.h"
#include "wire/pack.h"

enum {
    LONG_BYTES = 300,
    TEXT_MAX = 64 * 1024, /* where the bounds want more, calls are refused */
    MORE_MAX = 3,
    SCHEMAS_MAX = 16,
    NEAR = 9, /* numbers are drawn so near to the least one of a range */
    LOOK_DEPTH = 4,
    KNOWN_MAX = 100000 /* of numbers: ids are small, and what does so much work should be asked for rarely */
};

/* --- what a service knows ------------------------------------------------------------------------------------------------------ */

/* Never 0, which says that a value has no name. */
static uint32_t hash_name(struct slice name)
{
    return (uint32_t)hash64(name.data, name.size) | 1;
}

/* Keeps texts and numbers of the next value, while there is room. `name`: of the field or argument that holds it. */
static void keep(struct vm_known_call *call, struct pack_reader *reader, uint32_t name, int depth)
{
    struct pack_item item;
    struct slice rest, field;
    if (pack_read(reader, &item) != STATUS_OK)
        return;
    bool text = item.type == PACK_STR && item.bytes.size > 0 && item.bytes.size <= VM_KNOWN_BYTES;
    if (text && call->texts_count < VM_KNOWN_VALUES) {
        uint8_t place = call->texts_count++;
        call->text_names[place] = name;
        call->texts[place].size = (uint8_t)item.bytes.size;
        memcpy(call->texts[place].text, item.bytes.data, item.bytes.size);
    }
    double number = item.type == PACK_INT ? (double)item.integer : item.type == PACK_FLOAT ? item.number : HUGE_VAL;
    if (fabs(number) <= KNOWN_MAX && call->numbers_count < VM_KNOWN_VALUES) {
        call->number_names[call->numbers_count] = name;
        call->numbers[call->numbers_count++] = number;
    }
    bool list = item.type == PACK_ARRAY || item.type == PACK_MAP;
    for (uint32_t i = 0; list && i < item.count; i++) {
        if (item.type == PACK_MAP) {
            if (pack_skip(reader, PACK_DEPTH_MAX, &rest) != STATUS_OK)
                return;
            struct pack_reader key = pack_reader_make(rest);
            name = pack_read_text(&key, &field) == STATUS_OK ? hash_name(field) : 0;
        }
        if (depth < LOOK_DEPTH)
            keep(call, reader, name, depth + 1);
        else if (pack_skip(reader, PACK_DEPTH_MAX, &rest) != STATUS_OK)
            return;
    }
}

void vm_known_add(struct vm_known *known, size_t place, struct vm *vm, struct slice command, struct slice answer,
                  struct slice args)
{
    const struct vm_function *function = vm_function_find(vm, command);
    const struct args *declared = function != NULL ? function->args : NULL;
    struct vm_known_call call = {.texts_count = 0};
    struct pack_reader reader = pack_reader_make(answer);
    uint32_t count = 0;
    const uint8_t *dot = memchr(command.data, '.', command.size);
    CHECK(dot != NULL);
    place %= VM_KNOWN_COMMANDS;
    /* An answer of `hold` is mostly the argument `hold` of others. */
    keep(&call, &reader, hash_name(slice_make(dot + 1, (size_t)(command.data + command.size - dot - 1))), 0);
    reader = pack_reader_make(args);
    CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    for (uint32_t i = 0; i < count; i++)
        keep(&call, &reader,
             declared != NULL && i < declared->count ? hash_name(slice_text(declared->list[i].name)) : 0, 1);
    if (call.texts_count + call.numbers_count == 0)
        return;
    known->calls[place][known->counts[place]++ % VM_KNOWN_CALLS] = call;
}

/* One of the calls; NULL: none is known. */
static const struct vm_known_call *choose_call(const struct vm_known *known, struct prng *prng)
{
    size_t commands[VM_KNOWN_COMMANDS];
    size_t count = 0;
    for (size_t i = 0; known != NULL && i < VM_KNOWN_COMMANDS; i++)
        if (known->counts[i] > 0)
            commands[count++] = i;
    if (count == 0)
        return NULL;
    size_t command = commands[prng_below(prng, count)];
    uint32_t calls = known->counts[command] < VM_KNOWN_CALLS ? known->counts[command] : VM_KNOWN_CALLS;
    return &known->calls[command][prng_below(prng, calls)];
}

/* --- values ---------------------------------------------------------------------------------------------------------------------- */

/* The source of random values, and the earlier call whose values it may reuse; NULL: none. */
struct making {
    struct prng *prng;
    const struct vm_mount *mount;
    const struct vm_known *known;
    const struct vm_known_call *call;
    const struct type *type; /* the values have its bounds; NULL: none */
    uint32_t name;           /* of the argument, as in vm_known_call; 0: it has none */
};

static bool is_within(const struct type_range *range, double value)
{
    return value >= range->least && value <= range->most;
}

static bool is_bounded(const struct type_range *range)
{
    return range->least != -HUGE_VAL || range->most != HUGE_VAL;
}

/* A number within the range, near its least one, now and then the greatest. */
static double draw_within(struct prng *prng, const struct type_range *range, bool whole)
{
    const double most = range->most;
    const double least = range->least != -HUGE_VAL ? range->least : most < 0 ? most - NEAR : fmin(0, most);
    const double width = fmin(most - least, NEAR);
    if (most != HUGE_VAL && prng_below(prng, 8) == 0)
        return most;
    return least +
           (whole ? (double)prng_below(prng, (uint64_t)width + 1) : width * (double)prng_below(prng, 9) / 8);
}

/* Which of so many values of the earlier call an argument gets: mostly the one that had its name there, as an id and its
 * token have; else any, the first ones most often. */
static size_t choose_value(const struct making *making, const uint32_t *names, size_t count)
{
    const bool by_name = making->name != 0 && prng_below(making->prng, 4) > 0;
    for (size_t i = 0; by_name && i < count; i++)
        if (names[i] == making->name)
            return i;
    return prng_below(making->prng, 1 + prng_below(making->prng, count));
}

/* Packs a text, or a number (`whole`: without a fraction), that the earlier call had. False: none is taken. */
static bool take_known(const struct making *making, bool text, bool whole, struct buffer *out)
{
    const struct vm_known_call *call = making->call;
    if (call == NULL || prng_below(making->prng, 8) == 0)
        return false;
    uint8_t count = text ? call->texts_count : call->numbers_count;
    if (count == 0)
        return false;
    size_t at = choose_value(making, text ? call->text_names : call->number_names, count);
    if (making->type != NULL &&
        !is_within(&making->type->range, text ? (double)call->texts[at].size : call->numbers[at]))
        return false;
    if (text) {
        pack_text(out, slice_make(call->texts[at].text, call->texts[at].size));
        return true;
    }
    if (whole && call->numbers[at] != floor(call->numbers[at]))
        return false;
    pack_number(out, call->numbers[at]);
    return true;
}

/* One letter, as often as the bounds want it. */
static void make_bounded_text(struct making *making, struct buffer *out)
{
    struct buffer text = {0};
    const struct type_range *range = &making->type->range;
    const uint8_t letter = (uint8_t)('a' + prng_below(making->prng, 4));
    const double least = fmax(range->least, fmin(range->most, 1));
    const struct type_range usual = {.least = fmin(least, TEXT_MAX),
                                     .most = fmin(range->most, fmin(least, TEXT_MAX) + LONG_BYTES)};
    const size_t size = (size_t)draw_within(making->prng, &usual, true);
    memset(buffer_reserve(&text, size + 1), letter, size);
    text.size = size;
    pack_text(out, buffer_slice(&text));
    buffer_close(&text);
}

/* Packs one of the service's string literals. False: none is taken. */
static bool take_word(const struct making *making, struct buffer *out)
{
    const struct vm_known *known = making->known;
    if (known == NULL || known->words_count == 0 || prng_below(making->prng, 4) > 0)
        return false;
    const struct slice word = slice_text(known->words[prng_below(making->prng, known->words_count)]);
    if (making->type != NULL && !is_within(&making->type->range, (double)word.size))
        return false;
    pack_text(out, word);
    return true;
}

static void make_choice(const struct making *making, struct buffer *out)
{
    struct slice rest = making->type->choices;
    struct slice chosen = {0};
    for (uint64_t seen = 1; rest.size > 0; seen++) {
        const struct slice word = type_take_choice(&rest);
        if (prng_below(making->prng, seen) == 0)
            chosen = word;
    }
    pack_text(out, chosen);
}

static void make_text(struct making *making, struct buffer *out)
{
    static const char *const usual[] = {"a", "b", "c", "d"};
    static const char *const edge[] = {"", "0", "a b", "\xC3\xA9", "a\x01"};
    char large[LONG_BYTES];
    struct prng *prng = making->prng;
    if (take_known(making, true, false, out) || take_word(making, out))
        return;
    if (making->type != NULL && is_bounded(&making->type->range)) {
        make_bounded_text(making, out);
        return;
    }
    uint64_t draw = prng_below(prng, 32);
    memset(large, 'x', sizeof large);
    if (draw >= 2)
        pack_text(out, slice_text(usual[draw % 4]));
    else if (draw == 1)
        pack_text(out, slice_text(edge[prng_below(prng, sizeof edge / sizeof *edge)]));
    else
        pack_text(out, slice_make(large, sizeof large));
}

static void make_int(struct making *making, struct buffer *out)
{
    struct prng *prng = making->prng;
    static const int64_t edge[] = {-1, -100, 0, 1000000, 1099511627776};
    if (take_known(making, false, true, out))
        return;
    if (making->type != NULL && is_bounded(&making->type->range))
        pack_number(out, draw_within(prng, &making->type->range, true));
    else if (prng_below(prng, 16) == 0)
        pack_i64(out, edge[prng_below(prng, sizeof edge / sizeof *edge)]);
    else
        pack_u64(out, prng_below(prng, 10));
}

static void make_map(struct making *making, struct buffer *out)
{
    make_int(making, pack_put(pack_fields(out), "n"));
}

/* Anything but text: to an argument of type json, that would be JSON to parse. */
static void make_json(struct making *making, struct buffer *out)
{
    switch (prng_below(making->prng, 6)) {
    case 0:
        pack_boolean(out, prng_below(making->prng, 2) == 0);
        return;
    case 1:
        pack_array(out, 2);
        make_int(making, out);
        make_text(making, out);
        return;
    case 2:
        make_map(making, out);
        return;
    default:
        make_int(making, out);
        return;
    }
}

static void make_any(struct making *making, struct buffer *out)
{
    if (prng_below(making->prng, 4) == 0)
        make_text(making, out);
    else
        make_json(making, out);
}

static void make_number(struct making *making, struct buffer *out)
{
    if (take_known(making, false, false, out))
        return;
    if (is_bounded(&making->type->range))
        pack_number(out, draw_within(making->prng, &making->type->range, false));
    else
        pack_number(out, (double)prng_below(making->prng, 40) / 4 - 1);
}

static void make_sample(const struct making *making, struct buffer *out)
{
    struct buffer list = {0};
    struct slice sample = {0};
    uint32_t count = 0;
    CHECK(json_to_pack(slice_text(type_rows[making->type->kind].samples), JSON_NULL_ABSENT, NUMBER_SHORT, &list) ==
          NULL);
    struct pack_reader reader = pack_reader_make(buffer_slice(&list));
    CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    for (uint64_t left = prng_below(making->prng, count) + 1; left > 0; left--)
        CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &sample) == STATUS_OK);
    buffer_append(out, sample.data, sample.size);
    buffer_close(&list);
}

/* One value of the kind; of a list: one element. */
static void make_kind(struct making *making, struct buffer *out)
{
    struct prng *prng = making->prng;
    switch (making->type->kind) {
    case TYPE_TEXT:
    case TYPE_CHARS:
        if (making->type->choices.size > 0)
            make_choice(making, out);
        else
            make_text(making, out);
        return;
    case TYPE_INT:
        make_int(making, out);
        return;
    case TYPE_NUMBER:
        make_number(making, out);
        return;
    case TYPE_BOOL:
        pack_boolean(out, prng_below(prng, 2) == 0);
        return;
    case TYPE_MS:
        if (is_bounded(&making->type->range))
            pack_number(out, draw_within(prng, &making->type->range, true));
        else
            pack_u64(out, prng_between(prng, 1, 5000));
        return;
    case TYPE_MAP:
        make_map(making, out);
        return;
    case TYPE_JSON:
        make_json(making, out);
        return;
    case TYPE_ANY:
        make_any(making, out);
        return;
    default:
        make_sample(making, out);
        return;
    }
}

static void make_fields(const struct row_fields *fields, struct making *making, struct buffer *out);

/* One value, or a list of some. `inside`: the fields that its maps have; none: any. */
static void make_value(struct slice name, const struct type *type, const struct row_fields *inside,
                       struct making *making, struct buffer *out)
{
    uint32_t count = 1;
    if (type->list) {
        const struct type_range range = {.least = fmax(type->count.least, 0),
                                         .most = fmin(type->count.most, fmax(type->count.least, MORE_MAX))};
        count = (uint32_t)draw_within(making->prng, &range, true);
        pack_array(out, count);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (inside->count > 0) {
            make_fields(inside, making, out);
            continue;
        }
        making->type = type;
        making->name = hash_name(name);
        make_kind(making, out);
    }
    making->type = NULL;
    making->name = 0;
}

static void make_fields(const struct row_fields *fields, struct making *making, struct buffer *out)
{
    bool there[ROW_FIELDS_MAX];
    uint32_t count = 0;
    for (size_t i = 0; i < fields->count; i++) {
        there[i] = !fields->list[i].optional || prng_below(making->prng, 2) == 0;
        count += there[i];
    }
    pack_map(out, count);
    for (size_t i = 0; i < fields->count; i++) {
        const struct row_field *field = &fields->list[i];
        if (!there[i])
            continue;
        pack_name(out, field->name);
        make_value(slice_text(field->name), &field->type, &field->inside, making, out);
    }
}

/* Makes a row for an argument that may be one, if a map of the service says what its rows are. False: not this time. */
static bool make_row(struct making *making, struct buffer *out)
{
    const struct row_schema *schemas[SCHEMAS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < making->mount->maps_count && count < SCHEMAS_MAX; i++)
        if (making->mount->maps[i].row != NULL && !making->mount->maps[i].row->plain)
            schemas[count++] = making->mount->maps[i].row;
    if (count == 0 || prng_below(making->prng, 4) == 0)
        return false;
    make_fields(&schemas[prng_below(making->prng, count)]->row.inside, making, out);
    return true;
}

static void make_one(const struct arg *arg, struct making *making, struct buffer *out)
{
    static const struct row_fields any = {.count = 0};
    const enum type_kind kind = arg->type.kind;
    const bool open = !arg->type.list && (kind == TYPE_ANY || kind == TYPE_JSON || kind == TYPE_MAP);
    if (arg->fields != NULL)
        make_value(slice_text(arg->name), &arg->type, &arg->fields->row.inside, making, out);
    else if (!open || !make_row(making, out))
        make_value(slice_text(arg->name), &arg->type, &any, making, out);
}

static void make_declared(const struct args *args, struct making *making, struct buffer *out)
{
    struct prng *prng = making->prng;
    uint64_t more = 0;
    uint32_t count = (uint32_t)args->count;
    if (count > 0 && args->list[count - 1].rest) {
        more = prng_below(prng, MORE_MAX + 1);
        count--;
    }
    pack_array(out, count + (uint32_t)more);
    for (uint32_t i = 0; i < count; i++) {
        if (args->list[i].optional && prng_below(prng, 2) == 0)
            pack_nil(out);
        else
            make_one(&args->list[i], making, out);
    }
    for (uint64_t i = 0; i < more; i++)
        make_one(&args->list[count], making, out);
}

/* As many as its function names behind ctx: texts and whole numbers. */
static void make_undeclared(struct vm *vm, const struct vm_function *function, struct making *making,
                            struct buffer *out)
{
    struct buffer dump = {0};
    bool more = true;
    uint64_t count = 0;
    lua_rawgeti(vm->L, LUA_REGISTRYINDEX, function->ref);
    if (lua_dump(vm->L, dump_append, &dump) == 0)
        count = bytecode_parameters(buffer_slice(&dump), &more);
    lua_pop(vm->L, 1);
    buffer_close(&dump);
    count = (count > 0 ? count - 1 : 0) + (more ? prng_below(making->prng, MORE_MAX + 1) : 0);
    pack_array(out, (uint32_t)count);
    for (uint64_t i = 0; i < count; i++) {
        if (i > 0 && make_row(making, out))
            continue;
        if (prng_below(making->prng, 2) == 0)
            make_text(making, out);
        else
            make_int(making, out);
    }
}

void vm_random_args(struct vm *vm, struct slice name, struct prng *prng, const struct vm_known *known,
                    struct buffer *out)
{
    const struct vm_function *function = vm_function_find(vm, name);
    struct making making = {.prng = prng, .known = known};
    CHECK(function != NULL);
    making.mount = function->mount;
    if (prng_below(prng, 8) > 0)
        making.call = choose_call(known, prng);
    if (function->args != NULL)
        make_declared(function->args, &making, out);
    else
        make_undeclared(vm, function, &making, out);
}

void vm_random_result(const struct result_schema *schema, uint64_t seed, struct buffer *out)
{
    struct prng prng;
    prng_seed(&prng, seed);
    for (size_t i = 0; i < schema->layers_count; i++)
        if (schema->layers[i] == LAYER_LIST)
            pack_array(out, 1);
        else if (schema->layers[i] == LAYER_MAP)
            (void)pack_put(pack_fields(out), "a");
    if (schema->row != NULL)
        make_value(slice_text(""), &schema->row->row.type, &schema->row->row.inside,
                   &(struct making){.prng = &prng}, out);
    else
        pack_nil(out);
}

bool vm_declares(struct vm *vm, struct slice name)
{
    const struct vm_function *function = vm_function_find(vm, name);
    return function != NULL && function->args != NULL;
}
