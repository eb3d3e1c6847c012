/* rows/roles.c - see rows/roles.h. */
#include "rows/roles.h"

#include "base/check.h"
#include "rows/host_rows.h"
#include "wire/pack.h"

static const char *const words[ACCESS_ROLES] = {"none",   "backup", "work",   "read",
                                                "browse", "write",  "deploy", "admin"};

static struct pack_reader open_roles(struct slice roles)
{
    struct pack_reader reader = pack_reader_make(roles);
    uint32_t count = 0;
    CHECK(pack_read_map(&reader, &count) == STATUS_OK);
    return reader;
}

static bool next_role(struct pack_reader *reader, struct slice *name, enum access_role *role)
{
    struct slice word;
    if (pack_rest(reader).size == 0)
        return false;
    CHECK(pack_read_text(reader, name) == STATUS_OK && pack_read_text(reader, &word) == STATUS_OK);
    CHECK(access_role_read(word, role));
    return true;
}

static bool covers(struct slice name, struct slice mount)
{
    return slice_equal(name, mount) || slice_equal(name, slice_text("*"));
}

static struct slice without_suffix(struct slice name)
{
    if (name.size > 2 && memcmp(name.data + name.size - 2, ".*", 2) == 0)
        name.size -= 2;
    return name;
}

enum access_role roles_find(struct slice roles, struct slice mount)
{
    enum access_role best = ACCESS_NONE;
    enum access_role role = ACCESS_NONE;
    struct slice name;
    for (struct pack_reader reader = open_roles(roles); next_role(&reader, &name, &role);)
        if (role > best && (mount.size == 0 || covers(name, mount)))
            best = role;
    return best;
}

bool roles_may_work(struct slice roles, struct slice task)
{
    const struct slice mount = roles_mount_of(task);
    enum access_role role = ACCESS_NONE;
    struct slice name;
    for (struct pack_reader reader = open_roles(roles); next_role(&reader, &name, &role);) {
        if (role == ACCESS_WORK)
            name = without_suffix(name);
        if (role == ACCESS_WORK ? covers(name, mount) || slice_equal(name, task)
                                : role >= ACCESS_DEPLOY && covers(name, mount))
            return true;
    }
    return false;
}

bool roles_may_browse(struct slice roles, struct slice mount)
{
    enum access_role role = ACCESS_NONE;
    struct slice name;
    for (struct pack_reader reader = open_roles(roles); next_role(&reader, &name, &role);)
        if ((role == ACCESS_BROWSE || role == ACCESS_ADMIN) && covers(without_suffix(name), mount))
            return true;
    return false;
}

bool roles_have(struct slice roles, enum access_role wanted)
{
    enum access_role role = ACCESS_NONE;
    struct slice name;
    for (struct pack_reader reader = open_roles(roles); next_role(&reader, &name, &role);)
        if (role == wanted)
            return true;
    return false;
}

void roles_write(struct slice roles, struct buffer *out)
{
    enum access_role role = ACCESS_NONE;
    struct slice name;
    for (struct pack_reader reader = open_roles(roles); next_role(&reader, &name, &role);) {
        for (size_t i = 0; i < name.size; i++) /* a zero would end the text, and hide the roles after it */
            buffer_append_byte(out, name.data[i] > ' ' ? name.data[i] : '?');
        buffer_append_byte(out, '=');
        buffer_append_text(out, words[role]);
        buffer_append_byte(out, ' ');
    }
}

struct slice roles_task_of(struct slice name)
{
    for (size_t size = roles_mount_of(name).size + 1; size < name.size; size++)
        if (name.data[size] == '.')
            return slice_make(name.data, size);
    return (struct slice){0};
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
