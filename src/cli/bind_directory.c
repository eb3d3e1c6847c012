/* cli/bind_directory.c - the functions of tidelock.node that read a data directory. See cli/bind.h. */
#include <lauxlib.h>
#include <lua.h>

#include "cli/bind.h"
#include "machine/snapshot/snapshot.h"
#include "replica/log/committed.h"
#include "storage/log/log.h"
#include "storage/repair/mend.h"
#include "storage/snapshot/snapshot_file.h"
#include "wire/message.h"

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
    bool bad_note;        /* the file `committed` is damaged */
    bool bad_identity;    /* the file `identity` is damaged, but one copy is intact */
    bool unbegun;         /* the first start has yet to make log and vote */
    bool restored;        /* it will begin with a snapshot */
    const char *reason;   /* of a failure: "empty", "log" (it is damaged), "vote" (one of its copies is); or NULL */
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
    if (status == STATUS_NOT_FOUND) {
        buffer_append_text(why, "this is not a data directory (no file identity)");
        walked->reason = "empty";
    }
    if (status != STATUS_OK)
        return status;
    walked->bad_identity = storage_file_is_damaged(disk, "identity");
    const bool formed = identity.formation == FORMATION_FORMED;
    if (formed && identity.owed.term == 0) /* before the scan: a running node goes on in both files */
        status = committed_load(disk, &noted);
    walked->committed = noted.index;
    walked->bad_note = noted.term == 0 && committed_is_damaged(disk);
    if (status == STATUS_OK)
        status = log_scan(disk, visitor, &walked->end, why);
    walked->reason = status == STATUS_CORRUPT ? "log" : NULL;
    if (status != STATUS_OK)
        return status;
    if (walked->end.segment != 0) {
        status = storage_check_vote(disk, &walked->vote, why);
        walked->reason = walked->vote.term > 0 ? "vote" : NULL;
        return status;
    }
    walked->unbegun = !formed;
    walked->restored = identity.restored != 0;
    if (!formed)
        return STATUS_OK;
    buffer_append_text(why, walked->end.headless ? "file log-00000001 is empty" : "file log-00000001 is missing");
    buffer_append_text(why, ": this directory was part of a cluster, and its whole log is gone");
    walked->reason = "log";
    return STATUS_CORRUPT;
}

/* walk_log(dir, record function, frame function) -> true, {place: "file F, offset N" where the log ends, torn, term,
 * voted, committed, bad_note, bad_identity, unbegun, restored} (struct walked); or nil, why, reason.
 * The functions return true to continue. */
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
        lua_pushstring(L, walked.reason);
        buffer_close(&why);
        return 3;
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
    lua_pushboolean(L, walked.bad_note);
    lua_setfield(L, -2, "bad_note");
    lua_pushboolean(L, walked.bad_identity);
    lua_setfield(L, -2, "bad_identity");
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

/* Gives the last entry that a snapshot includes; index 0: there is no snapshot. */
static enum status read_base(struct disk *disk, raft_index index, struct storage_base *base, struct buffer *why)
{
    char name[DISK_NAME_MAX];
    struct snapshot_reader *reader = NULL;
    struct snapshot_head head = {0};
    snapshot_name(name, index);
    enum status status = index != 0 ? snapshot_reader_open(disk, name, &reader, why) : STATUS_OK;
    if (status == STATUS_OK && index != 0) {
        status = snapshot_head_unpack(snapshot_reader_head(reader), &head);
        snapshot_reader_close(reader);
    }
    *base = (struct storage_base){head.index, head.term, head.chain};
    return status;
}

/* Returns the options with which a node would open this log. */
static struct storage_options options_of(struct disk *disk, struct buffer *why)
{
    struct identity identity;
    struct committed_entry noted;
    if (identity_load(disk, &identity, why) != STATUS_OK || identity.owed.term != 0 ||
        committed_load(disk, &noted) != STATUS_OK)
        return (struct storage_options){0};
    return (struct storage_options){.committed = {.index = noted.index, .term = noted.term}};
}

/* whole_up_to(dir, index of an intact snapshot or 0) -> the entry up to which a damaged log is whole, and the last entry
 * that it is known to have had (storage/repair/mend.h); nothing: the files cannot be read */
static int node_whole_up_to(lua_State *L)
{
    struct disk *disk = NULL;
    struct buffer why = {0};
    struct storage_base snapshot;
    struct mend_state state;
    const raft_index index = (raft_index)luaL_checknumber(L, 2);
    bool found = disk_posix_open(luaL_checkstring(L, 1), false, false, &disk, &why) == STATUS_OK &&
                 read_base(disk, index, &snapshot, &why) == STATUS_OK;
    if (found) {
        const struct storage_options options = options_of(disk, &why);
        found = mend_look(disk, &options, &snapshot, &state) == STATUS_OK;
    }
    buffer_close(&why);
    if (disk != NULL)
        disk->free(disk);
    if (!found)
        return 0;
    lua_pushnumber(L, (double)state.whole);
    lua_pushnumber(L, (double)state.end.index);
    return 2;
}

/* foreign_files(dir) -> the names of the first foreign files (storage/names.h), separated by commas; "": there are none */
static int node_foreign_files(lua_State *L)
{
    struct disk *disk = NULL;
    struct buffer ignored = {0};
    struct buffer names = {0};
    if (disk_posix_open(luaL_checkstring(L, 1), false, false, &disk, &ignored) == STATUS_OK) {
        names_describe_foreign(disk, &names);
        disk->free(disk);
    }
    lua_pushlstring(L, (const char *)names.data, names.size);
    buffer_close(&ignored);
    buffer_close(&names);
    return 1;
}

void bind_directory(lua_State *L)
{
    static const luaL_Reg functions[] = {{"walk_log", node_walk_log},
                                         {"snapshots", node_snapshots},
                                         {"whole_up_to", node_whole_up_to},
                                         {"foreign_files", node_foreign_files},
                                         {NULL, NULL}};
    luaL_register(L, NULL, functions);
}
