/* tools/test/instrument.h - what a host does besides when a service's author tries it out, and never on a node.
 *
 * It watches the copies of rows that a command gets. A copy that was changed and never put back is most likely a
 * forgotten put, and a warning says where (row_copies.c). And it varies what must not matter: when garbage is
 * collected, how tables lie. Nothing else changes: answers, rows and digests are those of a node. The host calls all
 * this through script/language/test_hooks.h.
 */
#ifndef TOOLS_TEST_INSTRUMENT_H
#define TOOLS_TEST_INSTRUMENT_H

#include "base/slice.h"

struct debugger;
struct vm;

/* Flags of vm_set_instruments. */
enum instrument_flags {
    INSTRUMENT_ROW_COPIES = 1,        /* watch copies of rows */
    INSTRUMENT_GC_ALWAYS = 2,         /* collect all garbage before each call, and hurry in between */
    INSTRUMENT_GC_NEVER = 4,          /* never collect */
    INSTRUMENT_TABLES_HASHED = 8,     /* arguments and rows are tables whose lists lie among the fields */
    INSTRUMENT_TABLES_OVERSIZED = 16, /* ... that have room to spare */
    INSTRUMENT_HEAP_FILLED = 32,      /* the heap is full of other things already */
    INSTRUMENT_HEAP_SCARCE = 64,      /* uncollected garbage leaves each call hardly any memory */
    INSTRUMENT_SECOND_RESULTS = 128   /* with INSTRUMENT_ROW_COPIES: note a second result that is dropped */
};

/* Turns on what the flags say, before anything is mounted. 0: nothing, as on a node. */
void vm_set_instruments(struct vm *vm, unsigned flags);

/* From now on calls stop where this debugger says (tools/replay/debugger.h). It is borrowed as long as the vm runs
 * calls. Call it between entries. */
void vm_set_debugger(struct vm *vm, struct debugger *debugger);

/* The next warning about the calls since the last time; borrowed until the next call. NULL: no more. One that fails a spec comes first. */
const char *vm_take_warning(struct vm *vm);

/* Appends a MessagePack list of the services' rows: [mount, map, key, value], and the deadline of one with a ttl. */
void vm_pack_rows(struct vm *vm, struct buffer *out);

/* Appends a MessagePack list of the indexes of the services' maps: [mount, map, index, whether it is unique, entries].
 * An entry is [key, key of its row]. */
void vm_pack_indexes(struct vm *vm, struct buffer *out);

#endif
