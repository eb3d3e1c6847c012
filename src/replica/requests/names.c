/* replica/requests/names.c - arguments that a request marks as named.
 *
 * A map at the end of the arguments holds them by name, unless it can be the value of the argument at its place
 * (script/module/args.h). So it is put at a place that takes no map.
 */
#include "replica/requests/requests.h"

#include "base/check.h"
#include "replica/replica_private.h"
#include "replica/shared/request_table.h"
#include "wire/pack.h"

/* Skips `count` values. Returns whether a map follows them. */
static bool skip_to_map(struct pack_reader *reader, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (pack_skip(reader, PACK_DEPTH_MAX, NULL) != STATUS_OK)
            return false;
    struct pack_reader ahead = *reader;
    return pack_read_map(&ahead, &count) == STATUS_OK;
}

bool names_place(struct replica *replica, struct pending *request)
{
    struct pack_reader reader = pack_reader_make(request_args(request));
    struct buffer bytes = {0};
    uint32_t count = 0;
    if (!request->by_name)
        return true;
    if (pack_read_array(&reader, &count) != STATUS_OK) { /* a peer has forwarded that */
        request_fail(replica, request, ERROR_BAD_ARGS, "the arguments are no list");
        return false;
    }
    const uint32_t given = count > 0 ? count - 1 : 0;
    const int64_t before = catalog_names_at(replica->applier.catalog, request_name(request), given);
    if (before < 0) {
        request_fail(replica, request, ERROR_BAD_ARGS,
                     "it takes any number of values, so send a list of arguments, not an object with names");
        return false;
    }
    request->by_name = false;
    const struct slice values = pack_rest(&reader);
    if (before == given || count == 0 || !skip_to_map(&reader, given))
        return true;
    const struct slice map = pack_rest(&reader);
    buffer_append(&bytes, request->bytes.data, request->name_size);
    pack_array(&bytes, (uint32_t)before + 1);
    buffer_append(&bytes, values.data, values.size - map.size);
    for (int64_t i = given; i < before; i++)
        pack_nil(&bytes);
    buffer_append(&bytes, map.data, map.size);
    const uint32_t args_size = (uint32_t)bytes.size - request->name_size;
    const struct slice ticket = request_ticket(request);
    buffer_append(&bytes, ticket.data, ticket.size);
    request_rewrite(replica, request, bytes, args_size);
    return true;
}
