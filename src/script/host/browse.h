/* script/host/browse.h - tidelock.rows: a page of the rows of a map, as they are stored. No Lua runs. */
#ifndef SCRIPT_HOST_BROWSE_H
#define SCRIPT_HOST_BROWSE_H

#include "script/host/vm.h"

enum {
    BROWSE_ROWS = 100,        /* of a page, where the request names no limit */
    BROWSE_ROWS_MAX = 1000,   /* that a page looks at, expired ones included */
    BROWSE_BYTES = 256 * 1024 /* a page ends with the row that passes them */
};

/* Answers the MessagePack arguments [mount, map, options?] (lua/help/protocol.md), and hides rows that have expired at
 * the cluster time now_ms. `result` gets the page appended, or with VM_REFUSED the error map. It changes nothing of the
 * vm, so it may be called while an entry is half done. */
enum vm_outcome vm_browse(struct vm *vm, struct slice args, uint64_t now_ms, struct buffer *result);

#endif
