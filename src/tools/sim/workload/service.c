/* tools/sim/workload/service.c - see tools/sim/workload/service.h. */
#include "tools/sim/workload/service.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "machine/apply/limits.h"
#include "script/language/runtime.h"
#include "script/module/bundle.h"
#include "script/language/traceback.h"
#include "tools/sim/workload/service_private.h"
#include "tools/sim/workload/workers.h"
#include "wire/error.h"
#include "wire/pack.h"

void service_wrong(struct service *service, const char *format, ...)
{
    va_list list;
    if (service->wrong[0] != 0)
        return;
    va_start(list, format);
    vsnprintf(service->wrong, sizeof service->wrong, format, list);
    va_end(list);
}

bool service_target_has(const struct service_target *target, const char *name)
{
    return slice_equal(slice_text(target->mount), slice_make(name, strcspn(name, ".")));
}

struct listing {
    struct service *service;
    const struct service_target *target;
    enum vm_kind wanted;
};

static void add_name(void *context, const char *name, enum vm_kind kind)
{
    const struct listing *listing = context;
    struct service *service = listing->service;
    const size_t count = service->names_count;
    if (kind != listing->wanted || strchr(name, '.') != strrchr(name, '.')) /* of tasks and flows */
        return;
    if (!service_target_has(listing->target, name) || vm_rule(service->vm, slice_text(name))->allow == ALLOW_NOBODY)
        return;
    service->names = mem_realloc(service->names, (count + 1) * sizeof *service->names);
    snprintf(service->names[count], sizeof *service->names, "%s", name);
    service->names_count++;
}

static int compare_names(const void *left, const void *right)
{
    return strcmp(left, right);
}

/* Appends the target's names of one kind, and returns their number. */
static size_t list_names(struct service *service, const struct service_target *target, enum vm_kind kind)
{
    const size_t first = service->names_count;
    vm_names(service->vm, add_name, &(struct listing){.service = service, .target = target, .wanted = kind});
    const size_t count = service->names_count - first;
    if (count > 0)
        qsort(service->names + first, count, sizeof *service->names, compare_names);
    return count;
}

/* Has clients call a mounted service, unless it offers them nothing. */
static struct service_target add_target(struct service *service, struct slice mount)
{
    struct service_target target = {.first = service->names_count,
                                    .has_workload = vm_has_hook(service->vm, mount, HOOK_workload)};
    snprintf(target.mount, sizeof target.mount, "%.*s", (int)mount.size, (const char *)mount.data);
    target.commands = list_names(service, &target, VM_COMMAND);
    target.queries = list_names(service, &target, VM_QUERY);
    service_count_all(service, &target);
    if (target.has_workload || target.commands + target.queries > 0) {
        service->targets = mem_realloc(service->targets, (service->targets_count + 1) * sizeof target);
        service->targets[service->targets_count++] = target;
    }
    return target;
}

void service_begin_call(struct vm *vm, uint64_t now_ms, uint64_t seed, uint32_t client, struct slice results)
{
    const struct vm_entry facts = {.index = 1,
                                   .term = 1,
                                   .now_ms = SERVICE_CLOCK_START_MS + now_ms,
                                   .seed = seed,
                                   .client = client,
                                   .results = results};
    struct vm_limits limits;
    limits_standard(&limits);
    limits.runtime = RUNTIME_NEWEST;
    vm_begin(vm, &facts, &limits);
}

/* A module whose init fails has no place in a cluster. */
static bool try_init(struct service *service, struct slice mount, struct buffer *why)
{
    struct buffer result = {0};
    struct slice code = {0};
    struct slice message = {0};
    struct slice data = {0};
    service_begin_call(service->vm, 0, 1, 0, (struct slice){0});
    enum vm_outcome outcome = vm_init(service->vm, mount, &result);
    vm_end(service->vm);
    if (outcome == VM_REFUSED)
        CHECK(error_unpack(buffer_slice(&result), &code, &message, &data) == STATUS_OK);
    else if (outcome == VM_PARK)
        message = slice_text(vm_why(service->vm));
    if (outcome != VM_OK) {
        buffer_append_text(why, "init: ");
        buffer_append(why, message.data, message.size);
    }
    buffer_close(&result);
    return outcome == VM_OK;
}

struct service *service_new(struct slice bundle, uint64_t runtime, struct buffer *why)
{
    struct service *service = mem_zalloc(1, sizeof *service);
    struct slice mount = {0};
    (void)traceback_keep(true);
    service->bundle = bundle;
    service->runtime = runtime;
    service->tree = tree_new();
    service->vm = vm_new(service->tree, SWARM_LUA_BYTES_MAX);
    bool good = vm_mount_scratch_stored(service->vm, bundle, why) == STATUS_OK;
    if (good) {
        CHECK(bundle_mount(bundle, &mount) == STATUS_OK);
        snprintf(service->mount, sizeof service->mount, "%.*s", (int)mount.size, (const char *)mount.data);
        vm_set_deployed_in(service->vm, mount, runtime);
        const struct service_target target = add_target(service, mount);
        good = try_init(service, mount, why) && (target.commands > 0 || target.has_workload);
    }
    if (good)
        return service;
    if (why->size == 0) { /* all else has said its own */
        static const char text[] = "it has no commands to call: give it a function workload(ctx)";
        buffer_append(why, text, sizeof text - 1);
    }
    service_free(service);
    return NULL;
}

bool service_add_other(struct service *service, struct slice bundle, bool is_target, struct buffer *why)
{
    struct slice mount = {0};
    const char *module = NULL;
    double version = 0;
    CHECK(bundle_mount(bundle, &mount) == STATUS_OK);
    const bool is_needed = is_target || service->targets[0].has_workload;
    if (!is_needed || vm_describe(service->vm, mount, &module, &version))
        return true;
    if (vm_mount_scratch_stored(service->vm, bundle, why) != STATUS_OK)
        return false;
    vm_set_deployed_in(service->vm, mount, service->runtime);
    if (is_target)
        (void)add_target(service, mount);
    return true;
}

void service_free(struct service *service)
{
    if (service->workers != NULL)
        workers_free(service->workers);
    vm_free(service->vm);
    tree_free(service->tree);
    mem_free(service->names);
    mem_free(service->targets);
    mem_free(service->ops);
    for (size_t i = 0; i < service->calls_count; i++) {
        for (size_t j = 0; j < service->calls[i].examples_count; j++) {
            buffer_close(&service->calls[i].examples[j].args);
            buffer_close(&service->calls[i].examples[j].caller);
        }
        mem_free(service->calls[i].examples);
    }
    mem_free(service->calls);
    for (size_t i = 0; i <= SWARM_CLIENTS_MAX; i++)
        call_results_close(&service->results[i]);
    buffer_close(&service->caller);
    mem_free(service->timers);
    buffer_close(&service->bytes);
    buffer_close(&service->work_samples);
    buffer_close(&service->unhandled_samples);
    mem_free(service);
}

static struct slice chosen_caller(void *context)
{
    return buffer_slice(&((struct service *)context)->caller);
}

/* --- what it is told --------------------------------------------------------------------------------------------------------- */

static void begun(void *context, uint32_t client, struct slice name, struct slice args, struct slice ticket,
                  bool query)
{
    struct service *service = context;
    MEM_RESERVE(service->ops, service->capacity, service->count + 1);
    struct service_op *op = &service->ops[service->count++];
    *op = (struct service_op){.client = client,
                              .query = query,
                              .outcome = SWARM_UNKNOWN,
                              .known = service->told,
                              .call = service->bytes.size};
    pack_text(&service->bytes, name);
    buffer_append(&service->bytes, args.data, args.size);
    buffer_append(&service->bytes, ticket.data, ticket.size);
    op->call_size = service->bytes.size - op->call;
    op->ticketed = service_ticket_of(service, op).session.size > 0;
    service->current[client] = service->count;
    service_count_begun(service, op);
}

void service_add_result(struct service *service, uint32_t client, enum swarm_outcome outcome, struct slice answer)
{
    call_results_end(&service->results[client], outcome, answer);
}

static void ended(void *context, uint32_t client, uint64_t began, enum swarm_outcome outcome,
                  const struct replica_world_reply *reply)
{
    struct service *service = context;
    struct service_op *op = &service->ops[service->current[client] - 1];
    (void)began;
    op->outcome = outcome;
    op->value = service->bytes.size;
    op->value_size = reply->value.size;
    buffer_append(&service->bytes, reply->value.data, reply->value.size);
    op->index = outcome == SWARM_UNKNOWN ? 0 : reply->index;
    service_count_ended(service, op);
    service_add_result(service, client, outcome, reply->value);
    if (outcome == SWARM_UNKNOWN)
        return;
    if (op->index > service->told)
        service->told = op->index;
}

static bool demands_session(void *context, struct slice name)
{
    return vm_requires_session(((struct service *)context)->vm, name);
}

static const char *wrong(void *context)
{
    const struct service *service = context;
    return service->wrong[0] != 0 ? service->wrong : NULL;
}

static const char *verdict(void *context, struct replica_world *world, uint32_t node)
{
    struct service *service = context;
    if (!service->judged)
        service_judge(service, world, node);
    service->judged = true;
    return wrong(service);
}

void service_add_workers(struct service *service, struct slice bundles, uint64_t seed)
{
    service->workers = workers_new(service, bundles, seed);
}

void service_work_samples(const struct service *service, struct buffer *out)
{
    pack_array(out, 3 * service->work_samples_count + 1);
    buffer_append(out, service->work_samples.data, service->work_samples.size);
    pack_array(out, service->unhandled_samples_count);
    buffer_append(out, service->unhandled_samples.data, service->unhandled_samples.size);
}

static bool work(void *context, struct replica_world *world, uint32_t nodes, bool healed)
{
    return workers_step(((struct service *)context)->workers, world, nodes, healed);
}

struct workload service_workload(struct service *service)
{
    return (struct workload){.context = service,
                             .refusals_answer = true,
                             .next = service_next_call,
                             .caller = chosen_caller,
                             .ended = ended,
                             .begun = begun,
                             .demands_session = demands_session,
                             .wrong = wrong,
                             .work = service->workers != NULL ? work : NULL,
                             .verdict = verdict};
}
