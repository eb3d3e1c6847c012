/* script/old/dialect.c - see script/old/dialect.h. */
#include "script/old/dialect.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <lauxlib.h>

#include "base/memory.h"
#include "script/language/dump.h"

static const struct {
    const char *name;
    uint64_t fingerprint;
} dialects[] = {
    [DIALECT_NONE] = {"none", UINT64_C(0xce4abd70b255e88e)}, /* script/host/behaviour.h */
    [DIALECT_DEBIAN_12] = {"debian12", UINT64_C(0xae70b1a5f1c4050b)},
    [DIALECT_DEBIAN_13] = {"debian13", UINT64_C(0x865e5f95bf80d245)},
};

enum dialect dialect_parse(const char *name)
{
    for (enum dialect dialect = DIALECT_DEBIAN_12; name != NULL && dialect <= DIALECT_DEBIAN_13; dialect++)
        if (strcmp(name, dialects[dialect].name) == 0)
            return dialect;
    return DIALECT_NONE;
}

enum dialect dialect_from_environment(void)
{
    return dialect_parse(getenv("TIDELOCK_WRITTEN_ON"));
}

/* The main difference between the dialects is whether a dump lists the fields of a constructor that have computed values. */
static enum dialect detect(void)
{
    struct buffer bytes = {0};
    struct dump dump;
    lua_State *L = luaL_newstate();
    mem_require(L != NULL && luaL_loadstring(L, "return {field = ...}") == 0 &&
                lua_dump(L, dump_append, &bytes) == 0);
    lua_close(L);
    const bool omits =
        dump_open(buffer_slice(&bytes), &dump) == STATUS_OK && dump.functions[0].tables[0].pairs_count == 0;
    dump_close(&dump);
    buffer_close(&bytes);
    return omits ? DIALECT_DEBIAN_12 : DIALECT_DEBIAN_13;
}

enum dialect dialect_linked(void)
{
    static _Atomic enum dialect linked; /* threads that race store the same value */
    if (atomic_load(&linked) == DIALECT_NONE)
        atomic_store(&linked, detect());
    return atomic_load(&linked);
}

enum dialect dialect_default(void)
{
    const enum dialect named = dialect_from_environment();
    return named != DIALECT_NONE ? named : dialect_linked();
}

uint64_t dialect_fingerprint(enum dialect dialect)
{
    return dialects[dialect].fingerprint;
}

enum dialect dialect_of_fingerprint(uint64_t fingerprint)
{
    for (enum dialect dialect = DIALECT_DEBIAN_12; dialect <= DIALECT_DEBIAN_13; dialect++)
        if (fingerprint == dialects[dialect].fingerprint)
            return dialect;
    return DIALECT_NONE;
}
