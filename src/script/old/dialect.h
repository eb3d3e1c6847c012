/* script/old/dialect.h - the two meanings of runtimes 1 to 3.
 *
 * Up to 0.3.0, the system's LuaJIT decided some results and costs, so an old log must be replayed in the dialect of the
 * system that wrote it. script/README.md lists the differences. From runtime 4 on, the dialect has no effect.
 */
#ifndef SCRIPT_OLD_DIALECT_H
#define SCRIPT_OLD_DIALECT_H

#include <stdint.h>

enum dialect { DIALECT_NONE, DIALECT_DEBIAN_12, DIALECT_DEBIAN_13 };

/* Accepts "debian12" and "debian13". Returns NONE for NULL or anything else. */
enum dialect dialect_parse(const char *name);

/* The dialect that 0.3.0 had with the linked LuaJIT. */
enum dialect dialect_linked(void);

/* The dialect that TIDELOCK_WRITTEN_ON names, or NONE. */
enum dialect dialect_from_environment(void);

/* The dialect of the environment, or else the linked one. Never NONE. */
enum dialect dialect_default(void);

/* The fingerprint that 0.3.0 announces on that system. For NONE, the fingerprint of runtime 4 and later. */
uint64_t dialect_fingerprint(enum dialect dialect);

/* NONE, unless 0.3.0 announces this fingerprint on one of the two systems. */
enum dialect dialect_of_fingerprint(uint64_t fingerprint);

#endif
