/* machine/catalog.h - which names there are, for threads that do not own the machine.
 *
 * The loop thread must know whether "kv.get" is a query (answered from the state) or a command (a log entry) before it
 * reaches the machine. A catalog is a frozen copy, made from machine_catalog's bytes.
 */
#ifndef MACHINE_CATALOG_H
#define MACHINE_CATALOG_H

#include "base/slice.h"
#include "base/status.h"
#include "wire/user.h"

enum catalog_kind {
    CATALOG_UNKNOWN, /* no such mount, or no such name in it */
    CATALOG_COMMAND,
    CATALOG_QUERY,
    CATALOG_RAW,     /* the mount dispatches itself: a command unless the client asked for a query */
    CATALOG_REFUSED, /* its module was refused: catalog_refused says why */
};

struct catalog;

/* Makes a catalog from machine_catalog's bytes (an empty slice: an empty catalog). */
struct catalog *catalog_new(struct slice packed);
void catalog_free(struct catalog *catalog);

/* Looks up "mount.name". */
enum catalog_kind catalog_find(const struct catalog *catalog, struct slice name);

/* Returns how many places a map of arguments by name needs before it in the list of "mount.name"'s arguments, if `given` come
 * by place (args_map_places, script/module/args.h); -1: it cannot be given. `given` for unknown names. */
int64_t catalog_names_at(const struct catalog *catalog, struct slice name, uint32_t given);

/* Returns the arguments that "mount.name" can do without (args_list_optional, script/module/args.h). */
struct slice catalog_optional(const struct catalog *catalog, struct slice name);

/* Returns who may call "mount.name". A name that no module declares admits no end user. */
const struct user_rule *catalog_rule(const struct catalog *catalog, struct slice name);

/* Returns the packed list of the headers that a webhook takes; empty: "mount.name" is no webhook. */
struct slice catalog_webhook(const struct catalog *catalog, struct slice name);

/* Whether any function has this kind of rule. Webhooks do not count for ALLOW_GUESTS. */
bool catalog_has_rule(const struct catalog *catalog, enum user_allow allow);

/* Whether the rule of any function names this role. */
bool catalog_names_role(const struct catalog *catalog, struct slice role);

/* The sentence for a name that is CATALOG_REFUSED: `text` gets at most `size` bytes, zero-terminated. */
void catalog_refused(const struct catalog *catalog, struct slice name, char *text, size_t size);

/* Bundles that came at formation, also those that were refused and the snapshot format; 0 while the service's code has
 * not been applied. */
size_t catalog_mounts(const struct catalog *catalog);

/* Whether any service declares tasks or flows. */
bool catalog_has_work(const struct catalog *catalog);

/* Returns the newest runtime that is recorded for a service (machine/code/deployed_runtime.h), or 0. */
uint64_t catalog_code_runtime(const struct catalog *catalog);

/* Whether any service declares variables. */
bool catalog_has_variables(const struct catalog *catalog);

#endif
