/* machine/apply/run_entry.h - runs an entry, or a part of one: its facts for the vm, its calls, their results.
 *
 * Private to machine/.
 */
#ifndef MACHINE_APPLY_RUN_ENTRY_H
#define MACHINE_APPLY_RUN_ENTRY_H

#include "base/memory.h"
#include "machine/machine_private.h"
#include "wire/error.h"

struct session_ticket;

/* Begins an entry in the vm: its facts, a full budget. For a part of one (a timer that fires), the number of the part,
 * from 1 on, gives it random numbers of its own; `ticket`: of a command; NULL: none. vm_end ends it. */
void machine_begin(struct machine *machine, const struct entry *entry, uint64_t part,
                   const struct session_ticket *ticket);

/* Returns vm_entry.seed for an entry, or for a query of the state at it. */
uint64_t machine_seed(uint64_t cluster_id, raft_index index);

/* Calls one command; `name` may be of any client's making. */
enum vm_outcome machine_call(struct machine *machine, struct slice name, struct slice args, struct buffer *result);

/* Calls a MessagePack list of [name, args]: all or nothing. The answer is the list of answers. */
enum vm_outcome machine_call_all(struct machine *machine, struct slice list, struct buffer *result);

/* Adds to a refusal which command of the batch it is of, counted from 1. */
void machine_name_command(struct buffer *error, uint32_t number);

/* Appends an error to `result`: VM_REFUSED. */
enum vm_outcome machine_refuse(struct buffer *result, enum error_code code, const char *text);

/* One of a service's functions, with what it is called with. */
typedef enum vm_outcome machine_part(struct vm *vm, const void *context, struct buffer *result);

/* Runs it as a part of the entry in progress, and logs and counts its failure; `what` names it. VM_OK, also when it
 * failed, or VM_PARK. If the part fails or is skipped, appends the error to `error`, which may be NULL. */
enum vm_outcome machine_try_part(struct machine *machine, const char *what, machine_part *call, const void *context,
                                 struct buffer *error);

/* Appends the error of a part that does not run, because its entry is skipped. */
void machine_say_skipped(struct buffer *error);

/* Counts an answer, or what came of a part of an entry, in the hash that is in the digest. */
static inline void machine_hash_answer(struct machine *machine, enum vm_outcome outcome, struct slice answer)
{
    machine->results_hash =
        hash64_of_three(machine->results_hash, (uint64_t)outcome, hash64(answer.data, answer.size));
}

/* The digest that nodes compare, of the state as it is: the rows', and all answers so far. */
static inline struct hash128 machine_digest_now(const struct machine *machine)
{
    struct hash128 digest = tree_digest(machine->tree);
    digest.lo ^= machine->results_hash;
    return digest;
}

/* Adds an answer for the request that waits for the entry at `index`. `vm` has computed it, and may be NULL. */
static inline void machine_add_result(struct machine_results *results, raft_index index, bool ok,
                                      struct slice value, struct vm *vm)
{
    MEM_RESERVE(results->list, results->capacity, results->count + 1);
    results->list[results->count++] =
        (struct machine_result){.index = index,
                                .ok = ok,
                                .offset = results->bytes.size,
                                .size = value.size,
                                .usage = vm != NULL ? vm_take_usage(vm) : (struct vm_usage){0}};
    buffer_append(&results->bytes, value.data, value.size);
}

#endif
