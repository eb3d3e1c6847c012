/* tools/test/module_tables.h - notices when a service writes to a table of its module.
 *
 * Such a table, and an iterator of pairs or gmatch that the module keeps, are the only places outside the tree where a service
 * can keep something. No rollback takes that back, and no snapshot has it. No node uses this.
 */
#ifndef TOOLS_TEST_MODULE_TABLES_H
#define TOOLS_TEST_MODULE_TABLES_H

#include "script/host/vm.h"

/* Lists the tables and iterators that the functions of all mounts can reach. Call it between entries. Returns a handle of the
 * list, which lives as long as the host. */
int vm_list_module_tables(struct vm *vm);

/* Returns a hash of the keys, values and metatables that these tables have now, and of the places of the iterators. It is
 * comparable within one host alone. */
uint64_t vm_hash_module_tables(struct vm *vm, int list);

#endif
