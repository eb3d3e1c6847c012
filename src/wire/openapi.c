/* wire/openapi.c - see wire/openapi.h. */
#include "wire/openapi.h"

#include <stdio.h>

#include "base/check.h"
#include "base/hash_set.h"
#include "wire/admin.h"
#include "wire/json_write.h"
#include "wire/pack.h"
#include "wire/scalar.h"
#include "wire/types.h"

static void text(struct buffer *out, const char *words)
{
    buffer_append_text(out, words);
}

/* Appends a text in quotes. */
static void quoted(struct buffer *out, struct slice words)
{
    struct buffer packed = {0};
    pack_text(&packed, words);
    if (json_write(out, buffer_slice(&packed)) != STATUS_OK)
        text(out, "\"\"");
    buffer_close(&packed);
}

/* Calls `each` with every pair of a map, or with every element of a list and an empty name. */
static void visit(struct slice value, void (*each)(void *context, struct slice name, struct slice value),
                  void *context)
{
    struct pack_reader reader = pack_reader_make(value);
    struct pack_item item;
    if (value.size == 0 || pack_read(&reader, &item) != STATUS_OK ||
        (item.type != PACK_MAP && item.type != PACK_ARRAY))
        return;
    for (uint32_t i = 0; i < item.count; i++) {
        struct slice name = {0};
        struct slice inside;
        if ((item.type == PACK_MAP && pack_read_text(&reader, &name) != STATUS_OK) ||
            pack_skip(&reader, PACK_DEPTH_MAX, &inside) != STATUS_OK)
            return;
        each(context, name, inside);
    }
}

static bool has(struct slice map, const char *name)
{
    return pack_field_of(map, name).size > 0;
}

static bool is_of(struct slice arg, const char *type)
{
    return slice_equal(pack_field_text(arg, "type"), slice_text(type));
}

/* `returns` has further types, such as nil and list. They count as any here. */
static const struct type_row *row_of(struct slice arg)
{
    enum type_kind kind = TYPE_ANY;
    (void)type_find_kind(pack_field_text(arg, "type"), UINT64_MAX, &kind);
    return &type_rows[kind];
}

/* --- schemas ----------------------------------------------------------------------------------------------------------- */

static void schema(struct buffer *out, struct slice of, bool nullable);

/* Appends ,"maximum":100, if `of` has the bound. */
static void bound(struct buffer *out, const char *keyword, struct slice of, const char *name)
{
    const struct slice value = pack_field_of(of, name);
    if (value.size == 0)
        return;
    text(out, ",\"");
    text(out, keyword);
    text(out, "\":");
    if (json_write(out, value) != STATUS_OK)
        text(out, "0");
}

struct properties {
    struct buffer *out;
    uint32_t count;
    bool required; /* lists the names that must be there */
};

static bool is_required(struct slice arg)
{
    return !has(arg, "optional") && !has(arg, "default") && !has(arg, "rest");
}

static void property(void *context, struct slice ignored, struct slice arg)
{
    struct properties *properties = context;
    (void)ignored;
    if (properties->required && !is_required(arg))
        return;
    if (properties->count++ > 0)
        text(properties->out, ",");
    quoted(properties->out, pack_field_text(arg, "name"));
    if (properties->required)
        return;
    text(properties->out, ":");
    schema(properties->out, arg, !is_required(arg)); /* null means "not given" */
}

/* An object with these fields or arguments, and no others unless it is open. */
static void object(struct buffer *out, struct slice list, bool open)
{
    struct properties properties = {.out = out};
    text(out, "{\"type\":\"object\",\"properties\":{");
    visit(list, property, &properties);
    text(out, "},\"required\":[");
    properties = (struct properties){.out = out, .required = true};
    visit(list, property, &properties);
    text(out, open ? "],\"additionalProperties\":true}" : "],\"additionalProperties\":false}");
}

/* The interface has a default as the string that declares it. */
static void default_value(struct buffer *out, struct slice arg)
{
    const struct pack_item word = {.type = PACK_STR, .bytes = pack_field_text(arg, "default")};
    struct buffer packed = {0};
    const enum type_kind base = row_of(arg)->base;
    double number = 0;
    if (!has(arg, "default") || base == TYPE_JSON)
        return;
    if (word.bytes.data == NULL)
        buffer_append(&packed, pack_field_of(arg, "default").data, pack_field_of(arg, "default").size);
    else if (base == TYPE_BOOL)
        pack_boolean(&packed, !slice_equal(word.bytes, slice_text("false")));
    else if ((base == TYPE_MS && convert_ms(&word, &number) == NULL) ||
             (base == TYPE_INT && convert_int(&word, &number) == NULL) ||
             (base == TYPE_NUMBER && convert_number(&word, NUMBER_LONG, &number) == NULL))
        pack_number(&packed, number);
    else
        pack_text(&packed, word.bytes);
    text(out, ",\"default\":");
    if (json_write(out, buffer_slice(&packed)) != STATUS_OK)
        text(out, "null");
    buffer_close(&packed);
}

/* The bounds of `text` count bytes, and those of JSON Schema count characters, which have one to four bytes. */
static void text_bounds(struct buffer *out, struct slice of)
{
    struct pack_reader reader = pack_reader_make(pack_field_of(of, "least"));
    uint64_t least = 0;
    char keyword[48];
    if (has(of, "least") && pack_read_u64(&reader, &least) == STATUS_OK) {
        snprintf(keyword, sizeof keyword, ",\"minLength\":%llu", (unsigned long long)((least + 3) / 4));
        text(out, keyword);
    }
    bound(out, "maxLength", of, "most");
}

static void bounds(struct buffer *out, struct slice of)
{
    const bool is_string = row_of(of)->base == TYPE_TEXT;
    if (is_of(of, "text")) {
        text_bounds(out, of);
        return;
    }
    bound(out, "enum", of, "enum");
    bound(out, is_string ? "minLength" : "minimum", of, "least");
    bound(out, is_string ? "maxLength" : "maximum", of, "most");
    if (row_of(of)->base == TYPE_MS && !has(of, "least"))
        text(out, ",\"minimum\":0");
    if (row_of(of)->base == TYPE_MS)
        text(out, ",\"description\":\"in milliseconds\"");
}

/* The schema of one value of the type, without its closing brace. */
static void element(struct buffer *out, struct slice of)
{
    if (is_of(of, "nil")) {
        text(out, "{\"type\":\"null\"");
    } else if (has(of, "of")) { /* script/module/result_schema.h */
        text(out, is_of(of, "list")  ? "{\"type\":\"array\",\"items\":"
                  : is_of(of, "map") ? "{\"type\":\"object\",\"additionalProperties\":"
                                     : "{\"anyOf\":[{\"type\":\"null\"},");
        schema(out, pack_field_of(of, "of"), false);
        text(out, is_of(of, "optional") ? "]" : "");
    } else if (is_of(of, "map") && has(of, "fields")) {
        object(out, pack_field_of(of, "fields"), has(of, "open"));
        out->size--; /* the brace, for more keywords */
    } else {
        text(out, "{");
        text(out, row_of(of)->openapi);
        bounds(out, of);
    }
}

static void schema(struct buffer *out, struct slice of, bool nullable)
{
    if (nullable)
        text(out, "{\"anyOf\":[");
    if (has(of, "rest"))
        text(out, "{\"type\":\"array\",\"items\":");
    if (has(of, "list")) {
        text(out, "{\"type\":\"array\"");
        bound(out, "minItems", of, "least_count");
        bound(out, "maxItems", of, "most_count");
        text(out, ",\"items\":");
    }
    element(out, of);
    text(out, has(of, "list") ? "}" : "");
    text(out, has(of, "rest") ? "}" : "");
    text(out, nullable ? "},{\"type\":\"null\"}]" : "");
    default_value(out, of);
    text(out, "}");
}

/* --- arguments --------------------------------------------------------------------------------------------------------- */

#define PARAMETER(name) "{\"$ref\":\"#/components/parameters/" name "\"}"
#define QUERY_HEADERS   PARAMETER("timeout") "," PARAMETER("read")
#define COMMAND_HEADERS(prefix)                                                                                    \
    PARAMETER("timeout") "," PARAMETER(prefix "session") "," PARAMETER(prefix "seq") "," PARAMETER("done_below")
#define JSON_CONTENT(schema) "\"content\":{\"application/json\":{\"schema\":" schema "}}"
#define BODY(schema)         "\"requestBody\":{\"required\":true," JSON_CONTENT(schema) "}"
#define RESPONSES(success)                                                                                         \
    "\"responses\":{\"200\":" success ",\"default\":{\"$ref\":\"#/components/responses/error\"}}"
#define RESULT RESPONSES("{\"$ref\":\"#/components/responses/result\"}")
#define INDEX_HEADER                                                                                               \
    "\"headers\":{\"Tidelock-Index\":{\"description\":\"index of the log entry, or of the state that was read\","  \
    "\"schema\":{\"type\":\"integer\",\"format\":\"int64\",\"minimum\":0}}}"
#define ANY_LIST      "{\"type\":\"array\",\"items\":{}}"
#define ALL_ARGUMENTS "{\"in\":\"query\",\"name\":\"args\"," JSON_CONTENT(ANY_LIST) "}"

/* The properties of a declaration that decide how its arguments can be sent. */
struct signature {
    bool rest; /* the last argument takes all further values */
    bool
        typed; /* some argument cannot be a map, so a map in its place holds names (args_map_places, script/module/args.h) */
    bool reserved; /* some argument has the name of an option in an address */
};

static void note_argument(void *context, struct slice ignored, struct slice arg)
{
    struct signature *signature = context;
    const struct slice name = pack_field_text(arg, "name");
    (void)ignored;
    signature->rest |= has(arg, "rest");
    signature->typed |= has(arg, "list") || !(is_of(arg, "any") || is_of(arg, "json") || is_of(arg, "map"));
    signature->reserved |= slice_equal(name, slice_text("args")) || slice_equal(name, slice_text("read"));
}

static struct signature signature_of(struct slice args)
{
    struct signature signature = {0};
    visit(args, note_argument, &signature);
    return signature;
}

/* One argument in an address. Lists, maps and JSON are written as JSON there, and `any` can only be a scalar. */
static void parameter(void *context, struct slice ignored, struct slice arg)
{
    struct buffer *out = context;
    const bool list = has(arg, "list");
    const bool json = list || is_of(arg, "json") || is_of(arg, "map");
    (void)ignored;
    text(out, ",{\"in\":\"query\",\"name\":");
    quoted(out, pack_field_text(arg, "name"));
    text(out, is_required(arg) ? ",\"required\":true," : ",");
    text(out, json ? "\"content\":{\"application/json\":{\"schema\":" : "\"schema\":");
    if (!list && is_of(arg, "json"))
        text(out,
             "{\"title\":\"any value\"}"); /* it is encoded and parsed once, so a string arrives as that string */
    else if (!list && is_of(arg, "any"))
        text(out, "{\"type\":[\"string\",\"number\",\"boolean\"]}");
    else
        schema(out, arg, false);
    text(out, json ? "}}}" : "}");
}

/* `args` is empty if the function declares none. */
static void arguments_in_address(struct buffer *out, struct slice args)
{
    const struct signature signature = signature_of(args);
    text(out, ",\"parameters\":[" QUERY_HEADERS);
    if (args.size == 0 || signature.rest || signature.reserved)
        text(out, "," ALL_ARGUMENTS);
    else
        visit(args, parameter, out);
    text(out, "]");
}

static void arguments_in_body(struct buffer *out, struct slice args, const char *headers)
{
    const struct signature signature = signature_of(args);
    text(out, ",\"parameters\":[");
    text(out, headers);
    text(out, "],\"requestBody\":{\"required\":true,\"content\":{\"application/json\":{\"schema\":");
    if (args.size > 0 && (signature.typed || !signature.rest))
        object(out, args, false);
    else
        text(out, ANY_LIST);
    text(out, "}}}");
}

/* --- operations -------------------------------------------------------------------------------------------------------- */

struct writer {
    struct buffer *out;
    struct slice mount;
    bool queries;
    bool has_errors;          /* the service has the schema MOUNT-error */
    struct hash_set reserved; /* the ids MOUNT_NAME of all functions, and the ids with a suffix so far */
    struct hash_set written;  /* the ids MOUNT_NAME so far */
};

static bool add_id(struct hash_set *set, const struct buffer *id)
{
    return hash_set_add(set, hash128(id->data, id->size, 0));
}

/* MOUNT_NAME; either part may be empty. */
static struct buffer plain_id(struct slice mount, struct slice name)
{
    struct buffer id = {0};
    buffer_append(&id, mount.data, mount.size);
    text(&id, mount.size > 0 && name.size > 0 ? "_" : "");
    buffer_append(&id, name.data, name.size);
    return id;
}

static void reserve_id(void *context, struct slice name, struct slice ignored)
{
    struct writer *writer = context;
    struct buffer id = plain_id(writer->mount, name);
    (void)ignored;
    (void)add_id(&writer->reserved, &id);
    buffer_close(&id);
}

/* Appends "METHOD":{"operationId":ID. The id is MOUNT_NAME and `suffix`, followed by a number if that is taken, as
 * user.role_add takes that of user_role.add. */
static void begin_operation(struct writer *writer, const char *method, struct slice name, const char *suffix)
{
    struct buffer id = plain_id(writer->mount, name);
    text(&id, suffix);
    const size_t size = id.size;
    bool unique = add_id(suffix[0] == 0 ? &writer->written : &writer->reserved, &id);
    for (unsigned number = 2; !unique; number++) {
        char digits[16];
        snprintf(digits, sizeof digits, "_%u", number);
        id.size = size;
        text(&id, digits);
        unique = add_id(&writer->reserved, &id);
    }
    quoted(writer->out, slice_text(method));
    text(writer->out, ":{\"operationId\":");
    quoted(writer->out, buffer_slice(&id));
    if (writer->mount.size > 0) {
        text(writer->out, ",\"tags\":[");
        quoted(writer->out, writer->mount);
        text(writer->out, "]");
    }
    buffer_close(&id);
}

static void begin_path(const struct writer *writer, const char *prefix, struct slice name)
{
    struct buffer path = {0};
    text(&path, prefix);
    buffer_append(&path, writer->mount.data, writer->mount.size);
    text(&path, writer->mount.size > 0 ? "/" : "");
    buffer_append(&path, name.data, name.size);
    quoted(writer->out, buffer_slice(&path));
    text(writer->out, ":{");
    buffer_close(&path);
}

static void end_operation(const struct writer *writer, struct slice function)
{
    struct buffer *out = writer->out;
    if (has(function, "help")) {
        text(out, ",\"summary\":");
        quoted(out, pack_field_text(function, "help"));
    }
    if (has(function, "allow")) {
        text(out, ",\"x-tidelock-allow\":");
        CHECK(json_write(out, pack_field_of(function, "allow")) == STATUS_OK);
    }
    text(out, ",\"responses\":{\"200\":");
    if (has(function, "returns")) {
        text(out,
             "{\"description\":\"the result\"," INDEX_HEADER ",\"content\":{\"application/json\":{\"schema\":");
        schema(out, pack_field_of(function, "returns"), false);
        text(out, "}}}");
    } else {
        text(out, "{\"$ref\":\"#/components/responses/result\"}");
    }
    if (writer->has_errors) {
        text(out,
             ",\"default\":{\"description\":\"a refusal, or an unknown outcome\",\"content\":{\"application/json\":"
             "{\"schema\":{\"$ref\":\"#/components/schemas/");
        buffer_append(out, writer->mount.data, writer->mount.size); /* a word: module_is_word */
        text(out, "-error\"}}}}}}");
    } else {
        text(out, ",\"default\":{\"$ref\":\"#/components/responses/error\"}}}");
    }
}

/* The second address of a command, where its arguments are the body and headers. */
static void webhook(struct writer *writer, struct slice name, struct slice what)
{
    struct pack_reader headers = pack_reader_make(pack_field_of(what, "webhook"));
    struct pack_reader args = pack_reader_make(pack_field_of(what, "args"));
    struct slice header, arg;
    uint32_t count = 0;
    CHECK(pack_read_array(&headers, &count) == STATUS_OK && pack_read_array(&args, &count) == STATUS_OK);
    CHECK(pack_skip(&args, PACK_DEPTH_MAX, &arg) == STATUS_OK); /* the body */
    text(writer->out, ",");
    begin_path(writer, "/v1/webhooks/", name);
    begin_operation(writer, "post", name, "_webhook");
    text(writer->out, ",\"parameters\":[");
    for (uint32_t i = 1; i < count; i++) {
        CHECK(pack_read_text(&headers, &header) == STATUS_OK &&
              pack_skip(&args, PACK_DEPTH_MAX, &arg) == STATUS_OK);
        text(writer->out, i > 1 ? ",{\"in\":\"header\",\"name\":" : "{\"in\":\"header\",\"name\":");
        quoted(writer->out, header);
        text(writer->out, is_required(arg) ? ",\"required\":true" : "");
        text(writer->out, ",\"schema\":{\"type\":\"string\"}}");
    }
    text(writer->out, "],\"requestBody\":{\"content\":{\"*/*\":{\"schema\":{\"type\":\"string\"}}}}");
    end_operation(writer, what);
    text(writer->out, "}");
}

/* A query also takes POST, where arguments keep their JSON types and need no encoding that a generator may lack. */
static void function(void *context, struct slice name, struct slice what)
{
    struct writer *writer = context;
    const struct slice args = pack_field_of(what, "args");
    if (has(what, "internal"))
        return;
    text(writer->out, ",");
    begin_path(writer, "/v1/", name);
    if (writer->queries) {
        begin_operation(writer, "get", name, "");
        arguments_in_address(writer->out, args);
        end_operation(writer, what);
        text(writer->out, ",");
    }
    begin_operation(writer, "post", name, writer->queries ? "_post" : "");
    arguments_in_body(writer->out, args,
                      writer->queries        ? QUERY_HEADERS
                      : has(what, "session") ? COMMAND_HEADERS("needed_")
                                             : COMMAND_HEADERS(""));
    end_operation(writer, what);
    text(writer->out, "}");
    if (has(what, "webhook"))
        webhook(writer, name, what);
}

/* A service that takes any name. */
static void any_function(struct writer *writer)
{
    const struct slice none = {0};
    text(writer->out, ",");
    begin_path(writer, "/v1/", slice_text("{name}"));
    begin_operation(writer, "post", none, "");
    arguments_in_body(
        writer->out, none,
        "{\"in\":\"path\",\"name\":\"name\",\"required\":true,\"schema\":{\"type\":\"string\"}}," PARAMETER(
            "read") "," COMMAND_HEADERS(""));
    end_operation(writer, none);
    text(writer->out, "}");
}

static void service_paths(struct writer *writer, struct slice interface)
{
    bool open = false;
    struct pack_reader reader = pack_reader_make(pack_field_of(interface, "open"));
    writer->has_errors = has(interface, "errors");
    if (pack_read_boolean(&reader, &open) == STATUS_OK && open)
        any_function(writer);
    writer->queries = false;
    visit(pack_field_of(interface, "commands"), function, writer);
    writer->queries = true;
    visit(pack_field_of(interface, "queries"), function, writer);
}

/* clang-format off */
#define ONE_FIELD(name, schema) \
    BODY("{\"type\":\"object\",\"properties\":{\"" name "\":" schema "},\"required\":[\"" name "\"],\"additionalProperties\":false}")
#define STRING "{\"type\":\"string\"}"
#define STRING_IN(place, name) "{\"in\":\"" place "\",\"name\":\"" name "\",\"schema\":" STRING "}"

/* The parameters and responses of admin requests. Without a row here, the document only says that there is a result. */
static const char *const admin_details[ADMIN_COUNT] = {
    [ADMIN_batch] = "\"parameters\":[" COMMAND_HEADERS("") "],"
     BODY("{\"type\":\"array\",\"items\":{\"type\":\"array\",\"prefixItems\":[" STRING "," ANY_LIST "],"
          "\"minItems\":2,\"maxItems\":2},\"examples\":[[[\"kv.set\",[\"a\",1]]]]}") "," RESULT,
    [ADMIN_watch] = "\"parameters\":[{\"in\":\"query\",\"name\":\"mount\",\"required\":true,\"schema\":" STRING "},"
     STRING_IN("query", "topic") "," STRING_IN("query", "prefix") "," STRING_IN("query", "from") ","
     STRING_IN("header", "Last-Event-ID") "],"
     RESPONSES("{\"description\":\"server-sent events\",\"content\":{\"text/event-stream\":{\"schema\":" STRING "}}}"),
    [ADMIN_session_open] = ONE_FIELD("ttl_ms", "{\"type\":\"integer\",\"minimum\":100,\"maximum\":604800000}") ","
     RESPONSES("{\"description\":\"the value for Tidelock-Session\"," JSON_CONTENT(STRING) "}"),
    [ADMIN_session_keep] = ONE_FIELD("session", STRING) "," RESULT,
    [ADMIN_session_end] = ONE_FIELD("session", STRING) "," RESULT,
};

/* --- the document ------------------------------------------------------------------------------------------------------ */

#define HEADER(key, name, more, schema) "\"" key "\":{\"in\":\"header\",\"name\":\"" name "\"," more "\"schema\":" schema "}"
#define NUMBER_FROM(least) "{\"type\":\"integer\",\"format\":\"int64\",\"minimum\":" least "}"
#define SESSION_HEADERS(prefix, required) \
    HEADER(prefix "session", "Tidelock-Session", \
           required "\"description\":\"from session_open; with Tidelock-Seq, the command runs once, however often it is sent\",", STRING) "," \
    HEADER(prefix "seq", "Tidelock-Seq", required "\"description\":\"the number of the command in its session\",", NUMBER_FROM("1"))

/* Up to the schemas of rows. */
static const char components[] =
    "\"components\":{\"securitySchemes\":{\"token\":{\"type\":\"http\",\"scheme\":\"bearer\"}},\"parameters\":{"
    HEADER("timeout", "Tidelock-Timeout", "\"description\":\"in milliseconds\",",
           "{\"type\":\"integer\",\"minimum\":1,\"maximum\":600000,\"default\":5000}") ","
    HEADER("read", "Tidelock-Read", "", "{\"type\":\"string\",\"enum\":[\"linearizable\",\"lease\",\"stale\"]}") ","
    SESSION_HEADERS("", "") "," SESSION_HEADERS("needed_", "\"required\":true,") ","
    HEADER("done_below", "Tidelock-Done-Below",
           "\"description\":\"the lowest Tidelock-Seq whose answer is still needed; without it, the session keeps all answers, "
           "and refuses commands with BUSY when it is full\",", NUMBER_FROM("0"))
    "},\"responses\":{"
    "\"result\":{\"description\":\"the result\"," INDEX_HEADER "," JSON_CONTENT("{}") "},"
    "\"error\":{\"description\":\"a refusal, or an unknown outcome\"," JSON_CONTENT("{\"$ref\":\"#/components/schemas/error\"}") "}},"
    "\"schemas\":{\"error\":{\"type\":\"object\",\"required\":[\"error\"],\"properties\":{\"error\":"
    "{\"type\":\"object\",\"required\":[\"code\",\"definite\"],\"properties\":{\"code\":" STRING ",\"message\":" STRING ",\"data\":{},"
    "\"command\":{\"type\":\"integer\",\"description\":\"the command of a batch that was refused, counted from 1\"},"
    "\"definite\":{\"type\":\"boolean\",\"description\":\"the request certainly had no effect\"},\"index\":" NUMBER_FROM("0") "}}}}";
/* clang-format on */

static void map_schema(void *context, struct slice name, struct slice map)
{
    const struct writer *writer = context;
    struct buffer whole = {0};
    if (!has(map, "row"))
        return;
    buffer_append(&whole, writer->mount.data, writer->mount.size);
    buffer_append_byte(&whole, '.');
    buffer_append(&whole, name.data, name.size);
    text(writer->out, ",");
    quoted(writer->out, buffer_slice(&whole));
    text(writer->out, ":");
    schema(writer->out, pack_field_of(map, "row"), false);
    buffer_close(&whole);
}

/* Appends the schema MOUNT-error. Any code stays valid, because the node and other services have codes, too. */
static void error_schema(const struct writer *writer, struct slice interface)
{
    struct buffer *out = writer->out;
    if (!has(interface, "errors"))
        return;
    text(out, ",\"");
    buffer_append(out, writer->mount.data, writer->mount.size);
    text(out, "-error\":{\"allOf\":[{\"$ref\":\"#/components/schemas/"
              "error\"},{\"type\":\"object\",\"properties\":{\"error\":"
              "{\"type\":\"object\",\"properties\":{\"code\":{\"anyOf\":[{\"type\":\"string\"");
    bound(out, "enum", interface, "errors");
    text(out, "}," STRING "]}}}}}]}");
}

/* Appends the path of an admin request: its route, or else POST /v1/tidelock/NAME. */
static void admin_path(struct writer *writer, const struct admin_row *row)
{
    const struct slice name = slice_text(strchr((const char *)row->name.data, '.') + 1);
    writer->mount = slice_text(row->path != NULL ? "" : "tidelock");
    text(writer->out, writer->out->data[writer->out->size - 1] == '{' ? "" : ",");
    if (row->path != NULL) {
        quoted(writer->out, slice_text(row->path));
        text(writer->out, ":{");
    } else {
        begin_path(writer, "/v1/", name);
    }
    begin_operation(writer, row->path == NULL || row->post ? "post" : "get", name, "");
    text(writer->out, ",\"summary\":");
    quoted(writer->out, slice_text(row->help));
    text(writer->out, ",");
    text(writer->out, admin_details[row->id] != NULL ? admin_details[row->id] : RESULT);
    text(writer->out, "}}");
}

void openapi_write(struct buffer *out, const char *version, const struct openapi_service *services, size_t count)
{
    struct writer writer = {.out = out};
    for (size_t i = 0; i < count; i++) {
        writer.mount = slice_text(services[i].mount);
        reserve_id(&writer, (struct slice){0}, (struct slice){0});
        visit(pack_field_of(buffer_slice(&services[i].interface), "commands"), reserve_id, &writer);
        visit(pack_field_of(buffer_slice(&services[i].interface), "queries"), reserve_id, &writer);
    }
    text(out, "{\"openapi\":\"3.1.0\",\"info\":{\"title\":\"tidelock\",\"version\":");
    quoted(out, slice_text(version));
    /* The server is relative to /v1/openapi.json, which keeps the path prefix of a proxy. A token is optional. */
    text(out, ",\"description\":\"The services of this cluster. Any node takes any request.\"},"
              "\"servers\":[{\"url\":\"..\"}],\"security\":[{\"token\":[]},{}],\"paths\":{");
    for (const struct admin_row *row = admin_rows; row < admin_rows + ADMIN_COUNT; row++)
        if (row->path != NULL && (row->format == FORMAT_JSON || row->format == FORMAT_EVENTS))
            admin_path(&writer, row);
    admin_path(&writer, &admin_rows[ADMIN_session_open]); /* callers of services need sessions, too */
    admin_path(&writer, &admin_rows[ADMIN_session_keep]);
    admin_path(&writer, &admin_rows[ADMIN_session_end]);
    for (size_t i = 0; i < count; i++) {
        writer.mount = slice_text(services[i].mount);
        service_paths(&writer, buffer_slice(&services[i].interface));
    }
    text(out, "},");
    text(out, components);
    for (size_t i = 0; i < count; i++) {
        writer.mount = slice_text(services[i].mount);
        visit(pack_field_of(buffer_slice(&services[i].interface), "maps"), map_schema, &writer);
        error_schema(&writer, buffer_slice(&services[i].interface));
    }
    text(out, "}}}");
    hash_set_close(&writer.reserved);
    hash_set_close(&writer.written);
}
