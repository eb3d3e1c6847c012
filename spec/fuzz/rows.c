/* rows.c - the arguments of tidelock.rows (script/host/browse.h): the answer is one whole value, a page or a refusal. */
#include "entries.h"
#include "fuzz.h"
#include "wire/entry.h"
#include "wire/pack.h"

static void pack_key(struct buffer *out, uint32_t elements)
{
    if (elements > 1)
        pack_array(out, elements);
    pack_text(out, slice_text("a"));
    if (elements > 1)
        pack_number(out, 1.5);
    if (elements > 2)
        pack_boolean(out, true);
}

static void honest(void)
{
    static const char *const bounds[] = {"key", "prefix", "from", "before", "after"};
    struct buffer out = {0};
    for (uint32_t i = 0; i < 15; i++) {
        buffer_clear(&out);
        pack_array(&out, 3);
        pack_text(&out, slice_text("kv"));
        pack_text(&out, slice_text("m"));
        const struct pack_fields fields = pack_fields(&out);
        pack_key(pack_put(fields, bounds[i % 5]), 1 + i % 3);
        pack_put_u64(fields, "limit", 1 + i);
        pack_put_boolean(fields, "reverse", i % 2 == 0);
        pack_put_boolean(fields, "keys_only", i % 4 == 0);
        fuzz_honest(buffer_slice(&out));
    }
    buffer_close(&out);
}

static void read_rows(struct slice input)
{
    static struct machine *machine; /* one for all inputs: none changes it */
    static struct machine_results results;
    if (machine == NULL) {
        machine = machine_new(&(struct machine_options){.lua_bytes_max = 32 * 1024 * 1024});
        entries_found(machine, &results);
        CHECK(entries_apply(machine, ENTRY_COMMAND, slice_text("\xA7kv.fill\x90"), &results) && results.list[0].ok);
    }
    for (uint64_t now_ms = 0; now_ms <= 2000000000000; now_ms += 2000000000000) { /* then a row has run out */
        results.count = 0;
        buffer_clear(&results.bytes);
        machine_query(machine, slice_text("tidelock.rows"), input, now_ms, &results);
        CHECK_EQ(results.count, 1);
        CHECK(pack_check(buffer_slice(&results.bytes)) == STATUS_OK);
    }
}

const struct fuzz_target fuzz_rows = {"rows", honest, read_rows};
