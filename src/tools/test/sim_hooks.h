/* tools/test/sim_hooks.h - what a module brings for the simulator: workload, invariant and simulate; and calls made up
 * from what its commands and queries declare. No node uses any of it. */
#ifndef TOOLS_TEST_SIM_HOOKS_H
#define TOOLS_TEST_SIM_HOOKS_H

#include "base/prng.h"
#include "script/host/vm.h"

/* Holds the state against the invariants of all mounts; ctx reads it, as a query's does. Between vm_begin and vm_end.
 * False: `why` gets a sentence. */
bool vm_check_invariants(struct vm *vm, struct buffer *why) MUST_USE;

/* Asks the mount's workload for the next call of a client (vm_entry.client): VM_OK, and `result` gets its return values
 * as MessagePack; else the error map. Call it between vm_begin and vm_end, on a host whose state is not needed. */
enum vm_outcome vm_workload(struct vm *vm, struct slice mount, struct buffer *result);

/* Asks a task's `simulate` for a worker's result, as vm_workload asks the workload. `input` is a MessagePack value, or empty for nil. */
enum vm_outcome vm_simulate(struct vm *vm, struct slice mount, const char *task, struct slice input,
                            struct buffer *result);

/* From now on `tell` gets the code of each error that ends a flow or makes it fail, borrowed. The call may still be undone. */
void vm_tell_flow_errors(struct vm *vm,
                         void (*tell)(void *context, const char *mount, struct slice flow, struct slice code),
                         void *context);

/* The arguments and answers of commands that succeeded: ids, tokens and keys that a service knows. Holds the latest few
 * of each command. */
enum { VM_KNOWN_COMMANDS = 16, VM_KNOWN_CALLS = 4, VM_KNOWN_VALUES = 6, VM_KNOWN_BYTES = 64, VM_KNOWN_WORDS = 64 };
struct vm_known_call {
    struct {
        uint8_t size;
        char text[VM_KNOWN_BYTES];
    } texts[VM_KNOWN_VALUES];
    double numbers[VM_KNOWN_VALUES];
    /* Hashes of the fields and arguments that held them; 0: none */
    uint32_t text_names[VM_KNOWN_VALUES], number_names[VM_KNOWN_VALUES];
    uint8_t texts_count, numbers_count;
};
struct vm_known {
    struct vm_known_call calls[VM_KNOWN_COMMANDS][VM_KNOWN_CALLS];
    uint32_t counts[VM_KNOWN_COMMANDS]; /* how many came */
    /* String literals of the service's source: an argument often has to equal one of them. */
    char words[VM_KNOWN_WORDS][VM_KNOWN_BYTES];
    size_t words_count;
};

/* Keeps the first texts and numbers of an answer of "mount.name", then of the arguments (one MessagePack list). `place`:
 * any number of the command's own. */
void vm_known_add(struct vm_known *known, size_t place, struct vm *vm, struct slice command, struct slice answer,
                  struct slice args);

/* Makes up the arguments of "mount.name" (a command or query): appends one MessagePack list. Keys and texts are few, so
 * that calls meet; without a declaration as many texts and numbers as its function names. Every other call takes up an
 * earlier one of `known` (or NULL). */
void vm_random_args(struct vm *vm, struct slice name, struct prng *prng, const struct vm_known *known,
                    struct buffer *args);

/* Whether an answer of the command or query is as its `returns` declares, if it has one. If not, `why` gets a sentence. */
bool vm_check_answer(struct vm *vm, struct slice name, struct slice answer, struct buffer *why);

/* Likewise for a worker's result. */
bool vm_check_result(struct vm *vm, struct slice mount, const char *task, struct slice result, struct buffer *why);

/* Appends a value that is as declared, for a task without `simulate`. */
struct result_schema;
void vm_random_result(const struct result_schema *schema, uint64_t seed, struct buffer *out);

/* Whether it says which arguments it takes. */
bool vm_declares(struct vm *vm, struct slice name);

#endif
