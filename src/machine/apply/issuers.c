/* machine/apply/issuers.c - see machine/apply/issuers.h. */
#include "machine/apply/issuers.h"

#include "base/check.h"
#include "machine/apply/audit.h"
#include "machine/apply/run_entry.h"
#include "machine/machine_private.h"
#include "rows/host_rows.h"
#include "script/language/runtime.h"
#include "wire/issuer.h"

#define ISSUER "issuer"

static const char prefix[] = "\x92\xA6" ISSUER;

/* Reads the name. Returns true if that is the only argument. */
static bool distrusts(struct slice args, struct slice *name)
{
    struct pack_reader reader = pack_reader_make(args);
    uint32_t count = 0;
    return pack_read_array(&reader, &count) == STATUS_OK && pack_read_text(&reader, name) == STATUS_OK &&
           name->size <= ISSUER_TEXT_MAX && count == 1;
}

const char *issuers_encode(struct slice args, struct buffer *payload)
{
    struct slice name;
    buffer_append_text(payload, prefix);
    buffer_append(payload, args.data, args.size);
    return distrusts(args, &name) ? NULL : issuer_check(args, RUNTIME_NEWEST);
}

bool issuers_is_change(struct slice payload)
{
    return payload.size >= sizeof prefix && memcmp(payload.data, prefix, sizeof prefix - 1) == 0;
}

static uint64_t count(const struct machine *machine)
{
    return row_count(machine->tree, HOST_MEMBERSHIP, slice_text(ISSUER));
}

static void note_text(struct buffer *detail, const char *label, struct slice text)
{
    buffer_append_text(detail, label);
    buffer_append(detail, text.data, text.size);
}

static void note_claims(struct buffer *detail, const char *label, struct slice map, struct slice before)
{
    struct pack_reader reader = pack_reader_make(map);
    struct slice name, value;
    uint32_t count = 0;
    if (slice_equal(map, before) || (map.size <= 1 && before.size <= 1)) /* an empty map has several forms */
        return;
    buffer_append_text(detail, label);
    if (map.size <= 1 || pack_read_map(&reader, &count) != STATUS_OK)
        buffer_append_text(detail, " none");
    while (count > 0 && pack_read_text(&reader, &name) == STATUS_OK &&
           pack_read_text(&reader, &value) == STATUS_OK) {
        note_text(detail, " ", name);
        note_text(detail, "=", value);
    }
}

/* Names the keys that only `issuer` has. Their order does not count, because providers change it. */
static void note_keys(struct buffer *detail, const char *label, struct issuer issuer, const struct issuer *other)
{
    struct issuer_key key, other_key;
    while (issuer.key_count > 0 && issuer_next_key(&issuer, &key)) {
        bool found = false;
        for (struct issuer rest = *other; !found && rest.key_count > 0 && issuer_next_key(&rest, &other_key);)
            found = slice_equal(key.packed, other_key.packed);
        if (!found) {
            note_text(detail, label, key.id.size > 0 ? key.id : slice_text("-"));
            label = " ";
        }
    }
}

/* Appends how an issuer differs from its row, which may be empty. Settings come first, because a long record is truncated. */
static void note_changes(struct buffer *detail, struct slice packed, struct slice row)
{
    struct issuer now = {0}, before = {.audience_claim = slice_text("aud")};
    (void)issuer_read(&(struct pack_reader){packed.data, packed.data + packed.size}, &now);
    if (row.size > 0)
        (void)issuer_read(&(struct pack_reader){row.data, row.data + row.size}, &before);
    if (!slice_equal(now.audience, before.audience))
        note_text(detail, "; audience ", now.audience);
    if (!slice_equal(now.audience_claim, before.audience_claim))
        note_text(detail, "; audience claim ", now.audience_claim);
    note_claims(detail, "; claims", now.claims, before.claims);
    note_claims(detail, "; require", now.required, before.required);
    note_claims(detail, "; refuse", now.refused, before.refused);
    if (!slice_equal(now.roles, before.roles))
        note_text(detail, "; roles ", now.roles.size > 0 ? now.roles : slice_text("(all)"));
    note_keys(detail, "; keys added ", now, &before);
    note_keys(detail, "; keys removed ", before, &now);
}

static struct slice roles_of(struct slice packed)
{
    struct issuer issuer = {0};
    (void)issuer_read(&(struct pack_reader){packed.data, packed.data + packed.size}, &issuer);
    return issuer.roles;
}

enum vm_outcome issuers_change(struct machine *machine, struct slice payload, struct buffer *result)
{
    const struct slice args = slice_make(payload.data + sizeof prefix - 1, payload.size - (sizeof prefix - 1));
    struct slice name, old;
    const bool removes = distrusts(args, &name);
    const char *why = removes ? NULL : issuer_check(args, machine->limits.runtime);
    if (why != NULL)
        return machine_refuse(result, ERROR_BAD_ARGS, why);
    struct buffer key = {0}, detail = {0};
    host_key(&key, HOST_MEMBERSHIP, slice_text(ISSUER), name);
    const bool exists = tree_get(machine->tree, buffer_slice(&key), &old);
    const bool is_guest = slice_equal(name, slice_text(ISSUER_GUEST));
    const bool compares = !removes && machine->limits.runtime >= 4;
    if (compares)
        note_changes(&detail, args, exists ? old : (struct slice){0});
    const bool changes = !compares || detail.size > 0;
    buffer_append_byte(&detail, 0);
    enum vm_outcome outcome = VM_OK;
    if (removes && !exists)
        outcome =
            machine_refuse(result, ERROR_NOT_FOUND, "this issuer is not trusted; tidelock users list shows all");
    else if (removes)
        (void)tree_del(machine->tree, buffer_slice(&key));
    else if (exists && is_guest) /* several nodes may propose a secret, and the first one counts */
        outcome = machine_refuse(result, ERROR_EXISTS, "the cluster has a secret for guests already");
    else if (exists && roles_of(old).size > 0 && roles_of(args).data == NULL)
        outcome =
            machine_refuse(result, ERROR_CONFLICT,
                           "this would remove the issuer's --roles, so its keys were not replaced: upgrade the "
                           "tidelock command, or send the roles too (tidelock help protocol)");
    else if (!exists && !is_guest && count(machine) >= ISSUERS_MAX)
        outcome = machine_refuse(result, ERROR_CONFLICT, "there are 16 issuers, the most: distrust one");
    else if (changes)
        (void)tree_put(machine->tree, buffer_slice(&key), args);
    buffer_close(&key);
    if (outcome == VM_OK && changes) {
        audit_add(machine, AUDIT_ADMIN, removes ? "users distrust" : "users trust", "%.*s%s", (int)name.size,
                  (const char *)name.data, (const char *)detail.data);
        machine->access_version++;
    }
    if (outcome == VM_OK)
        pack_boolean(result, true);
    buffer_close(&detail);
    return outcome;
}

void issuers_drop(struct machine *machine, struct slice name)
{
    CHECK(host_del(machine->tree, HOST_MEMBERSHIP, slice_text(ISSUER), name));
    tree_commit(machine->tree);
}

void issuers_pack(const struct machine *machine, struct buffer *out)
{
    struct slice key, value;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text(ISSUER));
    while (tree_cursor_next(cursor, &key, &value))
        buffer_append(out, value.data, value.size);
    tree_cursor_close(cursor);
}

void issuers_list(const struct machine *machine, struct buffer *result)
{
    struct buffer all = {0};
    struct issuer issuer;
    struct issuer_key key;
    issuers_pack(machine, &all);
    pack_array(result, (uint32_t)count(machine));
    for (struct pack_reader reader = pack_reader_make(buffer_slice(&all)); issuer_read(&reader, &issuer);) {
        const struct pack_fields fields = pack_fields(result);
        pack_put_text(fields, "audience", issuer.audience);
        if (issuer.tail.size > 0)
            pack_put_text(fields, "audience_claim", issuer.audience_claim);
        pack_put_packed(fields, "claims", issuer.claims);
        pack_put_text(fields, "issuer", issuer.name);
        pack_array(pack_put(fields, "keys"), issuer.key_count);
        while (issuer_next_key(&issuer, &key)) {
            const struct pack_fields listed = pack_fields(result);
            pack_put_text(listed, "alg", key.algorithm);
            pack_put_text(listed, "kid", key.id);
        }
        if (issuer.tail.size > 0) {
            pack_put_packed(fields, "refuse", issuer.refused);
            pack_put_packed(fields, "require", issuer.required);
        }
        if (issuer.roles.size > 0)
            pack_put_text(fields, "roles", issuer.roles);
    }
    buffer_close(&all);
}
