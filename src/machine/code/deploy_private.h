/* machine/code/deploy_private.h - what the files of machine/ need of deploys and migrations. See machine/code/deploy.h.
 * Private to machine/. */
#ifndef MACHINE_CODE_DEPLOY_PRIVATE_H
#define MACHINE_CODE_DEPLOY_PRIVATE_H

#include "machine/code/deploy.h"
#include "machine/machine_private.h"

enum deploy_verb { DEPLOY_PUT, DEPLOY_REMOVE, DEPLOY_ABORT };

struct deploy {
    enum bundle_kind kind;
    enum deploy_verb verb;
    struct slice mount;  /* borrowed, as all of this; empty for a format or policy */
    struct slice expect; /* the hash of the bundle in force, as text; empty: no bundle */
    uint64_t budget;     /* of each step of migrate; 0: the limit's */
    bool any_version;    /* the version need not be raised; if it stays, migrate does not run */
    bool keep_rows;      /* it fails if it would remove a map that has rows; now only an undeploy needs it */
    bool strict;         /* before RULE_HARM_NAMED: it fails if stored rows do not fit the schemas */
    bool accept_misfits; /* under that rule: it does not fail for them */
    bool waited;         /* not in the payload: its rows were walked while the old version served */
    uint64_t runtime;    /* not in the payload: under which it began (machine/code/deployed_runtime.h) */
    struct slice reach;  /* the roles that limit ctx.call of this code (rows/roles.h); empty: no limit */
    struct slice drop;   /* packed: the list of maps whose rows may go, or DEPLOY_DROP_ALL; empty: none */
    struct slice bundle;
};

/* A packed `true`, for tools that try code on a copy. No request can give it. */
#define DEPLOY_DROP_ALL slice_text("\xc3")

/* Reads an entry's payload. NULL, or a static sentence that says why it is invalid. */
const char *deploy_read(struct slice payload, struct deploy *deploy);

/* Makes a payload that deploy_read reads. `undeploy`: of a deploy whose verb is not DEPLOY_PUT. */
void deploy_pack(const struct deploy *deploy, bool undeploy, struct buffer *payload);

/* Applies an entry DEPLOY. The answer: {hash, migrating, mount, unchanged, version}, of what is in force now. */
enum vm_outcome deploy_apply(struct machine *machine, const struct entry *entry, struct buffer *result);

/* Puts a service in force, or leaves all as it was. `deploy`: as it was read. */
enum vm_outcome deploy_put_machine(struct machine *machine, const struct entry *entry, const struct deploy *deploy,
                                   struct buffer *result);

/* code_query.c: answers tidelock.code: of [], the list of {hash, kind, mount, name, version} in force; of [mount] (for
 * the format "" or "(format)", for the policy "(policy)"), its bundle. */
enum vm_outcome deploy_tell_code(const struct machine *machine, struct slice args, struct buffer *result);

/* Whether a query is a form of tidelock.code that reads all rows of a service. A reader then answers it with deploy_tell_stored_names, so
 * that no entry waits (machine/reader.h). */
bool deploy_reads_all_rows(struct slice name, struct slice args);
void deploy_tell_stored_names(const struct vm *vm, struct slice args, struct buffer *result);

/* Appends a map: vm_interface of each mount. */
enum vm_outcome deploy_list_commands(const struct machine *machine, struct buffer *result);

/* Appends a text that describes all services as OpenAPI. */
enum vm_outcome deploy_describe_services(const struct machine *machine, struct buffer *result);

/* --- founding_bundles.c ----------------------------------------------------------------------------------------------- */

/* Applies an entry BUNDLE. */
enum vm_outcome machine_apply_bundle(struct machine *machine, const struct entry *entry, struct buffer *result);

/* The bundle in force for a mount (borrowed until the tree changes); false: no such mount. */
bool machine_find_bundle(const struct machine *machine, struct slice mount, struct slice *bundle);
void machine_put_bundle(struct machine *machine, struct slice mount, struct slice bundle);

/* Returns the number of a mount's map, or 0 if it has none. */
uint32_t machine_find_map(const struct machine *machine, struct slice mount, struct slice map);

/* The number of a mount's map, for vm_mount: the one that it has, or a new one. No number comes twice. */
uint32_t machine_number_map(void *machine, struct slice mount, struct slice map);

/* A format becomes the one of this state's snapshots. */
enum vm_outcome machine_take_format(struct machine *machine, struct slice bundle, struct buffer *result);

/* Opens a format to see that it works (`rules`: as format_open has them), and notes it as the one in force. OK; INVALID
 * with lines in `why`. */
enum status machine_note_format(struct machine *machine, struct slice bundle, uint64_t rules,
                                struct buffer *why) MUST_USE;

/* --- reload.c --------------------------------------------------------------------------------------------------------- */

/* Applies an entry RUNTIME, a number: the limit "runtime" grows to that, and all modules are loaded anew; or it stays.
 * VM_PARK: this version does not know those rules, or has not the memory. */
enum vm_outcome machine_raise_runtime(struct machine *machine, struct slice payload);

/* Loads all modules again under these rules (vm_set_rules). False: memory ran out, and the old ones stay mounted. */
bool machine_reload(struct machine *machine, uint64_t rules);

/* --- migrate.c -------------------------------------------------------------------------------------------------------- */

/* Begins the migration of a mount to the module that was just mounted; `mark`: where this entry's changes begin. VM_OK
 * (the mount is busy if machine->migration says that the migration continues), VM_REFUSED (the caller rolls back to its
 * mark), VM_PARK. */
enum vm_outcome migration_begin(struct machine *machine, const struct entry *entry, struct slice mount,
                                uint64_t from_version, uint64_t budget, tree_mark mark, struct buffer *result);

/* One more step of the migration in progress. One that fails, or is skipped, takes back all. */
enum vm_outcome migration_apply(struct machine *machine, const struct entry *entry, bool skipped,
                                struct buffer *result);

/* Reads machine->migration from its row: after a rollback, and in a machine that was built. */
void migration_load(struct machine *machine);

/* Appends the migration as status shows it: nil, or {failed} of the last one that failed, or {from, mount, steps} of
 * the one in progress. */
void migration_pack(const struct machine *machine, struct buffer *out);

/* Tells the vm whether rows of a mount may be of older versions, as the mount's row says: after it was mounted. False:
 * they may, and the module has no upgrade_row. */
bool migration_load_upgrade(struct machine *machine, struct slice mount);

/* A version with upgrade_row follows `from_version`, or one that had it. False: rows of older versions need
 * upgrade_row, and the module lacks it. */
bool migration_begin_upgrade(struct machine *machine, struct slice mount, uint64_t from_version);

/* Removes the maps of a mount that its module does not have (no module: all), with all rows and what waits for them.
 * `told`: on_expire is still called for those that have run out. */
void migration_drop_maps(struct machine *machine, struct slice mount, bool told);

/* Writes the row "facts", the contents of machine->migration. */
void migration_save(struct machine *machine);

/* --- old_rows.c ------------------------------------------------------------------------------------------------------- */

/* Gives each map of the module that was just mounted the rows and indexes of the map that its `was` names. Maps with numbers
 * from `first_new` on did not exist before. If *renamed is set, the module must be mounted again. OK; INVALID with `why`. */
enum status old_rows_rename(struct machine *machine, struct slice mount, uint64_t first_new, bool *renamed,
                            struct buffer *why) MUST_USE;

enum old_rows_filter { MAPS_ALL, MAPS_WITH_ROWS, MAPS_UNDECLARED /* with rows, and not in the mounted module */ };

/* Appends { NAME = rows } for these maps of a mount, and returns how many there are. */
uint32_t old_rows_count(const struct machine *machine, struct slice mount, enum old_rows_filter filter,
                        struct buffer *out);

/* Records the rows that a deploy or undeploy removes, or refuses it for keep_rows. A deploy has mounted its module. */
enum vm_outcome old_rows_note(struct machine *machine, const struct entry *entry, const struct deploy *deploy,
                              struct buffer *result);

/* Under RULE_HARM_NAMED, refuses a deploy that would remove rows which its `drop` does not name. If it `runs_migrate`, which may empty
 * those maps, the row "drop" keeps the names until old_rows_check_left decides. */
enum vm_outcome old_rows_check(struct machine *machine, const struct deploy *deploy, bool runs_migrate,
                               struct buffer *result);
enum vm_outcome old_rows_check_left(struct machine *machine, struct slice mount, struct buffer *result);

/* Appends that record of a mount, or nil. */
void old_rows_pack(const struct machine *machine, struct slice mount, struct buffer *out);

/* --- migration_rows.c ------------------------------------------------------------------------------------------------- */

/* Read a row of the deploy in progress, by its name (the value is borrowed until the tree changes); write it; remove
 * it. */
bool migration_get(const struct machine *machine, const char *what, struct slice *value);
void migration_put(struct machine *machine, const char *what, const struct buffer *value);
void migration_del(struct machine *machine, const char *what);

/* --- deploy.c --------------------------------------------------------------------------------------------------------- */

/* Applies an entry MIGRATE: one more step of what a deploy has begun, or of removing what it has left. */
enum vm_outcome deploy_go_on(struct machine *machine, const struct entry *entry, bool skipped,
                             struct buffer *result);

/* --- journal.c -------------------------------------------------------------------------------------------------------- */

/* Notes that the DEPLOY at `index` began a migration that continues in later entries. */
void journal_begin(struct machine *machine, raft_index index);

/* Writes down the former values of the rows that were changed since `mark`. */
void journal_write(struct machine *machine, tree_mark mark);

/* The migration has come to a good end: nothing will be taken back. */
void journal_end(struct machine *machine);

/* Logs the version of the mount that is or was being migrated, and `since` when: it ended, well or not. */
void journal_log_version(const struct machine *machine, const char *since);

/* Notes the end of a migration that went on after its DEPLOY: an error map; empty: success. Does nothing if it did not
 * go on. */
void journal_note_end(struct machine *machine, struct slice mount, struct slice error);

/* Notes why a mount stays as it was before its deploy, for status, and logs it. */
void journal_note_failed(struct machine *machine, const char *mount, uint64_t steps, struct slice error);

/* Takes back the migration in progress, for this reason: rows, maps and code will be as they were before its DEPLOY.
 * `note`: status says that it failed. VM_OK (while machine->migration is set, entries MIGRATE take back the rest) or
 * VM_PARK. */
enum vm_outcome journal_take_back(struct machine *machine, bool note, struct slice error);

/* If a migration is being taken back, takes back more, with that for the outcome. False: none is. */
bool journal_goes_back(struct machine *machine, enum vm_outcome *outcome);

/* Appends the results of the last migrations: a list of {entry: of the DEPLOY, failed: error map, if it did, mount}. */
void journal_pack_ended(const struct machine *machine, struct buffer *out);

#endif
