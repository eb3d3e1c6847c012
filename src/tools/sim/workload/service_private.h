/* tools/sim/workload/service_private.h - what the files behind tools/sim/workload/service.h share. */
#ifndef TOOLS_SIM_WORKLOAD_SERVICE_PRIVATE_H
#define TOOLS_SIM_WORKLOAD_SERVICE_PRIVATE_H

#include "tools/sim/workload/call_results.h"
#include "tools/sim/workload/service.h"
#include "tools/test/sim_hooks.h"
#include "wire/request.h"

/* The wall clock at virtual time 0. */
#define SERVICE_CLOCK_START_MS UINT64_C(1700000000000)

/* One request. Bytes lie in service.bytes. */
struct service_op {
    uint32_t client;
    bool query;
    size_t place; /* among service.calls */
    enum swarm_outcome outcome;
    uint64_t index;         /* of the answer; 0: it came from outside the log */
    uint64_t known;         /* the highest index that any client had been told of when it began */
    size_t call, call_size; /* name, arguments and ticket: the contents of a command's entry */
    bool ticketed;          /* its entry may be in the log several times, and is answered alike */
    size_t value, value_size;
};

/* The results of the calls of a command or query. */
struct service_call {
    char name[VM_NAME_MAX];
    struct service_count count;
    char refusal[300];
    uint32_t spins; /* calls that took a whole budget */
    struct service_example *examples;
    size_t examples_count;
};

/* A call that is known to succeed. */
struct service_example {
    struct buffer args, caller;
};

/* A service that clients call. */
struct service_target {
    char mount[64];
    bool has_workload;
    size_t first, commands, queries; /* its part of service.names */
};

struct service {
    struct slice bundle;
    uint64_t runtime; /* under which its modules count as deployed */
    char mount[64];
    struct tree *tree; /* of the host below, which has to have one */
    struct vm *vm;
    char (*names)[VM_NAME_MAX]; /* of each target: commands, then queries, each sorted */
    size_t names_count;
    struct service_target *targets;
    size_t targets_count;
    struct service_op *ops;
    size_t count, capacity;
    struct buffer bytes;
    size_t current[SWARM_CLIENTS_MAX + 1]; /* of each client: its op, plus 1 */
    uint64_t told;                         /* the highest index that any client has been told of */
    struct service_call *calls;
    size_t calls_count;
    char (*timers)[VM_NAME_MAX]; /* that ran */
    size_t timers_count;
    struct vm_known known;
    struct call_results results[SWARM_CLIENTS_MAX + 1]; /* of each client */
    struct buffer caller;                               /* of the request that was chosen last */
    struct service_owner {
        bool chosen;
        size_t size;
        uint8_t user[USER_NAME_MAX];
    } owners[SWARM_CLIENTS_MAX + 1]
            [3];             /* of each client: the token, guest and user of its generated calls in sessions */
    struct workers *workers; /* NULL: no service of the seed has tasks or flows */
    struct buffer work_samples, unhandled_samples;
    uint32_t work_samples_count, unhandled_samples_count;
    bool judged;
    char wrong[1600];
};

/* service.c */

/* Records a finding. Only the first one is kept. */
__attribute__((format(printf, 2, 3))) void service_wrong(struct service *service, const char *format, ...);

/* Whether MOUNT.NAME belongs to the target. */
bool service_target_has(const struct service_target *target, const char *name);

/* Begins a call of a simulator's function in `vm`, at virtual time now_ms. `results` is that of struct vm_entry. */
void service_begin_call(struct vm *vm, uint64_t now_ms, uint64_t seed, uint32_t client, struct slice results);

/* call_counts.c */

/* Returns the session and the caller of a request. */
struct request service_ticket_of(const struct service *service, const struct service_op *op);
void service_count_all(struct service *service, const struct service_target *target);
void service_count_begun(struct service *service, struct service_op *op);
void service_count_ended(struct service *service, const struct service_op *op);

/* For machine_options.part_runs: notes that a timer, on_expire or on_session_end of any service runs. */
void service_timer_runs(void *context, struct slice mount, struct slice timer);

/* next_call.c: the `next` of struct workload. */
bool service_next_call(void *context, uint32_t client, uint64_t now_ms, struct prng *prng, struct buffer *name,
                       struct buffer *args, bool *query);

/* log_replay.c: applies the log to a fresh machine, and compares its results with what clients were told. */
void service_judge(struct service *service, struct replica_world *world, uint32_t node);

#endif
