/* script/host/map_page.c - map:page: some rows of a map, and a token with which a client gets the next ones.
 *
 * A token says between which keys the next page begins, so it needs no row to be there, and every node knows it. It is
 * base64 of
 *
 *     1 byte     TOKEN_MARK; with reverse, 1 more
 *     4 bytes    a hash of what the rows are of: mount, map, and what the index is made of
 *     4 bytes    a hash of the keys that were chosen
 *     bytes      the place: the beginning of a key of a row, or of an index's entry, without the map's number
 *     4 bytes    a hash of all before
 *
 * The place is above the last key that was looked at, and not above the next one that will be given (with reverse, the
 * other way round): the shortest such bytes. Names are in the hash, not numbers, so a token outlives a deploy. The query's
 * own selection always holds, too: a token that somebody made up shows no other rows.
 *
 * A row may have several of the index's keys that were chosen. It stands on the page of the first one: later pages pass
 * rows that have a key before the place.
 */
#include <string.h>

#include "base/base64.h"
#include "base/checksum.h"
#include "rows/host_rows.h"
#include "script/host/index.h"
#include "script/host/map_loop.h"
#include "script/language/errors.h"
#include "script/language/heavy.h"

enum {
    TOKEN_MARK = 2,
    HASH_BYTES = 4,
    TOKEN_HEAD = 1 + 2 * HASH_BYTES,
    ROWS_DEFAULT = 100,
    CHARGE_PAGE = 30,
    CHARGE_PAIR = 4, /* a row's list, { key, value } */
    CHARGE_TOKEN = 30,
    TOKEN_BYTES = 8
};

static void append_hash(struct buffer *out, struct slice bytes)
{
    uint8_t hash[HASH_BYTES];
    const uint64_t whole = hash64(bytes.data, bytes.size);
    for (unsigned i = 0; i < HASH_BYTES; i++)
        hash[i] = (uint8_t)(whole >> (8 * i));
    buffer_append(out, hash, sizeof hash);
}

/* The rows that a page is of. */
struct paged {
    const struct use *use;
    const struct vm_index *index; /* NULL: rows by their own keys */
    bool reverse;
    uint8_t choice[HASH_BYTES]; /* of the keys that were chosen */
};

/* The bytes before a place, in keys of rows or in entries. */
static size_t head_size(const struct paged *paged)
{
    return paged->index != NULL ? ROW_NUMBER_BYTES + 1 : paged->use->map->head_size;
}

/* Notes the hash of the keys between the bounds, without the map's number. */
static void note_choice(struct paged *paged, const struct buffer *bounds)
{
    struct buffer *of = &paged->use->vm->value;
    struct buffer *hash = &paged->use->vm->key;
    const size_t head = head_size(paged);
    buffer_clear(of);
    buffer_clear(hash);
    for (int i = 0; i < 2; i++) /* the end of all rows may be shorter than a number */
        append_hash(of, slice_make(bounds[i].data + head, bounds[i].size > head ? bounds[i].size - head : 0));
    append_hash(hash, buffer_slice(of));
    memcpy(paged->choice, hash->data, HASH_BYTES);
}

/* Begins a token in the vm's scratch `key`. */
static struct buffer *begin_token(const struct paged *paged)
{
    const struct use *use = paged->use;
    const struct vm_index *index = paged->index;
    struct vm *vm = use->vm;
    struct buffer *of = &vm->value;
    buffer_clear(of);
    const struct vm_mount *mount = map_mount(vm, use->map); /* not vm->rows_of: where may have used other maps */
    const char *name = mount != NULL ? mount->name : "";
    buffer_append(of, name, strlen(name) + 1);
    buffer_append(of, use->map->name, strlen(use->map->name) + 1);
    for (uint32_t i = 0; index != NULL && i < index->declared.fields_count; i++)
        buffer_append(of, index->declared.fields[i], strlen(index->declared.fields[i]) + 1);
    if (index != NULL && index->ref != LUA_NOREF)
        buffer_append(of, &index->code, sizeof index->code);
    if (index != NULL)
        buffer_append_byte(of,
                           (uint8_t)(index->declared.each + (index->declared.listed ? INDEX_FIELDS_MAX + 1 : 0)));
    buffer_clear(&vm->key);
    buffer_append_byte(&vm->key, (uint8_t)(TOKEN_MARK + paged->reverse));
    append_hash(&vm->key, buffer_slice(of));
    buffer_append(&vm->key, paged->choice, HASH_BYTES);
    return &vm->key;
}

/* Raises BAD_ARGS: a token comes from a client. */
static void refuse_token(lua_State *L, const struct use *use, const char *why)
{
    (void)fail(L, "BAD_ARGS", "%s:page: the page token %s; without one, the first page comes", use->map->name, why);
}

/* Decodes the token at `at`: whatever it is of, it is whole. Its place and what is before it are in the vm's scratch
 * `value`. */
static struct buffer *decode_token(lua_State *L, const struct use *use, int at)
{
    struct buffer *bytes = &use->vm->value;
    struct buffer *hash = &use->vm->key;
    struct slice text = {0};
    size_t wrong = 0;
    if (lua_type(L, at) != LUA_TSTRING)
        refuse_token(L, use, "is a text, and this is none");
    text.data = (const uint8_t *)lua_tolstring(L, at, &text.size);
    budget_charge(L, CHARGE_TOKEN + text.size / TOKEN_BYTES);
    buffer_clear(bytes);
    buffer_clear(hash);
    bool good = base64_decode(text, false, bytes, &wrong) == BASE64_GOOD && bytes->size > TOKEN_HEAD + HASH_BYTES &&
                (bytes->data[0] & ~1) == TOKEN_MARK;
    if (good) {
        bytes->size -= HASH_BYTES;
        append_hash(hash, buffer_slice(bytes));
        good = memcmp(hash->data, bytes->data + bytes->size, HASH_BYTES) == 0;
    }
    if (!good)
        refuse_token(L, use, "is damaged: pass it on as it came");
    return bytes;
}

/* Raises BAD_ARGS unless the token that begins with these bytes is of what is asked for. */
static void check_token(lua_State *L, const struct paged *paged, const uint8_t *token)
{
    const uint8_t *const mine = begin_token(paged)->data;
    if (memcmp(token + 1, mine + 1, HASH_BYTES) != 0)
        refuse_token(L, paged->use,
                     paged->index != NULL ? "is of another map or index, or the index has changed"
                                          : "is of another map");
    if (token[0] != mine[0])
        refuse_token(L, paged->use, "is of the other order: reverse must stay as it was");
    if (memcmp(token + 1 + HASH_BYTES, mine + 1 + HASH_BYTES, HASH_BYTES) != 0)
        refuse_token(L, paged->use, "is of another choice: keys must stay as they were");
}

/* Narrows the bounds to what is behind the token at `at`. Pushes two others: of what is before it [-0, +1]. */
static const struct buffer *go_on(lua_State *L, const struct paged *paged, int at, struct buffer *bounds)
{
    const size_t head = head_size(paged);
    struct buffer *bound = &bounds[paged->reverse];
    struct buffer *earlier = map_push_bounds(L);
    struct buffer *place = &earlier[!paged->reverse];
    const struct buffer *token = decode_token(L, paged->use, at);
    uint8_t begins[TOKEN_HEAD];
    memcpy(begins, token->data, sizeof begins);
    buffer_append(place, bounds[0].data, head);
    buffer_append(place, token->data + TOKEN_HEAD, token->size - TOKEN_HEAD);
    check_token(L, paged, begins);
    buffer_append(&earlier[paged->reverse], bound->data, bound->size);
    if ((slice_compare(buffer_slice(place), buffer_slice(bound)) > 0) != paged->reverse) {
        buffer_clear(bound);
        buffer_append(bound, place->data, place->size);
    }
    return earlier;
}

/* Pushes the token for what comes behind a page: `last` was looked at, `next` comes first [-0, +1]. */
static void push_token(lua_State *L, const struct paged *paged, struct slice last, struct slice next)
{
    const struct slice low = paged->reverse ? next : last;
    const struct slice high = paged->reverse ? last : next;
    struct buffer *text = &paged->use->vm->value;
    const size_t head = head_size(paged);
    size_t size = head;
    while (size < low.size && size < high.size && low.data[size] == high.data[size])
        size++;
    if (size < high.size)
        size++; /* the shortest beginning of `high` that is above `low` */
    struct buffer *token = begin_token(paged);
    buffer_append(token, high.data + head, size - head);
    append_hash(token, buffer_slice(token));
    budget_charge(L, CHARGE_TOKEN + token->size / TOKEN_BYTES);
    buffer_clear(text);
    base64_encode(buffer_slice(token), BASE64_URL, text);
    if (runtime_ordinary(L))
        heavy_note(L, text->size);
    lua_pushlstring(L, (const char *)text->data, text->size);
}

/* Makes a list of up to `limit` rows, { key, value } each [-0, +1]. True: there is another one behind them. */
static bool push_rows(lua_State *L, struct map_loop *loop, int where, uint64_t limit)
{
    const int rows = lua_gettop(L) + 1;
    uint64_t deadline_ms = 0;
    lua_newtable(L);
    for (int count = 1; map_loop_take(L, loop, where, &deadline_ms); count++) {
        if ((uint64_t)count > limit) {
            lua_settop(L, rows);
            return true;
        }
        budget_charge(L, CHARGE_PAIR);
        lua_createtable(L, 2, 0);
        lua_insert(L, rows + 1);
        lua_rawseti(L, rows + 1, 2);
        lua_rawseti(L, rows + 1, 1);
        lua_rawseti(L, rows, count);
    }
    return false;
}

int map_page(lua_State *L)
{
    static const char *const names[] = {"limit", "reverse", "where", "by", "keys", "page", NULL};
    struct use use = map_use(L, "page", false, 1);
    budget_charge(L, CHARGE_PAGE);
    struct selection chosen = map_select(L, &use, 2, names, "limit reverse where by keys page");
    struct buffer *places = map_push_bounds(L);
    struct paged paged = {.use = &use, .index = chosen.index, .reverse = chosen.options.reverse};
    const struct buffer *earlier = NULL;
    const uint64_t limit = chosen.options.limit == UINT64_MAX ? ROWS_DEFAULT : chosen.options.limit;
    if (limit == 0)
        map_refuse(L, &use, "a page has at least one row: limit is from 1 on");
    note_choice(&paged, chosen.bounds);
    if (lua_istable(L, 2)) {
        lua_pushliteral(L, "page");
        lua_rawget(L, 2);
        if (!lua_isnil(L, -1))
            earlier = go_on(L, &paged, lua_gettop(L), chosen.bounds);
    }
    chosen.options.limit = limit + 1; /* one more tells whether there is a next page */
    struct map_loop *loop = map_open_loop(L, &use, chosen.bounds, &chosen.options, chosen.index, chosen.repeats);
    loop->whole = chosen.whole;
    loop->places = places;
    loop->earlier = earlier;
    const bool more = push_rows(L, loop, chosen.options.where, limit);
    map_loop_close(use.vm, loop);
    lua_createtable(L, 0, 2);
    lua_insert(L, -2);
    lua_setfield(L, -2, "rows");
    if (more) {
        push_token(L, &paged, buffer_slice(&places[0]), buffer_slice(&places[1]));
        lua_setfield(L, -2, "next");
    }
    return 1;
}
