/* wire/admin.c - see wire/admin.h. */
#include "wire/admin.h"

#include "wire/request.h"

/* clang-format off */
#define LIMIT_1_MIB REQUEST_ARGS_MAX
#define LIMIT_BUNDLE REQUEST_DEPLOY_ARGS_MAX
#define NO_ROUTE NULL, false, FORMAT_JSON
#define GET(path, format) path, false, FORMAT_##format
#define POST(path, format) path, true, FORMAT_##format
#define ROW(server, name, role, scope, limit, ...) \
    {{(const uint8_t *)"tidelock." #name, sizeof "tidelock." #name - 1}, ADMIN_##name, server, SCOPE_##scope, LIMIT_##limit, __VA_ARGS__},
#define NODE(...) ROW(SERVED_BY_NODE, __VA_ARGS__)
#define STATE(...) ROW(SERVED_BY_STATE, __VA_ARGS__)
#define LEADER(...) ROW(SERVED_BY_LEADER, __VA_ARGS__)
#define BOTH(...) ROW(SERVED_BY_BOTH, __VA_ARGS__)
/* clang-format on */

const struct admin_row admin_rows[ADMIN_COUNT] = {ADMIN_REQUESTS(NODE, STATE, LEADER, BOTH)};

const struct admin_row *admin_find(struct slice name)
{
    if (!admin_is_reserved(name))
        return NULL;
    for (size_t i = 0; i < ADMIN_COUNT; i++)
        if (slice_equal(admin_rows[i].name, name))
            return &admin_rows[i];
    return NULL;
}
