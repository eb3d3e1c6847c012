/* script/host/map_class.h - gives the class that `classes` names for a map to the rows that index functions, filters, `add` and on_expire see.
 *
 * ctx.state omits that class when it stores a row, and ctx.db does not, so these functions would depend on which wrote the row last.
 * Private to script/.
 */
#ifndef SCRIPT_HOST_MAP_CLASS_H
#define SCRIPT_HOST_MAP_CLASS_H

#include "script/host/vm_private.h"

enum class_kind {
    CLASS_FOR_NOW, /* filters and `add`: under RULE_CLASSES_ALWAYS, they need no constants */
    CLASS_OF_ANY_KIND, /* index functions: only with constants does a deploy that changes the class build the index again */
    CLASS_IF_DECLARED /* on_expire may store its row elsewhere, which would fail if the row had a class that `constants` lacks */
};

/* Whether the service has constants, and was deployed under RULE_CLASSES_EVERYWHERE. */
bool map_class_applies(const struct vm_mount *mount);

/* If the rule applies, gives the class to the row at the top, unless that has its own. Returns whether it did [-0, +0]. */
bool map_class_give(lua_State *L, const struct vm_mount *mount, const char *map, enum class_kind kind);

#endif
