/* storage/identity.c - see storage/identity.h. An identity is a MessagePack list:
 *
 *   [version 1, id, incarnation, cluster id, formation, line hash, code hash, [[id, incarnation, address], ...], restored, lease,
 *    joined, begun, lives (wire/lives.h), owed term, owed index, mended, packs, Lua's bytes]
 *
 * Files of older versions lack the last fields. The version is 2 where version 0.1.0 of tidelock must not start: while
 * something is owed, because it would vote without regard to that; and with `packs`, because it would call the log damaged.
 *
 * The file's content (storage/disk/files.c) is the list and its hash64, twice. Zeros between the copies put the second one
 * FILE_HEADER_BYTES into a block of its own. The copies are replaced together, so neither is ever stale. Versions 0.1.0 and
 * 0.2.0 ignore what follows the first list, and write only that list.
 */
#include "storage/identity.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "base/trace.h"
#include "storage/disk/unreadable.h"
#include "storage/names.h"
#include "storage/storage.h"
#include "wire/members.h"
#include "wire/pack.h"

enum { IDENTITY_VERSION = 1, IDENTITY_VERSION_NEWER = 2, IDENTITY_FIELDS_MIN = 8, IDENTITY_FIELDS = 20 };
enum { COPIES_BYTES_MAX = 8 * DISK_BLOCK_BYTES /* a list with RAFT_MEMBERS_MAX members takes three blocks */ };

static const char file_name[] = "identity";

static enum status save_as(struct disk *disk, const char *name, const struct identity *identity)
{
    CHECK(identity->id > 0);
    CHECK(identity->members_count <= RAFT_MEMBERS_MAX);
    struct buffer out = {0};
    pack_array(&out, IDENTITY_FIELDS);
    pack_u64(&out, identity->owed.term != 0 || identity->packs ? IDENTITY_VERSION_NEWER : IDENTITY_VERSION);
    pack_u64(&out, identity->id);
    pack_u64(&out, identity->incarnation);
    pack_u64(&out, identity->cluster_id);
    pack_u64(&out, identity->formation);
    pack_u64(&out, identity->line_hash);
    pack_u64(&out, identity->code_hash);
    pack_array(&out, (uint32_t)identity->members_count);
    for (size_t i = 0; i < identity->members_count; i++) {
        pack_array(&out, 3);
        pack_u64(&out, identity->members[i].id);
        pack_u64(&out, identity->members[i].incarnation);
        pack_text(&out, slice_text(identity->members[i].address));
    }
    pack_u64(&out, identity->restored);
    pack_u64(&out, identity->lease_ms);
    pack_boolean(&out, identity->joined);
    pack_boolean(&out, identity->begun);
    lives_pack(&identity->lives, &out);
    pack_u64(&out, identity->owed.term);
    pack_u64(&out, identity->owed.index);
    pack_u64(&out, identity->mended);
    pack_boolean(&out, identity->packs);
    pack_u64(&out, identity->lua_bytes);
    pack_boolean(&out, identity->is_alone);
    pack_u64(&out, identity->displaced_by);
    const uint64_t hash = hash64(out.data, out.size);
    buffer_append(&out, &hash, sizeof hash);
    const size_t copy_bytes = out.size;
    while (out.size < FILE_HEADER_BYTES + copy_bytes || out.size % DISK_BLOCK_BYTES != 0)
        buffer_append_byte(&out, 0);
    (void)buffer_reserve(&out, copy_bytes); /* so that the append does not move its own source */
    buffer_append(&out, out.data, copy_bytes);
    enum status status = storage_put_file(disk, name, buffer_slice(&out));
    buffer_close(&out);
    return status;
}

enum status identity_save(struct disk *disk, const struct identity *identity)
{
    return save_as(disk, file_name, identity);
}

bool identity_is_gone(struct disk *disk)
{
    uint64_t id = 0;
    return disk->id_of_name(disk, file_name, &id) == STATUS_NOT_FOUND;
}

bool identity_put_back(struct disk *disk, const struct identity *identity)
{
    uint64_t free = 0;
    uint64_t volume = 0;
    if (!identity_is_gone(disk) || disk->space(disk, &free, &volume) == STATUS_NOT_FOUND)
        return true;
    if (identity_save(disk, identity) != STATUS_OK)
        return false;
    LOG(LOG_WARN, "log", "file identity was removed while this node ran; the node has put it back");
    return true;
}

void identity_repair(struct disk *disk, const struct identity *identity)
{
    if (!storage_file_is_damaged(disk, file_name))
        return;
    const bool saved = identity_save(disk, identity) == STATUS_OK;
    LOG(LOG_WARN, "log", "file identity was damaged, and %s%s; check the disk",
        saved ? "the node has repaired it" : "cannot be repaired yet: ", saved ? "" : disk->error(disk));
}

enum status identity_begin_life(struct disk *disk, struct identity *identity, uint64_t wall_ms, uint64_t random,
                                uint64_t lua_bytes)
{
    const struct lives before = identity->lives;
    identity_repair(disk, identity);
    lives_begin(&identity->lives, wall_ms, random);
    if (lua_bytes > identity->lua_bytes)
        identity->lua_bytes = lua_bytes;
    enum status status = identity_save(disk, identity);
    if (status != STATUS_OK)
        identity->lives = before; /* later starts may not find this start, so peers must not hear of it */
    return status;
}

enum status identity_save_next(struct disk *disk, const struct identity *identity)
{
    return save_as(disk, IDENTITY_NEXT, identity);
}

static bool read_member(struct pack_reader *reader, struct identity_member *member)
{
    uint32_t fields = 0;
    return pack_read_array(reader, &fields) == STATUS_OK && fields == 3 &&
           pack_read_u64(reader, &member->id) == STATUS_OK &&
           pack_read_u64(reader, &member->incarnation) == STATUS_OK &&
           members_read_text(reader, member->address, sizeof member->address);
}

static bool read_fields(struct pack_reader *reader, uint32_t fields, struct identity *identity)
{
    uint64_t formation = 0;
    uint32_t members = 0;
    if (pack_read_u64(reader, &identity->id) != STATUS_OK || identity->id == 0 ||
        pack_read_u64(reader, &identity->incarnation) != STATUS_OK ||
        pack_read_u64(reader, &identity->cluster_id) != STATUS_OK ||
        pack_read_u64(reader, &formation) != STATUS_OK || formation > 2 ||
        pack_read_u64(reader, &identity->line_hash) != STATUS_OK ||
        pack_read_u64(reader, &identity->code_hash) != STATUS_OK ||
        pack_read_array(reader, &members) != STATUS_OK || members > RAFT_MEMBERS_MAX)
        return false;
    identity->formation = (uint8_t)formation;
    identity->members_count = members;
    for (uint32_t i = 0; i < members; i++)
        if (!read_member(reader, &identity->members[i]))
            return false;
    return (fields <= IDENTITY_FIELDS_MIN || pack_read_u64(reader, &identity->restored) == STATUS_OK) &&
           (fields <= IDENTITY_FIELDS_MIN + 1 ||
            (pack_read_u64(reader, &identity->lease_ms) == STATUS_OK && identity->lease_ms <= UINT32_MAX)) &&
           (fields <= IDENTITY_FIELDS_MIN + 2 || pack_read_boolean(reader, &identity->joined) == STATUS_OK) &&
           (fields <= IDENTITY_FIELDS_MIN + 3 || pack_read_boolean(reader, &identity->begun) == STATUS_OK) &&
           (fields <= IDENTITY_FIELDS_MIN + 4 || lives_unpack(reader, &identity->lives) == STATUS_OK) &&
           (fields <= IDENTITY_FIELDS_MIN + 5 || (pack_read_u64(reader, &identity->owed.term) == STATUS_OK &&
                                                  pack_read_u64(reader, &identity->owed.index) == STATUS_OK &&
                                                  pack_read_u64(reader, &identity->mended) == STATUS_OK)) &&
           (fields <= IDENTITY_FIELDS_MIN + 8 || pack_read_boolean(reader, &identity->packs) == STATUS_OK) &&
           (fields <= IDENTITY_FIELDS_MIN + 9 || pack_read_u64(reader, &identity->lua_bytes) == STATUS_OK) &&
           (fields <= IDENTITY_FIELDS_MIN + 10 || (pack_read_boolean(reader, &identity->is_alone) == STATUS_OK &&
                                                   pack_read_u64(reader, &identity->displaced_by) == STATUS_OK));
}

static void say(struct buffer *why, const char *text)
{
    buffer_append_text(why, text);
}

/* Other files in the directory. */
struct beside {
    bool log; /* a log or a vote; both are made only after the identity is durable */
    bool snapshot;
    bool restored;
    bool recovering;
    bool begun;
};

/* Notes what names alone show. names_list also opens the log, which a node with an identity does only once it listens. */
static void note_name(void *context, const char *name)
{
    struct beside *beside = context;
    beside->restored |= strcmp(name, IDENTITY_RESTORED) == 0;
    beside->recovering |= strcmp(name, IDENTITY_RECOVERING) == 0;
    beside->begun |= beside->restored || strcmp(name, file_name) == 0 || strcmp(name, "vote") == 0;
}

static void note_file(void *context, const char *name, enum file_kind kind)
{
    struct beside *beside = context;
    (void)name;
    beside->log |= kind == FILE_LOG;
    beside->snapshot |= kind == FILE_SNAPSHOT;
}

/* --- checking a new directory ------------------------------------------------------------------------------------- */

struct place {
    char other[DISK_NAME_MAX]; /* the first foreign file; "" if none */
};

static bool ends_in(const char *name, const char *end)
{
    const size_t size = strlen(name);
    return size >= strlen(end) && strcmp(name + size - strlen(end), end) == 0;
}

/* True for the logs, rotated logs and pid files that operators keep in a data directory. */
static bool is_tolerated(const char *name)
{
    return strcmp(name, "log") == 0 || strcmp(name, "pid") == 0 || strncmp(name, "log-", 4) == 0 ||
           ends_in(name, ".log") || ends_in(name, ".pid");
}

static void note_place(void *context, const char *name, enum file_kind kind)
{
    struct place *place = context;
    if (place->other[0] == 0 && kind == FILE_FOREIGN && !is_tolerated(name))
        snprintf(place->other, sizeof place->other, "%.*s", (int)strcspn(name, "/"), name);
}

enum status identity_check_place(struct disk *disk, struct buffer *why)
{
    struct place place = {0};
    struct beside beside = {0};
    enum status status = disk->list(disk, note_name, &beside);
    if (status == STATUS_OK && !beside.begun)
        status = names_list(disk, note_place, &place);
    if (status != STATUS_OK)
        say(why, disk->error(disk));
    if (status != STATUS_OK || place.other[0] == 0)
        return status;
    say(why, "--data is not a node's directory, and is not empty: file ");
    say(why, place.other);
    say(why, " exists; give --data a new or empty directory");
    return STATUS_EXISTS;
}

/* Decides whether a missing identity is an error. */
static enum status judge_missing(const struct beside *beside, struct buffer *why)
{
    if (beside->log)
        say(why, "file identity is missing, but a log or vote exists: this node does not know its id and cluster; "
                 "put the file back, or set the directory aside and replace the node (tidelock members replace)");
    else if (beside->snapshot && !beside->restored)
        say(why, "there is a snapshot here, but no identity and no log: a restore was interrupted, or the identity "
                 "was lost; restore again, or start with an empty directory");
    else
        return STATUS_NOT_FOUND;
    return STATUS_CORRUPT;
}

static enum status read_content(struct slice content, struct identity *identity, struct buffer *why)
{
    struct pack_reader reader = pack_reader_make(content);
    uint32_t fields = 0;
    uint64_t version = 0;
    if (pack_read_array(&reader, &fields) != STATUS_OK || pack_read_u64(&reader, &version) != STATUS_OK)
        return STATUS_CORRUPT;
    if ((version != IDENTITY_VERSION && (version != IDENTITY_VERSION_NEWER || fields <= IDENTITY_FIELDS_MIN + 7)) ||
        fields < IDENTITY_FIELDS_MIN) {
        say(why, "file identity: written by a newer version: start this directory with that version");
        return STATUS_UNSUPPORTED;
    }
    return read_fields(&reader, fields, identity) ? STATUS_OK : STATUS_CORRUPT;
}

/* Finds an intact copy in a damaged file. Two that differ are CORRUPT: a lost write has left an older one. */
static enum status find_copy(struct disk *disk, struct buffer *content)
{
    struct disk_file *file = NULL;
    size_t got = 0;
    enum status status = disk->open(disk, file_name, DISK_DIRECT, &file);
    if (status != STATUS_OK)
        return status;
    uint8_t *blocks = mem_alloc_aligned(DISK_BLOCK_BYTES, COPIES_BYTES_MAX);
    status = unreadable_read_around(disk, file, 0, blocks, COPIES_BYTES_MAX, &got, NULL);
    disk->close(disk, file);
    buffer_clear(content);
    for (size_t at = FILE_HEADER_BYTES; status == STATUS_OK && at + sizeof(uint64_t) < got;
         at += DISK_BLOCK_BYTES) {
        struct pack_reader reader = pack_reader_make(slice_make(blocks + at, got - at - sizeof(uint64_t)));
        struct slice list;
        if (pack_skip(&reader, PACK_SKIP_DEPTH, &list) != STATUS_OK ||
            memcmp(reader.at, &(uint64_t){hash64(list.data, list.size)}, sizeof(uint64_t)) != 0)
            continue;
        if (content->size == 0)
            buffer_append(content, list.data, list.size);
        status = slice_equal(buffer_slice(content), list) ? STATUS_OK : STATUS_CORRUPT;
    }
    mem_free(blocks);
    return status == STATUS_OK && content->size == 0 ? STATUS_CORRUPT : status;
}

enum status identity_load(struct disk *disk, struct identity *identity, struct buffer *why)
{
    struct buffer content = {0};
    struct beside beside = {0};
    memset(identity, 0, sizeof *identity);
    enum status status = disk->list(disk, note_name, &beside);
    if (status == STATUS_OK && beside.recovering) {
        say(why, "a recover of this directory was interrupted: run tidelock recover --data DIR --force-new-cluster "
                 "again");
        return STATUS_CORRUPT;
    }
    if (status == STATUS_OK)
        status = storage_get_file(disk, file_name, &content);
    if (status == STATUS_CORRUPT)
        status = find_copy(disk, &content);
    if (status == STATUS_NOT_FOUND) {
        status = names_list(disk, note_file, &beside);
        if (status == STATUS_OK)
            status = judge_missing(&beside, why);
    } else if (status == STATUS_OK) {
        status = read_content(buffer_slice(&content), identity, why);
    }
    if (status == STATUS_CORRUPT && why->size == 0)
        say(why, "file identity is damaged: this node does not know its id and cluster; set the directory aside "
                 "and replace the node (tidelock members replace)");
    else if (status == STATUS_IO)
        say(why, disk->error(disk));
    buffer_close(&content);
    return status;
}

bool identity_owed_before(struct identity_owed left, struct identity_owed right)
{
    return left.term != right.term ? left.term < right.term : left.index < right.index;
}
