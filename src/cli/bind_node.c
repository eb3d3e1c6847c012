/* cli/bind_node.c - tidelock.node: runs a node, and builds bundles. See cli/bind.h. */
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
#include "base/quantity.h"
#include "cli/bind.h"
#include "library/settings.h"
#include "cli/serve.h"
#include "machine/code/deploy.h"
#include "node/node.h"
#include "script/extension/bundle_build.h"
#include "script/language/runtime.h"
#include "script/host/ctx.h"
#include "script/host/vm.h"
#include "script/module/nearest.h"
#include "storage/snapshot/snapshot_file.h"
#include "storage/storage.h"
#include "wire/message.h"

enum { MOUNTS_MAX = 64 };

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
    if (settings_bundle(kind, &(struct tidelock_service){.mount = mount, .path = path}, &bundle, &why) ==
        STATUS_OK) {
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

/* refusal(bundle, runtime) -> why a cluster on that runtime refuses the bundle, and the newest runtime; or nothing */
static int node_refusal(lua_State *L)
{
    struct slice bundle;
    struct buffer why = {0};
    bundle.data = (const uint8_t *)luaL_checklstring(L, 1, &bundle.size);
    const lua_Integer runtime = luaL_checkinteger(L, 2);
    if (runtime < RUNTIME_FIRST || runtime >= RUNTIME_NEWEST)
        return 0;
    const bool refused = bundle_check_runtime(bundle, (uint64_t)runtime, &why) != STATUS_OK;
    lua_pushlstring(L, (const char *)why.data, why.size);
    lua_pushinteger(L, RUNTIME_NEWEST);
    buffer_close(&why);
    return refused ? 2 : 0;
}

/* describe(bundle[, interface]) -> a MessagePack map that describes its module, or the interface that a node would report;
 * or nil, why */
static int node_describe(lua_State *L)
{
    struct slice bundle;
    struct buffer out = {0};
    struct buffer why = {0};
    bundle.data = (const uint8_t *)luaL_checklstring(L, 1, &bundle.size);
    bool good = (lua_toboolean(L, 2) ? bundle_interface : bundle_describe)(bundle, &out, &why) == STATUS_OK;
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

/* Replaces a default by the field, if that is given. Returns whether it is. */
static bool override(lua_State *L, const char *name, uint64_t *value)
{
    lua_getfield(L, 1, name);
    const bool given = !lua_isnil(L, -1);
    *value = given ? (uint64_t)lua_tonumber(L, -1) : *value;
    lua_pop(L, 1);
    return given;
}

/* Changes the defaults in `snapshots`. 0 means off. */
static void snapshot_fields(lua_State *L, struct replica_snapshots *snapshots)
{
    if (override(L, "snapshot_bytes", &snapshots->bytes) && snapshots->bytes == 0)
        snapshots->work = snapshots->padded = 0;
    if (override(L, "past_bytes", &snapshots->past_bytes))
        snapshots->past_snapshots = 0;
    if (snapshots->bytes == 0 || snapshots->bytes > NODE_SNAPSHOT_BYTES || snapshots->past_bytes == 0)
        snapshots->past_entries = 0;
    (void) override(L, "snapshot_keep", &snapshots->keep);
    snapshots->entries = (uint64_t)number_field(L, "snapshot_entries");
    snapshots->every_ms = (uint64_t)number_field(L, "snapshot_every");
    snapshots->chunk_bytes = (uint32_t)number_field(L, "snapshot_chunk");
    snapshots->rate = (uint64_t)number_field(L, "snapshot_rate");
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

/* keys_objection{ key, tls_cert, ... } -> why these options do not go together; or nil */
static int node_keys_objection(lua_State *L)
{
    struct node_keys keys;
    luaL_checktype(L, 1, LUA_TTABLE);
    key_fields(L, &keys);
    lua_pushstring(L, secure_objection(&keys));
    return 1;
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
static int run_node(lua_State *L)
{
    struct slice bundles[MOUNTS_MAX];
    struct node_options options = {0};
    luaL_checktype(L, 1, LUA_TTABLE);
    settings_defaults(&options);
    options.id = (node_id)number_field(L, "id");
    options.data = text_field(L, "data");
    options.listen = text_field(L, "listen");
    options.advertise = text_field(L, "advertise");
    options.cluster = text_field(L, "cluster");
    options.heartbeat_ms = (uint32_t)number_field(L, "heartbeat");
    options.election_ms = (uint32_t)number_field(L, "election");
    options.memory_bytes = (uint64_t)number_field(L, "memory_bytes");
    options.lua_bytes_max = (size_t)number_field(L, "lua_bytes_max");
    options.clients_max = (size_t)number_field(L, "clients_max");
    snapshot_fields(L, &options.snapshots);
    self_fields(L, &options.self);
    lua_getfield(L, 1, "joins");
    options.joins = lua_toboolean(L, -1) != 0;
    (void) override(L, "scrub_rate", &options.scrub_rate);
    const char *level = text_field(L, "log_level");
    if (level != NULL && !log_level_parse(level, &options.log_level))
        return luaL_error(L, "log level");
    const char *format = text_field(L, "log_format");
    const enum log_format log_format = format != NULL && strcmp(format, "json") == 0 ? LOG_JSON : LOG_TEXT;
    options.written_on = dialect_parse(text_field(L, "written_on"));
    options.record = text_field(L, "record");
    options.trace = text_field(L, "trace");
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
    int exit_code = serve_node(&options, log_format, &why);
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

/* ctx_members() -> the rows of script/host/ctx.h, a list of { name, runtime, type, checks, help, places = { query = true, ... } } */
static int node_ctx_members(lua_State *L)
{
    static const char *const places[] = {"command", "query", "policy", "workload"}; /* the bits of enum ctx_place */
    lua_newtable(L);
    for (int i = 0; ctx_members[i].name != NULL; i++) {
        lua_newtable(L);
        bind_set_slice(L, "name", slice_text(ctx_members[i].name));
        bind_set_number(L, "runtime", ctx_members[i].runtime);
        bind_set_slice(L, "type", slice_text(ctx_members[i].type));
        bind_set_slice(L, "checks", slice_text(ctx_members[i].checks));
        bind_set_slice(L, "help", slice_text(ctx_members[i].help));
        lua_newtable(L);
        for (unsigned bit = 0; bit < sizeof places / sizeof places[0]; bit++) {
            lua_pushboolean(L, (ctx_members[i].places & 1U << bit) != 0);
            lua_setfield(L, -2, places[bit]);
        }
        lua_setfield(L, -2, "places");
        lua_rawseti(L, -2, i + 1);
    }
    return 1;
}

/* luajit_objection() -> why services cannot run on this LuaJIT, or nil */
static int node_luajit_objection(lua_State *L)
{
    lua_pushstring(L, vm_layout_error());
    return 1;
}

/* quantity(kind, text[, low, high]) -> a count, bytes or milliseconds; or nil, "expects ..." */
static int node_quantity(lua_State *L)
{
    static const char *const kinds[] = {"count", "size", "ms", "seconds", "days", NULL}; /* enum quantity */
    struct buffer why = {0};
    uint64_t value;
    if (quantity_parse((enum quantity)luaL_checkoption(L, 1, NULL, kinds), luaL_checkstring(L, 2),
                       (uint64_t)luaL_optnumber(L, 3, 0), (uint64_t)luaL_optnumber(L, 4, 0x1p53), &value, &why)) {
        lua_pushnumber(L, (double)value);
        return 1;
    }
    lua_pushnil(L);
    lua_pushlstring(L, (const char *)why.data, why.size);
    buffer_close(&why);
    return 2;
}

/* distance(a, b) -> by how many letters two names differ */
static int node_distance(lua_State *L)
{
    lua_pushinteger(L, (lua_Integer)name_distance(slice_text(luaL_checkstring(L, 1)), luaL_checkstring(L, 2)));
    return 1;
}

/* The rock has a public module of the same name, which a script may expect here. */
static int node_open(lua_State *L)
{
    return luaL_error(
        L, "tidelock run cannot embed a node: run this file with luajit, after installing libtidelock and the rock "
           "(tidelock help embedding), or start nodes with tidelock.cluster (tidelock help scripts)");
}

int bind_node(lua_State *L)
{
    static const luaL_Reg functions[] = {{"bundle", node_bundle},
                                         {"describe", node_describe},
                                         {"refusal", node_refusal},
                                         {"hash", node_hash},
                                         {"plain", node_plain},
                                         {"keys_objection", node_keys_objection},
                                         {"luajit_objection", node_luajit_objection},
                                         {"quantity", node_quantity},
                                         {"distance", node_distance},
                                         {"open", node_open},
                                         {"run", run_node},
                                         {"join_begin", node_begin_join},
                                         {"join_end", node_end_join},
                                         {"ctx_members", node_ctx_members},
                                         {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
    bind_directory(L);
    lua_pushstring(L, TIDELOCK_VERSION);
    lua_setfield(L, -2, "version");
    return 1;
}
