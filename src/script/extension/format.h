/* script/extension/format.h - a snapshot format of the user's own: a module in a Lua state of its own. Its write turns
 * a frozen view into bytes, and its read turns bytes into rows.
 *
 * The sandbox is that of services. There is no total budget: between two steps (a row that a loop took or read put,
 * bytes written or read), a module may spend one command's budget. The size of the view bounds its output and the rows
 * that its loops take, so it cannot run for ever by steps. One thread uses a format; any thread may.
 */
#ifndef SCRIPT_EXTENSION_FORMAT_H
#define SCRIPT_EXTENSION_FORMAT_H

#include "script/module/bundle.h"
#include "script/host/vm.h"
#include "state/view.h"

enum {
    FORMAT_LINE_MAX =
        8 * 1024 * 1024, /* bytes of one line, and of one MessagePack value, that read may ask for: the
                                          largest row, and what escapes in text may add to it */
    FORMAT_NAME_BYTES = 64
};

struct format;

/* A map of the state: its rows are those under its number. */
struct format_map {
    char mount[FORMAT_NAME_BYTES];
    char name[FORMAT_NAME_BYTES];
    uint32_t number;
    bool index; /* of another map: formats neither write nor read its rows, the host does */
};

struct format_maps {
    struct format_map *list;
    size_t count;
};

/* Opens a bundle of kind "format". lua_bytes_max bounds its Lua memory. `rules`: the runtime number of the entry that
 * brings it; of one that was taken, the newest. OK; INVALID with lines in `why`, *format NULL. */
enum status format_open(struct slice bundle, size_t lua_bytes_max, uint64_t rules, enum dialect dialect,
                        struct format **format, struct buffer *why) MUST_USE;

/* Loads the bundle of a format that is in force nowhere, and lets go of it: what its module does meanwhile is charged as
 * a command's work is. Formats run by the first rules, which charge for less. It may hold a sixteenth of the limit
 * `call_bytes`, unless that is 0. OK; INVALID with lines in `why`. */
enum status format_try(struct slice bundle, size_t lua_bytes_max, uint64_t call_bytes, uint64_t rules,
                       enum dialect dialect, struct buffer *why) MUST_USE;

/* NULL is nothing. */
void format_close(struct format *format);

const char *format_name(const struct format *format);
double format_version(const struct format *format);

/* Returns the kind that the module of this bundle, packed as a format, is meant to be: to tell a user which kind of
 * file it is. BUNDLE_ANY: it is a plain Lua module, of none of the kinds. `missed` receives the names that require did
 * not find (script/module/require.h). */
enum bundle_kind format_look(struct slice bundle, struct buffer *missed);

/* The input of `write`, and the functions that take its bytes and count its rows. */
struct format_writing {
    const struct view *view;
    const struct format_maps *maps;
    struct vm_entry entry; /* index, term and time of the view */
    struct vm_limits limits;
    void *context;
    enum status (*append)(void *context, struct slice bytes); /* other than OK ends the writing */
    enum status (*row)(void *context);                        /* a row was taken; other than OK ends the writing */
};

/* Runs write. OK; INVALID with a sentence in `why`: the module failed; else what append or row said. */
enum status format_write(struct format *format, const struct format_writing *writing, struct buffer *why) MUST_USE;

/* The input of `read`, and the function that takes its rows. */
struct format_reading {
    const char *written_by; /* inp.format, inp.version: the format that wrote the bytes */
    double version;
    const struct format_maps *maps;
    struct vm_entry entry;
    struct vm_limits limits;
    void *context;
    /* The next bytes, borrowed until the next call, or *end. Other than OK ends the reading. */
    enum status (*next)(void *context, struct slice *bytes, bool *end);
    /* A row, its key with the map's number. INVALID: it has no place, `why` gets the reason; other than OK ends it
     * too. */
    enum status (*put)(void *context, struct slice key, struct slice value, struct buffer *why);
};

/* Runs read. As format_write: OK; INVALID with `why`; NO_SPACE with `why`: Lua ran out of memory; else what next or put
 * said. */
enum status format_read(struct format *format, const struct format_reading *reading, struct buffer *why) MUST_USE;

#endif
