/* tools/sim/workload/service.c - see tools/sim/workload/service.h. */
#include "tools/sim/workload/service.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "machine/apply/limits.h"
#include "script/language/runtime.h"
#include "script/module/bundle.h"
#include "tools/test/sim_hooks.h"
#include "wire/error.h"
#include "wire/json_write.h"
#include "wire/pack.h"
#include "wire/request.h"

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
    struct buffer args, user;
};

struct service {
    struct slice bundle;
    char mount[64];
    struct tree *tree; /* of the host below, which has to have one */
    struct vm *vm;
    char (*names)[VM_NAME_MAX]; /* commands, then queries, each sorted */
    size_t commands, queries;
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
    struct buffer user; /* of the request that was chosen last */
    struct {
        bool chosen;
        struct buffer user;
    } owners[SWARM_CLIENTS_MAX + 1]; /* of each client: the user of its generated calls in sessions */
    bool judged;
    char wrong[1600];
};

/* Says what is wrong, once. */
__attribute__((format(printf, 2, 3))) static void service_wrong(struct service *service, const char *format, ...)
{
    va_list list;
    if (service->wrong[0] != 0)
        return;
    va_start(list, format);
    vsnprintf(service->wrong, sizeof service->wrong, format, list);
    va_end(list);
}

enum { QUERY_PARTS = 300000, RETRY_PARTS = 500000 };

/* --- counting the calls of each command and query ------------------------------------------------------------- */

enum { SPINS_MAX = 4, PLAIN_BYTES = 64, PLAIN_MAX = 1000000000, NO_ARGS = 0x90 /* an empty list */ };

static struct slice name_of(const struct service *service, const struct service_op *op, struct slice *args)
{
    struct pack_reader reader = pack_reader_make(slice_make(service->bytes.data + op->call, op->call_size));
    struct slice name;
    CHECK(pack_read_text(&reader, &name) == STATUS_OK);
    CHECK(pack_skip(&reader, PACK_DEPTH_MAX, args) == STATUS_OK);
    return name;
}

/* Returns the session and the user of a request. */
static struct request ticket_of(const struct service *service, const struct service_op *op)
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

static void service_count_all(struct service *service)
{
    for (size_t i = 0; i < service->commands + service->queries; i++)
        (void)place_of(service, slice_text(service->names[i]), i >= service->commands);
}

static void service_count_begun(struct service *service, struct service_op *op)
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
    bool asked = vm_has_workload(service->vm, slice_text(service->mount));
    if (!asked && !(declared && service_is_plain(args)))
        return;
    const struct slice user = ticket_of(service, op).user;
    if (json_write(&json, args) == STATUS_OK)
        snprintf(text, sizeof text, "client %u: %s %.*s%s%.*s%s", op->client, service->calls[op->place].name,
                 (int)(json.size < 300 ? json.size : 300), (const char *)json.data, user.size > 0 ? " as \"" : "",
                 (int)user.size, user.size > 0 ? (const char *)user.data : "", user.size > 0 ? "\"" : "");
    buffer_close(&json);
    service_wrong(service, "%s: %.*s: %.*s; mend it, or refuse such a call with ctx.fail", text, (int)code.size,
                  (const char *)code.data, (int)(message.size < 700 ? message.size : 700),
                  (const char *)message.data);
}

/* True for text that begins like "kv.lua:12: ". */
static bool names_a_line(struct slice message)
{
    static const char ending[] = ".lua:";
    const uint8_t *space = memchr(message.data, ' ', message.size);
    size_t size = space != NULL ? (size_t)(space - message.data) : 0;
    return size > sizeof ending && message.data[size - 1] == ':' &&
           memmem(message.data, size, ending, sizeof ending - 1) != NULL;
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

static void service_count_ended(struct service *service, const struct service_op *op)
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

/* One of its timers, or of another service's, runs in the log; or on_expire or on_session_end, as if it were one. */
static void service_timer_runs(void *context, struct slice mount, struct slice timer)
{
    struct service *service = context;
    char name[VM_NAME_MAX];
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

/* --- comparing the answers with the applied log --------------------------------------------------------------- */

enum { SHOWN_BYTES = 300, NOBODY = 0 };

/* The result that the log gives for one entry. */
struct given {
    bool answers; /* it is a command */
    bool ok;
    size_t op; /* that was told of it, plus 1 */
    size_t value, value_size;
    struct slice call;
};

/* How often a call was asked for, and how often it is in the log. */
struct tally {
    struct slice call;
    size_t op; /* one of them; SIZE_MAX: no client asked */
    uint32_t answered, unknown, logged;
    raft_index first; /* of a call with a ticket: its entry that was answered first, not for want of room or time */
};

struct judging {
    struct service *service;
    struct machine *machine;
    struct machine_results results;
    struct given *given; /* by index */
    raft_index last;
    size_t *queries; /* ops, by the index of their answers */
    size_t queries_count, queries_done;
    struct tally *tallies; /* open addressing */
    size_t tallies_capacity;
};

static const char *shown(struct slice packed, char *room)
{
    struct buffer text = {0};
    if (packed.size == 0 || json_write(&text, packed) != STATUS_OK)
        buffer_append_text(&text, "nothing");
    bool long_one = text.size > SHOWN_BYTES;
    snprintf(room, SHOWN_BYTES + 8, "%.*s%s", (int)(long_one ? SHOWN_BYTES : text.size), (const char *)text.data,
             long_one ? "..." : "");
    buffer_close(&text);
    return room;
}

static struct slice call_of(const struct service *service, const struct service_op *op)
{
    return slice_make(service->bytes.data + op->call, op->call_size);
}

static struct slice told_of(const struct service *service, const struct service_op *op)
{
    return slice_make(service->bytes.data + op->value, op->value_size);
}

/* "client 3: bank.transfer ["a","b",5]" */
static const char *described(const struct service *service, const struct service_op *op, char *room, size_t size)
{
    char args[SHOWN_BYTES + 8];
    struct slice name = {0};
    struct pack_reader reader = pack_reader_make(call_of(service, op));
    struct slice list;
    CHECK(pack_read_text(&reader, &name) == STATUS_OK);
    CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &list) == STATUS_OK);
    snprintf(room, size, "client %u: %.*s %s", op->client, (int)name.size, (const char *)name.data,
             shown(list, args));
    return room;
}

static void blame(struct service *service, const struct service_op *op, const char *what)
{
    char who[2 * SHOWN_BYTES];
    char value[SHOWN_BYTES + 8];
    service_wrong(service, "%s: was told %s %s at index %" PRIu64 ": %s", described(service, op, who, sizeof who),
                  op->outcome == SWARM_OK ? "ok" : "refused", shown(told_of(service, op), value), op->index, what);
}

/* Reports the answer that it should have been. */
static void blame_value(struct service *service, const struct service_op *op, const char *what, bool ok,
                        struct slice value)
{
    char text[2 * SHOWN_BYTES];
    char room[SHOWN_BYTES + 8];
    snprintf(text, sizeof text, "%s %s %s", what, ok ? "ok" : "refused", shown(value, room));
    blame(service, op, text);
}

/* --- the log, once more -------------------------------------------------------------------------------------------------------- */

static int compare_queries(const void *left, const void *right, void *context)
{
    const struct service *service = context;
    size_t a = *(const size_t *)left;
    size_t b = *(const size_t *)right;
    if (service->ops[a].index != service->ops[b].index)
        return service->ops[a].index < service->ops[b].index ? -1 : 1;
    return (a > b) - (a < b);
}

static void list_queries(struct judging *judging)
{
    struct service *service = judging->service;
    judging->queries = mem_zalloc(service->count + 1, sizeof *judging->queries);
    for (size_t i = 0; i < service->count; i++)
        if (service->ops[i].query && service->ops[i].index > 0)
            judging->queries[judging->queries_count++] = i;
    qsort_r(judging->queries, judging->queries_count, sizeof *judging->queries, compare_queries, service);
}

static void ask_again(struct judging *judging, const struct service_op *op)
{
    struct service *service = judging->service;
    struct pack_reader reader = pack_reader_make(call_of(service, op));
    struct slice name, args;
    CHECK(pack_read_text(&reader, &name) == STATUS_OK);
    CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &args) == STATUS_OK);
    judging->results.count = 0;
    size_t start = judging->results.bytes.size;
    machine_ask_for(judging->machine, pack_rest(&reader));
    machine_query(judging->machine, name, args, 0, &judging->results);
    const struct machine_result *result = &judging->results.list[0];
    struct slice value = slice_make(judging->results.bytes.data + result->offset, result->size);
    bool same = result->ok == (op->outcome == SWARM_OK) && slice_equal(value, told_of(service, op));
    if (!same && !machine_query_timed(judging->machine))
        blame_value(service, op, "the state there gives", result->ok, value);
    judging->results.bytes.size = start;
}

static void apply_entry(struct judging *judging, struct slice record, const struct entry *entry)
{
    struct given *given = &judging->given[entry->index];
    judging->results.count = 0;
    CHECK_EQ(machine_apply(judging->machine, record, true, &judging->results), entry->index);
    if (judging->results.count > 0 && entry->kind != ENTRY_SESSION) {
        const struct machine_result *result = &judging->results.list[0];
        *given = (struct given){.answers = true,
                                .ok = result->ok,
                                .value = result->offset,
                                .value_size = result->size,
                                .call = entry->payload};
    }
    for (; judging->queries_done < judging->queries_count; judging->queries_done++) {
        const struct service_op *op = &judging->service->ops[judging->queries[judging->queries_done]];
        if (op->index != entry->index)
            break;
        ask_again(judging, op);
    }
}

static void apply_log(struct judging *judging, struct slice log)
{
    struct entry entry;
    struct slice rest = log;
    for (; rest.size > 0; rest.data += entry.size, rest.size -= entry.size) {
        CHECK(entry_peek(rest, &entry) == STATUS_OK);
        judging->last = entry.index;
    }
    judging->given = mem_zalloc(judging->last + 1, sizeof *judging->given);
    for (rest = log; rest.size > 0; rest.data += entry.size, rest.size -= entry.size) {
        CHECK(entry_peek(rest, &entry) == STATUS_OK);
        apply_entry(judging, slice_make(rest.data, entry.size), &entry);
    }
}

/* --- what was told -------------------------------------------------------------------------------------------------------------- */

static void judge_command(struct judging *judging, size_t number)
{
    struct service *service = judging->service;
    const struct service_op *op = &service->ops[number];
    struct given *given = op->index <= judging->last ? &judging->given[op->index] : NULL;
    if (given == NULL || !given->answers || !slice_equal(given->call, call_of(service, op))) {
        blame(service, op, "the log has another entry there");
        return;
    }
    struct slice value = slice_make(judging->results.bytes.data + given->value, given->value_size);
    if (given->op != NOBODY)
        blame(service, op, "that is the answer to another command");
    else if (given->ok != (op->outcome == SWARM_OK) || !slice_equal(value, told_of(service, op)))
        blame_value(service, op, "its entry gives", given->ok, value);
    given->op = number + 1;
}

static void judge_order(struct service *service, const struct service_op *op)
{
    char text[160];
    if (op->query ? op->index >= op->known : op->index > op->known)
        return;
    snprintf(text, sizeof text, "but index %" PRIu64 " was known when it began", op->known);
    blame(service, op, text);
}

/* --- how often -------------------------------------------------------------------------------------------------------------------- */

static struct tally *tally_of(struct judging *judging, struct slice call)
{
    size_t at = (size_t)hash64(call.data, call.size) & (judging->tallies_capacity - 1);
    while (judging->tallies[at].call.data != NULL && !slice_equal(judging->tallies[at].call, call))
        at = (at + 1) & (judging->tallies_capacity - 1);
    if (judging->tallies[at].call.data == NULL)
        judging->tallies[at] = (struct tally){.call = call, .op = SIZE_MAX};
    return &judging->tallies[at];
}

/* Of the entries of one ticket each that is answered at all is answered alike, or told that the answer is gone. */
static bool is_passing(const struct judging *judging, const struct given *given)
{
    struct slice code = {0};
    struct slice message = {0};
    struct slice data = {0};
    struct slice value = slice_make(judging->results.bytes.data + given->value, given->value_size);
    return !given->ok && error_unpack(value, &code, &message, &data) == STATUS_OK &&
           (slice_equal(code, slice_text("SESSION_EXPIRED")) || slice_equal(code, slice_text("BUSY")));
}

static void count_entry(struct judging *judging, raft_index index)
{
    struct service *service = judging->service;
    const struct given *given = &judging->given[index];
    struct tally *tally = tally_of(judging, given->call);
    bool ticketed = tally->op != SIZE_MAX && service->ops[tally->op].ticketed;
    tally->logged++;
    if (!ticketed || is_passing(judging, given))
        return;
    if (tally->first == 0) {
        tally->first = index;
        return;
    }
    const struct given *first = &judging->given[tally->first];
    const uint8_t *bytes = judging->results.bytes.data;
    char who[2 * SHOWN_BYTES];
    if (first->ok != given->ok || !slice_equal(slice_make(bytes + first->value, first->value_size),
                                               slice_make(bytes + given->value, given->value_size)))
        service_wrong(service, "%s: ran again at index %" PRIu64 ", and was answered at index %" PRIu64,
                      described(service, &service->ops[tally->op], who, sizeof who), index, tally->first);
}

static void count(struct judging *judging)
{
    struct service *service = judging->service;
    judging->tallies_capacity = 64;
    while (judging->tallies_capacity < 2 * (service->count + judging->last + 1))
        judging->tallies_capacity *= 2;
    judging->tallies = mem_zalloc(judging->tallies_capacity, sizeof *judging->tallies);
    for (size_t i = 0; i < service->count; i++) {
        const struct service_op *op = &service->ops[i];
        if (op->query)
            continue;
        struct tally *tally = tally_of(judging, call_of(service, op));
        tally->op = i;
        tally->answered += op->outcome != SWARM_UNKNOWN && op->index > 0;
        tally->unknown += op->outcome == SWARM_UNKNOWN;
    }
    for (raft_index index = 1; index <= judging->last; index++)
        if (judging->given[index].answers)
            count_entry(judging, index);
}

static void judge_counts(struct judging *judging)
{
    struct service *service = judging->service;
    char who[2 * SHOWN_BYTES];
    for (size_t i = 0; i < judging->tallies_capacity; i++) {
        const struct tally *tally = &judging->tallies[i];
        bool told = tally->answered + tally->unknown > 0;
        if (tally->call.data == NULL || tally->logged <= tally->answered + tally->unknown ||
            (told && service->ops[tally->op].ticketed))
            continue;
        if (tally->op == SIZE_MAX)
            service_wrong(service, "the log has a command that no client sent");
        else
            service_wrong(service,
                          "%s: is in the log %u times; %u clients got its result, %u do not know theirs, and all "
                          "others were told that it had no effect",
                          described(service, &service->ops[tally->op], who, sizeof who), tally->logged,
                          tally->answered, tally->unknown);
    }
}

/* --- all together ------------------------------------------------------------------------------------------------------------------ */

static void judge_state(struct judging *judging, struct replica_world *world, uint32_t node)
{
    struct replica_world_status theirs;
    struct machine_status ours;
    replica_world_status(world, node, &theirs);
    machine_get_status(judging->machine, &ours);
    if (theirs.applied == ours.applied &&
        (theirs.digest_hi != ours.digest.hi || theirs.digest_lo != ours.digest.lo))
        service_wrong(judging->service, "if the log is applied again, the state differs from that of node %u",
                      node + 1);
}

/* Compares what clients were told with the log. */
static void service_judge(struct service *service, struct replica_world *world, uint32_t node)
{
    const struct machine_options how = {
        .lua_bytes_max = SWARM_LUA_BYTES_MAX, .part_runs = service_timer_runs, .context = service};
    struct judging judging = {.service = service, .machine = machine_new(&how)};
    list_queries(&judging);
    apply_log(&judging, replica_world_log(world));
    for (size_t i = 0; i < service->count; i++) {
        const struct service_op *op = &service->ops[i];
        if (op->outcome == SWARM_UNKNOWN || op->index == 0)
            continue;
        judge_order(service, op);
        if (!op->query)
            judge_command(&judging, i);
    }
    if (judging.queries_done < judging.queries_count)
        blame(service, &service->ops[judging.queries[judging.queries_done]], "there is no such entry");
    count(&judging);
    judge_counts(&judging);
    judge_state(&judging, world, node);
    if (machine_timer_failure(judging.machine) != NULL)
        service_wrong(service, "%s; correct it: what it changed was undone, and it does not run again",
                      machine_timer_failure(judging.machine));
    machine_free(judging.machine);
    buffer_close(&judging.results.bytes);
    mem_free(judging.results.list);
    mem_free(judging.given);
    mem_free(judging.queries);
    mem_free(judging.tallies);
}

/* --- the workload --------------------------------------------------------------------------------------------- */

static const uint64_t clock_start_ms = 1700000000000u; /* of virtual time 0 */

struct listing {
    struct service *service;
    enum vm_kind wanted;
};

static void add_name(void *context, const char *name, enum vm_kind kind)
{
    const struct listing *listing = context;
    struct service *service = listing->service;
    size_t count = service->commands + service->queries;
    if (kind != listing->wanted)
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

static void begin(struct service *service, uint64_t now_ms, uint64_t seed, uint32_t client)
{
    const struct vm_entry facts = {
        .index = 1, .term = 1, .now_ms = clock_start_ms + now_ms, .seed = seed, .client = client};
    struct vm_limits limits;
    limits_standard(&limits);
    limits.runtime = RUNTIME_NEWEST;
    vm_begin(service->vm, &facts, &limits);
}

/* A module whose init fails has no place in a cluster. */
static bool try_init(struct service *service, struct slice mount, struct buffer *why)
{
    struct buffer result = {0};
    struct slice code = {0};
    struct slice message = {0};
    struct slice data = {0};
    begin(service, 0, 1, 0);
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
    service->bundle = bundle;
    service->tree = tree_new();
    service->vm = vm_new(service->tree, SWARM_LUA_BYTES_MAX);
    bool good = vm_mount_scratch(service->vm, bundle, why) == STATUS_OK;
    if (good) {
        CHECK(bundle_mount(bundle, &mount) == STATUS_OK);
        snprintf(service->mount, sizeof service->mount, "%.*s", (int)mount.size, (const char *)mount.data);
        list_names(service);
        service_count_all(service);
        good = try_init(service, mount, why) && (service->commands > 0 || vm_has_workload(service->vm, mount));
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
    vm_free(service->vm);
    tree_free(service->tree);
    mem_free(service->names);
    mem_free(service->ops);
    for (size_t i = 0; i < service->calls_count; i++) {
        for (size_t j = 0; j < service->calls[i].examples_count; j++) {
            buffer_close(&service->calls[i].examples[j].args);
            buffer_close(&service->calls[i].examples[j].user);
        }
        mem_free(service->calls[i].examples);
    }
    mem_free(service->calls);
    buffer_close(&service->user);
    for (size_t i = 0; i <= SWARM_CLIENTS_MAX; i++)
        buffer_close(&service->owners[i].user);
    mem_free(service->timers);
    buffer_close(&service->bytes);
    mem_free(service);
}

/* --- what a client asks ---------------------------------------------------------------------------------------------------- */

void service_add_example(struct service *service, struct slice name, struct slice args, struct slice user)
{
    for (size_t i = 0; i < service->commands + service->queries; i++) {
        struct service_call *call = &service->calls[i];
        if (!slice_equal(slice_text(call->name), name))
            continue;
        call->examples = mem_realloc(call->examples, (call->examples_count + 1) * sizeof *call->examples);
        struct service_example *example = &call->examples[call->examples_count++];
        *example = (struct service_example){0};
        buffer_append(&example->args, args.data, args.size);
        buffer_append(&example->user, user.data, user.size);
    }
}

void service_add_word(struct service *service, struct slice word)
{
    struct vm_known *known = &service->known;
    if (known->words_count < VM_KNOWN_WORDS)
        snprintf(known->words[known->words_count++], VM_KNOWN_BYTES, "%.*s", (int)word.size,
                 (const char *)word.data);
}

static void set_user(struct service *service, struct slice user)
{
    buffer_clear(&service->user);
    buffer_append(&service->user, user.data, user.size);
}

static enum pack_type type_of(struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    struct pack_item item;
    CHECK(pack_read(&reader, &item) == STATUS_OK);
    return item.type;
}

/* Appends an example's arguments, of which half are replaced by generated ones of the same type. The example knows the
 * formats that the service accepts, and the generator knows the ids that exist now. */
static void mix_args(struct slice example, struct slice generated, struct prng *prng, struct buffer *args)
{
    struct pack_reader examples = pack_reader_make(example);
    struct pack_reader others = pack_reader_make(generated);
    uint32_t count = 0;
    uint32_t others_count = 0;
    CHECK(pack_read_array(&examples, &count) == STATUS_OK);
    CHECK(pack_read_array(&others, &others_count) == STATUS_OK);
    pack_array(args, count);
    for (uint32_t i = 0; i < count; i++) {
        struct slice value, other;
        CHECK(pack_skip(&examples, PACK_DEPTH_MAX, &value) == STATUS_OK);
        if (i < others_count && pack_skip(&others, PACK_DEPTH_MAX, &other) == STATUS_OK &&
            type_of(other) == type_of(value) && prng_below(prng, 2) == 0)
            value = other;
        buffer_append(args, value.data, value.size);
    }
}

/* Chooses the arguments and the user of a call. The users have the same names as the usual generated strings, so that an
 * argument can name one. */
static void generate(struct service *service, const struct service_call *call, struct prng *prng,
                     struct buffer *args)
{
    static const char *const users[] = {"", "a", "b", "c"};
    struct buffer generated = {0};
    set_user(service, slice_text(users[prng_below(prng, sizeof users / sizeof *users)]));
    if (call->examples_count == 0 || prng_below(prng, 3) == 0) {
        vm_random_args(service->vm, slice_text(call->name), prng, &service->known, args);
        return;
    }
    const struct service_example *example = &call->examples[prng_below(prng, call->examples_count)];
    if (example->user.size > 0 && prng_below(prng, 4) > 0)
        set_user(service, buffer_slice(&example->user));
    if (prng_below(prng, 3) == 0) {
        buffer_append(args, example->args.data, example->args.size);
        return;
    }
    vm_random_args(service->vm, slice_text(call->name), prng, &service->known, &generated);
    mix_args(buffer_slice(&example->args), buffer_slice(&generated), prng, args);
    buffer_close(&generated);
}

bool service_make_up(struct service *service, struct prng *prng, struct buffer *name, struct buffer *args,
                     bool *query)
{
    if (service->commands == 0)
        return false;
    *query = service->queries > 0 && prng_chance(prng, QUERY_PARTS);
    size_t at =
        *query ? service->commands + prng_below(prng, service->queries) : prng_below(prng, service->commands);
    struct slice chosen = slice_text(service->names[at]);
    buffer_append(name, chosen.data, chosen.size);
    generate(service, &service->calls[at], prng, args); /* `calls` begins with `names`, in their order */
    return true;
}

/* Takes the user from a workload's result { call = { ... }, user = 'name' }, and returns the call. Returns any other result
 * as it is. */
static struct slice read_user(struct service *service, struct slice result)
{
    struct pack_reader reader = pack_reader_make(result);
    struct pack_item item;
    struct slice call = result;
    CHECK(pack_read(&reader, &item) == STATUS_OK);
    for (uint32_t i = 0; item.type == PACK_MAP && i < item.count; i++) {
        struct slice key, value;
        if (pack_read_text(&reader, &key) != STATUS_OK)
            return result;
        if (slice_equal(key, slice_text("call")))
            CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &call) == STATUS_OK);
        else if (slice_equal(key, slice_text("user")) && pack_read_text(&reader, &value) == STATUS_OK &&
                 value.size <= REQUEST_USER_MAX)
            set_user(service, value);
        else
            return result;
    }
    return call;
}

/* Reads the workload's result: { 'name', arguments... }, or nil. False: the client pauses, or something is wrong. */
static bool read_call(struct service *service, struct slice bytes, struct buffer *name, struct buffer *args)
{
    struct pack_reader reader = pack_reader_make(bytes);
    struct pack_item item;
    uint32_t count = 0;
    struct slice word;
    CHECK(pack_read(&reader, &item) == STATUS_OK);
    if (item.type == PACK_NIL)
        return false;
    reader = pack_reader_make(bytes);
    if (pack_read_array(&reader, &count) != STATUS_OK || count == 0 ||
        pack_read_text(&reader, &word) != STATUS_OK) {
        service_wrong(service,
                      "workload: it returns { 'command', arguments... }, or nil to pause; to choose ctx.user, "
                      "it returns { call = { 'command', arguments... }, user = 'name' }");
        return false;
    }
    if (word.size == 0 || memchr(word.data, '.', word.size) == NULL) {
        buffer_append_text(name, service->mount);
        buffer_append_byte(name, '.');
    }
    buffer_append(name, word.data, word.size);
    pack_array(args, count - 1);
    struct slice rest = pack_rest(&reader);
    buffer_append(args, rest.data, rest.size);
    if (vm_find(service->vm, buffer_slice(name)) == VM_NONE)
        service_wrong(service, "workload: there is no command or query '%.*s'", (int)word.size,
                      (const char *)word.data);
    return service->wrong[0] == 0;
}

static bool ask_workload(struct service *service, uint32_t client, uint64_t now_ms, struct prng *prng,
                         struct buffer *name, struct buffer *args)
{
    struct buffer result = {0};
    begin(service, now_ms, prng_next(prng), client);
    enum vm_outcome outcome = vm_workload(service->vm, slice_text(service->mount), &result);
    vm_end(service->vm);
    bool asks = outcome == VM_OK && read_call(service, read_user(service, buffer_slice(&result)), name, args);
    if (outcome == VM_REFUSED) {
        struct slice code, message, data;
        CHECK(error_unpack(buffer_slice(&result), &code, &message, &data) == STATUS_OK);
        service_wrong(service, "workload: %.*s", (int)message.size, (const char *)message.data);
    } else if (outcome == VM_PARK) {
        service_wrong(service, "workload: %s", vm_why(service->vm));
    }
    buffer_close(&result);
    return asks;
}

/* Repeats the client's last command, if its outcome is unknown. */
static bool repeat(struct service *service, uint32_t client, struct prng *prng, struct buffer *name,
                   struct buffer *args)
{
    if (service->current[client] == 0)
        return false;
    const struct service_op *op = &service->ops[service->current[client] - 1];
    if (op->query || op->outcome != SWARM_UNKNOWN || !prng_chance(prng, RETRY_PARTS))
        return false;
    struct pack_reader reader = pack_reader_make(slice_make(service->bytes.data + op->call, op->call_size));
    struct slice word;
    CHECK(pack_read_text(&reader, &word) == STATUS_OK);
    struct slice list;
    CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &list) == STATUS_OK);
    buffer_append(name, word.data, word.size);
    buffer_append(args, list.data, list.size);
    set_user(service, ticket_of(service, op).user);
    return true;
}

/* A real session serves only the user who opened it, so a client keeps the user of its first call in a session. */
static void keep_session_user(struct service *service, uint32_t client)
{
    if (!service->owners[client].chosen)
        buffer_append(&service->owners[client].user, service->user.data, service->user.size);
    service->owners[client].chosen = true;
    set_user(service, buffer_slice(&service->owners[client].user));
}

static bool next(void *context, uint32_t client, uint64_t now_ms, struct prng *prng, struct buffer *name,
                 struct buffer *args, bool *query)
{
    struct service *service = context;
    bool asks = true;
    buffer_clear(&service->user);
    if (!repeat(service, client, prng, name, args)) {
        const bool scripted = vm_has_workload(service->vm, slice_text(service->mount));
        asks = scripted ? ask_workload(service, client, now_ms, prng, name, args)
                        : service_make_up(service, prng, name, args, query);
        if (asks && !scripted && vm_requires_session(service->vm, buffer_slice(name)))
            keep_session_user(service, client);
    }
    *query = asks && vm_find(service->vm, buffer_slice(name)) == VM_QUERY;
    return asks;
}

static struct slice chosen_user(void *context)
{
    return buffer_slice(&((struct service *)context)->user);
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
    op->ticketed = ticket_of(service, op).session.size > 0;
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

struct workload service_workload(struct service *service)
{
    return (struct workload){.context = service,
                             .refusals_answer = true,
                             .next = next,
                             .user = chosen_user,
                             .ended = ended,
                             .begun = begun,
                             .demands_session = demands_session,
                             .wrong = wrong,
                             .verdict = verdict};
}
