/* tools/sim/workload/call_results.c - see tools/sim/workload/call_results.h. */
#include "tools/sim/workload/call_results.h"

#include "base/check.h"
#include "rows/roles.h"
#include "wire/error.h"
#include "wire/pack.h"

enum {
    VALUE_BYTES = 16 * 1024, /* bounds what each access to ctx.results decodes */
    PACKED_NIL = 0xC0
};

void call_results_begin(struct call_results *results, struct slice name, struct slice args, struct slice user)
{
    struct pack_reader reader = pack_reader_make(args);
    uint32_t count = 0;
    buffer_clear(&results->name);
    buffer_append(&results->name, name.data, name.size);
    buffer_clear(&results->user);
    buffer_append(&results->user, user.data, user.size);
    CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    buffer_clear(&results->args);
    pack_array(&results->args, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct slice value = pack_own_next(&reader);
        if (value.data[0] == PACKED_NIL) /* a generated call can pass nil, which a list cannot hold */
            pack_boolean(&results->args, false);
        else
            buffer_append(&results->args, value.data, value.size);
    }
}

/* Adds a field, unless its value is empty or too large. Returns false if it is too large. */
static bool put_bounded(struct pack_fields fields, const char *name, struct slice value)
{
    if (value.size > 0 && value.size <= VALUE_BYTES)
        pack_put_packed(fields, name, value);
    return value.size <= VALUE_BYTES;
}

/* Adds the field `error`. Returns false if its data is too large. */
static bool put_error(struct pack_fields fields, struct slice answer, bool definite)
{
    struct slice code, message, data;
    if (error_unpack(answer, &code, &message, &data) != STATUS_OK) {
        code = slice_text("LOST");
        message = slice_text("the node died before it replied");
    }
    const struct pack_fields error = pack_fields(pack_put(fields, "error"));
    pack_put_text(error, "code", code);
    pack_put_text(error, "message", message);
    pack_put_boolean(error, "definite", definite);
    return put_bounded(error, "data", data);
}

void call_results_end(struct call_results *results, enum swarm_outcome outcome, struct slice answer)
{
    if (results->name.size == 0)
        return;
    struct call_result *call = &results->kept[results->count++ % CALL_RESULTS_KEPT];
    buffer_close(&call->name);
    call->name = results->name;
    results->name = (struct buffer){0};
    buffer_clear(&call->fields);
    const struct pack_fields fields = pack_fields(&call->fields);
    pack_put_boolean(fields, "ok", outcome == SWARM_OK);
    if (results->user.size > 0)
        pack_put_text(fields, "user", buffer_slice(&results->user));
    const bool args_fit = put_bounded(fields, "args", buffer_slice(&results->args));
    const bool answer_fits = outcome == SWARM_OK ? put_bounded(fields, "result", answer)
                                                 : put_error(fields, answer, outcome == SWARM_REFUSED);
    if (!args_fit || !answer_fits)
        pack_put_boolean(fields, "omitted", true);
}

void call_results_pack(const struct call_results *results, struct slice mount, struct buffer *out)
{
    const size_t first = results->count > CALL_RESULTS_KEPT ? results->count - CALL_RESULTS_KEPT : 0;
    pack_array(out, (uint32_t)(results->count - first));
    for (size_t i = first; i < results->count; i++) {
        const struct call_result *call = &results->kept[i % CALL_RESULTS_KEPT];
        struct slice name = buffer_slice(&call->name);
        if (slice_equal(roles_mount_of(name), mount))
            name = slice_make(name.data + mount.size + 1, name.size - mount.size - 1);
        pack_put_text(pack_fields_from(out, buffer_slice(&call->fields)), "name", name);
    }
}

void call_results_close(struct call_results *results)
{
    for (size_t i = 0; i < CALL_RESULTS_KEPT; i++) {
        buffer_close(&results->kept[i].name);
        buffer_close(&results->kept[i].fields);
    }
    buffer_close(&results->name);
    buffer_close(&results->args);
    buffer_close(&results->user);
}
