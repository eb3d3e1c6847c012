/* cli/bind_node.c - tidelock.node: runs a node, builds bundles, reads a data directory. See cli/bind.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <lauxlib.h>
#include <lua.h>

#include "base/check.h"
#include "base/embed.h"
#include "base/memory.h"
#include "base/planted_bug.h"
#include "cli/bind.h"
#include "machine/code/deploy.h"
#include "node/node.h"
#include "replica/log/committed.h"
#include "script/extension/bundle_build.h"
#include "storage/log.h"
#include "storage/snapshot_file.h"
#include "storage/storage.h"
#include "wire/message.h"

enum { READ_BYTES = 65536, MOUNTS_MAX = 64 };

static enum status read_file(void *context, const char *path, struct buffer *content)
{
    (void)context;
    FILE *file = fopen(path, "rb");
    if (file == NULL)
        return STATUS_NOT_FOUND;
    size_t got = 1;
    while (got > 0 && content->size <= BUNDLE_SOURCE_MAX) {
        got = fread(buffer_reserve(content, READ_BYTES), 1, READ_BYTES, file);
        content->size += got;
    }
    bool bad = ferror(file) != 0;
    fclose(file);
    return bad ? STATUS_IO : STATUS_OK;
}

/* Whether the path is a directory's, and no module's without its .lua. */
static bool names_directory(const char *path)
{
    struct stat found;
    char module[4096];
    snprintf(module, sizeof module, "%s.lua", path);
    return stat(path, &found) == 0 && S_ISDIR(found.st_mode) && access(module, F_OK) != 0;
}

/* bundle(mount or "", path, kind) -> bytes; or nil, lines. kind: "machine" (default), "format", "policy", "any" */
static int node_bundle(lua_State *L)
{
    static const char *const kinds[] = {"machine", "format", "policy", "any", NULL};
    enum bundle_kind kind = (enum bundle_kind)luaL_checkoption(L, 3, "machine", kinds);
    struct buffer bundle = {0};
    struct buffer why = {0};
    const char *mount = luaL_checkstring(L, 1);
    const char *path = luaL_checkstring(L, 2);
    if (names_directory(path)) {
        lua_pushnil(L);
        lua_pushfstring(L, "%s: this is a directory; name a file in it, like kv.lua", path);
        return 2;
    }
    if (bundle_build(kind, mount, path, read_file, NULL, &bundle, &why) == STATUS_OK) {
        lua_pushlstring(L, (const char *)bundle.data, bundle.size);
        buffer_close(&bundle);
        return 1;
    }
    lua_pushnil(L);
    lua_pushlstring(L, (const char *)why.data, why.size);
    buffer_close(&bundle);
    buffer_close(&why);
    return 2;
}

/* describe(bundle) -> a MessagePack map that describes its module; or nil, why */
static int node_describe(lua_State *L)
{
    struct slice bundle;
    struct buffer out = {0};
    struct buffer why = {0};
    bundle.data = (const uint8_t *)luaL_checklstring(L, 1, &bundle.size);
    bool good = bundle_describe(bundle, &out, &why) == STATUS_OK;
    if (!good)
        lua_pushnil(L);
    lua_pushlstring(L, (const char *)(good ? out : why).data, (good ? out : why).size);
    buffer_close(&out);
    buffer_close(&why);
    return good ? 1 : 2;
}

/* plain(bundle) -> the bundle that this version builds from the same files. Version 0.1.0 stored the files' bytes
 * unchanged. */
static int node_plain(lua_State *L)
{
    struct slice bundle;
    struct buffer out = {0};
    bundle.data = (const uint8_t *)luaL_checklstring(L, 1, &bundle.size);
    bundle_plain(bundle, &out);
    lua_pushlstring(L, (const char *)out.data, out.size);
    buffer_close(&out);
    return 1;
}

/* hash(bundle) -> the hash that status shows */
static int node_hash(lua_State *L)
{
    struct slice bundle;
    char text[HASH128_TEXT_BYTES];
    bundle.data = (const uint8_t *)luaL_checklstring(L, 1, &bundle.size);
    hash128_text(bundle_hash(bundle), text);
    lua_pushstring(L, text);
    return 1;
}

static const char *text_field(lua_State *L, const char *name)
{
    lua_getfield(L, 1, name);
    return lua_tostring(L, -1); /* the value stays on the stack, so the text stays valid */
}

static double number_field(lua_State *L, const char *name)
{
    lua_getfield(L, 1, name);
    double value = lua_tonumber(L, -1);
    lua_pop(L, 1);
    return value;
}

/* 0 means off, or the default. */
static void snapshot_fields(lua_State *L, struct replica_snapshots *snapshots)
{
    snapshots->bytes = (uint64_t)number_field(L, "snapshot_bytes");
    snapshots->entries = (uint64_t)number_field(L, "snapshot_entries");
    snapshots->work = snapshots->bytes != 0 ? NODE_SNAPSHOT_WORK : 0;
    snapshots->rest_ms = NODE_SNAPSHOT_REST_MS;
    snapshots->padded = snapshots->bytes != 0 ? NODE_SNAPSHOT_PADDED : 0;
    snapshots->every_ms = (uint64_t)number_field(L, "snapshot_every");
    snapshots->keep = (uint64_t)number_field(L, "snapshot_keep");
    snapshots->keep_bytes = NODE_SNAPSHOT_KEEP_BYTES;
    snapshots->chunk_bytes = (uint32_t)number_field(L, "snapshot_chunk");
    snapshots->rate = (uint64_t)number_field(L, "snapshot_rate");
    const bool by_default = number_field(L, "past_bytes") < 0;
    snapshots->packs = true;
    snapshots->tends_past = true;
    snapshots->past_bytes = by_default ? NODE_PAST_BYTES : (uint64_t)number_field(L, "past_bytes");
    snapshots->past_snapshots = by_default ? NODE_PAST_SNAPSHOTS : 0;
    const bool wants_fewer = snapshots->bytes == 0 || snapshots->bytes > NODE_SNAPSHOT_BYTES;
    snapshots->past_entries = wants_fewer || snapshots->past_bytes == 0 ? 0 : NODE_PAST_ENTRIES;
    lua_getfield(L, 1, "snapshot_zstd");
    snapshots->zstd = lua_toboolean(L, -1) != 0;
    lua_pop(L, 1);
}

/* Reads zone, priority and tags = { key = value }; each is optional. */
static void self_fields(lua_State *L, struct replica_self *self)
{
    const char *zone = text_field(L, "zone");
    self->zone_given = zone != NULL;
    if (zone != NULL)
        snprintf(self->zone, sizeof self->zone, "%s", zone);
    lua_getfield(L, 1, "priority");
    self->priority_given = !lua_isnil(L, -1);
    self->priority = (uint8_t)lua_tonumber(L, -1);
    size_t size = 0;
    const char *tags = (lua_getfield(L, 1, "tags_packed"), lua_tolstring(L, -1, &size));
    self->tags_given = tags != NULL;
    if (tags == NULL || size > sizeof self->tags)
        return;
    self->tags_bytes = (uint32_t)size;
    memcpy(self->tags, tags, size);
}

/* Reads http_files = { { name, bytes }, ... }. The list is kept in the options of run, like the texts that it borrows. */
static void files_field(lua_State *L, struct operator_files *files)
{
    lua_getfield(L, 1, "http_files");
    const int table = lua_gettop(L);
    files->count = lua_istable(L, table) ? lua_objlen(L, table) : 0;
    struct operator_file *list = lua_newuserdata(L, (files->count + 1) * sizeof *list);
    for (size_t i = 0; i < files->count; i++) {
        lua_rawgeti(L, table, (int)i + 1);
        lua_rawgeti(L, -1, 1);
        lua_rawgeti(L, -2, 2);
        list[i].name.data = (const uint8_t *)lua_tolstring(L, -2, &list[i].name.size);
        list[i].bytes.data = (const uint8_t *)lua_tolstring(L, -1, &list[i].bytes.size);
        lua_pop(L, 3);
    }
    files->list = list;
    lua_setfield(L, 1, "http_files_list");
    lua_pop(L, 1);
}

static void key_fields(lua_State *L, struct node_keys *keys)
{
    keys->cluster_key = text_field(L, "key");
    keys->certificate = text_field(L, "tls_cert");
    keys->private_key = text_field(L, "tls_key");
    keys->trusted = text_field(L, "tls_ca");
    lua_getfield(L, 1, "allow_plain");
    keys->allow_plain = lua_toboolean(L, -1) != 0;
    lua_pop(L, 1);
}

struct started {
    lua_State *L; /* the options of run are at 1 */
    struct node_options *options;
};

/* Calls the function `reload` in the options of run. It returns the name of a log level, or nil, and http_files. */
static bool reload(void *context, enum log_level *level)
{
    const struct started *started = context;
    lua_State *L = started->L;
    lua_getfield(L, 1, "reload");
    if (lua_pcall(L, 0, 2, 0) != 0) {
        lua_pop(L, 1);
        return false;
    }
    const bool good = lua_isstring(L, -2) && log_level_parse(lua_tostring(L, -2), level);
    if (good) {
        lua_setfield(L, 1, "http_files");
        files_field(L, &started->options->http_files);
    }
    lua_pop(L, good ? 1 : 2);
    return good;
}

/* Gives back the memory that only the start of a node needs: Lua's garbage, and what was read of the embedded files. The
 * system reads them again if somebody asks for a page. */
static void forget_start(lua_State *L)
{
    lua_gc(L, LUA_GCCOLLECT, 0);
    embed_give_back();
}

/* run{ id, data, listen, cluster, bundles = { bytes... }, ... } -> exit code, sentence */
static int node_start(lua_State *L)
{
    struct slice bundles[MOUNTS_MAX];
    struct node_options options = {0};
    luaL_checktype(L, 1, LUA_TTABLE);
    options.id = (node_id)number_field(L, "id");
    options.data = text_field(L, "data");
    options.listen = text_field(L, "listen");
    options.advertise = text_field(L, "advertise");
    options.cluster = text_field(L, "cluster");
    options.heartbeat_ms = (uint32_t)number_field(L, "heartbeat");
    options.election_ms = (uint32_t)number_field(L, "election");
    options.lua_bytes_max = (size_t)number_field(L, "lua_bytes_max");
    snapshot_fields(L, &options.snapshots);
    self_fields(L, &options.self);
    lua_getfield(L, 1, "joins");
    options.joins = lua_toboolean(L, -1) != 0;
    options.scrub_rate = (uint64_t)number_field(L, "scrub_rate");
    options.log_level = LOG_INFO;
    const char *level = text_field(L, "log_level");
    if (level != NULL && !log_level_parse(level, &options.log_level))
        return luaL_error(L, "log level");
    const char *format = text_field(L, "log_format");
    options.log_format = format != NULL && strcmp(format, "json") == 0 ? LOG_JSON : LOG_TEXT;
    options.resp_mount = text_field(L, "resp");
    options.http_hosts = text_field(L, "http_hosts");
    options.http_origins = text_field(L, "http_origins");
    files_field(L, &options.http_files);
    key_fields(L, &options.keys);
    lua_getfield(L, 1, "insecure");
    options.insecure = lua_toboolean(L, -1) != 0;
    lua_getfield(L, 1, "bundles");
    int list = lua_gettop(L);
    for (; lua_istable(L, list) && options.bundles_count < MOUNTS_MAX; options.bundles_count++) {
        struct slice *bundle = &bundles[options.bundles_count];
        lua_rawgeti(L, list, (int)options.bundles_count + 1);
        if (lua_isnil(L, -1))
            break;
        bundle->data = (const uint8_t *)lua_tolstring(L, -1, &bundle->size);
    }
    options.bundles = bundles;
    lua_getfield(L, 1, "reload");
    options.reload = lua_isfunction(L, -1) ? reload : NULL;
    struct started started = {.L = L, .options = &options};
    options.reload_context = &started;
    struct buffer why = {0};
    forget_start(L);
    int exit_code = node_run(&options, &why);
    lua_pushinteger(L, exit_code);
    lua_pushlstring(L, (const char *)why.data, why.size);
    buffer_close(&why);
    return 2;
}

/* Reads the options of a joining node. */
static void join_options(lua_State *L, struct node_options *options)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    options->id = (node_id)number_field(L, "id");
    options->data = text_field(L, "data");
    options->listen = text_field(L, "listen");
    options->advertise = text_field(L, "advertise");
    if (!PLANTED_BUG(joining_node_forgets_its_key))
        key_fields(L, &options->keys);
    lua_getfield(L, 1, "insecure");
    options->insecure = lua_toboolean(L, -1) != 0;
}

static int join_refused(lua_State *L, int exit_code, struct buffer *why)
{
    lua_pushnil(L);
    lua_pushinteger(L, exit_code);
    lua_pushlstring(L, (const char *)why->data, why->size);
    buffer_close(why);
    return 3;
}

/* Pushes the last starts of its directory, in the form for tidelock.join (wire/lives.h). */
static void push_lives(lua_State *L, const struct lives *lives)
{
    lua_createtable(L, (int)lives->count * 2, 0);
    for (size_t i = 0; i < lives->count; i++) {
        lua_pushnumber(L, (double)lives->list[i].began);
        lua_rawseti(L, -2, (int)i * 2 + 1);
        lua_pushnumber(L, (double)lives->list[i].number);
        lua_rawseti(L, -2, (int)i * 2 + 2);
    }
}

/* join_begin{ id, data, listen, ... } -> incarnation, the cluster that accepted the node before or false, its last
 * starts; or nil, exit code, sentence */
static int node_begin_join(lua_State *L)
{
    struct node_options options = {0};
    struct buffer why = {0};
    struct identity identity = {0};
    join_options(L, &options);
    int exit_code = node_join_begin(&options, &identity, &why);
    if (exit_code != NODE_EXIT_OK)
        return join_refused(L, exit_code, &why);
    buffer_close(&why);
    lua_pushnumber(L, (double)identity.incarnation);
    char text[17];
    snprintf(text, sizeof text, "%016llx", (unsigned long long)identity.cluster_id);
    if (identity.cluster_id != 0)
        lua_pushstring(L, text);
    else
        lua_pushboolean(L, 0);
    push_lives(L, &identity.lives);
    return 3;
}

/* join_end({ data }, the cluster's id from status) -> true; or nil, exit code, sentence */
static int node_end_join(lua_State *L)
{
    struct node_options options = {0};
    struct buffer why = {0};
    join_options(L, &options);
    uint64_t cluster_id = strtoull(luaL_checkstring(L, 2), NULL, 16);
    int exit_code = node_join_end(&options, cluster_id, &why);
    if (exit_code != NODE_EXIT_OK)
        return join_refused(L, exit_code, &why);
    buffer_close(&why);
    lua_pushboolean(L, true);
    return 1;
}

/* --- a stopped node's log ------------------------------------------------------------------------------------------------------------ */

struct walk {
    lua_State *L;
    struct disk *disk;
    bool last_file; /* of those that were there when the walk began */
    uint64_t segment;
};

static void walk_file(void *context, size_t done, size_t files)
{
    ((struct walk *)context)->last_file = done + 1 == files;
}

/* Whether a running node has begun another segment since the walk began. */
static bool has_grown(const struct walk *walk)
{
    char name[DISK_NAME_MAX];
    struct disk_file *file = NULL;
    segment_name(name, walk->segment + 1);
    if (!walk->last_file || walk->disk->open(walk->disk, name, 0, &file) != STATUS_OK)
        return false;
    walk->disk->close(walk->disk, file);
    return true;
}

static bool call_lua(lua_State *L, int arguments)
{
    lua_call(L, arguments, 1);
    bool go_on = lua_toboolean(L, -1) != 0;
    lua_pop(L, 1);
    return go_on;
}

static bool walk_frame(void *context, const char *file, uint64_t offset, const struct frame *frame)
{
    lua_State *L = ((struct walk *)context)->L;
    static const char *const types[] = {"?", "entries", "cut", "mark", "next", "reset"};
    lua_pushvalue(L, 3);
    lua_pushstring(L, file);
    lua_pushnumber(L, (double)offset);
    lua_pushstring(L, types[frame->type]);
    lua_pushnumber(L, (double)frame->first);
    lua_pushnumber(L, (double)frame->last);
    return call_lua(L, 5) && !(frame->type == FRAME_NEXT && has_grown(context));
}

/* Shows a segment as a frame of kind "segment", with the entry that its first one follows. */
static bool walk_segment(void *context, const char *file, const struct segment *segment)
{
    lua_State *L = ((struct walk *)context)->L;
    ((struct walk *)context)->segment = segment->number;
    lua_pushvalue(L, 3);
    lua_pushstring(L, file);
    lua_pushnumber(L, 0);
    lua_pushstring(L, "segment");
    lua_pushnumber(L, (double)segment->base.index + 1);
    lua_pushnumber(L, (double)segment->base.index);
    return call_lua(L, 5);
}

static bool walk_record(void *context, const char *file, uint64_t offset, const struct entry *entry,
                        struct slice bytes)
{
    lua_State *L = ((struct walk *)context)->L;
    lua_pushvalue(L, 2);
    lua_pushstring(L, file);
    lua_pushnumber(L, (double)offset);
    lua_pushnumber(L, (double)entry->index);
    lua_pushnumber(L, (double)entry->term);
    lua_pushnumber(L, (double)entry->stamp_ms);
    lua_pushstring(L, entry_kind_name(entry->kind));
    lua_pushlstring(L, (const char *)entry->payload.data, entry->payload.size);
    lua_pushlstring(L, (const char *)bytes.data, bytes.size);
    return call_lua(L, 8);
}

/* The findings of a walk, beside entries and frames. */
struct walked {
    struct log_end end;
    struct storage_vote_report vote;
    raft_index committed; /* the log must reach this entry */
    bool unbegun;         /* the first start has yet to make log and vote */
    bool restored;        /* it will begin with a snapshot */
};

static enum status walk_directory(struct disk *disk, const struct log_visitor *visitor, struct walked *walked,
                                  struct buffer *why)
{
    struct identity identity;
    struct committed_entry noted = {0};
    struct disk_file *file = NULL;
    enum status status = identity_load(disk, &identity, why);
    if (status == STATUS_NOT_FOUND && disk->open(disk, IDENTITY_RESTORED, 0, &file) == STATUS_OK) {
        disk->close(disk, file);
        walked->unbegun = walked->restored = true;
        return STATUS_OK;
    }
    if (status == STATUS_NOT_FOUND)
        buffer_append_text(why, "no node's data is here (no file identity)");
    if (status != STATUS_OK)
        return status;
    const bool formed = identity.formation == FORMATION_FORMED;
    if (formed && identity.owed.term == 0) /* before the scan: a running node goes on in both files */
        status = committed_load(disk, &noted);
    walked->committed = noted.index;
    if (status == STATUS_OK)
        status = log_scan(disk, visitor, &walked->end, why);
    if (status != STATUS_OK)
        return status;
    if (walked->end.segment != 0)
        return storage_check_vote(disk, &walked->vote, why);
    walked->unbegun = !formed;
    walked->restored = identity.restored != 0;
    if (!formed)
        return STATUS_OK;
    buffer_append_text(why, walked->end.headless ? "file log-00000001 is empty" : "file log-00000001 is missing");
    buffer_append_text(why, ": this directory was part of a cluster, and its whole log is gone");
    return STATUS_CORRUPT;
}

/* walk_log(dir, record function, frame function) -> true, {place: "file F, offset N" where the log ends, torn, term,
 * voted, committed, unbegun, restored} (struct walked); or nil, why. The functions return true to continue. */
static int node_walk_log(lua_State *L)
{
    struct buffer why = {0};
    struct walked walked = {0};
    struct walk walk = {.L = L};
    const struct log_visitor visitor = {.context = &walk,
                                        .file = walk_file,
                                        .segment = walk_segment,
                                        .frame = walk_frame,
                                        .record = walk_record,
                                        .up_to_damage = true};
    lua_settop(L, 3);
    enum status status = disk_posix_open(luaL_checkstring(L, 1), false, false, &walk.disk, &why);
    if (status == STATUS_OK) {
        status = walk_directory(walk.disk, &visitor, &walked, &why);
        if (status != STATUS_OK && why.size == 0)
            buffer_append_text(&why, walk.disk->error(walk.disk));
        walk.disk->free(walk.disk);
    }
    if (status != STATUS_OK) {
        lua_pushnil(L);
        lua_pushlstring(L, (const char *)why.data, why.size);
        buffer_close(&why);
        return 2;
    }
    char file[DISK_NAME_MAX];
    segment_name(file, walked.end.segment);
    lua_pushboolean(L, 1);
    lua_newtable(L);
    lua_pushfstring(L, "file %s, offset %f", file, (lua_Number)walked.end.offset);
    lua_setfield(L, -2, "place");
    lua_pushnumber(L, (double)walked.vote.term);
    lua_setfield(L, -2, "term");
    lua_pushnumber(L, (double)walked.vote.voted_for);
    lua_setfield(L, -2, "voted");
    lua_pushnumber(L, (double)walked.committed);
    lua_setfield(L, -2, "committed");
    lua_pushboolean(L, walked.end.torn);
    lua_setfield(L, -2, "torn");
    lua_pushboolean(L, walked.unbegun);
    lua_setfield(L, -2, "unbegun");
    lua_pushboolean(L, walked.restored);
    lua_setfield(L, -2, "restored");
    return 2;
}

static void push_snapshot(lua_State *L, struct disk *disk, raft_index index)
{
    char name[DISK_NAME_MAX];
    struct snapshot_scrub scrub = {0};
    struct buffer why = {0};
    snapshot_name(name, index);
    enum status status = snapshot_scrub(disk, name, UINT64_MAX, &scrub, &why);
    const struct snapshot_seal seal = scrub.seal;
    lua_newtable(L);
    lua_pushstring(L, name);
    lua_setfield(L, -2, "file");
    lua_pushnumber(L, (double)index);
    lua_setfield(L, -2, "index");
    lua_pushnumber(L, (double)seal.chunks);
    lua_setfield(L, -2, "chunks");
    lua_pushnumber(L, (double)seal.file_bytes);
    lua_setfield(L, -2, "bytes");
    lua_pushlstring(L, (const char *)why.data, why.size);
    lua_setfield(L, -2, status == STATUS_OK ? "whole" : "damaged");
    buffer_close(&why);
}

/* snapshots(dir) -> the published files, newest first, each read to its end: {file, index, chunks, bytes, whole or
 * damaged: a sentence}; or nil, why */
static int node_snapshots(lua_State *L)
{
    struct disk *disk = NULL;
    struct buffer why = {0};
    raft_index indexes[64];
    size_t count = 0;
    enum status status = disk_posix_open(luaL_checkstring(L, 1), false, false, &disk, &why);
    if (status == STATUS_OK)
        status = snapshot_list(disk, indexes, sizeof indexes / sizeof *indexes, &count);
    if (status != STATUS_OK)
        lua_pushnil(L);
    else
        lua_newtable(L);
    for (size_t i = 0; status == STATUS_OK && i < count; i++) {
        push_snapshot(L, disk, indexes[i]);
        lua_rawseti(L, -2, (int)i + 1);
    }
    lua_pushlstring(L, (const char *)why.data, why.size);
    buffer_close(&why);
    if (disk != NULL)
        disk->free(disk);
    return 2;
}

int bind_node(lua_State *L)
{
    static const luaL_Reg functions[] = {{"bundle", node_bundle},       {"describe", node_describe},
                                         {"hash", node_hash},           {"plain", node_plain},
                                         {"run", node_start},           {"walk_log", node_walk_log},
                                         {"snapshots", node_snapshots}, {"join_begin", node_begin_join},
                                         {"join_end", node_end_join},   {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
    lua_pushstring(L, TIDELOCK_VERSION);
    lua_setfield(L, -2, "version");
    return 1;
}
