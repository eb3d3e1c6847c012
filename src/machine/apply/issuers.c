/* machine/apply/issuers.c - see machine/apply/issuers.h. */
#include "machine/apply/issuers.h"

#include "machine/apply/audit.h"
#include "machine/apply/run_entry.h"
#include "machine/machine_private.h"
#include "rows/host_rows.h"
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
    return distrusts(args, &name) ? NULL : issuer_check(args);
}

bool issuers_is_change(struct slice payload)
{
    return payload.size >= sizeof prefix && memcmp(payload.data, prefix, sizeof prefix - 1) == 0;
}

static uint64_t count(const struct machine *machine)
{
    return row_count(machine->tree, HOST_MEMBERSHIP, slice_text(ISSUER));
}

enum vm_outcome issuers_change(struct machine *machine, struct slice payload, struct buffer *result)
{
    const struct slice args = slice_make(payload.data + sizeof prefix - 1, payload.size - (sizeof prefix - 1));
    struct slice name, old;
    const bool removes = distrusts(args, &name);
    const char *why = removes ? NULL : issuer_check(args);
    if (why != NULL)
        return machine_refuse(result, ERROR_BAD_ARGS, why);
    struct buffer key = {0};
    host_key(&key, HOST_MEMBERSHIP, slice_text(ISSUER), name);
    const bool exists = tree_get(machine->tree, buffer_slice(&key), &old);
    const bool is_guest = slice_equal(name, slice_text(ISSUER_GUEST));
    enum vm_outcome outcome = VM_OK;
    if (removes && !exists)
        outcome =
            machine_refuse(result, ERROR_NOT_FOUND, "this issuer is not trusted; tidelock users list shows all");
    else if (removes)
        (void)tree_del(machine->tree, buffer_slice(&key));
    else if (exists && is_guest) /* several nodes may propose a secret, and the first one counts */
        outcome = machine_refuse(result, ERROR_EXISTS, "the cluster has a secret for guests already");
    else if (!exists && !is_guest && count(machine) >= ISSUERS_MAX)
        outcome = machine_refuse(result, ERROR_CONFLICT, "there are 16 issuers, the most: distrust one");
    else
        (void)tree_put(machine->tree, buffer_slice(&key), args);
    buffer_close(&key);
    if (outcome == VM_OK) {
        audit_add(machine, AUDIT_ADMIN, removes ? "users distrust" : "users trust", "%.*s", (int)name.size,
                  (const char *)name.data);
        machine->access_version++;
        pack_boolean(result, true);
    }
    return outcome;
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
        pack_put_packed(fields, "claims", issuer.claims);
        pack_put_text(fields, "issuer", issuer.name);
        pack_array(pack_put(fields, "keys"), issuer.key_count);
        while (issuer_next_key(&issuer, &key)) {
            const struct pack_fields listed = pack_fields(result);
            pack_put_text(listed, "alg", key.algorithm);
            pack_put_text(listed, "kid", key.id);
        }
    }
    buffer_close(&all);
}
