/* cli/bind_files.c - tidelock.files: operations on files of snapshots, for operators. See cli/bind.h.
 *
 * A function that fails returns nil, a sentence, and the name of its status ("EXISTS").
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <lauxlib.h>
#include <lua.h>

#include "base/check.h"
#include "base/trace.h"
#include "cli/bind.h"
#include "cli/progress_printer.h"
#include "library/backup_file.h"
#include "replica/restore/restore.h"
#include "replica/shared/formation.h"
#include "wire/message.h"

static int fail(lua_State *L, enum status status, struct buffer *why)
{
    lua_pushnil(L);
    if (why->size > 0)
        lua_pushlstring(L, (const char *)why->data, why->size);
    else
        lua_pushstring(L, status_text(status));
    lua_pushstring(L, status_name(status));
    buffer_close(why);
    return 3;
}

static enum status say_io(struct disk *disk, enum status status, struct buffer *why)
{
    if (status != STATUS_OK && why->size == 0)
        buffer_append_text(why, disk->error(disk));
    return status;
}

/* inspect(path) -> a MessagePack map: the result of snapshot_inspect (machine/snapshot/snapshot.h) */
static int files_inspect(lua_State *L)
{
    struct disk *disk = NULL;
    const char *name = NULL;
    struct buffer why = {0};
    struct buffer out = {0};
    enum status status = backup_file_open_beside(luaL_checkstring(L, 1), &disk, &name, &why);
    if (status == STATUS_OK) {
        status = snapshot_inspect(disk, name, &out, &why);
        disk->free(disk);
    }
    if (status != STATUS_OK)
        return fail(L, status, &why);
    lua_pushlstring(L, (const char *)out.data, out.size);
    buffer_close(&out);
    buffer_close(&why);
    return 1;
}

/* format(path) -> the name of the format in which a snapshot is written */
static int files_format(lua_State *L)
{
    struct disk *disk = NULL;
    struct snapshot_reader *reader = NULL;
    struct snapshot_head head = {0};
    const char *name = NULL;
    struct buffer why = {0};
    enum status status = backup_file_open_beside(luaL_checkstring(L, 1), &disk, &name, &why);
    if (status == STATUS_OK && (status = snapshot_reader_open(disk, name, &reader, &why)) == STATUS_OK) {
        status = snapshot_head_unpack(snapshot_reader_head(reader), &head);
        snapshot_reader_close(reader);
    }
    if (disk != NULL)
        disk->free(disk);
    if (head.format[0] == 0) /* a snapshot of a newer runtime is UNSUPPORTED, but names its format */
        return fail(L, status, &why);
    buffer_close(&why);
    lua_pushstring(L, head.format);
    return 1;
}

/* Reads a file to its end, and writes the service's section to `out`. */
static enum status write_service(struct disk *disk, const char *name, FILE *out, struct buffer *why)
{
    struct snapshot_reader *reader = NULL;
    uint32_t section = 0;
    struct slice bytes = {0};
    bool end = false;
    enum status status = snapshot_reader_open(disk, name, &reader, why);
    if (status != STATUS_OK)
        return status;
    while (status == STATUS_OK && !end) {
        status = snapshot_reader_next(reader, &section, &bytes, &end);
        if (status != STATUS_OK)
            buffer_append_text(why, snapshot_reader_why(reader));
        else if (!end && section == SNAPSHOT_SECTION_SERVICE &&
                 fwrite(bytes.data, 1, bytes.size, out) != bytes.size)
            status = STATUS_IO;
    }
    snapshot_reader_close(reader);
    if (status == STATUS_IO && why->size == 0)
        buffer_append_text(why, "standard output cannot be written");
    return status;
}

/* raw(path) -> true, after writing the service's section to standard output */
static int files_raw(lua_State *L)
{
    struct disk *disk = NULL;
    const char *name = NULL;
    struct buffer why = {0};
    enum status status = backup_file_open_beside(luaL_checkstring(L, 1), &disk, &name, &why);
    if (status == STATUS_OK) {
        status = write_service(disk, name, stdout, &why);
        disk->free(disk);
    }
    if (status != STATUS_OK)
        return fail(L, status, &why);
    lua_pushboolean(L, 1);
    return 1;
}

/* --- a file that comes in pieces ------------------------------------------------------------------------------------------- */

#define PART_TYPE "tidelock.part"

struct part {
    struct disk *disk; /* NULL: closed */
    struct disk_file *file;
    char name[DISK_NAME_MAX];
    uint64_t size;
};

static struct part *check_part(lua_State *L)
{
    struct part *part = luaL_checkudata(L, 1, PART_TYPE);
    luaL_argcheck(L, part->disk != NULL, 1, "the file was closed");
    return part;
}

static int part_done(lua_State *L, enum status status, struct buffer *why)
{
    if (status != STATUS_OK)
        return fail(L, status, why);
    buffer_close(why);
    lua_pushboolean(L, 1);
    return 1;
}

/* part:close(): drops the file unless it was kept */
static int part_close(lua_State *L)
{
    struct part *part = luaL_checkudata(L, 1, PART_TYPE);
    if (part->disk == NULL)
        return 0;
    if (part->file != NULL)
        part->disk->close(part->disk, part->file);
    (void)part->disk->remove(part->disk, part->name);
    part->disk->free(part->disk);
    part->disk = NULL;
    return 0;
}

/* begin(path) -> a part: a new file without a name, with the access rights of a data directory's files. Unless it is
 * kept, nothing of it stays, however the process ends. On file systems that do not support this, it has a temporary name. */
static int files_begin(lua_State *L)
{
    const char *path = luaL_checkstring(L, 1);
    const char *name = NULL;
    struct buffer why = {0};
    struct part *part = lua_newuserdata(L, sizeof *part);
    memset(part, 0, sizeof *part);
    luaL_getmetatable(L, PART_TYPE);
    lua_setmetatable(L, -2);
    enum status status = backup_file_open_beside(path, &part->disk, &name, &why);
    if (status != STATUS_OK)
        return fail(L, status, &why);
    disk_posix_scratch(part->disk);
    backup_file_temporary_name(part->name);
    status = part->disk->open(part->disk, part->name, DISK_CREATE | DISK_EXCLUSIVE, &part->file);
    return status == STATUS_OK ? 1 : fail(L, say_io(part->disk, status, &why), &why);
}

/* part:write(bytes) -> true */
static int part_write(lua_State *L)
{
    struct part *part = check_part(L);
    struct buffer why = {0};
    size_t size = 0;
    const char *bytes = luaL_checklstring(L, 2, &size);
    enum status status = part->disk->write_at(part->disk, part->file, part->size, bytes, size);
    part->size += size;
    return part_done(L, say_io(part->disk, status, &why), &why);
}

/* part:disk() -> its struct disk and its name there, for the FFI. Both are valid until it is closed. */
static int part_disk(lua_State *L)
{
    struct part *part = check_part(L);
    lua_pushlightuserdata(L, part->disk);
    lua_pushstring(L, part->name);
    return 2;
}

/* Ends writing. An error of an earlier write is reported here at the latest. */
static enum status end_part(struct part *part, struct buffer *why)
{
    enum status status = part->disk->sync(part->disk, part->file);
    part->disk->close(part->disk, part->file);
    part->file = NULL;
    return say_io(part->disk, status, why);
}

/* part:keep(name of the file) -> true: the file is complete, durable, and has its name */
static int part_keep(lua_State *L)
{
    struct part *part = check_part(L);
    struct buffer why = {0};
    const char *to = luaL_checkstring(L, 2);
    enum status status = end_part(part, &why);
    if (status == STATUS_OK)
        status = snapshot_check(part->disk, part->name, NULL, &why);
    if (status == STATUS_OK)
        status = backup_file_publish(part->disk, part->name, to, &why);
    return part_done(L, status, &why);
}

/* Writes the state in another format. If the format can read the file back without loss, it is a snapshot; otherwise an
 * export, marked as one, and `lost` gets what is missing. */
static enum status write_export(struct machine *machine, struct slice format, struct disk *disk, const char *name,
                                struct snapshot_progress *progress, struct buffer *lost, struct buffer *why)
{
    struct snapshot_options options = {.format = format};
    struct snapshot_seal seal = {0};
    struct machine_frozen *frozen = machine_freeze(machine);
    atomic_store(&progress->rows_done, 0);
    enum status status = snapshot_take(frozen, &options, disk, name, progress, &seal, lost);
    if (status == STATUS_INVALID) {
        options.lossy = true;
        atomic_store(&progress->rows_done, 0);
        status = snapshot_take(frozen, &options, disk, name, progress, &seal, why);
    } else if (status != STATUS_OK) {
        buffer_append(why, lost->data, lost->size);
    }
    machine_thaw(machine, frozen);
    return status;
}

/* part:export(name of the file, format's bundle) -> true, what the format loses or "" */
static int part_export(lua_State *L)
{
    struct part *part = check_part(L);
    struct machine *machine = NULL;
    const struct machine_options how = {0};
    struct snapshot_progress progress = {0};
    struct buffer why = {0};
    struct buffer lost = {0};
    struct buffer configuration = {0};
    const char *to = luaL_checkstring(L, 2);
    struct slice format = {0};
    char made[DISK_NAME_MAX];
    format.data = (const uint8_t *)luaL_checklstring(L, 3, &format.size);
    backup_file_temporary_name(made);
    struct progress_printer *progress_printer = progress_printer_start("rewriting", &progress);
    enum status status = end_part(part, &why);
    if (status == STATUS_OK)
        status = snapshot_build(part->disk, part->name, &how, &progress, &machine, NULL, &configuration, &why);
    if (status == STATUS_OK)
        status = write_export(machine, format, part->disk, made, &progress, &lost, &why);
    if (status == STATUS_OK)
        status = backup_file_publish(part->disk, made, to, &why);
    progress_printer_stop(progress_printer);
    if (status != STATUS_OK)
        (void)part->disk->remove(part->disk, made);
    if (machine != NULL)
        machine_free(machine);
    buffer_close(&configuration);
    int count = part_done(L, status, &why);
    if (status == STATUS_OK) {
        lua_pushlstring(L, (const char *)lost.data, lost.size);
        count++;
    }
    buffer_close(&lost);
    return count;
}

static void make_part_type(lua_State *L)
{
    static const luaL_Reg methods[] = {{"write", part_write}, {"keep", part_keep},   {"export", part_export},
                                       {"disk", part_disk},   {"close", part_close}, {NULL, NULL}};
    luaL_newmetatable(L, PART_TYPE);
    lua_newtable(L);
    luaL_register(L, NULL, methods);
    lua_setfield(L, -2, "__index");
    lua_pushcfunction(L, part_close);
    lua_setfield(L, -2, "__gc");
    lua_pop(L, 1);
}

/* --- whole directories ------------------------------------------------------------------------------------------------------- */

static void set_hex(lua_State *L, const char *name, struct hash128 hash)
{
    char text[HASH128_TEXT_BYTES];
    hash128_text(hash, text);
    lua_pushstring(L, text);
    lua_setfield(L, -2, name);
}

static void set_id(lua_State *L, const char *name, uint64_t id)
{
    char text[24];
    snprintf(text, sizeof text, "%016llx", (unsigned long long)id);
    lua_pushstring(L, text);
    lua_setfield(L, -2, name);
}

/* Returns the report, with the packed list `tokens`, or the failure. Closes both buffers. */
static int push_report(lua_State *L, enum status status, const struct restore_report *report, struct buffer *tokens,
                       struct buffer *why)
{
    lua_newtable(L);
    lua_pushlstring(L, tokens->size > 0 ? (const char *)tokens->data : "", tokens->size);
    lua_setfield(L, -2, "tokens");
    buffer_close(tokens);
    if (status != STATUS_OK)
        return fail(L, status, why);
    buffer_close(why);
    bind_set_number(L, "from", report->from);
    bind_set_number(L, "index", report->index);
    bind_set_number(L, "term", report->term);
    bind_set_number(L, "rows", report->rows);
    bind_set_number(L, "bytes", report->bytes);
    bind_set_number(L, "replayed", report->replayed);
    bind_set_number(L, "holds_tasks", report->holds_tasks);
    bind_set_number(L, "aside", report->aside);
    if (report->owes)
        bind_set_number(L, "owes_after", report->from);
    if (report->drops)
        bind_set_number(L, "drops_to", report->drops_to);
    if (report->format_failure.status != STATUS_OK) {
        lua_pushstring(L, report->format_failure.why);
        lua_setfield(L, -2, "format_failed");
    }
    if (report->deploying[0] != 0) {
        lua_pushstring(L, report->deploying);
        lua_setfield(L, -2, "unfinished_deploy");
    }
    lua_pushstring(L, report->address);
    lua_setfield(L, -2, "address");
    set_hex(L, "digest", report->digest);
    set_hex(L, "hash", report->hash);
    set_id(L, "old_cluster", report->old_cluster);
    set_id(L, "cluster", report->cluster);
    return 1;
}

/* Reads the table { keep_tokens, drop_tokens, drop_named, keep_ids }, whose fields it leaves on the stack. */
static struct restore_choices read_choices(lua_State *L, int at, struct buffer *tokens)
{
    struct restore_choices choices = {.tokens = tokens};
    luaL_checktype(L, at, LUA_TTABLE);
    lua_getfield(L, at, "keep_tokens");
    lua_getfield(L, at, "drop_tokens");
    lua_getfield(L, at, "keep_ids");
    lua_getfield(L, at, "drop_named");
    choices.keep_tokens = lua_toboolean(L, -4);
    choices.drop_tokens = lua_toboolean(L, -3);
    choices.keep_ids = lua_toboolean(L, -2);
    choices.drop_named.data = (const uint8_t *)lua_tolstring(L, -1, &choices.drop_named.size);
    return choices;
}

/* restore(path, directory, format's bundle or nil, choices [, ID=HOST:PORT]) -> report (replica/restore/restore.h) */
static int files_restore(lua_State *L)
{
    struct disk *source = NULL;
    struct disk *target = NULL;
    struct machine_options how = {0};
    struct snapshot_progress progress = {0};
    struct restore_report report = {0};
    struct buffer why = {0};
    const char *name = NULL;
    how.format.data = (const uint8_t *)luaL_optlstring(L, 3, "", &how.format.size);
    const char *line = lua_tostring(L, 5);
    struct buffer tokens = {0};
    const struct restore_choices choices = read_choices(L, 4, &tokens);
    struct identity_member members[RAFT_MEMBERS_MAX];
    size_t count = 0;
    uint64_t seed = 0;
    CHECK(getentropy(&seed, sizeof seed) == 0);
    enum status status = line != NULL ? formation_parse_line(line, members, &count, &why) : STATUS_OK;
    if (status == STATUS_OK)
        status = backup_file_open_beside(luaL_checkstring(L, 1), &source, &name, &why);
    if (status == STATUS_OK)
        status = disk_posix_open(luaL_checkstring(L, 2), true, true, &target, &why);
    if (status == STATUS_OK) {
        struct progress_printer *printer = progress_printer_start("restoring", &progress);
        status = restore_file(source, name, &how, &choices, target, SNAPSHOT_ANEW_STEP, &progress, &report, &why);
        progress_printer_stop(printer);
    }
    if (status == STATUS_OK && count == 1)
        status = restore_found_alone(target, members[0].id, line, seed, &report, &why);
    if (target != NULL)
        target->free(target);
    if (source != NULL)
        source->free(source);
    return push_report(L, status, &report, &tokens, &why);
}

/* recover(directory, HOST:PORT or nil, drop damaged entries, only foresee, ignore seals, written on, choices) -> report */
static int files_recover(lua_State *L)
{
    struct disk *disk = NULL;
    const struct machine_options how = {.ignores_seals = lua_toboolean(L, 5),
                                        .written_on = dialect_parse(lua_tostring(L, 6))};
    struct snapshot_progress progress = {0};
    struct restore_report report = {0};
    struct buffer why = {0};
    struct buffer tokens = {0};
    const struct restore_choices choices = read_choices(L, 7, &tokens);
    uint64_t seed = 0;
    log_setup(LOG_WARN, LOG_TEXT);
    CHECK(getentropy(&seed, sizeof seed) == 0);
    enum status status = disk_posix_open(luaL_checkstring(L, 1), false, true, &disk, &why);
    if (status == STATUS_OK) {
        const bool foresee = lua_toboolean(L, 4);
        struct progress_printer *progress_printer =
            progress_printer_start(foresee ? "checking" : "recovering", &progress);
        status = (foresee ? restore_foresee : restore_alone)(disk, luaL_optstring(L, 2, NULL), &how, &choices, seed,
                                                             lua_toboolean(L, 3), &progress, &report, &why);
        progress_printer_stop(progress_printer);
        disk->free(disk);
    }
    return push_report(L, status, &report, &tokens, &why);
}

/* lock(directory) -> true: this process holds the lock of a data directory until it ends. Fails with LOCKED. */
static int files_lock(lua_State *L)
{
    static struct disk *held;
    struct buffer why = {0};
    const enum status status = disk_posix_open(luaL_checkstring(L, 1), false, true, &held, &why);
    if (status != STATUS_OK)
        return fail(L, status, &why);
    lua_pushboolean(L, true);
    return 1;
}

/* who(directory) -> { id, address: of its first start, cluster, formed, half: a recover did not end }.
 * Fails with LOCKED if the directory is in use. */
static int files_who(lua_State *L)
{
    struct disk *disk = NULL;
    struct identity identity;
    struct buffer why = {0};
    enum status status = disk_posix_open(luaL_checkstring(L, 1), false, true, &disk, &why);
    if (status != STATUS_OK)
        return fail(L, status, &why);
    bool half = restore_is_half(disk);
    if (!half)
        status = identity_load(disk, &identity, &why);
    disk->free(disk);
    if (status != STATUS_OK)
        return fail(L, status, &why);
    lua_newtable(L);
    lua_pushboolean(L, half);
    lua_setfield(L, -2, "half");
    if (half)
        return 1;
    bind_set_number(L, "id", identity.id);
    set_id(L, "cluster", identity.cluster_id);
    lua_pushboolean(L, identity.formation == FORMATION_FORMED);
    lua_setfield(L, -2, "formed");
    for (size_t i = 0; i < identity.members_count; i++)
        if (identity.members[i].id == identity.id) {
            lua_pushstring(L, identity.members[i].address);
            lua_setfield(L, -2, "address");
        }
    return 1;
}

int bind_files(lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"inspect", files_inspect}, {"format", files_format},   {"raw", files_raw},
        {"begin", files_begin},     {"restore", files_restore}, {"recover", files_recover},
        {"who", files_who},         {"lock", files_lock},       {NULL, NULL}};
    make_part_type(L);
    lua_newtable(L);
    luaL_register(L, NULL, functions);
    return 1;
}
