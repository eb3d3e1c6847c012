/* wire/request.c - see wire/request.h. */
#include "wire/request.h"

#include <string.h>

#include "base/check.h"
#include "wire/admin.h"
#include "wire/pack.h"

static const uint64_t seq_max = (uint64_t)1 << 53;

static const struct request standard = {.timeout_ms = REQUEST_TIMEOUT_MS, .forward = true};

static const char *read_session(struct pack_reader *reader, struct request *request)
{
    if (pack_read_text(reader, &request->session) != STATUS_OK || request->session.size == 0 ||
        request->session.size > REQUEST_SESSION_MAX)
        return "session must be the text that tidelock.session_open gave";
    return NULL;
}

static const char *const read_names[] = {
    [READ_LINEARIZABLE] = "linearizable", [READ_LEASE] = "lease", [READ_STALE] = "stale"};

const char *request_read_name(enum request_read read)
{
    return read_names[read];
}

static const char *read_mode(struct pack_reader *reader, struct request *request)
{
    struct slice value;
    if (pack_read_text(reader, &value) == STATUS_OK)
        for (size_t i = 0; i < sizeof read_names / sizeof read_names[0]; i++)
            if (slice_is(value, read_names[i])) {
                request->read = (enum request_read)i;
                return NULL;
            }
    return "read must be \"linearizable\", \"lease\" or \"stale\"";
}

/* W3C Trace Context asks that an invalid value is ignored, so this accepts a value of any type. */
static const char *read_traceparent(struct pack_reader *reader, struct request *request)
{
    struct pack_reader value = *reader;
    struct slice text;
    if (pack_read_text(&value, &text) == STATUS_OK)
        request->trace = traceparent_read(text);
    return pack_skip(reader, PACK_DEPTH_MAX - 1, NULL) == STATUS_OK ? NULL : "traceparent must be a string";
}

/* Reads one pair of the options. Returns NULL, or why it is refused. */
static const char *read_option(struct pack_reader *reader, struct request *request)
{
    struct slice key;
    uint64_t number = 0;
    if (pack_read_text(reader, &key) != STATUS_OK)
        return "an option's name must be text";
    if (slice_is(key, "timeout_ms")) {
        if (pack_read_u64(reader, &number) != STATUS_OK || number == 0 || number > REQUEST_TIMEOUT_MS_MAX)
            return "timeout_ms must be a whole number from 1 to 600000";
        request->timeout_ms = (uint32_t)number;
        return NULL;
    }
    if (slice_is(key, "read"))
        return read_mode(reader, request);
    if (slice_is(key, "forward"))
        return pack_read_boolean(reader, &request->forward) == STATUS_OK ? NULL : "forward must be true or false";
    if (slice_is(key, "query"))
        return pack_read_boolean(reader, &request->query_only) == STATUS_OK ? NULL : "query must be true or false";
    if (slice_is(key, "dry_run"))
        return pack_read_boolean(reader, &request->dry_run) == STATUS_OK ? NULL : "dry_run must be true or false";
    if (slice_is(key, "by_name"))
        return pack_read_boolean(reader, &request->by_name) == STATUS_OK ? NULL : "by_name must be true or false";
    if (slice_is(key, "live_sync"))
        return pack_read_boolean(reader, &request->live_sync) == STATUS_OK ? NULL
                                                                           : "live_sync must be true or false";
    if (slice_is(key, "session"))
        return read_session(reader, request);
    if (slice_is(key, "seq"))
        return pack_read_u64(reader, &request->seq) == STATUS_OK && request->seq > 0 && request->seq <= seq_max
                   ? NULL
                   : "seq must be a whole number from 1 to 2^53";
    if (slice_is(key, "done_below"))
        return pack_read_u64(reader, &request->done_below) == STATUS_OK ? NULL
                                                                        : "done_below must be a whole number";
    if (slice_is(key, "traceparent"))
        return read_traceparent(reader, request);
    return "an option is not known; there are timeout_ms, read, forward, query, dry_run, session, seq, done_below, "
           "traceparent, by_name, live_sync";
}

static const char *read_options(struct pack_reader *reader, struct request *request)
{
    uint32_t pairs = 0;
    if (pack_read_map(reader, &pairs) != STATUS_OK)
        return "the fifth element must be a map of options";
    request->has_options = true;
    for (uint32_t i = 0; i < pairs; i++) {
        const char *why = read_option(reader, request);
        if (why != NULL)
            return why;
    }
    if ((request->session.size > 0) != (request->seq > 0))
        return "session and seq go together";
    if (request->done_below > request->seq)
        return "done_below must be at most seq";
    return NULL;
}

const char *request_read_options(struct slice bytes, struct request *request)
{
    struct pack_reader reader = pack_reader_make(bytes);
    return read_options(&reader, request);
}

/* An invalid id that is a number or a text is repeated in the answer, so that the client can match the refusal. */
static const char *read_id(struct pack_reader *reader, struct request *request)
{
    const struct pack_reader before = *reader;
    struct pack_item item;
    if (pack_read_u64(reader, &request->id) == STATUS_OK && request->id <= UINT32_MAX)
        return NULL;
    request->id = 0;
    *reader = before;
    if (pack_read(reader, &item) == STATUS_OK && item.type >= PACK_INT && item.type <= PACK_STR &&
        reader->at - before.at <= REQUEST_ODD_ID_MAX)
        request->odd_id = slice_make(before.at, (size_t)(reader->at - before.at));
    return "the second element is the request's id, a whole number from 0 to 2^32 - 1";
}

/* Reads [0, id, ... or [2, ...: the part that decides whether the request can be answered. */
static const char *read_head(struct pack_reader *reader, struct request *request, uint32_t *count)
{
    uint64_t type = 0;
    if (pack_read_array(reader, count) != STATUS_OK || *count < 3 || *count > 5)
        return "a request is a list of four or five elements";
    if (pack_read_u64(reader, &type) != STATUS_OK || (type != 0 && type != 2))
        return "a request begins with 0, and a notification with 2; answers are not taken";
    request->notification = type == 2;
    if (request->notification)
        return *count == 3 ? NULL : "a notification is a list of three elements";
    return read_id(reader, request);
}

/* Reads what follows the id. */
static enum status read_rest(struct pack_reader *reader, uint32_t count, struct request *request, const char **why)
{
    struct pack_item name;
    struct slice options;
    *why = NULL;
    if (count < 4 && !request->notification)
        *why = "a request is a list of four or five elements";
    else if (pack_read(reader, &name) != STATUS_OK || name.type != PACK_STR || name.bytes.size == 0 ||
             name.bytes.size > REQUEST_NAME_MAX)
        *why = "the third element is a name like \"kv.set\", at most 256 bytes";
    if (*why != NULL)
        return STATUS_INVALID;
    request->name = name.bytes;
    enum status status = pack_skip(reader, PACK_DEPTH_MAX, &request->args);
    struct pack_reader args = pack_reader_make(request->args);
    if (status == STATUS_INVALID) {
        *why =
            "an argument is of a type of MessagePack's that is not taken, perhaps a timestamp: send a number or a "
            "text";
        return STATUS_UNSUPPORTED;
    }
    if (status != STATUS_OK)
        *why = "the arguments are nested deeper than 32";
    else if (pack_read_array(&args, &request->args_count) != STATUS_OK)
        *why = "the fourth element is the list of arguments";
    else if (count == 5 && pack_skip(reader, PACK_DEPTH_MAX, &options) != STATUS_OK)
        *why = "the options are nested too deep, or of a type that is not taken";
    else if (count == 5)
        *why = request_read_options(options, request);
    return *why == NULL ? STATUS_OK : STATUS_INVALID;
}

size_t request_args_max(struct slice name)
{
    const struct admin_row *row = admin_find(name);
    return row != NULL ? row->args_max : REQUEST_ARGS_MAX;
}

/* Returns the size limit for the request that begins with these bytes. */
static size_t bytes_max(struct slice bytes)
{
    struct pack_reader reader = pack_reader_make(bytes);
    struct request request;
    uint32_t count = 0;
    struct slice name;
    bool deploys = bytes.size > REQUEST_BYTES_MAX && read_head(&reader, &request, &count) == NULL &&
                   pack_read_text(&reader, &name) == STATUS_OK && request_args_max(name) > REQUEST_ARGS_MAX;
    return deploys ? REQUEST_DEPLOY_BYTES_MAX : REQUEST_BYTES_MAX;
}

/* Finds the end of the request. `used` is 0 if it is not in `bytes`, or cannot be found. */
static enum status find_end(struct slice bytes, struct pack_walk *walk, size_t *used, const char **why)
{
    enum status status = pack_walk_on(walk, bytes, PACK_SKIP_DEPTH);
    *used = status == STATUS_OK ? walk->passed : 0;
    const size_t size = status == STATUS_OK ? walk->passed : bytes.size;
    if ((status == STATUS_OK || status == STATUS_INCOMPLETE) && size > bytes_max(slice_make(bytes.data, size))) {
        *why = "a request is larger than 2 MiB";
        return STATUS_TOO_LARGE;
    }
    if (status == STATUS_TOO_DEEP || status == STATUS_INVALID) {
        *why = status == STATUS_TOO_DEEP ? "nested deeper than 128" : "these bytes are not MessagePack";
        return STATUS_INVALID;
    }
    return status;
}

/* The short way, for a request that is whole and good: it is read once, and ends where the reading ends. Returns its
 * size; 0: it is not so. */
static size_t read_whole(struct slice bytes, struct request *request)
{
    struct pack_reader reader =
        pack_reader_make(slice_make(bytes.data, bytes.size < REQUEST_BYTES_MAX ? bytes.size : REQUEST_BYTES_MAX));
    uint32_t count = 0;
    const char *why = NULL;
    *request = standard;
    /* Options are read without being skipped first. A faulty request takes the long way, which says why. */
    const bool good = read_head(&reader, request, &count) == NULL &&
                      read_rest(&reader, count < 5 ? count : 4, request, &why) == STATUS_OK &&
                      (count < 5 || read_options(&reader, request) == NULL);
    return good ? (size_t)(reader.at - bytes.data) : 0;
}

enum status request_decode(struct slice bytes, struct pack_walk *walk, struct request *request, size_t *used,
                           const char **why, bool *answerable)
{
    struct pack_walk own;
    *answerable = false;
    *why = NULL;
    if (walk == NULL) {
        walk = &own;
        pack_walk_begin(walk, true);
    }
    *used = walk->passed == 0 ? read_whole(bytes, request) : 0;
    if (*used > 0) {
        *answerable = !request->notification;
        return STATUS_OK;
    }
    *request = standard;
    enum status status = find_end(bytes, walk, used, why);
    if (status == STATUS_INCOMPLETE)
        return status;
    struct pack_reader inside = pack_reader_make(slice_make(bytes.data, *used > 0 ? *used : bytes.size));
    uint32_t count = 0;
    const char *wrong = read_head(&inside, request, &count);
    *answerable = (wrong == NULL && !request->notification) || request->odd_id.size > 0;
    if (status != STATUS_OK)
        return status;
    *why = wrong;
    return wrong == NULL ? read_rest(&inside, count, request, why) : STATUS_INVALID;
}

/* --- answers ------------------------------------------------------------------------------------------------------- */

static void response_head(struct buffer *out, const struct request *request)
{
    pack_array(out, request->has_options ? 5 : 4);
    pack_u64(out, 1);
    if (request->odd_id.size > 0)
        buffer_append(out, request->odd_id.data, request->odd_id.size);
    else
        pack_u64(out, request->id);
}

/* `context` may be NULL. */
static void pack_ticket(const struct request *request, const struct trace_context *context, struct buffer *out)
{
    const uint32_t count = request->claims.size > 0 ? 6 : context != NULL ? 5 : request->user.size > 0 ? 4 : 3;
    pack_array(out, count);
    pack_text(out, request->session);
    pack_u64(out, request->seq);
    pack_u64(out, request->done_below);
    if (count >= 4)
        pack_text(out, request->user);
    if (context != NULL)
        traceparent_pack(out, context);
    else if (count >= 5)
        pack_text(out, slice_text(""));
    buffer_append(out, request->claims.data, request->claims.size);
}

void request_pack_ticket(const struct request *request, struct buffer *out)
{
    if (request->session.size + request->user.size > 0)
        pack_ticket(request, NULL, out);
}

void request_pack_traced_ticket(struct slice ticket, const struct trace_context *context, struct buffer *out)
{
    struct request request = {0};
    CHECK(request_read_ticket(ticket, &request));
    pack_ticket(&request, context, out);
}

bool request_read_claims(struct pack_reader *reader, struct slice user, struct slice *claims)
{
    struct pack_reader map = *reader;
    uint32_t count = 0;
    return user_is_end_user(user) && pack_read_map(&map, &count) == STATUS_OK &&
           pack_skip(reader, USER_CLAIMS_DEPTH_MAX, claims) == STATUS_OK && claims->size <= USER_CLAIMS_MAX;
}

bool request_read_ticket(struct slice ticket, struct request *request)
{
    struct pack_reader reader = pack_reader_make(ticket);
    uint32_t count = 0;
    return ticket.size == 0 ||
           (pack_read_array(&reader, &count) == STATUS_OK && count >= 3 && count <= 6 &&
            pack_read_text(&reader, &request->session) == STATUS_OK && request->session.size + count > 3 &&
            request->session.size <= REQUEST_SESSION_MAX && pack_read_u64(&reader, &request->seq) == STATUS_OK &&
            pack_read_u64(&reader, &request->done_below) == STATUS_OK &&
            (count == 3 ||
             (pack_read_text(&reader, &request->user) == STATUS_OK && request->user.size + count > 4 &&
              request->user.size <= (user_is_end_user(request->user) ? USER_NAME_MAX : REQUEST_USER_MAX))) &&
            (count < 5 || read_traceparent(&reader, request) == NULL) &&
            (count < 6 || request_read_claims(&reader, request->user, &request->claims)));
}

void response_ok(struct buffer *out, const struct request *request, struct slice value, uint64_t index)
{
    response_head(out, request);
    pack_nil(out);
    buffer_append(out, value.data, value.size);
    if (request->has_options)
        pack_u64(out, index);
}

void response_error(struct buffer *out, const struct request *request, struct slice error, bool definite,
                    uint64_t index)
{
    response_head(out, request);
    const struct pack_fields fields = pack_fields_from(out, error);
    pack_put_boolean(fields, "definite", definite);
    pack_put_u64(fields, "index", index);
    pack_nil(out);
    if (request->has_options)
        pack_u64(out, index);
}
