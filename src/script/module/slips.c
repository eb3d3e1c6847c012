/* script/module/slips.c - see script/module/slips.h. */
#include "script/module/slips.h"

#include <stdio.h>
#include <string.h>

#include "script/module/type.h"

enum { SHOWN_BYTES = 100 };

static const char *guess_type(const char *value)
{
    const struct pack_item item = {.type = PACK_STR, .bytes = slice_text(value)};
    const struct type number_type = type_of_kind(TYPE_NUMBER);
    double number = 0;
    bool boolean = false;
    if (convert_boolean(&item, NULL, &boolean) == NULL)
        return "bool";
    if (convert_int(&item, &number) == NULL)
        return "int";
    return type_convert_number(&number_type, &item, NUMBER_SHORT, &number) == NULL ? "number" : "text";
}

bool slip_in_default(struct slice word, char says[SLIP_SAYS_BYTES])
{
    struct slice rest = word;
    const struct slice first = type_take_word(&rest, false);
    const size_t brackets = first.size > 1 && first.data[0] == '[' && first.data[first.size - 1] == ']';
    char head[SHOWN_BYTES];
    snprintf(head, sizeof head, "%.*s", (int)(first.size - 2 * brackets), (const char *)first.data + brackets);
    if (first.size < word.size) {
        snprintf(says, SLIP_SAYS_BYTES,
                 "the default of %s includes the line break or tab after it; put a space between them, or put a "
                 "field without a default there",
                 head);
        return true;
    }
    char *value = strchr(head, '=');
    if (value == NULL)
        return false;
    *value++ = 0;
    const char *const colon = strchr(head, ':');
    const bool quoted = (value[0] == '\'' || value[0] == '"') && (colon == NULL || strcmp(colon, ":json") != 0);
    const char *const type = quoted ? "text" : guess_type(value);
    const bool is_any = colon != NULL && strcmp(colon, ":any") == 0 && strcmp(type, "text") != 0;
    if (colon != NULL && !quoted && !is_any)
        return false;
    if (quoted)
        value[1 + strcspn(value + 1, (const char[]){value[0], 0})] = 0;
    const int name = (int)strcspn(head, ":(");
    const bool keeps_type = colon != NULL && !is_any;
    snprintf(says, SLIP_SAYS_BYTES, "%.*s: a default %s; write %.*s%s%s%s=%s", name, head,
             quoted ? "has no quotes" : "needs a type", name, head, keeps_type ? "" : ":", keeps_type ? "" : type,
             is_any ? "" : head + name, value + quoted);
    return true;
}

bool slip_in_duration(lua_State *L, const char *field, char says[SLIP_SAYS_BYTES])
{
    lua_pushstring(L, field);
    lua_rawget(L, -2);
    const double ms = lua_tonumber(L, -1); /* also of a string of digits */
    lua_pop(L, 1);
    if (!(ms > 0 && ms < 1e15))
        return false;
    if ((uint64_t)ms % 1000 == 0)
        snprintf(says, SLIP_SAYS_BYTES, "%s = %.0f needs a unit; write '%.0fs'", field, ms, ms / 1000);
    else
        snprintf(says, SLIP_SAYS_BYTES, "%s = %.0f needs a unit; write '%.0fms', or use s, m, h or d", field, ms,
                 ms);
    return true;
}
