/* script/module/bundle.h - a module with everything it requires, as one byte string that is replicated.
 *
 * It is a MessagePack list: [format 1, kind, mount, main, [[name, source], ...]].
 *
 *   kind     "machine": a service; "format": a snapshot format; "policy": a membership policy
 *   mount    the name under which a service runs; "" for the others
 *   name     what `require` is given: "bank", "lib.money"
 *   main     the name of the first source; the others follow, sorted by name
 *   source   plain text (wire/plain_text.h). Version 0.1.0 stored any bytes, so loading must not check them
 *
 * One source may be generated: it holds the rules of time zones (script/module/time_zones.h).
 *
 * The hash of all these bytes names the bundle. script/extension/bundle_build.h makes bundles.
 */
#ifndef SCRIPT_MODULE_BUNDLE_H
#define SCRIPT_MODULE_BUNDLE_H

#include "base/checksum.h"
#include "base/slice.h"
#include "base/status.h"
#include "script/module/compile.h"

struct lua_State;

enum {
    BUNDLE_FILES_MAX = 256,
    BUNDLE_SOURCE_MAX = 1024 * 1024,    /* one source */
    BUNDLE_BYTES_MAX = 8 * 1024 * 1024, /* all */
    BUNDLE_NAME_BYTES = 128,            /* a source's name is shorter */
};

enum bundle_kind {
    BUNDLE_MACHINE,
    BUNDLE_FORMAT,
    BUNDLE_POLICY,
    BUNDLE_ANY /* for bundle_build: the kind that the module turns out to have */
};

/* Loads the bundle: runs the main source and what it requires, and checks the module's shape. OK: pushes the module's
 * environment and its table [-0, +2]; before runtime 3, `holds` is what compile_check_loaded says. Call it in protected
 * mode, with an empty stack. */
enum status bundle_load(struct lua_State *L, struct slice bundle, enum module_holds *holds,
                        struct buffer *why) MUST_USE;

/* Finds out which kind of module a bundle has, by loading it; its own `kind` does not count. A module that does not
 * load: BUNDLE_MACHINE. */
enum status bundle_look(struct lua_State *L, struct slice bundle, enum bundle_kind *kind) MUST_USE;

/* The name of a kind in bundles and deploys, and the kind of a name. False: no kind has that name. */
const char *bundle_kind_name(enum bundle_kind kind);
bool bundle_kind_named(struct slice name, enum bundle_kind *kind);

/* Reads the kind. INVALID: these bytes are no bundle. */
enum status bundle_kind(struct slice bundle, enum bundle_kind *kind) MUST_USE;

/* Reads the mount's name, borrowed; empty for a format or policy. INVALID: these bytes are no bundle. */
enum status bundle_mount(struct slice bundle, struct slice *mount) MUST_USE;

/* Finds a source by the name that errors show: its path, with dots instead of slashes before runtime 3.
 * False: there is none. */
bool bundle_source(struct slice bundle, const char *shown, struct slice *source);

/* Appends the bundle with another text for the source of this name. Copies bytes that have no such source as they are. */
void bundle_replace(struct slice bundle, const char *shown, struct slice text, struct buffer *out);

/* The hash that names it. */
struct hash128 bundle_hash(struct slice bundle);

#endif
