/* replica/log/notes.c - entries that this node must know before it applies them: configurations of members, SKIPs,
 * the last seal, and the last changes of tokens and of code.
 */
#include "replica/log/log.h"

#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/configurations.h"
#include "wire/pack.h"

bool skip_read(struct slice payload, raft_index *index, uint64_t *part)
{
    struct pack_reader reader = pack_reader_make(payload);
    uint32_t count = 0;
    *part = 0;
    return pack_read_array(&reader, &count) == STATUS_OK && (count == 1 || count == 2) &&
           pack_read_u64(&reader, index) == STATUS_OK && *index > 0 &&
           (count == 1 || pack_read_u64(&reader, part) == STATUS_OK);
}

static void note_skip(struct replica *replica, const struct entry *entry)
{
    struct skip skip = {.at = entry->index};
    if (entry->kind != ENTRY_SKIP || !skip_read(entry->payload, &skip.names, &skip.part))
        return;
    MEM_RESERVE(replica->skips.list, replica->skips.capacity, replica->skips.count + 1);
    replica->skips.list[replica->skips.count++] = skip;
}

void skip_cut(struct replica *replica, raft_index from)
{
    while (replica->skips.count > 0 && replica->skips.list[replica->skips.count - 1].at >= from)
        replica->skips.count--;
}

/* A start does not look for deploys in the log. So the first entry of a term stands for all before it. */
static bool may_change_code(const struct entry *entry)
{
    return entry->kind == ENTRY_DEPLOY || entry->kind == ENTRY_MIGRATE || entry->kind == ENTRY_NOOP;
}

static __attribute__((noinline)) void note_other(struct replica *replica, const struct entry *entry)
{
    if (entry->kind == ENTRY_SKIP)
        note_skip(replica, entry);
    else if (entry->kind == ENTRY_CONFIGURATION)
        members_note(replica, entry);
    else if (entry->kind == ENTRY_TOKEN)
        replica->notes.last_token = entry->index;
    else if (entry->kind == ENTRY_NOOP && log_seal_read(entry, &replica->notes.last_seal))
        replica->notes.last_seal_at = entry->index;
    else if (may_change_code(entry))
        replica->notes.last_code = entry->index;
}

void log_note(struct replica *replica, const struct entry *entry)
{
    replica->notes.has_grown |= entry->kind != ENTRY_NOOP && entry->index > replica->formation.formed_at;
    if (entry->kind != ENTRY_COMMAND)
        note_other(replica, entry);
}

void log_cut_notes(struct replica *replica, raft_index last)
{
    if (replica->notes.last_token_at_start > last)
        replica->notes.last_token_at_start = last;
    if (replica->notes.last_token > last)
        replica->notes.last_token = last;
    if (replica->notes.last_seal_at > last)
        replica->notes.last_seal_at = 0;
    if (replica->notes.last_seal.index > last)
        replica->notes.last_seal = (struct log_seal){0};
}

void log_restore_notes(struct replica *replica, struct storage *storage)
{
    struct buffer bytes = {0};
    raft_index base = storage_base(storage).index;
    raft_index next =
        storage_next_notable(storage, replica->applier.applied > base ? replica->applier.applied + 1 : base + 1);
    replica->notes.last_token = storage_last_token(storage);
    replica->notes.last_token_at_start = replica->notes.last_token;
    replica->notes.last_seal = storage_last_seal(storage);
    replica->notes.last_seal_at = replica->log.last_index;
    while (next != 0) {
        raft_index got = 0;
        struct entry entry;
        buffer_clear(&bytes);
        if (storage_read(storage, next, replica->log.last_index, READ_BYTES_MAX, &bytes, &got) != STATUS_OK) {
            configurations_read_failed(replica, storage_why(storage));
            break;
        }
        for (struct slice rest = buffer_slice(&bytes); rest.size > 0;
             rest.data += entry.size, rest.size -= entry.size) {
            CHECK(entry_peek(rest, &entry) == STATUS_OK);
            note_skip(replica, &entry);
            members_note(replica, &entry);
        }
        next = storage_next_notable(storage, got + 1);
    }
    buffer_close(&bytes);
}

void log_notes_free(struct replica *replica)
{
    mem_free(replica->skips.list);
}

void log_notes_check_invariants(const struct replica *replica)
{
    const struct skip_list *skips = &replica->skips;
    CHECK(replica->notes.last_token_at_start <= replica->notes.last_token);
    for (size_t i = 0; i < skips->count; i++)
        CHECK(skips->list[i].at <= replica->log.last_index &&
              (i == 0 || skips->list[i - 1].at < skips->list[i].at));
}
