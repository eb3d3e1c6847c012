/* spec/bench/micro/machine.c - kv.set through machine, sandbox and tree alone: what applying a command costs.
 *
 *   make micro        (or: build/release/micro-machine FILE ROWS...)
 *
 * Commands are encoded beforehand: kv.set of a random key of ROWS, 64-byte values, applied in batches of 64 with results
 * wanted, after the rows are there. Then the same beside 10,000 live queries that nobody writes to: half have read a row, half
 * a range. Prints one line a size: microseconds a command. Depends on libcore. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/prng.h"
#include "machine/machine.h"
#include "machine/reader.h"
#include "script/extension/bundle_build.h"
#include "wire/entry.h"
#include "wire/pack.h"

#include "micro.h"

enum { COMMANDS = 300000, VALUE_BYTES = 64, LIVE_QUERIES = 10000, TURNS = 5 };

static void add_set(struct buffer *out, uint64_t key)
{
    struct buffer payload = {0};
    char text[32];
    char value[VALUE_BYTES];
    memset(value, 'v', sizeof value);
    snprintf(value, sizeof value, "%llu", (unsigned long long)next_index);
    snprintf(text, sizeof text, "key-%012llu", (unsigned long long)key);
    pack_text(&payload, slice_text("kv.set"));
    pack_array(&payload, 2);
    pack_text(&payload, slice_text(text));
    pack_text(&payload, slice_make(value, sizeof value));
    add_entry(out, ENTRY_COMMAND, buffer_slice(&payload));
    buffer_close(&payload);
}

static void follow(struct machine *machine, struct machine_results *results)
{
    struct buffer args = {0};
    uint64_t used = 0;
    for (uint32_t i = 0; i < LIVE_QUERIES; i++) {
        char text[32];
        snprintf(text, sizeof text, "quiet-%u", i);
        buffer_clear(&args);
        pack_array(&args, 1);
        pack_text(&args, slice_text(text));
        CHECK(machine_query_live(machine, i, slice_text(i % 2 == 0 ? "kv.get" : "kv.list"), buffer_slice(&args),
                                 &used, results));
    }
    buffer_close(&args);
}

/* Returns the microseconds of a command. */
static double measure(struct machine *machine, uint64_t rows, struct prng *prng, struct machine_results *results)
{
    struct buffer records = {0};
    for (int i = 0; i < COMMANDS; i++)
        add_set(&records, prng_below(prng, rows));
    const double start = now_us();
    apply(machine, buffer_slice(&records), results);
    const double spent = now_us() - start;
    buffer_close(&records);
    return spent / COMMANDS;
}

static void run(struct slice bundle, uint64_t rows)
{
    struct machine_options options = {.runtime = RUNTIME_NEWEST};
    struct machine *machine = machine_new(&options);
    struct machine_results results = {0};
    struct buffer records = {0};
    struct prng prng;
    prng_seed(&prng, 1);
    next_index = 1;
    add_entry(&records, ENTRY_CONFIGURATION, slice_text("x"));
    add_entry(&records, ENTRY_BUNDLE, bundle);
    apply(machine, buffer_slice(&records), &results);
    for (uint64_t key = 0; key < rows;) {
        buffer_clear(&records);
        for (int i = 0; i < 10000 && key < rows; i++)
            add_set(&records, key++);
        apply(machine, buffer_slice(&records), &results);
    }
    double alone = 1e9;
    double followed = 1e9;
    for (int turn = 0; turn < TURNS; turn++) { /* the fastest turn is the one that other programs disturbed least */
        const double one = measure(machine, rows, &prng, &results);
        follow(machine, &results);
        const double other = measure(machine, rows, &prng, &results);
        for (uint32_t i = 0; i < LIVE_QUERIES; i++)
            machine_live_end(machine, i);
        alone = one < alone ? one : alone;
        followed = other < followed ? other : followed;
    }
    struct machine_status status;
    machine_get_status(machine, &status);
    printf("%8llu rows: %.3f us a command, %.3f beside %d quiet live queries (%llu bytes of state)\n",
           (unsigned long long)rows, alone, followed, LIVE_QUERIES, (unsigned long long)status.bytes);
    machine_free(machine);
    buffer_close(&records);
    buffer_close(&results.bytes);
    mem_free(results.list);
}

int main(int count, char **words)
{
    struct buffer bundle = {0};
    struct buffer why = {0};
    if (count < 3 || bundle_build(BUNDLE_MACHINE, "kv", words[1], read_file, NULL, &bundle, &why) != STATUS_OK) {
        fprintf(stderr, "%.*s\nusage: micro-machine FILE ROWS...\n", (int)why.size, (const char *)why.data);
        return 2;
    }
    for (int i = 2; i < count; i++)
        run(buffer_slice(&bundle), strtoull(words[i], NULL, 10));
    buffer_close(&bundle);
    return 0;
}
