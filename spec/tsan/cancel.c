/* spec/tsan/cancel.c - one thread applies commands, and cancels the endless query that another runs over a frozen state. The same
 * reader then answers the next query. Run under ThreadSanitizer. */
#include <pthread.h>

#include "base/cancel.h"
#include "base/check.h"
#include "machine/reader.h"
#include "machine/snapshot/snapshot.h"
#include "script/extension/bundle_build.h"
#include "script/language/runtime.h"
#include "wire/entry.h"
#include "wire/pack.h"

enum { ROUNDS = 20, KEYS = 200 };

/* `spin` is stopped by the count hook, and `search` by a charge in C. */
static const char SERVICE[] = "return { name = 't', version = 1, state = { rows = 'map' },\n"
                              "  commands = { set = function(ctx, key) ctx.db.rows:put(key, ctx.index) end },\n"
                              "  queries = { get = function(ctx) return ctx.db.rows:get(0) end,\n"
                              "    spin = function(ctx) while true do ctx.db.rows:get(0) end end,\n"
                              "    search = function() return ('a'):rep(30000):find('.-.-.-b') end } }";

struct work {
    struct reader *reader;
    struct machine_frozen *frozen;
    const char *query;
    struct cancel cancel;
    struct machine_results results;
};

static enum status read_service(void *, const char *, struct buffer *content)
{
    buffer_append(content, SERVICE, sizeof SERVICE - 1);
    return STATUS_OK;
}

static void apply(struct machine *machine, uint8_t kind, struct slice payload)
{
    struct machine_results results = {};
    struct buffer record = {};
    struct entry entry = {.index = machine_applied(machine) + 1,
                          .term = 1,
                          .stamp_ms = 1700000000000,
                          .kind = kind,
                          .payload = payload};
    entry_encode(&record, &entry, 0);
    CHECK_EQ(machine_apply(machine, buffer_slice(&record), false, &results), entry.index);
    buffer_close(&record);
}

static void set_all(struct machine *machine)
{
    struct buffer payload = {};
    for (unsigned key = 0; key < KEYS; key++) {
        buffer_clear(&payload);
        pack_text(&payload, slice_text("t.set"));
        pack_array(&payload, 1);
        pack_u64(&payload, key);
        apply(machine, ENTRY_COMMAND, buffer_slice(&payload));
    }
    buffer_close(&payload);
}

static void *run_query(void *context)
{
    struct work *work = context;
    reader_query(work->reader, work->frozen, slice_text(work->query), slice_text("\x90"), 0, nullptr, &work->cancel,
                 &work->results);
    return nullptr;
}

int main()
{
    struct machine *machine = machine_new(&(struct machine_options){.runtime = RUNTIME_NEWEST});
    struct reader *reader = reader_new(0);
    struct buffer bundle = {}, why = {};
    CHECK(bundle_build(BUNDLE_MACHINE, "t", "t.lua", read_service, nullptr, &bundle, &why) == STATUS_OK);
    apply(machine, ENTRY_CONFIGURATION, slice_text("set"));
    apply(machine, ENTRY_BUNDLE, buffer_slice(&bundle));
    set_all(machine);
    int interrupted = 0;
    for (int round = 0; round < ROUNDS; round++) {
        struct machine_frozen *frozen = machine_share(machine);
        /* The misses keep a thread that starts late from ending before its query has begun. */
        struct work endless = {reader, frozen, round % 2 == 0 ? "t.spin" : "t.search", .cancel.misses = 2};
        pthread_t thread;
        CHECK(pthread_create(&thread, nullptr, run_query, &endless) == 0);
        set_all(machine);
        atomic_store(&endless.cancel.is_set, true);
        CHECK(pthread_join(thread, nullptr) == 0);
        interrupted += endless.results.count == 0; /* else it has spent its budget first */
        struct work next = {reader, frozen, .query = "t.get"};
        run_query(&next);
        CHECK(next.results.count == 1 && next.results.list[0].ok);
        machine_thaw(machine, frozen);
    }
    CHECK(interrupted > 0);
    reader_free(reader);
    machine_free(machine);
    buffer_close(&bundle);
    return 0;
}
