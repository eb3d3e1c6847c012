/* rows/roles.c - see rows/roles.h. */
#include "rows/roles.h"

#include "base/check.h"
#include "rows/host_rows.h"
#include "wire/pack.h"

static const char *const words[ACCESS_ROLES] = {"none", "read", "write", "deploy", "admin"};

enum access_role roles_find(struct slice roles, struct slice mount)
{
    struct pack_reader reader = pack_reader_make(roles);
    enum access_role best = ACCESS_NONE;
    uint32_t count = 0;
    CHECK(pack_read_map(&reader, &count) == STATUS_OK);
    for (uint32_t i = 0; i < count; i++) {
        enum access_role role = ACCESS_NONE;
        struct slice name;
        struct slice word;
        CHECK(pack_read_text(&reader, &name) == STATUS_OK && pack_read_text(&reader, &word) == STATUS_OK);
        CHECK(access_role_read(word, &role));
        if (role > best && (mount.size == 0 || slice_equal(name, mount) || slice_equal(name, slice_text("*"))))
            best = role;
    }
    return best;
}

bool roles_show(struct slice roles, struct slice mount)
{
    return roles.size == 0 || roles_find(roles, mount) >= ACCESS_READ;
}

struct slice roles_mount_of(struct slice name)
{
    size_t size = 0;
    while (size < name.size && name.data[size] != '.')
        size++;
    return slice_make(name.data, size);
}

const char *access_role_word(enum access_role role)
{
    return words[role];
}

bool access_role_read(struct slice word, enum access_role *role)
{
    for (int i = 0; i < ACCESS_ROLES; i++)
        if (slice_equal(slice_text(words[i]), word)) {
            *role = (enum access_role)i;
            return true;
        }
    return false;
}

void roles_reach_key(struct buffer *key, struct slice mount)
{
    host_key(key, HOST_MEMBERSHIP, slice_text("reach"), mount);
}
