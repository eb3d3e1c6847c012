/* tools/sim/workload/service.h - a user's service as the workload of a seed (tools/sim/swarm/swarm.h).
 *
 * The module's workload(ctx) chooses the clients' requests; without one, they are random calls of several users,
 * from the declared arguments of its commands and queries and from examples. A client that does not know how its command ended repeats it half the time, as
 * clients do. At the end, a fresh machine applies the log once more, and its results are compared with the answers that
 * clients got:
 *
 *   - every answer of a command, ok or refused, is what its entry gives, and the entry is that command;
 *   - no entry answers two commands; what certainly had no effect is not in the log, nothing is there more often than it
 *     was asked for, nothing that no client asked for;
 *   - a query's answer is what the state gave at the index it was read at (unless the query looks at the clock);
 *   - no answer is older than any that a client had when the request began: a command comes after that, a query
 *     sees it;
 *   - the state is the one that the nodes have.
 */
#ifndef TOOLS_SIM_WORKLOAD_SERVICE_H
#define TOOLS_SIM_WORKLOAD_SERVICE_H

#include "tools/sim/swarm/swarm.h"

struct service;

/* The answers that clients got to a command or query, over a run. */
struct service_count {
    const char *name; /* valid as long as the service */
    bool query;
    uint32_t begun, ok, refused, unknown;
    uint32_t weight; /* of the refusal below */
    /* "CODE: message" of the first that the service gave, of those that weigh most; NULL: none */
    const char *refusal;
};

/* How much a refusal says about a command that never succeeds. 4: SCRIPT_ERROR. 3: the budget or the depth ran out. 2: the
 * host refused a line of the service. 1: the service refused the call, or something is too large. 0: a row or session is
 * missing or the arguments do not suit, which hides all that would come after. */
uint32_t service_refusal_weight(struct slice code, struct slice message);

/* `bundle` is borrowed. NULL: `why` gets a sentence (it cannot be loaded, or there is no way to think of commands).
 * Modules count as deployed under `runtime`. */
struct service *service_new(struct slice bundle, uint64_t runtime, struct buffer *why);
void service_free(struct service *service);

/* Adds another service of the seed, whose functions a workload may name. If `is_target`, clients also call it as they call the
 * first. Call this before adding examples. `bundle` is borrowed. False: it cannot be loaded, and `why` gets a sentence. */
bool service_add_other(struct service *service, struct slice bundle, bool is_target, struct buffer *why);

/* Adds a call that is known to succeed. Generated calls of the same command or query take its arguments (a MessagePack
 * list) and its caller (struct swarm_request). Does nothing if the service has no such name. */
void service_add_example(struct service *service, struct slice name, struct slice args, struct slice caller);

/* Adds a string that generated arguments may take. Only the first VM_KNOWN_WORDS count. */
void service_add_word(struct service *service, struct slice word);

/* True if these arguments (a MessagePack list) are short printable strings, positive integers, booleans or nil. A service
 * must handle such values wherever its `args` accept them. */
bool service_is_plain(struct slice args);

/* Of those that were called or could be, by name; false: there are no more. */
bool service_count(const struct service *service, size_t at, struct service_count *count);

/* MOUNT.TIMER, of those that ran in a seed that came to its end, MOUNT.on_expire and MOUNT.on_session_end among them;
 * NULL: there are no more. Valid as long as the service. */
const char *service_timer(const struct service *service, size_t at);

/* Supplies workers (tools/sim/workload/workers.h) if any of the seed's bundles, a MessagePack list, declares tasks or flows. Call it
 * before service_workload. */
void service_add_workers(struct service *service, struct slice bundles, uint64_t seed);

/* Appends a MessagePack list that shows what became of tasks and flows in a seed that came to its end. For each entry that may have
 * advanced them, it has three elements: the cluster time, the map of machine_pack_work, and a list of { mount, flow, code } with what
 * vm_tell_flow_errors has told since the previous such entry. Its last element is a list of lists of flows that ended with unhandled signals,
 * as MOUNT.tasks.list shows them. */
void service_work_samples(const struct service *service, struct buffer *out);

/* For struct swarm_options; valid as long as the service, for one run. */
struct workload service_workload(struct service *service);

/* Tells the outcome of the call that `next` has chosen last for the client, for its ctx.results; `ended` does so too. Only the first
 * outcome counts. `answer` is the result or the error map; empty: no reply came. */
void service_add_result(struct service *service, uint32_t client, enum swarm_outcome outcome, struct slice answer);

/* Asks a task's `simulate` for a result, and appends it. False: it appends the error map. `input`: MessagePack, or empty for nil. */
bool service_simulate(struct service *service, const char *task, struct slice input, uint64_t now_ms, uint64_t seed,
                      struct buffer *result);

/* Makes up a call from declared arguments and from what commands answered so far, whether or not there is a workload:
 * appends a name and a MessagePack list. The workload's `caller` then returns its caller. False: nothing declares a
 * command. */
bool service_make_up(struct service *service, struct prng *prng, struct buffer *name, struct buffer *args,
                     bool *query);

#endif
