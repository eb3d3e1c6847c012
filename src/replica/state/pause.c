/* replica/state/pause.c - entries wait while views hold too much memory.
 *
 * A view keeps the old version of each row that changes. When the tree has no room for more (state/room.h), the machine stops before
 * the next entry, and returns the jobs behind it untouched. The replica gives those entries again after a view has been released.
 * No thread blocks, and only the timing changes, so every node computes the same.
 *
 * The rule against deadlock: no view waits for an entry, a peer or a client, unless a pause recalls it.
 *
 *   view                                       during a pause
 *   a snapshot in the default format           ends by itself; it is released before it awaits the majority's digest
 *   a snapshot in a deployed format            may take hours, so it changes to the default format (replica/snapshot/writer.c)
 *   a snapshot at low priority                 is cancelled, and begins again at normal priority (the same file)
 *   a query, a scrub or a sum at a reader      ends by itself, within its budget or its slice
 *   a long query that waits for a reader       is recalled, and runs again
 *   a comparison with a diverged peer          is recalled; the peer parks without the name of a row
 *
 * A view that is taken during a pause holds none of the old rows, so none is refused.
 */
#include "replica/state/state.h"

#include "base/trace.h"
#include "replica/replica_private.h"
#include "replica/shared/health.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"

enum { LONG_PAUSE_MS = 100 };

bool pause_allows_entries(const struct replica *replica)
{
    return !replica->applier.pause.is_cut && !replica->applier.pause.awaits_view;
}

static void begin_pause(struct replica *replica)
{
    struct pause *pause = &replica->applier.pause;
    pause->since = replica->now.boot_ms > 0 ? replica->now.boot_ms : 1;
    pause->commit = replica->core.effects.commit_index;
    pause->count++;
    long_query_recall(replica);
    diverge_recall(replica);
}

static void end_pause(struct replica *replica)
{
    struct pause *pause = &replica->applier.pause;
    const uint64_t took_ms = replica_paused_ms(replica);
    pause->since = 0;
    pause->total_ms += took_ms;
    if (took_ms < LONG_PAUSE_MS)
        return;
    pause->long_ms = took_ms;
    pause->long_at = replica->now.boot_ms;
    LOG(LOG_INFO, "replica",
        "this node applied no entries for %llu ms, because the old rows that a snapshot or a long query "
        "was reading had filled its memory (tidelock help limits)",
        (unsigned long long)took_ms);
}

void pause_job_returned(struct replica *replica, const struct machine_job *job)
{
    struct pause *pause = &replica->applier.pause;
    if (job->type == MACHINE_JOB_THAW)
        pause->awaits_view = false;
    if (job->type != MACHINE_JOB_APPLY)
        return;
    if (pause->since != 0 && job->applied > replica->applier.applied)
        end_pause(replica);
    if (!job->results.lacks_room)
        return;
    pause->is_cut = true;
    pause->awaits_view = true;
    if (pause->since == 0)
        begin_pause(replica);
}

void pause_turn(struct replica *replica)
{
    const struct applier *applier = &replica->applier;
    /* Something else keeps the entries from the machine now: it has parked, for example, or its state was replaced. */
    const bool has_other_cause = pause_allows_entries(replica) && applier->jobs == 0 && !applier->reading;
    const bool applies_again =
        catching_up_at(replica) > applier->applied; /* in a job that may take long to return */
    if (replica_is_paused(replica) && (has_other_cause || applies_again))
        end_pause(replica);
    if (replica_has_paused_long(replica) && !replica_leads(replica) && replica->core.effects.leader != 0)
        requests_fail_proposed(replica, "this node waits for memory, and no longer leads; the outcome is unknown");
    /* Nodes that pause together stop at different entries. A voter that only stops a little later is no successor. */
    if (replica_is_paused(replica) && replica_paused_ms(replica) < replica->core.options.election_timeout_ms)
        replica->applier.pause.commit = replica->core.effects.commit_index;
}
