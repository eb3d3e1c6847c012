/* machine/code/fitting.h - makes the stored rows fit the schemas of a new version, from runtime 4 on.
 *
 *     HOST_MAPS {mount, map} -> number[, hash]       all rows of the map have fitted the schema with this hash
 *     HOST_MIGRATION {"fitting"} -> struct fitting   from a deploy until its version has the mount
 *     HOST_MEMBERSHIP {"misfits", mount} -> {example, rows}   what the latest deploy has found, if any
 *
 * A map whose schema has another hash is *unchecked*. The walk that builds indexes (machine/code/indexes.h) also goes through such maps,
 * after migrate or while the old version serves. It counts the rows that do not fit, and the bytes of the defaults that they lack. The
 * indexes that depend on those defaults are built anew. Once the version has the mount, machine/apply/defaults.h stores the defaults.
 *
 * The hash also covers the names of the module's constants. If they change, the walk fails at a row that uses a name which is gone.
 *
 * Rows that do not fit fail the deploy if it is strict, or if its migrate has written such a row. Otherwise their maps stay unchecked. Under
 * RULE_HARM_NAMED, a deploy is strict unless it has accept_misfits, and the next one checks such a map only if it changes the schema or
 * the constants. Private to machine/.
 */
#ifndef MACHINE_CODE_FITTING_H
#define MACHINE_CODE_FITTING_H

#include "machine/code/deploy_private.h"

struct fitting {
    bool exists; /* false: the deploy began before runtime 4 */
    bool strict;
    bool migrated; /* migrate has written a row that did not fit */
    bool done;     /* the walk has ended */
    struct vm_fit fit;
};

void fitting_begin(struct machine *machine, const struct deploy *deploy);

/* Keeps the misfits that the latest deploy has left from stopping this one. The old module must still be mounted. */
void fitting_excuse(struct machine *machine, const struct deploy *deploy);

/* Reads the row. fitting_save writes it back, and frees the struct's memory. */
struct fitting fitting_read(const struct machine *machine);
void fitting_save(struct machine *machine, struct fitting *fitting);

/* Whether the rows of the map with this number are checked by the deploy in progress. */
bool fitting_checks(const struct machine *machine, struct slice mount, uint32_t map);

/* Tells the vm which maps the walk has still to go through. `waits`: the mount's module is one that will wait. */
void fitting_load(struct machine *machine, struct slice mount, bool waits);

/* How many rows these maps have. */
uint64_t fitting_count_rows(const struct machine *machine, struct slice mount);

/* A step of migrate has written a row that did not fit: all rows must be checked when it ends. */
void fitting_distrust(struct machine *machine, struct slice mount);

/* The new version changes the contents of constants, which a schema may look into: the rows of all maps that have one must be checked. */
void fitting_distrust_schemas(struct machine *machine, struct slice mount);

/* The walk has ended. VM_REFUSED, with the error in `result`: the deploy must fail. An empty `mount` is the version that waits. */
enum vm_outcome fitting_judge(const struct machine *machine, struct slice mount, const struct fitting *fitting,
                              struct buffer *result);

/* The version has the mount for good, or the mount is removed. */
void fitting_end(struct machine *machine, struct slice mount);

/* Appends what the latest deploy of a mount has found, or nil. */
void fitting_pack(const struct machine *machine, struct slice mount, struct buffer *out);

#endif
