/* replica/log/replay.c - see replica/log/replay.h. */
#include "replica/log/replay.h"

#include "base/trace.h"
#include "replica/log/log.h"
#include "storage/repair/mend.h"

enum { READ_BYTES = 4 * 1024 * 1024 };

/* The entries after the snapshot, of an intact log or a damaged one. */
struct replaying {
    struct storage *storage; /* NULL: the log is damaged */
    const struct replica_recovered *recovered;
    struct buffer *why;
};

static enum status note_skips(void *context, struct slice records)
{
    const struct replaying *replaying = context;
    struct entry entry;
    raft_index index = 0;
    uint64_t part = 0;
    for (size_t at = 0; entry_peek(slice_make(records.data + at, records.size - at), &entry) == STATUS_OK;
         at += entry.size)
        if (entry.kind == ENTRY_SKIP && skip_read(entry.payload, &index, &part))
            (void)machine_skip_part(replaying->recovered->machine, index,
                                    part); /* too late: it parks at the SKIP */
    return STATUS_OK;
}

static enum status apply_records(void *context, struct slice records)
{
    const struct replaying *replaying = context;
    struct machine *machine = replaying->recovered->machine;
    struct machine_results results = {0};
    (void)machine_apply(machine, records, false, &results);
    buffer_close(&results.events);
    return STATUS_OK;
}

/* Calls `each` with the records, in order, while it returns OK. */
static enum status read_entries(struct replaying *replaying,
                                enum status (*each)(void *context, struct slice records))
{
    struct storage *storage = replaying->storage;
    if (storage == NULL)
        return mend_read(replaying->recovered->mend, each, replaying);
    const raft_index last = storage_last_index(storage);
    struct buffer records = {0};
    enum status status = STATUS_OK;
    for (raft_index got = replaying->recovered->file.index; status == STATUS_OK && got < last;) {
        buffer_clear(&records);
        status = storage_read(storage, got + 1, last, READ_BYTES, &records, &got);
        if (status != STATUS_OK)
            buffer_append_text(replaying->why, storage_why(storage));
        else
            status = each(replaying, buffer_slice(&records));
    }
    buffer_close(&records);
    return status;
}

/* The machine must hear of a SKIP before it gets the entry that the SKIP names, so the log is read twice. */
enum status log_replay(struct storage *storage, const struct replica_recovered *recovered, struct buffer *why)
{
    struct replaying replaying = {.storage = storage, .recovered = recovered, .why = why};
    const enum status status = read_entries(&replaying, note_skips);
    return status == STATUS_OK ? read_entries(&replaying, apply_records) : status;
}

/* --- the dialect --- */

/* Frees the machine first, because the node may not have the memory for two states. */
static enum status load_again(struct disk *disk, const struct machine_options *options,
                              struct snapshot_progress *progress, struct replica_recovered *recovered,
                              struct buffer *why)
{
    char name[DISK_NAME_MAX];
    struct buffer configuration = {0};
    machine_free(recovered->machine);
    if (recovered->file.index == 0) {
        recovered->machine = machine_new(options);
        return STATUS_OK;
    }
    snapshot_name(name, recovered->file.index);
    atomic_store(&progress->rows_done, 0);
    const enum status status =
        snapshot_build(disk, name, options, progress, &recovered->machine, NULL, &configuration, why);
    buffer_close(&configuration);
    return status;
}

/* The services' log lines would appear once more for each trial, so a trial logs nothing. */
static enum status try_dialect(struct storage *storage, const struct replica_recovered *recovered,
                               enum dialect dialect, struct machine_status *result, struct buffer *why)
{
    const struct log_sink sink = log_redirection();
    log_redirect((struct log_sink){.used = true, .level = LOG_NONE});
    machine_set_dialect(recovered->machine, dialect);
    const enum status status = log_replay(storage, recovered, why);
    machine_get_status(recovered->machine, result);
    log_redirect(sink);
    return status;
}

enum status log_find_dialect(struct disk *disk, struct storage *storage, const struct machine_options *options,
                             struct snapshot_progress *progress, struct replica_recovered *recovered,
                             struct buffer *why)
{
    const struct log_seal seal = storage != NULL ? storage_last_seal(storage) : (struct log_seal){0};
    const raft_index last = storage != NULL ? storage_last_index(storage) : mend_state(recovered->mend).last;
    struct machine_status start, ends[2];
    machine_get_status(recovered->machine, &start);
    recovered->evidence = DIALECT_RECORDED;
    const bool named = machine_written_on(options) != DIALECT_NONE;
    const enum dialect sealed =
        named && options->ignores_seals ? DIALECT_NONE : dialect_of_fingerprint(seal.fingerprint);
    if (named && sealed != DIALECT_NONE && sealed != machine_written_on(options))
        LOG(LOG_WARN, "log",
            "--written-on is ignored, because the log is sealed as that of the other system (tidelock help "
            "upgrading)");
    machine_set_dialect(recovered->machine, sealed);
    if (seal.index != 0 || named || start.runtime >= RUNTIME_SEALED ||
        machine_runtime_newest(options) < RUNTIME_SEALED)
        return STATUS_OK;
    if (last == 0 || recovered->lost)
        recovered->evidence = DIALECT_FOLLOWS;
    else /* Without a file, the state is already the result of an unchecked replay (remake.h). */
        recovered->evidence = recovered->lacks_file ? DIALECT_AMBIGUOUS : DIALECT_UNNEEDED;
    if (last <= start.applied || recovered->lacks_file)
        return STATUS_OK;
    LOG(LOG_INFO, "log",
        "the log has no seal: this node checks whether entries %llu to %llu depend on the system that wrote them",
        (unsigned long long)start.applied + 1, (unsigned long long)last);
    for (size_t i = 0; i < 2; i++) {
        enum status status =
            try_dialect(storage, recovered, i == 0 ? DIALECT_DEBIAN_12 : DIALECT_DEBIAN_13, &ends[i], why);
        if (status == STATUS_OK)
            status = load_again(disk, options, progress, recovered, why);
        if (status != STATUS_OK)
            return status;
    }
    if (ends[0].applied != ends[1].applied || ends[0].digest.hi != ends[1].digest.hi ||
        ends[0].digest.lo != ends[1].digest.lo)
        recovered->evidence = DIALECT_AMBIGUOUS;
    return STATUS_OK;
}
