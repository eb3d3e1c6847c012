/* machine/apply/tokens.c - see machine/apply/tokens.h. A row of HOST_MEMBERSHIP, {"token", name}: [hash, {mount = role},
 * ends_ms]. */
#include "machine/apply/tokens.h"

#include <string.h>

#include "base/check.h"
#include "machine/apply/audit.h"
#include "machine/apply/issuers.h"
#include "machine/apply/run_entry.h"
#include "machine/machine_private.h"
#include "rows/host_rows.h"
#include "script/language/runtime.h"
#include "state/key.h"
#include "wire/pack.h"
#include "wire/request.h"

#define TOKEN "token"
#define KEYED "keyed"

static const char usage[] = "tidelock.tokens takes nothing; or the name of a token, to revoke it; or a name, the "
                            "SHA-256 of the token as 64 "
                            "hexadecimal digits, a map of roles like {kv = \"write\"}, and the time at which it "
                            "ends, in ms since 1970 (0: never)";

struct token {
    struct slice name;
    struct slice hash; /* as digits in a request, as bytes in an entry */
    struct slice roles;
    uint64_t ends_ms;
};

static bool is_name(struct slice name)
{
    bool good = name.size > 0 && name.size <= REQUEST_USER_MAX;
    for (size_t i = 0; i < name.size && good; i++) {
        const uint8_t byte = name.data[i];
        good = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') || (byte >= '0' && byte <= '9') ||
               memchr("._-@+", byte, 5) != NULL;
    }
    return good;
}

bool token_roles_are_sound(struct slice roles)
{
    struct pack_reader reader = pack_reader_make(roles);
    uint32_t count = 0;
    bool good = pack_read_map(&reader, &count) == STATUS_OK && count > 0 && count <= TOKEN_MOUNTS_MAX;
    for (uint32_t i = 0; i < count && good; i++) {
        enum access_role role = ACCESS_NONE;
        struct slice mount;
        struct slice word;
        good = pack_read_text(&reader, &mount) == STATUS_OK && mount.size > 0 && mount.size <= HOST_TEXT_BYTES &&
               pack_read_text(&reader, &word) == STATUS_OK && access_role_read(word, &role) &&
               ((role != ACCESS_ADMIN && role != ACCESS_BACKUP) || slice_equal(mount, slice_text("*")));
    }
    return good && pack_rest(&reader).size == 0;
}

/* Reads [name] or [name, hash, roles, ends_ms]; of the first, roles are empty. */
static bool read_token(struct slice list, struct token *token)
{
    struct pack_reader reader = pack_reader_make(list);
    uint32_t count = 0;
    *token = (struct token){0};
    if (pack_read_array(&reader, &count) != STATUS_OK || (count != 1 && count != 4) ||
        pack_read_text(&reader, &token->name) != STATUS_OK || !is_name(token->name))
        return false;
    return count == 1 ||
           (pack_read_text(&reader, &token->hash) == STATUS_OK &&
            pack_skip(&reader, PACK_DEPTH_MAX, &token->roles) == STATUS_OK && token_roles_are_sound(token->roles) &&
            pack_read_u64(&reader, &token->ends_ms) == STATUS_OK);
}

static bool is_anonymous(const struct token *token)
{
    return slice_equal(token->name, slice_text(ACCESS_ANONYMOUS));
}

bool tokens_need_later_runtime(struct slice args, uint64_t runtime)
{
    struct token token;
    return runtime < 10 && read_token(args, &token) && token.roles.size > 0 &&
           roles_have(token.roles, ACCESS_BROWSE);
}

struct slice tokens_keep_anonymous(struct slice args)
{
    /* ["anonymous", "", {"*": "none"}, 0]: the string's terminator is the 0 */
    static const char without_roles[] = "\x94\xA9" ACCESS_ANONYMOUS "\xA0" TOKENS_NO_ROLES;
    struct token token;
    const bool revokes = read_token(args, &token) && token.roles.size == 0 && is_anonymous(&token);
    return revokes ? slice_make(without_roles, sizeof without_roles) : args;
}

static int digit(uint8_t byte)
{
    static const char digits[] = "0123456789abcdef";
    const char *found = byte != 0 ? strchr(digits, byte) : NULL;
    return found != NULL ? (int)(found - digits) : -1;
}

/* Roles add up, so such a role would look like a restriction without being one. Stored tokens may have one. */
static bool has_role_below_general(struct slice roles)
{
    struct pack_reader reader = pack_reader_make(roles);
    struct slice mount, word;
    enum access_role role = ACCESS_NONE;
    uint32_t count = 0;
    CHECK(pack_read_map(&reader, &count) == STATUS_OK);
    while (pack_read_text(&reader, &mount) == STATUS_OK && pack_read_text(&reader, &word) == STATUS_OK)
        if (access_role_read(word, &role) && role != ACCESS_WORK && role != ACCESS_BROWSE &&
            role < roles_find(roles, slice_text("*")))
            return true;
    return false;
}

const char *tokens_encode(struct slice args, struct buffer *payload)
{
    struct token token;
    uint8_t hash[ACCESS_HASH_BYTES];
    if (!read_token(args, &token))
        return usage;
    if (token.roles.size == 0) {
        buffer_append(payload, args.data, args.size);
        return NULL;
    }
    if (has_role_below_general(token.roles))
        return "the role for one service is lower than the role for all, and roles add up, so it would restrict "
               "nothing: leave it out, or name each service with its role";
    const size_t wanted = is_anonymous(&token) ? 0 : sizeof hash;
    if (token.hash.size != 2 * wanted)
        return usage;
    for (size_t i = 0; i < wanted; i++) {
        const int high = digit(token.hash.data[2 * i]);
        const int low = digit(token.hash.data[2 * i + 1]);
        if (high < 0 || low < 0)
            return usage;
        hash[i] = (uint8_t)(high * 16 + low);
    }
    pack_array(payload, 4);
    pack_text(payload, token.name);
    pack_text(payload, slice_make(hash, wanted));
    buffer_append(payload, token.roles.data, token.roles.size);
    pack_u64(payload, token.ends_ms);
    return NULL;
}

static uint64_t tokens_count(const struct machine *machine)
{
    return row_count(machine->tree, HOST_MEMBERSHIP, slice_text(TOKEN));
}

bool tokens_drop(struct machine *machine, struct slice name)
{
    const bool found = host_del(machine->tree, HOST_MEMBERSHIP, slice_text(TOKEN), name);
    static const char without_roles[] = "\x93\xA0" TOKENS_NO_ROLES; /* the terminator is ends_ms */
    if (found && slice_is(name, ACCESS_ANONYMOUS))
        host_put(machine->tree, HOST_MEMBERSHIP, slice_text(TOKEN), name,
                 slice_make(without_roles, sizeof without_roles));
    tree_commit(machine->tree);
    return found;
}

static enum vm_outcome put(struct machine *machine, const struct token *token, struct slice key,
                           struct buffer *result)
{
    struct buffer value = {0};
    struct slice old;
    const bool replaces = tree_get(machine->tree, key, &old);
    if (replaces && !is_anonymous(token))
        return machine_refuse(result, ERROR_EXISTS,
                              "there is a token of this name: revoke it first, or choose another");
    if (!replaces && tokens_count(machine) >= TOKENS_MAX)
        return machine_refuse(result, ERROR_BUSY, "there are 1,000 tokens, the most: revoke some");
    pack_array(&value, 3);
    pack_text(&value, token->hash);
    buffer_append(&value, token->roles.data, token->roles.size);
    pack_u64(&value, token->ends_ms);
    (void)tree_put(machine->tree, key, buffer_slice(&value));
    buffer_clear(&value);
    roles_write(token->roles, &value);
    audit_add(machine, AUDIT_ADMIN, "token add", "%.*s %.*sends_ms=%llu", (int)token->name.size,
              (const char *)token->name.data, (int)value.size, (const char *)value.data,
              (unsigned long long)token->ends_ms);
    buffer_close(&value);
    return VM_OK;
}

enum vm_outcome tokens_change(struct machine *machine, struct slice payload, struct buffer *result)
{
    struct token token;
    struct buffer key = {0};
    if (machine->limits.runtime >= 3 && issuers_is_change(payload))
        return issuers_change(machine, payload, result);
    if (runtime_has(machine->limits.runtime, RULE_KEY_REMEMBERED) &&
        slice_equal(payload, slice_text(TOKENS_KEYED))) {
        host_put(machine->tree, HOST_MEMBERSHIP, slice_text(KEYED), (struct slice){0},
                 slice_text("\xC3")); /* true */
        machine->access_version++;
        pack_boolean(result, true);
        return VM_OK;
    }
    if (!read_token(payload, &token) || tokens_need_later_runtime(payload, machine->limits.runtime))
        return machine_refuse(result, ERROR_BAD_ARGS, usage);
    host_key(&key, HOST_MEMBERSHIP, slice_text(TOKEN), token.name);
    enum vm_outcome outcome = VM_OK;
    if (token.roles.size > 0)
        outcome = put(machine, &token, buffer_slice(&key), result);
    else if (!tree_del(machine->tree, buffer_slice(&key)))
        outcome = machine_refuse(result, ERROR_NOT_FOUND,
                                 "there is no token of this name; tidelock token list shows all");
    else
        audit_add(machine, AUDIT_ADMIN, "token revoke", "%.*s", (int)token.name.size,
                  (const char *)token.name.data);
    buffer_close(&key);
    if (outcome != VM_OK)
        return outcome;
    machine->access_version++;
    pack_boolean(result, true);
    return VM_OK;
}

/* Calls `each` for all tokens, by their names. */
static uint32_t each_token(const struct machine *machine, struct buffer *out,
                           void (*each)(struct buffer *out, const struct token *token))
{
    struct slice key;
    struct slice value;
    uint32_t found = 0;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text(TOKEN));
    while (tree_cursor_next(cursor, &key, &value)) {
        char kind[HOST_TEXT_BYTES];
        char name[HOST_TEXT_BYTES];
        struct pack_reader reader = pack_reader_make(value);
        struct token token = {0};
        uint32_t parts = 0;
        CHECK(host_texts(key, kind, name));
        token.name = slice_text(name);
        CHECK(pack_read_array(&reader, &parts) == STATUS_OK && parts == 3);
        CHECK(pack_read_text(&reader, &token.hash) == STATUS_OK);
        CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &token.roles) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &token.ends_ms) == STATUS_OK);
        each(out, &token);
        found++;
    }
    tree_cursor_close(cursor);
    return found;
}

static void list_one(struct buffer *out, const struct token *token)
{
    const struct pack_fields fields = pack_fields(out);
    pack_put_u64(fields, "ends_ms", token->ends_ms);
    pack_put_text(fields, "name", token->name);
    pack_put_packed(fields, "roles", token->roles);
}

void tokens_list(const struct machine *machine, struct buffer *result)
{
    struct buffer list = {0};
    pack_array(result, each_token(machine, &list, list_one));
    buffer_append(result, list.data, list.size);
    buffer_close(&list);
}

static void pack_one(struct buffer *out, const struct token *token)
{
    pack_array(out, 4);
    pack_text(out, token->name);
    pack_text(out, token->hash);
    buffer_append(out, token->roles.data, token->roles.size);
    pack_u64(out, token->ends_ms);
}

void machine_pack_access(const struct machine *machine, struct buffer *out)
{
    struct buffer list = {0};
    pack_array(out, each_token(machine, &list, pack_one));
    buffer_append(out, list.data, list.size);
    issuers_pack(machine, out);
    buffer_close(&list);
}
