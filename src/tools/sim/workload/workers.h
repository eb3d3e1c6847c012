/* tools/sim/workload/workers.h - simulated workers for the tasks of a seed's services.
 *
 * They use the real protocol: they follow MOUNT.TASK.ready, and send its commands to any node. Some are slow, fail with
 * or without an effect, die before or after it, and report late or twice. Results come from the task's `simulate`. The workers have
 * their own random numbers, so they also work beside a script of the clients' requests (tidelock.sim). In every fourth seed, all
 * attempts fail with a large error as long as the faults last.
 *
 * Leases, backoffs and the sleeps of flows last far longer than a seed. So after the faults, the clocks jump forward in rounds, by
 * doubling steps, until no task or flow is open or 24 days have passed. The workers stop failing after the first rounds.
 */
#ifndef TOOLS_SIM_WORKLOAD_WORKERS_H
#define TOOLS_SIM_WORKLOAD_WORKERS_H

#include "tools/sim/cluster/world.h"
#include "tools/sim/workload/task_ledger.h"

/* A task that has not moved for this long at the end of a seed has sat through several rounds with healthy workers. */
enum { WORKERS_STUCK_MS = 20 * 24 * 3600 * 1000 };

struct service;
struct workers;

/* `bundles` is a MessagePack list. Findings go to `service`. Returns NULL if no bundle declares tasks or flows. */
struct workers *workers_new(struct service *service, struct slice bundles, uint64_t seed);
void workers_free(struct workers *workers);

/* The ledger has the effects so far. It is valid as long as the workers. */
struct task_ledger *workers_ledger(struct workers *workers);

/* The `work` of struct workload. */
bool workers_step(struct workers *workers, struct replica_world *world, uint32_t nodes, bool healed);

#endif
