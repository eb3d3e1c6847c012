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

struct listing {
    struct service *service;
    enum vm_kind wanted;
};

static void add_name(void *context, const char *name, enum vm_kind kind)
{
    const struct listing *listing = context;
    struct service *service = listing->service;
    size_t count = service->commands + service->queries;
    if (kind != listing->wanted || strchr(name, '.') != strrchr(name, '.')) /* of tasks and flows */
        return;
    if (vm_rule(service->vm, slice_text(name))->allow == ALLOW_NOBODY)
        return;
    service->names = mem_realloc(service->names, (count + 1) * sizeof *service->names);
    snprintf(service->names[count], sizeof *service->names, "%s", name);
    if (kind == VM_COMMAND)
        service->commands++;
    else
        service->queries++;
}

static int compare_names(const void *left, const void *right)
{
    return strcmp(left, right);
}

static void list_names(struct service *service)
{
    struct listing listing = {.service = service, .wanted = VM_COMMAND};
    vm_names(service->vm, add_name, &listing);
    listing.wanted = VM_QUERY;
    vm_names(service->vm, add_name, &listing);
    if (service->commands > 0)
        qsort(service->names, service->commands, sizeof *service->names, compare_names);
    if (service->queries > 0)
        qsort(service->names + service->commands, service->queries, sizeof *service->names, compare_names);
}

void service_begin_call(struct vm *vm, uint64_t now_ms, uint64_t seed, uint32_t client)
{
    const struct vm_entry facts = {
        .index = 1, .term = 1, .now_ms = SERVICE_CLOCK_START_MS + now_ms, .seed = seed, .client = client};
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
    service_begin_call(service->vm, 0, 1, 0);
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

struct service *service_new(struct slice bundle, struct buffer *why)
{
    struct service *service = mem_zalloc(1, sizeof *service);
    struct slice mount = {0};
    traceback_keep();
    service->bundle = bundle;
    service->tree = tree_new();
    service->vm = vm_new(service->tree, SWARM_LUA_BYTES_MAX);
    bool good = vm_mount_scratch(service->vm, bundle, why) == STATUS_OK;
    if (good) {
        CHECK(bundle_mount(bundle, &mount) == STATUS_OK);
        snprintf(service->mount, sizeof service->mount, "%.*s", (int)mount.size, (const char *)mount.data);
        list_names(service);
        service_count_all(service);
        good = try_init(service, mount, why) &&
               (service->commands > 0 || vm_has_hook(service->vm, mount, HOOK_workload));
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

void service_free(struct service *service)
{
    if (service->workers != NULL)
        workers_free(service->workers);
    vm_free(service->vm);
    tree_free(service->tree);
    mem_free(service->names);
    mem_free(service->ops);
    for (size_t i = 0; i < service->calls_count; i++) {
        for (size_t j = 0; j < service->calls[i].examples_count; j++) {
            buffer_close(&service->calls[i].examples[j].args);
            buffer_close(&service->calls[i].examples[j].caller);
        }
        mem_free(service->calls[i].examples);
    }
    mem_free(service->calls);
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
    pack_array(out, 2 * service->work_samples_count + 1);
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
