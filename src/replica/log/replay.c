/* replica/log/replay.c - see replica/log/replay.h. */
#include "replica/log/replay.h"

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
