/* replica/log/remake.c - see replica/log/remake.h. */
#include "replica/log/remake.h"

#include "base/memory.h"
#include "base/trace.h"
#include "machine/old/self_calls.h"
#include "replica/log/log.h"
#include "storage/archive/past.h"
#include "wire/pack.h"

enum { READ_BYTES = 1024 * 1024 };

struct remaking {
    const struct remake *how;
    struct machine *machine;
    struct past_reader *reader;
    struct past_span span;
    struct buffer records; /* that were read last */
    struct buffer why;     /* of a failure */
};

static bool fail(struct remaking *remaking, const char *why)
{
    buffer_append_text(&remaking->why, why);
    return false;
}

/* Reads some entries after *got, up to `last`, and moves *got past them. */
static bool read_on(struct remaking *remaking, raft_index *got, raft_index last)
{
    const struct remake *how = remaking->how;
    buffer_clear(&remaking->records);
    if (!storage_locate(how->storage, *got + 1, last, READ_BYTES, &remaking->span))
        return fail(remaking, "a file past-log-* is missing");
    return past_read(remaking->reader, how->disk, &remaking->span, READ_BYTES, &remaking->records, got,
                     &remaking->why) == STATUS_OK;
}

/* Tells the machine of a SKIP. The next leader may cut one that is not committed, and this node may have applied the entry
 * that it names. Then only the digest can tell. */
static bool take_skip(struct remaking *remaking, const struct entry *entry)
{
    const struct remake *how = remaking->how;
    raft_index names = 0;
    uint64_t part = 0;
    if (!skip_read(entry->payload, &names, &part) || names <= machine_applied(remaking->machine) ||
        names > how->least)
        return true;
    if (how->digest == NULL && entry->index > how->least && entry->index > how->committed)
        return fail(remaking, "its log has a skip that may not be committed");
    (void)machine_skip_part(remaking->machine, names, part);
    return true;
}

/* Follows the chain from the machine's state to the end of the log. Tells the machine of each SKIP on the way. */
static bool leads_to_log(struct remaking *remaking)
{
    const struct storage *storage = remaking->how->storage;
    const raft_index last = storage_last_index(storage);
    uint64_t chain = machine_chain(remaking->machine);
    for (raft_index got = machine_applied(remaking->machine); got < last;) {
        if (!read_on(remaking, &got, last))
            return false;
        struct entry entry;
        for (struct slice rest = buffer_slice(&remaking->records); entry_peek(rest, &entry) == STATUS_OK;
             rest = slice_make(rest.data + entry.size, rest.size - entry.size)) {
            chain = entry_chain(slice_make(rest.data, entry.size), chain);
            if (entry.kind == ENTRY_SKIP && !take_skip(remaking, &entry))
                return false;
        }
    }
    return chain == storage_last_chain(storage) || fail(remaking, "its files belong to another log");
}

static bool apply(struct remaking *remaking)
{
    const struct remake *how = remaking->how;
    struct machine_status status;
    machine_get_status(remaking->machine, &status);
    for (raft_index got = status.applied; got < how->least && status.parked_at == 0;) {
        struct machine_results results = {.reached = &how->progress->applied};
        if (!read_on(remaking, &got, how->least))
            return false;
        (void)machine_apply(remaking->machine, buffer_slice(&remaking->records), false, &results);
        buffer_close(&results.events);
        machine_get_status(remaking->machine, &status);
    }
    if (status.parked_at != 0)
        return fail(remaking, status.parked_why);
    if (status.broken_seal != 0)
        return fail(remaking, "the replay differs from what the cluster acknowledged");
    return how->digest == NULL || (how->digest->hi == status.digest.hi && how->digest->lo == status.digest.lo) ||
           fail(remaking, "the resulting state differs from the damaged file's");
}

/* Writes under the name that every start removes. SNAPSHOT_NEW may hold the only other copy of the state.
 * Always compresses: a node with --snapshot-zstd has kept room for no more than that. */
static bool publish(struct remaking *remaking)
{
    const struct remake *how = remaking->how;
    const struct snapshot_options options = {.zstd = true, .lua_bytes_max = how->options->lua_bytes_max};
    struct snapshot_seal seal;
    struct machine_frozen *frozen = machine_freeze(remaking->machine);
    atomic_store(&how->progress->rows_done, 0);
    const enum status status = snapshot_take_or_default(frozen, &options, how->disk, SNAPSHOT_OLD, how->progress,
                                                        &seal, NULL, &remaking->why);
    machine_thaw(remaking->machine, frozen);
    return status == STATUS_OK &&
           (snapshot_publish(how->disk, SNAPSHOT_OLD, machine_applied(remaking->machine)) == STATUS_OK ||
            fail(remaking, how->disk->error(how->disk)));
}

/* Returns the newest state of the past from which entries go on, as far as the names of the files say; NULL: none. */
static struct machine *find_state(const struct remake *how)
{
    struct buffer list = {0};
    struct buffer ignored = {0};
    struct machine *machine = NULL;
    char name[DISK_NAME_MAX];
    uint32_t count = 0;
    uint64_t index = 0;
    uint64_t bytes = 0;
    const raft_index base = storage_pack_past(how->storage, &list, &count);
    const raft_index last = how->digest != NULL ? how->least : storage_last_index(how->storage);
    struct pack_reader reader = pack_reader_make(buffer_slice(&list));
    while (pack_read_array(&reader, &count) == STATUS_OK && pack_read_u64(&reader, &index) == STATUS_OK &&
           pack_read_u64(&reader, &bytes) == STATUS_OK) {
        if (index < base || index > last)
            continue;
        past_snapshot_name(name, index);
        atomic_store(&how->progress->rows_done, 0);
        if (snapshot_build(how->disk, name, how->options, how->progress, &machine, NULL, &ignored, &ignored) ==
            STATUS_OK)
            break;
    }
    buffer_close(&list);
    buffer_close(&ignored);
    return machine == NULL && base == 0 ? machine_new(how->options) : machine;
}

struct machine *remake_state(const struct remake *how)
{
    atomic_store(&how->progress->rows, 0);
    atomic_store(&how->progress->applies_to, how->least);
    struct machine *machine = find_state(how);
    if (machine == NULL) {
        atomic_store(&how->progress->applies_to, 0);
        return NULL;
    }
    LOG(LOG_INFO, "snapshot",
        "this node rebuilds its snapshot from its archive, and applies the entries after %llu",
        (unsigned long long)machine_applied(machine));
    machine_set_dialect(machine, how->dialect);
    machine_self_calls(machine)->sealed_to = how->digest != NULL ? how->least : 0;
    struct remaking *remaking = mem_zalloc(1, sizeof *remaking);
    remaking->how = how;
    remaking->machine = machine;
    remaking->reader = past_reader_new();
    atomic_store(&how->progress->applied, machine_applied(machine));
    atomic_store(&how->progress->rows, 0);
    const bool made = leads_to_log(remaking) && apply(remaking) && (how->digest == NULL || publish(remaking));
    atomic_store(&how->progress->applies_to, 0);
    if (!made)
        LOG(LOG_WARN, "snapshot", "this node cannot rebuild its snapshot from its archive: %.*s",
            (int)remaking->why.size, (const char *)remaking->why.data);
    past_reader_free(remaking->reader);
    buffer_close(&remaking->records);
    buffer_close(&remaking->why);
    mem_free(remaking);
    if (!made)
        machine_free(machine);
    return made ? machine : NULL;
}
