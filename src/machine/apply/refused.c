/* machine/apply/refused.c - see machine/apply/refused.h. */
#include "machine/apply/refused.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/trace.h"
#include "rows/host_rows.h"
#include "wire/error.h"
#include "wire/pack.h"

enum { REFUSED_BYTES = 700 /* of the sentence kept */ };

void refused_sentence(char *text, size_t size, struct slice mount, struct slice why)
{
    snprintf(text, size, "mount %.*s has no code: its module was refused when the cluster was formed: %.*s",
             (int)mount.size, (const char *)mount.data, (int)why.size, (const char *)why.data);
}

/* Why the module for a mount was refused, if it was. */
bool refused_find(const struct machine *machine, struct slice mount, struct slice *why)
{
    bool found = host_get(machine->tree, HOST_REFUSED, mount, slice_make(NULL, 0), why);
    struct pack_reader reader = pack_reader_make(found ? *why : slice_make(NULL, 0));
    return found && pack_read_text(&reader, why) == STATUS_OK;
}

/* For a name whose mount has no code, for it was refused, or another's, for it is being migrated: the error that says
 * so. */
bool refused_pack_error(const struct machine *machine, struct slice name, struct buffer *result)
{
    const uint8_t *dot = name.size > 0 ? memchr(name.data, '.', name.size) : NULL;
    struct slice why;
    struct slice mount = slice_make(name.data, dot != NULL ? (size_t)(dot - name.data) : 0);
    if (dot != NULL && slice_equal(mount, slice_text(machine->migration.mount))) {
        error_pack(result, ERROR_BUSY, "this mount is being migrated; try again");
        return true;
    }
    if (dot == NULL || !refused_find(machine, mount, &why))
        return false;
    char text[900];
    refused_sentence(text, sizeof text, mount, why);
    error_pack(result, ERROR_SCRIPT_ERROR, text);
    return true;
}

void refused_list(struct machine *machine, struct slice mount, struct slice packed_why)
{
    pack_text(&machine->refused, mount);
    buffer_append(&machine->refused, packed_why.data, packed_why.size);
    machine->refused_count++;
}

void refused_forget(struct machine *machine, struct slice mount)
{
    struct buffer listed = {0};
    uint32_t count = machine->refused_count;
    machine->catalog_version += host_del(machine->tree, HOST_REFUSED, mount, slice_make(NULL, 0));
    buffer_append(&listed, machine->refused.data, machine->refused.size);
    struct pack_reader reader = pack_reader_make(buffer_slice(&listed));
    buffer_clear(&machine->refused);
    machine->refused_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct slice name, why;
        CHECK(pack_read_text(&reader, &name) == STATUS_OK);
        CHECK(pack_skip(&reader, 1, &why) == STATUS_OK);
        if (!slice_equal(name, mount))
            refused_list(machine, name, why);
    }
    buffer_close(&listed);
}

/* The refusal is part of the state, so that all nodes report the same, and the other modules keep running. */
void refused_keep(struct machine *machine, struct slice mount, struct slice why)
{
    struct buffer value = {0};
    pack_text(&value, slice_make(why.data, why.size < REFUSED_BYTES ? why.size : REFUSED_BYTES));
    host_put(machine->tree, HOST_REFUSED, mount, slice_make(NULL, 0), buffer_slice(&value));
    refused_list(machine, mount, buffer_slice(&value));
    buffer_close(&value);
    LOG(LOG_ERROR, "machine", "the module for mount %.*s was refused: %.*s", (int)mount.size,
        (const char *)mount.data, (int)why.size, (const char *)why.data);
}
