/* tools/sim/workload/next_call.c - chooses a client's next call: by the module's workload, or from declarations and examples. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/sim/workload/service_private.h"
#include "wire/error.h"
#include "wire/pack.h"

enum { QUERY_PARTS = 300000, RETRY_PARTS = 500000 };

void service_add_example(struct service *service, struct slice name, struct slice args, struct slice caller)
{
    for (size_t i = 0; i < service->names_count; i++) {
        struct service_call *call = &service->calls[i];
        if (!slice_equal(slice_text(call->name), name))
            continue;
        call->examples = mem_realloc(call->examples, (call->examples_count + 1) * sizeof *call->examples);
        struct service_example *example = &call->examples[call->examples_count++];
        *example = (struct service_example){0};
        buffer_append(&example->args, args.data, args.size);
        buffer_append(&example->caller, caller.data, caller.size);
    }
}

void service_add_word(struct service *service, struct slice word)
{
    struct vm_known *known = &service->known;
    if (known->words_count < VM_KNOWN_WORDS)
        snprintf(known->words[known->words_count++], VM_KNOWN_BYTES, "%.*s", (int)word.size,
                 (const char *)word.data);
}

/* `user` and `claims` may lie in service->caller. */
static void set_caller(struct service *service, struct slice user, struct slice claims)
{
    struct buffer ticket = {0};
    request_pack_ticket(&(struct request){.user = user, .claims = claims}, &ticket);
    buffer_close(&service->caller);
    service->caller = ticket;
}

static struct request caller_of(const struct buffer *ticket)
{
    struct request caller = {0};
    CHECK(request_read_ticket(buffer_slice(ticket), &caller));
    return caller;
}

/* Chooses a caller for whom a function is meant: an end user whom its rule admits, or a token if it has no rule. Tokens have
 * the same names as the usual generated strings, so that an argument can name one. */
static void generate_caller(struct service *service, const struct user_rule *rule, struct prng *prng)
{
    static const char *const tokens[] = {"", "a", "b", "c"};
    static const char *const users[] = {"dev|a", "dev|b", "dev|c",
                                        USER_GUEST_PREFIX "0000000000000000000000000000000a",
                                        USER_GUEST_PREFIX "0000000000000000000000000000000b"};
    struct buffer claims = {0};
    if (rule->allow == ALLOW_ROLE)
        pack_put_string(pack_fields(&claims), "role", rule->role);
    const char *user = rule->allow == ALLOW_TOKENS ? tokens[prng_below(prng, 4)]
                                                   : users[prng_below(prng, rule->allow == ALLOW_GUESTS ? 5 : 3)];
    set_caller(service, slice_text(user), buffer_slice(&claims));
    buffer_close(&claims);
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

/* Chooses the arguments and the caller of a call. */
static void generate(struct service *service, const struct service_call *call, struct prng *prng,
                     struct buffer *args)
{
    struct buffer generated = {0};
    generate_caller(service, vm_rule(service->vm, slice_text(call->name)), prng);
    if (call->examples_count == 0 || prng_below(prng, 3) == 0) {
        vm_random_args(service->vm, slice_text(call->name), prng, &service->known, args);
        return;
    }
    const struct service_example *example = &call->examples[prng_below(prng, call->examples_count)];
    const struct request caller = caller_of(&example->caller);
    if (caller.user.size > 0 && prng_below(prng, 4) > 0)
        set_caller(service, caller.user, caller.claims);
    if (prng_below(prng, 3) == 0) {
        buffer_append(args, example->args.data, example->args.size);
        return;
    }
    vm_random_args(service->vm, slice_text(call->name), prng, &service->known, &generated);
    mix_args(buffer_slice(&example->args), buffer_slice(&generated), prng, args);
    buffer_close(&generated);
}

static void generate_call(struct service *service, const struct service_target *target, struct prng *prng,
                          struct buffer *name, struct buffer *args, bool *query)
{
    *query = target->commands == 0 || (target->queries > 0 && prng_chance(prng, QUERY_PARTS));
    size_t at = target->first;
    at += *query ? target->commands + prng_below(prng, target->queries) : prng_below(prng, target->commands);
    buffer_append_text(name, service->names[at]);
    generate(service, &service->calls[at], prng, args); /* `calls` begins with `names`, in their order */
}

bool service_make_up(struct service *service, struct prng *prng, struct buffer *name, struct buffer *args,
                     bool *query)
{
    if (service->targets[0].commands == 0)
        return false;
    generate_call(service, &service->targets[0], prng, name, args, query);
    return true;
}

bool service_simulate(struct service *service, const char *task, struct slice input, uint64_t now_ms, uint64_t seed,
                      struct buffer *result)
{
    service_begin_call(service->vm, now_ms, seed, 1, (struct slice){0});
    const enum vm_outcome outcome = vm_simulate(service->vm, slice_text(service->mount), task, input, result);
    vm_end(service->vm);
    if (outcome == VM_PARK)
        error_pack(result, ERROR_SCRIPT_ERROR, vm_why(service->vm));
    return outcome == VM_OK;
}

/* Takes the caller from a workload's result { call = { ... }, user = 'name', claims = { ... } }, and returns the call. Returns any
 * other result as it is. */
static struct slice read_caller(struct service *service, struct slice result)
{
    struct pack_reader reader = pack_reader_make(result);
    struct pack_item item;
    struct slice call = result, user = {0}, claims = {0};
    CHECK(pack_read(&reader, &item) == STATUS_OK);
    for (uint32_t i = 0; item.type == PACK_MAP && i < item.count; i++) {
        struct slice key;
        if (pack_read_text(&reader, &key) != STATUS_OK)
            return result;
        if (slice_equal(key, slice_text("call")))
            CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &call) == STATUS_OK);
        else if (slice_equal(key, slice_text("claims")))
            CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &claims) == STATUS_OK);
        else if (!slice_equal(key, slice_text("user")) || pack_read_text(&reader, &user) != STATUS_OK)
            return result;
    }
    set_caller(service, user, claims.size > 1 ? claims : (struct slice){0}); /* one byte: {} */
    return request_read_ticket(buffer_slice(&service->caller), &(struct request){0}) ? call : result;
}

/* Reads the workload's result: { 'name', arguments... }, or nil. False: the client pauses, or something is wrong. */
static bool read_call(struct service *service, const char *mount, struct slice bytes, struct buffer *name,
                      struct buffer *args)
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
                      "it returns { call = { 'command', arguments... }, user = 'name' }; an end user like "
                      "'dev|ann' may also have claims = { role = 'staff' }");
        return false;
    }
    if (word.size == 0 || memchr(word.data, '.', word.size) == NULL) {
        buffer_append_text(name, mount);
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

static bool ask_workload(struct service *service, const char *mount, uint32_t client, uint64_t now_ms,
                         struct prng *prng, struct buffer *name, struct buffer *args)
{
    struct buffer result = {0};
    struct buffer earlier = {0};
    call_results_pack(&service->results[client], slice_text(mount), &earlier);
    service_begin_call(service->vm, now_ms, prng_next(prng), client, buffer_slice(&earlier));
    enum vm_outcome outcome = vm_workload(service->vm, slice_text(mount), &result);
    vm_end(service->vm);
    buffer_close(&earlier);
    bool asks =
        outcome == VM_OK && read_call(service, mount, read_caller(service, buffer_slice(&result)), name, args);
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
    const struct request caller = service_ticket_of(service, op);
    set_caller(service, caller.user, caller.claims);
    return true;
}

/* A real session serves only the user who opened it, so a client keeps the user of its first call in a session. It keeps one
 * of each kind, because no one kind may call everything. */
static void keep_session_user(struct service *service, uint32_t client)
{
    const struct request caller = caller_of(&service->caller);
    struct service_owner *owner =
        &service->owners[client][user_is_end_user(caller.user) + user_is_guest(caller.user)];
    if (!owner->chosen && caller.user.size > 0) {
        owner->size = caller.user.size;
        memcpy(owner->user, caller.user.data, owner->size);
    }
    owner->chosen = true;
    set_caller(service, slice_make(owner->user, owner->size), caller.claims);
}

bool service_next_call(void *context, uint32_t client, uint64_t now_ms, struct prng *prng, struct buffer *name,
                       struct buffer *args, bool *query)
{
    struct service *service = context;
    bool asks = true;
    buffer_clear(&service->caller);
    if (!repeat(service, client, prng, name, args)) {
        const struct service_target *target = service->targets;
        if (service->targets_count > 1) /* a draw would change the calls of a single service's seeds */
            target += prng_below(prng, service->targets_count);
        if (target->has_workload)
            asks = ask_workload(service, target->mount, client, now_ms, prng, name, args);
        else
            generate_call(service, target, prng, name, args, query);
        if (!target->has_workload && vm_requires_session(service->vm, buffer_slice(name)))
            keep_session_user(service, client);
    }
    *query = asks && vm_find(service->vm, buffer_slice(name)) == VM_QUERY;
    if (asks)
        call_results_begin(&service->results[client], buffer_slice(name), buffer_slice(args),
                           caller_of(&service->caller).user);
    return asks;
}
