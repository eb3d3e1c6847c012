/* machine/catalog.c - see machine/catalog.h. Packed: the number of bundles that came at formation, 1 if any mount has
 * variables, catalog_code_runtime, a list of name, kind, places of maps, optional arguments, allow, role, webhook, name, ... with "mount.*"
 * for one that dispatches itself, and a list of refused mounts: mount, why, mount, why, ... */
#include "machine/catalog.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "machine/apply/refused.h"
#include "rows/roles.h"
#include "wire/pack.h"

struct name {
    struct slice text; /* in `bytes` */
    enum catalog_kind kind;
    uint64_t map_places;
    struct slice optional; /* in `bytes` */
    struct slice webhook;  /* in `bytes` */
    struct user_rule rule;
};

struct catalog {
    struct buffer bytes;
    struct name *names;   /* open addressing */
    struct slice refused; /* in `bytes`: the last list */
    struct buffer roles;  /* those that rules name, as packed texts without repetitions */
    size_t capacity;
    size_t mounts;
    uint64_t code_runtime;
    bool has_work;
    bool has_variables;
    bool has_rule[ALLOW_NOBODY + 1];
};

static struct name *find(const struct catalog *catalog, struct slice text)
{
    size_t slot = hash64(text.data, text.size) & (catalog->capacity - 1);
    while (catalog->names[slot].text.size > 0 && !slice_equal(catalog->names[slot].text, text))
        slot = (slot + 1) & (catalog->capacity - 1);
    return &catalog->names[slot];
}

struct catalog *catalog_new(struct slice packed)
{
    struct catalog *catalog = mem_zalloc(1, sizeof *catalog);
    buffer_append(&catalog->bytes, packed.data, packed.size);
    struct pack_reader reader = pack_reader_make(buffer_slice(&catalog->bytes));
    uint32_t count = 0;
    uint64_t mounts = 0, has_variables = 0;
    if (packed.size > 0) {
        CHECK(pack_read_u64(&reader, &mounts) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &has_variables) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &catalog->code_runtime) == STATUS_OK);
        CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    }
    catalog->mounts = (size_t)mounts;
    catalog->has_variables = has_variables != 0;
    catalog->capacity = 16;
    while (catalog->capacity < 2 * (size_t)count)
        catalog->capacity *= 2;
    catalog->names = mem_zalloc(catalog->capacity, sizeof *catalog->names);
    for (uint32_t i = 0; i < count; i++) {
        struct name name = {0};
        uint64_t kind = 0;
        CHECK(pack_read_text(&reader, &name.text) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &kind) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &name.map_places) == STATUS_OK);
        CHECK(pack_read_text(&reader, &name.optional) == STATUS_OK);
        uint64_t allow = 0;
        struct slice role;
        CHECK(pack_read_u64(&reader, &allow) == STATUS_OK && allow <= ALLOW_NOBODY);
        CHECK(pack_read_text(&reader, &role) == STATUS_OK && role.size <= USER_ROLE_MAX);
        name.rule.allow = (enum user_allow)allow;
        memcpy(name.rule.role, role.data, role.size);
        CHECK(pack_read_text(&reader, &name.webhook) == STATUS_OK);
        if (allow != ALLOW_GUESTS || name.webhook.size == 0) /* a webhook alone must not open tidelock.guest */
            catalog->has_rule[allow] = true;
        if (role.size > 0 && !catalog_names_role(catalog, role))
            pack_text(&catalog->roles, role);
        name.kind = (enum catalog_kind)kind;
        *find(catalog, name.text) = name;
        catalog->has_work = catalog->has_work || roles_task_of(name.text).size > 0;
    }
    catalog->refused = pack_rest(&reader);
    return catalog;
}

void catalog_free(struct catalog *catalog)
{
    if (catalog == NULL)
        return;
    buffer_close(&catalog->bytes);
    buffer_close(&catalog->roles);
    mem_free(catalog->names);
    mem_free(catalog);
}

static bool find_refused(const struct catalog *catalog, struct slice mount, struct slice *why)
{
    struct pack_reader reader = pack_reader_make(catalog->refused);
    uint32_t count = 0;
    struct slice text;
    if (catalog->refused.size > 0)
        CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    for (uint32_t i = 0; i < count; i += 2) {
        CHECK(pack_read_text(&reader, &text) == STATUS_OK);
        CHECK(pack_read_text(&reader, why) == STATUS_OK);
        if (slice_equal(text, mount))
            return true;
    }
    return false;
}

static struct slice mount_of(struct slice name)
{
    const uint8_t *dot = name.size > 0 ? memchr(name.data, '.', name.size) : NULL;
    return slice_make(name.data, dot != NULL ? (size_t)(dot - name.data) : 0);
}

int64_t catalog_names_at(const struct catalog *catalog, struct slice name, uint32_t given)
{
    const uint64_t places = find(catalog, name)->map_places;
    for (uint32_t at = given; at < 64; at++)
        if ((places >> at & 1) == 0)
            return at;
    return places >> 63 ? -1 : (int64_t)given;
}

struct slice catalog_optional(const struct catalog *catalog, struct slice name)
{
    return find(catalog, name)->optional;
}

const struct user_rule *catalog_rule(const struct catalog *catalog, struct slice name)
{
    return &find(catalog, name)->rule;
}

struct slice catalog_webhook(const struct catalog *catalog, struct slice name)
{
    return find(catalog, name)->webhook;
}

bool catalog_has_rule(const struct catalog *catalog, enum user_allow allow)
{
    return catalog->has_rule[allow];
}

bool catalog_names_role(const struct catalog *catalog, struct slice role)
{
    struct pack_reader reader = pack_reader_make(buffer_slice(&catalog->roles));
    struct slice named;
    while (catalog->roles.size > 0 && pack_read_text(&reader, &named) == STATUS_OK)
        if (slice_equal(named, role))
            return true;
    return false;
}

void catalog_refused(const struct catalog *catalog, struct slice name, char *text, size_t size)
{
    struct slice why = {0};
    bool found = find_refused(catalog, mount_of(name), &why);
    CHECK(found);
    refused_sentence(text, size, mount_of(name), why);
}

enum catalog_kind catalog_find(const struct catalog *catalog, struct slice name)
{
    const struct name *found = find(catalog, name);
    if (found->text.size > 0)
        return found->kind;
    size_t mount = mount_of(name).size;
    struct slice why;
    char whole[256];
    if (mount == 0 || mount + 2 > sizeof whole)
        return CATALOG_UNKNOWN;
    if (find_refused(catalog, mount_of(name), &why))
        return CATALOG_REFUSED;
    memcpy(whole, name.data, mount);
    memcpy(whole + mount, ".*", 2);
    found = find(catalog, slice_make(whole, mount + 2));
    return found->text.size > 0 ? CATALOG_RAW : CATALOG_UNKNOWN;
}

size_t catalog_mounts(const struct catalog *catalog)
{
    return catalog->mounts;
}

bool catalog_has_work(const struct catalog *catalog)
{
    return catalog->has_work;
}

uint64_t catalog_code_runtime(const struct catalog *catalog)
{
    return catalog->code_runtime;
}

bool catalog_has_variables(const struct catalog *catalog)
{
    return catalog->has_variables;
}
