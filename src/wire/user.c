/* wire/user.c - see wire/user.h. */
#include "wire/user.h"

#include "wire/error.h"
#include "wire/pack.h"

static bool has_role(struct slice claims, const char *role)
{
    struct pack_reader reader = pack_reader_make(pack_field_of(claims, "role"));
    uint32_t count = 0;
    struct slice value;
    struct pack_reader list = reader;
    if (pack_read_array(&list, &count) == STATUS_OK)
        reader = list;
    else
        count = 1;
    for (; count > 0 && pack_skip(&reader, PACK_DEPTH_MAX, &value) == STATUS_OK; count--) {
        struct pack_reader item = pack_reader_make(value);
        if (pack_read_text(&item, &value) == STATUS_OK && slice_equal(value, slice_text(role)))
            return true;
    }
    return false;
}

bool user_rule_admits(const struct user_rule *rule, struct slice user, struct slice claims)
{
    if (rule->allow == ALLOW_NOBODY)
        return false;
    if (!user_is_end_user(user) || rule->allow == ALLOW_GUESTS)
        return true;
    return !user_is_guest(user) &&
           (rule->allow == ALLOW_USERS || (rule->allow == ALLOW_ROLE && has_role(claims, rule->role)));
}

const char *user_denial(struct slice user)
{
    return !user_is_end_user(user) ? "this function is internal: only ctx.call can call it"
           : user_is_guest(user)   ? "guests may not make this request; log in with an account that may"
                                   : "this user may not make this request; log in with an account that may";
}

/* True if the text has "FILE:LINE: " anywhere. A time of day, as in "at 12:30: closed", is no position. */
static bool has_position(struct slice text)
{
    size_t start = 0;   /* of the word or number before text[i] */
    bool number = true; /* it has only digits */
    bool file = false;  /* it follows "FILE:" */
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t byte = text.data[i];
        if (byte != ':' && byte != ' ') {
            number = number && byte >= '0' && byte <= '9';
            continue;
        }
        if (byte == ':' && file && number && i > start && i + 1 < text.size && text.data[i + 1] == ' ')
            return true;
        file = byte == ':' && !number;
        number = true;
        start = i + 1;
    }
    return false;
}

/* Returns the map of which the data of an error names a row, as those of map:need and map:insert do; empty: none. */
static struct slice map_named_by(struct slice data)
{
    return pack_field_of(data, "key").size > 0 ? pack_field_text(data, "map") : (struct slice){0};
}

static bool is_fault(struct slice code)
{
    const struct error_row *row = error_row_named((const char *)code.data, code.size);
    return row == error_row(ERROR_SCRIPT_ERROR) || row == error_row(ERROR_BUDGET) || row == error_row(ERROR_DEPTH);
}

enum exposure { SHOW_CODE, SHOW_MESSAGE, SHOW_ALL };

static enum exposure guess_exposure(struct slice message, struct slice data)
{
    const struct slice map = map_named_by(data);
    const bool names_row = map.size > 0 && message.size > map.size + 5 &&
                           memcmp(message.data, map.data, map.size) == 0 &&
                           memcmp(message.data + map.size, " has ", 5) == 0;
    return has_position(message) || names_row ? SHOW_CODE : map.size > 0 ? SHOW_MESSAGE : SHOW_ALL;
}

void user_mark_error(struct buffer *out, size_t start, bool is_public)
{
    struct slice code, message, data;
    if (error_unpack(slice_make(out->data + start, out->size - start), &code, &message, &data) == STATUS_OK &&
        !is_fault(code) && guess_exposure(message, data) != (is_public ? SHOW_ALL : SHOW_CODE))
        pack_put_boolean((struct pack_fields){.out = out, .start = start}, "public", is_public);
}

/* Returns what an end user reads in place of a private message. A refusal must not sound like an outage, and its sentence must say no
 * more than its code. */
static const char *sentence_for(struct slice code)
{
    static const char *const sentences[ERROR_CODES] = {
        [ERROR_BAD_ARGS] = "a value is not valid; check it and try again",
        [ERROR_TOO_LARGE] = "the data is too large",
        [ERROR_NOT_FOUND] = "this does not exist",
        [ERROR_EXISTS] = "this exists already",
        [ERROR_CONFLICT] = "this conflicts with another change",
        [ERROR_NO_SESSION] = "this call needs a session",
        [ERROR_QUOTA] = "the service has no space left for this",
        [ERROR_BUSY] = "the service is busy; try again later",
        [ERROR_DENIED] = "this is not permitted",
    };
    for (enum error_code one = 0; one < ERROR_CODES; one++)
        if (sentences[one] != nullptr && slice_is(code, error_row(one)->name))
            return sentences[one];
    return USER_HIDDEN_MESSAGE;
}

bool user_redact_error(struct slice error, struct buffer *out)
{
    struct slice code, message, data;
    if (error_unpack(error, &code, &message, &data) != STATUS_OK)
        return false;
    struct pack_reader mark = pack_reader_make(pack_field_of(error, "public"));
    bool is_public = false;
    const bool is_marked = pack_read_boolean(&mark, &is_public) == STATUS_OK;
    const enum exposure exposure = is_public                     ? SHOW_ALL
                                   : is_marked || is_fault(code) ? SHOW_CODE
                                                                 : guess_exposure(message, data);
    if (exposure == SHOW_ALL && !is_marked)
        return false;
    struct pack_reader batch = pack_reader_make(pack_field_of(error, "command"));
    uint64_t command = 0;
    const bool of_batch = pack_read_u64(&batch, &command) == STATUS_OK;
    const struct pack_fields fields = pack_fields(out);
    pack_put_text(fields, "code", code);
    if (of_batch)
        pack_put_u64(fields, "command", command);
    if (exposure == SHOW_ALL && data.size > 0)
        pack_put_packed(fields, "data", data);
    pack_put_text(fields, "message", exposure == SHOW_CODE ? slice_text(sentence_for(code)) : message);
    return true;
}
