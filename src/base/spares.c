/* base/spares.c - see base/spares.h. */
#include "base/spares.h"

#include "base/sanitizer.h"

bool spares_keep(struct spares *spares, void *object)
{
    if (ADDRESS_SANITIZER || spares->count == SPARES_MAX)
        return false;
    spares->list[spares->count++] = object;
    return true;
}

void *spares_take(struct spares *spares)
{
    return spares->count > 0 ? spares->list[--spares->count] : NULL;
}
