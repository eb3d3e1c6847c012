/* replica/old/trials.c - see replica/old/trials.h. */
#include "replica/old/trials.h"

#include <stdio.h>

#include "base/trace.h"
#include "machine/old/self_calls.h"
#include "replica/log/log.h"
#include "replica/log/replay.h"
#include "script/language/runtime.h"
#include "storage/repair/mend.h"
#include "wire/pack.h"

/* Replays of an old log whose results are only compared. The machine is loaded again after each. */
struct trials {
    struct disk *disk;
    struct storage *storage;
    const struct machine_options *options;
    struct snapshot_progress *progress;
    struct replica_recovered *recovered;
    struct buffer *why;
    enum dialect dialect;
    struct machine_status end; /* of the last trial */
};

/* Frees the machine first, because the node may not have the memory for two states. */
static enum status load_again(const struct trials *trials)
{
    struct replica_recovered *recovered = trials->recovered;
    char name[DISK_NAME_MAX];
    struct buffer configuration = {0};
    machine_free(recovered->machine);
    if (recovered->file.index == 0) {
        recovered->machine = machine_new(trials->options);
        return STATUS_OK;
    }
    snapshot_name(name, recovered->file.index);
    atomic_store(&trials->progress->rows_done, 0);
    const enum status status = snapshot_build(trials->disk, name, trials->options, trials->progress,
                                              &recovered->machine, NULL, &configuration, trials->why);
    buffer_close(&configuration);
    return status;
}

/* The services' log lines would appear once more for each trial, so a trial logs nothing. */
static enum status run_trial(struct trials *trials)
{
    struct machine *machine = trials->recovered->machine;
    const struct log_sink sink = log_redirection();
    log_redirect((struct log_sink){.used = true, .level = LOG_NONE});
    machine_set_dialect(machine, trials->dialect);
    const enum status status = log_replay(trials->storage, trials->recovered, trials->why);
    machine_get_status(machine, &trials->end);
    log_redirect(sink);
    return status == STATUS_OK ? load_again(trials) : status;
}

/* Sets trials->dialect to that of the seal, and recovered->evidence. */
static enum status find_dialect(struct trials *trials, const struct log_seal *seal, raft_index last)
{
    const struct machine_options *options = trials->options;
    struct replica_recovered *recovered = trials->recovered;
    struct machine_status start;
    machine_get_status(recovered->machine, &start);
    recovered->evidence = DIALECT_RECORDED;
    const bool named = machine_written_on(options) != DIALECT_NONE;
    trials->dialect = named && options->ignores_seals ? DIALECT_NONE : dialect_of_fingerprint(seal->fingerprint);
    if (named && trials->dialect != DIALECT_NONE && trials->dialect != machine_written_on(options))
        LOG(LOG_WARN, "log",
            "--written-on is ignored, because the log is sealed as that of the other system (tidelock help "
            "old-versions)");
    if (seal->index != 0 || named || start.runtime >= RUNTIME_SEALED)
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
    trials->dialect = DIALECT_DEBIAN_12;
    enum status status = run_trial(trials);
    const struct machine_status first = trials->end;
    trials->dialect = DIALECT_DEBIAN_13;
    if (status == STATUS_OK)
        status = run_trial(trials);
    trials->dialect = DIALECT_NONE;
    if (first.applied != trials->end.applied || first.digest.hi != trials->end.digest.hi ||
        first.digest.lo != trials->end.digest.lo)
        recovered->evidence = DIALECT_AMBIGUOUS;
    return status;
}

/* Ends the reading with EXISTS at the first module, or with NOT_FOUND at the switch to a runtime without the fault. */
static enum status find_old_module(void *context, struct slice records)
{
    (void)context;
    struct entry entry;
    for (size_t at = 0; entry_peek(slice_make(records.data + at, records.size - at), &entry) == STATUS_OK;
         at += entry.size) {
        struct pack_reader reader = pack_reader_make(entry.payload);
        uint64_t runtime = 0;
        if (entry.kind == ENTRY_RUNTIME && pack_read_u64(&reader, &runtime) == STATUS_OK &&
            runtime_has(runtime, RULE_LASTING_CTX))
            return STATUS_NOT_FOUND;
        if (entry.kind == ENTRY_BUNDLE || entry.kind == ENTRY_DEPLOY)
            return STATUS_EXISTS;
    }
    return STATUS_OK;
}

static void set_reading(struct machine *machine, raft_index sealed_to, enum ctx_reading reading,
                        struct buffer *trial)
{
    struct self_calls *calls = machine_self_calls(machine);
    calls->sealed_to = sealed_to;
    calls->sealed = reading;
    calls->trial = trial;
}

static void log_entries(const char *what, const raft_index *indexes, size_t count)
{
    enum { PER_LINE = 25, LINES_MAX = 400 };
    for (size_t at = 0; at < count && at < PER_LINE * LINES_MAX;) {
        char list[PER_LINE * sizeof ",18446744073709551615"];
        int size = 0;
        do
            size += snprintf(list + size, sizeof list - (size_t)size, ",%llu", (unsigned long long)indexes[at++]);
        while (at < count && at % PER_LINE != 0);
        LOG(LOG_WARN, "log", "%s: %s", what, list + 1);
    }
}

/* `refused` has the indexes of the entries that the last trial has refused. */
static void report_reading(struct machine *machine, const struct buffer *refused, bool breaks_seal)
{
    const struct self_calls *calls = machine_self_calls(machine);
    const raft_index *indexes = (const raft_index *)refused->data;
    const size_t count = refused->size / sizeof *indexes;
    size_t sealed = 0;
    while (sealed < count && indexes[sealed] <= calls->sealed_to)
        sealed++;
    log_entries("by the seals, the old version refused a call of a service's own query in these entries", indexes,
                sealed);
    if (sealed == count || (calls->is_answered && !breaks_seal))
        return;
    if (calls->is_answered)
        LOG(LOG_ERROR, "log", "the list of refused entries contradicts a seal of the log; correct the list");
    log_entries("these entries have two possible outcomes", indexes + sealed, count - sealed);
    machine_park_ambiguous(machine, indexes[sealed], indexes[count - 1], count - sealed);
}

/* Lets the seal choose a reading of machine/old/self_calls.h, and parks the machine if entries stay open. The first trial finds out
 * whether the log has such entries at all. */
static enum status try_readings(struct trials *trials, raft_index sealed_to)
{
    static const enum ctx_reading readings[] = {CTX_LASTS, CTX_REPLAYED};
    struct replica_recovered *recovered = trials->recovered;
    struct buffer all = {0}, tried = {0};
    const struct buffer *refused = &all;
    set_reading(recovered->machine, 0, CTX_LASTS, &all);
    enum status status = run_trial(trials);
    for (size_t i = 0;
         i < 2 && status == STATUS_OK && refused == &all && all.size > 0 && sealed_to > recovered->file.index;
         i++) {
        buffer_clear(&tried);
        set_reading(recovered->machine, sealed_to, readings[i], &tried);
        status = run_trial(trials);
        if (status == STATUS_OK && trials->end.broken_seal == 0) {
            set_reading(recovered->machine, sealed_to, readings[i], NULL);
            refused = &tried;
        }
    }
    if (status == STATUS_OK)
        report_reading(recovered->machine, refused, refused == &all && sealed_to > recovered->file.index);
    buffer_close(&all);
    buffer_close(&tried);
    return status;
}

static enum status find_reading(struct trials *trials, raft_index sealed_to, raft_index last)
{
    struct replica_recovered *recovered = trials->recovered;
    struct machine_status start;
    machine_get_status(recovered->machine, &start);
    if (runtime_has(start.runtime, RULE_LASTING_CTX) || last <= start.applied || recovered->lacks_file ||
        recovered->evidence == DIALECT_AMBIGUOUS)
        return STATUS_OK;
    const enum status status = start.applied > 0
                                   ? STATUS_EXISTS
                                   : log_read_all(trials->storage, recovered, find_old_module, NULL, trials->why);
    return status == STATUS_EXISTS      ? try_readings(trials, sealed_to)
           : status == STATUS_NOT_FOUND ? STATUS_OK
                                        : status;
}

enum status log_try_old_entries(struct disk *disk, struct storage *storage, const struct machine_options *options,
                                struct snapshot_progress *progress, struct replica_recovered *recovered,
                                struct buffer *why)
{
    const struct log_seal seal = storage != NULL ? storage_last_seal(storage) : (struct log_seal){0};
    const raft_index last = storage != NULL ? storage_last_index(storage) : mend_state(recovered->mend).last;
    struct trials trials = {.disk = disk,
                            .storage = storage,
                            .options = options,
                            .progress = progress,
                            .recovered = recovered,
                            .why = why};
    enum status status = find_dialect(&trials, &seal, last);
    if (status == STATUS_OK)
        status = find_reading(&trials, options->ignores_seals ? 0 : seal.index, last);
    if (status == STATUS_OK)
        machine_set_dialect(recovered->machine, trials.dialect);
    return status;
}
