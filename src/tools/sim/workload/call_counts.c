/* tools/sim/workload/call_counts.c - counts how the calls of each command and query ended, and finds those that crashed. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"
#include "script/language/traceback.h"
#include "tools/sim/workload/service_private.h"
#include "wire/error.h"
#include "wire/json_write.h"
#include "wire/pack.h"

enum { SPINS_MAX = 4, PLAIN_BYTES = 64, PLAIN_MAX = 1000000000, NO_ARGS = 0x90 /* an empty list */ };

static struct slice name_of(const struct service *service, const struct service_op *op, struct slice *args)
{
    struct pack_reader reader = pack_reader_make(slice_make(service->bytes.data + op->call, op->call_size));
    struct slice name;
    CHECK(pack_read_text(&reader, &name) == STATUS_OK);
    CHECK(pack_skip(&reader, PACK_DEPTH_MAX, args) == STATUS_OK);
    return name;
}

struct request service_ticket_of(const struct service *service, const struct service_op *op)
{
    struct request request = {0};
    struct slice args;
    (void)name_of(service, op, &args);
    const uint8_t *ticket = args.data + args.size;
    const uint8_t *end = service->bytes.data + op->call + op->call_size;
    CHECK(request_read_ticket(slice_make(ticket, (size_t)(end - ticket)), &request));
    return request;
}

/* Returns the place of a command or query in the service's list. Adds it if it is new: a module with its own `apply`
 * does not list them. */
static size_t place_of(struct service *service, struct slice name, bool query)
{
    for (size_t i = 0; i < service->calls_count; i++)
        if (slice_equal(slice_text(service->calls[i].name), name))
            return i;
    service->calls = mem_realloc(service->calls, (service->calls_count + 1) * sizeof *service->calls);
    struct service_call *call = &service->calls[service->calls_count];
    *call = (struct service_call){.count = {.query = query}};
    snprintf(call->name, sizeof call->name, "%.*s", (int)name.size, (const char *)name.data);
    return service->calls_count++;
}

void service_count_all(struct service *service, const struct service_target *target)
{
    for (size_t i = 0; i < target->commands + target->queries; i++)
        (void)place_of(service, slice_text(service->names[target->first + i]), i >= target->commands);
}

void service_count_begun(struct service *service, struct service_op *op)
{
    struct slice args;
    struct slice name = name_of(service, op, &args);
    op->place = place_of(service, name, op->query);
    service->calls[op->place].count.begun++;
}

static bool is_plain_text(struct slice text)
{
    bool plain = text.size > 0 && text.size <= PLAIN_BYTES;
    for (size_t i = 0; i < text.size && plain; i++)
        plain = text.data[i] >= ' ' && text.data[i] < 0x7F;
    return plain;
}

bool service_is_plain(struct slice args)
{
    struct pack_reader reader = pack_reader_make(args);
    struct pack_item item;
    uint32_t count = 0;
    bool plain = pack_read_array(&reader, &count) == STATUS_OK;
    for (uint32_t i = 0; i < count && plain; i++) {
        CHECK(pack_read(&reader, &item) == STATUS_OK);
        plain = item.type == PACK_NIL || item.type == PACK_BOOLEAN ||
                (item.type == PACK_INT && item.integer > 0 && item.integer <= PLAIN_MAX) ||
                (item.type == PACK_STR && is_plain_text(item.bytes));
    }
    return plain;
}

/* A call as its author means it fails: that is a mistake. Odd arguments may do that, for a while. `declared`: the
 * arguments need not be. */
static void judge_failure(struct service *service, const struct service_op *op, bool declared, struct slice args,
                          struct slice code, struct slice message)
{
    char text[600] = "";
    struct buffer json = {0};
    bool asked = service->targets[0].has_workload;
    for (size_t i = 1; i < service->targets_count; i++)
        if (service_target_has(&service->targets[i], service->calls[op->place].name))
            asked = service->targets[i].has_workload;
    if (!asked && !(declared && service_is_plain(args)))
        return;
    const struct slice user = service_ticket_of(service, op).user;
    if (json_write(&json, args) == STATUS_OK)
        snprintf(text, sizeof text, "client %u: %s %.*s%s%.*s%s", op->client, service->calls[op->place].name,
                 (int)(json.size < 300 ? json.size : 300), (const char *)json.data, user.size > 0 ? " as \"" : "",
                 (int)user.size, user.size > 0 ? (const char *)user.data : "", user.size > 0 ? "\"" : "");
    buffer_close(&json);
    service_wrong(service, "%s: %.*s: %.*s; mend it, or refuse such a call with ctx.fail%s", text, (int)code.size,
                  (const char *)code.data, (int)(message.size < 700 ? message.size : 700),
                  (const char *)message.data, traceback_find(op->index, message));
}

/* True for text that begins like "kv.lua:12: ". */
static bool names_a_line(struct slice message)
{
    static const char ending[] = ".lua:";
    const uint8_t *space = memchr(message.data, ' ', message.size);
    size_t size = space != NULL ? (size_t)(space - message.data) : 0;
    return size > sizeof ending && message.data[size - 1] == ':' &&
           platform_memmem(message.data, size, ending, sizeof ending - 1) != NULL;
}

uint32_t service_refusal_weight(struct slice code, struct slice message)
{
    if (slice_equal(code, slice_text("SCRIPT_ERROR")))
        return 4;
    if (slice_equal(code, slice_text("BUDGET")) || slice_equal(code, slice_text("DEPTH")))
        return 3;
    if (names_a_line(message) && !slice_equal(code, slice_text("TOO_LARGE")))
        return 2;
    static const char *const hiding[] = {"NOT_FOUND", "BAD_ARGS", "SESSION_EXPIRED"};
    for (size_t i = 0; i < sizeof hiding / sizeof *hiding; i++)
        if (slice_equal(code, slice_text(hiding[i])))
            return 0;
    return 1;
}

/* Keeps the refusal that says most. Refusals of a node that cannot serve do not count. */
static void count_refused(struct service *service, const struct service_op *op, struct slice args,
                          struct slice error)
{
    struct service_call *call = &service->calls[op->place];
    struct slice code = {0};
    struct slice message = {0};
    struct slice data = {0};
    call->count.refused++;
    if (op->index == 0 || error_unpack(error, &code, &message, &data) != STATUS_OK)
        return;
    bool fails = slice_equal(code, slice_text("SCRIPT_ERROR"));
    const uint32_t weight = service_refusal_weight(code, message);
    if (call->refusal[0] == 0 || weight > call->count.weight) {
        call->count.weight = weight;
        snprintf(call->refusal, sizeof call->refusal, "%.*s: %.*s", (int)code.size, (const char *)code.data,
                 (int)message.size, (const char *)message.data);
    }
    call->spins += slice_equal(code, slice_text("BUDGET"));
    /* Each call that spins holds every node up: a command that does nothing else is not called on and on. */
    if (fails)
        judge_failure(service, op,
                      vm_declares(service->vm, slice_text(call->name)) ||
                          (args.size == 1 && args.data[0] == NO_ARGS),
                      args, code, message);
    else if (slice_equal(code, slice_text("BUDGET")) && call->spins >= SPINS_MAX && call->count.ok == 0)
        judge_failure(service, op, true, args, code, message);
}

static void judge_answer(struct service *service, struct slice name, struct slice answer)
{
    struct buffer why = {0};
    if (!vm_check_answer(service->vm, name, answer, &why))
        service_wrong(service, "%.*s: %.*s", (int)name.size, (const char *)name.data, (int)why.size,
                      (const char *)why.data);
    buffer_close(&why);
}

void service_count_ended(struct service *service, const struct service_op *op)
{
    struct service_call *call = &service->calls[op->place];
    struct slice value = slice_make(service->bytes.data + op->value, op->value_size);
    struct slice args;
    struct slice name = name_of(service, op, &args);
    if (op->outcome == SWARM_OK) {
        call->count.ok++;
        if (op->index > 0)
            judge_answer(service, name, value);
        if (!op->query)
            vm_known_add(&service->known, op->place, service->vm, name, value, args);
    } else if (op->outcome == SWARM_REFUSED) {
        count_refused(service, op, args, value);
    } else {
        call->count.unknown++;
    }
}

void service_timer_runs(void *context, struct slice mount, struct slice timer)
{
    struct service *service = context;
    char name[VM_NAME_MAX];
    if (mount.size == 0) /* a call of the policy */
        return;
    snprintf(name, sizeof name, "%.*s.%.*s", (int)mount.size, (const char *)mount.data, (int)timer.size,
             (const char *)timer.data);
    for (size_t i = 0; i < service->timers_count; i++)
        if (strcmp(service->timers[i], name) == 0)
            return;
    service->timers = mem_realloc(service->timers, (service->timers_count + 1) * sizeof *service->timers);
    memcpy(service->timers[service->timers_count++], name, sizeof name);
}

const char *service_timer(const struct service *service, size_t at)
{
    return at < service->timers_count ? service->timers[at] : NULL;
}

bool service_count(const struct service *service, size_t at, struct service_count *count)
{
    if (at >= service->calls_count)
        return false;
    const struct service_call *call = &service->calls[at];
    *count = call->count;
    count->name = call->name;
    count->refusal = call->refusal[0] != 0 ? call->refusal : NULL;
    return true;
}
