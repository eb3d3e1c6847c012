/* tools/sim/swarm/snapshot_faults.c - see tools/sim/swarm/snapshot_faults.h. */
#include "tools/sim/swarm/snapshot_faults.h"

#include "tools/sim/swarm/swarm_private.h"
#include "storage/snapshot/snapshot_file.h"

enum spoiling { BYTE, STRETCH, HEAD, END, SPOILINGS };
enum {
    STRETCH_BYTES = 512,
    HEAD_BYTES = 64,
    SPARED_BYTES = 1024,
    SCRUB_MS = 3000,
    SCRUB_RATE = 20000,
    SNAPSHOT_MS = 2000,
    PAST_BYTES = 2 * 1024 * 1024
};

/* In every thirteenth seed, and whenever the fault is asked for by name. Not where members come and go: count_copies takes
 * every node for a voter. Not where logs wear: worn_logs.c damages the snapshots there, also with churn. */
bool swarm_spoils(const struct swarm *swarm)
{
    const struct swarm_options *options = &swarm->options;
    if (options->workload.deploy == NULL || options->churn != 0 || options->wear != 0)
        return false;
    return options->faults == UINT64_MAX ? options->seed % 13 == 11 && options->seed % 16 != 3
                                         : (options->faults >> fault_named("snapshot-rot") & 1) != 0;
}

bool swarm_wears_snapshots(const struct swarm *swarm)
{
    return swarm->options.wear != 0 && swarm->founders >= 2 && swarm->options.seed % 3 != 0;
}

void swarm_spoils_begin(struct swarm *swarm, struct replica_world_options *how)
{
    struct replica_snapshots *snapshots = &how->snapshots;
    if (!swarm_spoils(swarm) && !swarm_wears_snapshots(swarm))
        return;
    snapshots->scrub_rate = SCRUB_RATE;
    snapshots->scrub_ms = SCRUB_MS;
    if (snapshots->entries == 0 && snapshots->bytes == 0 && snapshots->every_ms == 0)
        snapshots->every_ms = SNAPSHOT_MS;
    if (swarm_wears_snapshots(swarm) && swarm->options.seed % 8 >= 4) { /* a start may remake a snapshot */
        snapshots->tends_past = true;
        snapshots->past_bytes = PAST_BYTES;
    }
}

bool snapshot_fault_healed(struct fault_field *field, uint32_t node)
{
    struct replica_world_status status;
    char name[DISK_NAME_MAX];
    struct buffer why = {0};
    replica_world_status(field->world, node, &status);
    if (!status.raft || status.parked)
        return false;
    snapshot_name(name, status.snapshot);
    const bool whole = status.snapshot == 0 ||
                       snapshot_check(replica_world_disk(field->world, node), name, NULL, &why) == STATUS_OK;
    buffer_close(&why);
    return whole;
}

/* Counts the other nodes that keep a copy of what all spoiled files held, `index` included. 0 also once a log was
 * destroyed. */
static uint32_t count_copies(struct fault_field *field, uint32_t node, raft_index index)
{
    struct replica_world_status status;
    uint32_t copies = 0;
    for (uint32_t i = 0; i < field->nodes; i++)
        index = field->spoiled[i] > index ? field->spoiled[i] : index;
    for (uint32_t i = 0; i < field->nodes; i++) {
        const bool healed = i != node && snapshot_fault_healed(field, i);
        if (field->destroyed[i])
            return 0;
        replica_world_status(field->world, i, &status);
        copies += healed && status.applied >= index && status.writes_ms == 0;
    }
    return copies;
}

/* `spared`: so many bytes at the file's beginning stay as they are. */
static void spoil(struct fault_field *field, struct disk *disk, struct disk_file *file, enum spoiling how,
                  uint64_t spared)
{
    uint8_t bytes[STRETCH_BYTES];
    uint64_t size = 0;
    size_t got = 0;
    if (disk->size(disk, file, &size) != STATUS_OK || size <= spared)
        return;
    size -= spared;
    const uint64_t at = spared + prng_below(&field->prng, how == HEAD && size > HEAD_BYTES ? HEAD_BYTES : size);
    enum status status = how == END ? disk->resize(disk, file, at)
                                    : disk->read_at(disk, file, at, bytes, how == STRETCH ? sizeof bytes : 1, &got);
    for (size_t i = 0; i < got; i++)
        bytes[i] = (uint8_t)(how == STRETCH ? 0 : bytes[i] ^ 1u << prng_below(&field->prng, 8));
    if (status == STATUS_OK && got > 0)
        status = disk->write_at(disk, file, at, bytes, got);
    if (status == STATUS_OK)
        (void)disk->sync(disk, file);
}

void snapshot_fault_strike(struct fault_field *field, const struct strike *strike)
{
    struct replica_world_status status;
    struct disk *disk = replica_world_disk(field->world, strike->node);
    struct disk_file *file = NULL;
    char name[DISK_NAME_MAX];
    replica_world_status(field->world, strike->node, &status);
    snapshot_name(name, status.snapshot);
    const uint32_t copies = status.snapshot != 0 ? count_copies(field, strike->node, status.snapshot) : 0;
    if (copies == 0 || disk->open(disk, name, 0, &file) != STATUS_OK)
        return;
    field->spoiled[strike->node] = status.snapshot;
    spoil(field, disk, file, (enum spoiling)(strike->amount % SPOILINGS),
          copies * 2 > field->nodes ? 0 : SPARED_BYTES);
    disk->close(disk, file);
    if (strike->amount / SPOILINGS != 0)
        replica_world_crash(field->world, strike->node);
}
