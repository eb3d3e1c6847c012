/* tools/sim/workload/task_ledger.h - the effects of simulated workers by key, and the checks of what tasks promise.
 *
 * The ledger stands for the outside world, which performs the effect of a key once. At the end of a seed it follows the replay of
 * the log, which also has the attempts whose answers were lost, and checks that:
 *
 *   - all attempts of a task have one key, and no two tasks share one;
 *   - a task has at most `tries` attempts, and none after its end;
 *   - the first result counts unless `done` has run, and no other does;
 *   - a task that ends with an unknown outcome stays visible with its key, and a result that comes meanwhile is shown as late;
 *   - a task that ended in a definite error has no effect;
 *   - a task with a result goes on to its `done`, and no task does so twice;
 *   - progress counts only while its attempt runs, and never goes back.
 */
#ifndef TOOLS_SIM_WORKLOAD_TASK_LEDGER_H
#define TOOLS_SIM_WORKLOAD_TASK_LEDGER_H

#include "machine/machine.h"
#include "script/host/vm.h"
#include "wire/pack.h"

struct service;

/* A task that a service declares. */
struct task_kind {
    char mount[64], name[64];
    uint64_t tries;
    bool has_done, has_progress;
    uint64_t taken_ms; /* the cluster time at which its last attempt began */
    bool is_limited;   /* at the end, some of its ready tasks wait for a reason */
};

struct task_ledger {
    struct service *service; /* gets the findings */
    struct task_kind *kinds;
    size_t kinds_count;
    struct tree *effects; /* key -> result */
    struct tree *owners;  /* key -> the task that has it */
    struct tree *tasks;   /* task -> what the log has shown of it */
    uint64_t entries;     /* that it has followed */
    uint64_t now_ms;      /* of the last command of a worker */
    struct buffer
        unsure; /* the identities of tasks that waited for `done` with an unknown outcome after the last one */
};

/* Writes MOUNT.TASK.VERB into `name`, and returns that. */
const char *task_call_name(const struct task_kind *kind, const char *verb, char name[VM_NAME_MAX]);

/* Call it before the replay applies a worker's command, whose payload is `call` and whose cluster time is `now_ms`. */
void task_ledger_prepare(struct task_ledger *ledger, struct machine *machine, struct slice call, uint64_t now_ms);

/* Call it after each entry of the replay. `call` is the payload of a command that succeeded with `answer`, or empty. */
void task_ledger_follow(struct task_ledger *ledger, struct machine *machine, struct slice call,
                        struct slice answer);

/* Call it after the last entry. An open task is a finding if its state has not changed for `stuck_ms`, unless
 * a limit or a pause may explain that. */
void task_ledger_close(struct task_ledger *ledger, struct machine *machine, uint64_t stuck_ms);

/* Returns a field of a MessagePack map; 0 if it has none. */
uint64_t packed_field_u64(struct slice map, const char *name);

bool packed_is_true(struct slice value);

/* Sets `reader` to the elements of a list, and returns their number; pack_own_next returns them. */
uint32_t packed_list(struct slice list, struct pack_reader *reader);

#endif
