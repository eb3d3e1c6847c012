/* machine/apply/secret.c - see machine/apply/secret.h. */
#include "machine/apply/secret.h"

#include <string.h>

#include "base/check.h"
#include "machine/machine_private.h"
#include "rows/host_rows.h"
#include "script/language/runtime.h"
#include "wire/pack.h"

#define SECRET "secret"

void secret_put(struct machine *machine, struct slice bytes)
{
    if (bytes.size != sizeof machine->secret.bytes)
        return;
    struct buffer value = {0};
    pack_u64(&value, machine->cluster_id);
    pack_bin(&value, bytes);
    host_put(machine->tree, HOST_MEMBERSHIP, slice_text(SECRET), (struct slice){0}, buffer_slice(&value));
    buffer_close(&value);
    secret_load(machine);
}

void secret_load(struct machine *machine)
{
    struct slice value, bytes;
    machine->secret = (struct cluster_secret){0};
    if (!host_get(machine->tree, HOST_MEMBERSHIP, slice_text(SECRET), (struct slice){0}, &value))
        return;
    struct pack_reader reader = pack_reader_make(value);
    CHECK(pack_read_u64(&reader, &machine->secret.cluster_id) == STATUS_OK);
    CHECK(pack_read_text(&reader, &bytes) == STATUS_OK && bytes.size == sizeof machine->secret.bytes);
    memcpy(machine->secret.bytes, bytes.data, bytes.size);
}

bool secret_is_missing(const struct machine *machine)
{
    return runtime_has(machine->limits.runtime, RULE_SECRET_RANDOM) &&
           machine->secret.cluster_id != machine->cluster_id;
}

bool secret_is_row(struct slice key)
{
    char first[HOST_TEXT_BYTES], second[HOST_TEXT_BYTES];
    return row_number(key) == HOST_MEMBERSHIP && host_texts(key, first, second) && strcmp(first, SECRET) == 0;
}
