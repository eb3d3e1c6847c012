/* script/language/lib_hash.c - the libraries tidelock.hash and tidelock.base64 (script/language/libraries.h).
 *
 *     hash.sha256(text) -> 64 hex digits
 *     hash.xxh3(text) -> 16 hex digits            quick, and no protection against texts that are made to collide
 *     hash.hmac_sha256(key, text) -> 64 hex digits; from runtime 4 on, like the next
 *     hash.equal(a, b) -> boolean                 in a time that depends only on their lengths
 *     base64.encode(text [, 'url']) -> text       url: with - and _, and without =
 *     base64.decode(text) -> text; or nil, why    either alphabet; blanks and line ends do not count
 *
 * All charge the budget by bytes. A number behind the text is ignored: many functions return one, as gsub does.
 */
#include "script/language/libraries.h"

#include <stdio.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "base/base64.h"
#include "base/checksum.h"
#include "base/sha256.h"
#include "script/language/budget.h"
#include "script/language/errors.h"
#include "script/language/lib_string.h"
#include "script/language/scratch.h"
#include "script/language/stack.h"

enum { CHARGE_SHA256 = 10, CHARGE_HMAC = 40, SHA256_BYTES_A_UNIT = 16, CHARGE_XXH3 = 3, BASE64_BYTES_A_UNIT = 16 };

static int push_hex(lua_State *L, const uint8_t hash[SHA256_BYTES])
{
    static const char hex[] = "0123456789abcdef";
    char text[2 * SHA256_BYTES];
    for (size_t i = 0; i < SHA256_BYTES; i++) {
        text[2 * i] = hex[hash[i] >> 4];
        text[2 * i + 1] = hex[hash[i] & 15];
    }
    lua_pushlstring(L, text, sizeof text);
    return 1;
}

static int hash_sha256(lua_State *L)
{
    uint8_t hash[SHA256_BYTES];
    const struct slice bytes = scratch_take_text(L, 1, "hash.sha256");
    budget_charge(L, bytes.size / SHA256_BYTES_A_UNIT + CHARGE_SHA256);
    sha256(bytes.data, bytes.size, hash);
    return push_hex(L, hash);
}

static int hash_hmac_sha256(lua_State *L)
{
    uint8_t mac[SHA256_BYTES];
    const struct slice key = scratch_take_text(L, 1, "hash.hmac_sha256");
    const struct slice bytes = scratch_take_text(L, 2, "hash.hmac_sha256");
    budget_charge(L, (key.size + bytes.size) / SHA256_BYTES_A_UNIT + CHARGE_HMAC);
    sha256_hmac(key.data, key.size, bytes.data, bytes.size, mac);
    return push_hex(L, mac);
}

static int hash_equal(lua_State *L)
{
    const struct slice one = scratch_take_text(L, 1, "hash.equal");
    const struct slice other = scratch_take_text(L, 2, "hash.equal");
    volatile uint8_t difference =
        one.size != other.size; /* volatile, so that the compiler cannot end the loop early */
    for (size_t i = 0; i < one.size && i < other.size; i++)
        difference |= one.data[i] ^ other.data[i];
    budget_charge(L, one.size / 2);
    lua_pushboolean(L, difference == 0);
    return 1;
}

static int hash_xxh3(lua_State *L)
{
    char text[17];
    const struct slice bytes = scratch_take_text(L, 1, "hash.xxh3");
    budget_charge(L, CHARGE_XXH3);
    snprintf(text, sizeof text, "%016llx", (unsigned long long)hash64(bytes.data, bytes.size));
    lua_pushstring(L, text);
    return 1;
}

static void check_size(lua_State *L, size_t size, const char *function)
{
    if (size > TEXT_BYTES_MAX)
        fail(L, "TOO_LARGE", "%s: more than %d MiB", function, TEXT_BYTES_MAX >> 20);
}

static int text_encode(lua_State *L)
{
    struct scratch *scratch = scratch_of(L);
    const struct slice bytes = scratch_take_text(L, 1, "base64.encode");
    const bool url = lua_type(L, 2) == LUA_TSTRING && strcmp(lua_tostring(L, 2), "url") == 0;
    if (!url && !lua_isnoneornil(L, 2) && lua_type(L, 2) != LUA_TNUMBER)
        return luaL_error(L,
                          "base64.encode: behind the text, only 'url' can stand: for - and _ in place of + and /");
    check_size(L, bytes.size, "base64.encode");
    budget_charge(L, bytes.size / BASE64_BYTES_A_UNIT);
    base64_encode(bytes, url ? BASE64_URL : BASE64_STANDARD, &scratch->text);
    return scratch_push_text(L, &scratch->text);
}

static int text_decode(lua_State *L)
{
    struct scratch *scratch = scratch_of(L);
    const struct slice text = scratch_take_text(L, 1, "base64.decode");
    size_t at = 0;
    check_size(L, text.size, "base64.decode");
    budget_charge(L, text.size / BASE64_BYTES_A_UNIT);
    const enum base64_fault fault = base64_decode(text, false, &scratch->text, &at);
    if (fault == BASE64_GOOD)
        return scratch_push_text(L, &scratch->text);
    lua_pushnil(L);
    if (fault == BASE64_CHARACTER)
        lua_pushfstring(L, "not base64: a wrong character at %d", (int)at + 1);
    else
        lua_pushstring(L, fault == BASE64_CUT ? "not base64: its end is missing"
                                              : "not base64: its last character has bits that belong to no byte");
    return 2;
}

const luaL_Reg hash_functions[] = {{"hash.hmac_sha256", hash_hmac_sha256},
                                   {"hash.equal", hash_equal},
                                   {"hash.sha256", hash_sha256},
                                   {"hash.xxh3", hash_xxh3},
                                   {NULL, NULL}};
const luaL_Reg base64_functions[] = {{"base64.encode", text_encode}, {"base64.decode", text_decode}, {NULL, NULL}};
