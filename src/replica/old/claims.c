/* replica/old/claims.c - see replica/claims.h. */
#include "replica/claims.h"

#include "base/check.h"
#include "replica/replica_private.h"
#include "script/language/runtime.h"
#include "wire/pack.h"

bool replica_shorten_claims(const struct replica *replica, struct slice claims, struct buffer *out)
{
    if (runtime_has(catalog_code_runtime(replica->applier.catalog), RULE_ISSUER_ROLES))
        return false;
    const struct slice roles = pack_field_of(claims, "role");
    struct pack_reader reader = pack_reader_make(roles);
    struct slice role;
    uint32_t count = 0, kept = 0;
    CHECK(roles.size > 0 && pack_read_array(&reader, &count) == STATUS_OK); /* login_verify bounds all else */
    buffer_append(out, claims.data, (size_t)(roles.data - claims.data));
    const size_t head = out->size;
    pack_array(out, 0);
    while (pack_skip(&reader, PACK_DEPTH_MAX, &role) == STATUS_OK) {
        if (catalog_names_role(replica->applier.catalog, pack_text_of(role))) {
            buffer_append(out, role.data, role.size);
            kept++;
        }
    }
    pack_set_head(out, head, 1, pack_array, kept);
    buffer_append(out, reader.end, (size_t)(claims.data + claims.size - reader.end));
    return true;
}
