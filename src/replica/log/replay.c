/* replica/log/replay.c - see replica/log/replay.h. */
#include "replica/log/replay.h"

#include "replica/log/log.h"
#include "storage/repair/mend.h"

enum { READ_BYTES = 4 * 1024 * 1024 };

static enum status note_skips(void *context, struct slice records)
{
    struct machine *machine = context;
    struct entry entry;
    raft_index index = 0;
    uint64_t part = 0;
    for (size_t at = 0; entry_peek(slice_make(records.data + at, records.size - at), &entry) == STATUS_OK;
         at += entry.size)
        if (entry.kind == ENTRY_SKIP && skip_read(entry.payload, &index, &part))
            (void)machine_skip_part(machine, index, part); /* too late: it parks at the SKIP */
    return STATUS_OK;
}

static enum status apply_records(void *context, struct slice records)
{
    struct machine *machine = context;
    struct machine_results results = {0};
    (void)machine_apply(machine, records, false, &results);
    buffer_close(&results.events);
    return STATUS_OK;
}

enum status log_read_all(struct storage *storage, const struct replica_recovered *recovered,
                         enum status (*each)(void *context, struct slice records), void *context,
                         struct buffer *why)
{
    if (storage == NULL)
        return mend_read(recovered->mend, each, context);
    const raft_index last = storage_last_index(storage);
    struct buffer records = {0};
    enum status status = STATUS_OK;
    for (raft_index got = recovered->file.index; status == STATUS_OK && got < last;) {
        buffer_clear(&records);
        status = storage_read(storage, got + 1, last, READ_BYTES, &records, &got);
        if (status != STATUS_OK)
            buffer_append_text(why, storage_why(storage));
        else
            status = each(context, buffer_slice(&records));
    }
    buffer_close(&records);
    return status;
}

/* The machine must hear of a SKIP before it gets the entry that the SKIP names, so the log is read twice. */
enum status log_replay(struct storage *storage, const struct replica_recovered *recovered, struct buffer *why)
{
    const enum status status = log_read_all(storage, recovered, note_skips, recovered->machine, why);
    return status == STATUS_OK ? log_read_all(storage, recovered, apply_records, recovered->machine, why) : status;
}
