/* machine/apply/access.c - see machine/apply/access.h. Packed: a list of [name, hash, {mount = role}, ends_ms], and the issuers. */
#include "machine/apply/access.h"

#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "wire/pack.h"

struct access_user {
    struct slice name;
    struct slice hash;
    struct slice roles; /* a MessagePack map */
    uint64_t ends_ms;   /* 0: it does not end */
};

struct access {
    struct buffer bytes;
    struct access_user *users;
    size_t count;
    struct slice issuers;
};

static const uint8_t empty_map = 0x80;
static const struct access_user expired_anonymous = {
    .name = {.data = (const uint8_t *)ACCESS_ANONYMOUS, .size = sizeof ACCESS_ANONYMOUS - 1},
    .roles = {.data = &empty_map, .size = 1}};

struct access *access_new(struct slice packed)
{
    struct access *access = mem_zalloc(1, sizeof *access);
    uint32_t count = 0;
    buffer_append(&access->bytes, packed.data, packed.size);
    struct pack_reader reader = pack_reader_make(buffer_slice(&access->bytes));
    if (packed.size > 0)
        CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    access->users = mem_zalloc(count + 1, sizeof *access->users);
    for (uint32_t i = 0; i < count; i++) {
        struct access_user *user = &access->users[access->count++];
        uint32_t parts = 0;
        CHECK(pack_read_array(&reader, &parts) == STATUS_OK && parts == 4);
        CHECK(pack_read_text(&reader, &user->name) == STATUS_OK);
        CHECK(pack_read_text(&reader, &user->hash) == STATUS_OK);
        CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &user->roles) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &user->ends_ms) == STATUS_OK);
    }
    access->issuers = pack_rest(&reader);
    return access;
}

struct slice access_issuers(const struct access *access)
{
    return access->issuers;
}

void access_free(struct access *access)
{
    if (access == NULL)
        return;
    buffer_close(&access->bytes);
    mem_free(access->users);
    mem_free(access);
}

static bool is_valid(const struct access_user *user, uint64_t now_ms)
{
    return user->ends_ms == 0 || user->ends_ms > now_ms;
}

const struct access_user *access_by_hash(const struct access *access, const uint8_t hash[ACCESS_HASH_BYTES],
                                         uint64_t now_ms)
{
    for (size_t i = 0; i < access->count; i++)
        if (slice_equal(access->users[i].hash, slice_make(hash, ACCESS_HASH_BYTES)))
            return is_valid(&access->users[i], now_ms) ? &access->users[i] : NULL;
    return NULL;
}

const struct access_user *access_by_name(const struct access *access, struct slice name, uint64_t now_ms)
{
    for (size_t i = 0; i < access->count; i++) {
        if (!slice_equal(access->users[i].name, name))
            continue;
        if (is_valid(&access->users[i], now_ms))
            return &access->users[i];
        return slice_equal(name, expired_anonymous.name) ? &expired_anonymous : NULL;
    }
    return NULL;
}

uint64_t access_next_expiry(const struct access *access, uint64_t after_ms)
{
    uint64_t first = UINT64_MAX;
    for (size_t i = 0; i < access->count; i++)
        if (access->users[i].ends_ms > after_ms && access->users[i].ends_ms < first)
            first = access->users[i].ends_ms;
    return first;
}

struct slice access_name(const struct access_user *user)
{
    return user->name;
}

struct slice access_hash(const struct access_user *user)
{
    return user->hash;
}

uint64_t access_roles_hash(const struct access_user *user)
{
    return hash64(user->roles.data, user->roles.size) | 1;
}

struct slice access_roles(const struct access_user *user)
{
    return user->roles;
}

enum access_role access_role_in(const struct access_user *user, struct slice mount)
{
    return roles_find(user->roles, mount);
}

bool access_only_reads_some(const struct access_user *user)
{
    struct pack_reader reader = pack_reader_make(user->roles);
    uint32_t count = 0;
    bool reads = false;
    CHECK(pack_read_map(&reader, &count) == STATUS_OK);
    for (uint32_t i = 0; i < count && !reads; i++) {
        struct slice name;
        struct slice word;
        CHECK(pack_read_text(&reader, &name) == STATUS_OK && pack_read_text(&reader, &word) == STATUS_OK);
        reads = slice_is(word, access_role_word(ACCESS_READ)) || slice_is(word, access_role_word(ACCESS_BROWSE));
    }
    return reads && access_role_in(user, slice_text("*")) < ACCESS_WRITE;
}
