/* machine/code/describe_services.c - tidelock.commands and tidelock.openapi: what the services in force offer. See machine/code/deploy_private.h. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "machine/code/deploy_private.h"
#include "rows/roles.h"
#include "wire/openapi.h"
#include "wire/pack.h"

struct service {
    const char *mount;
    struct buffer interface;
};

struct services {
    const struct vm *vm;
    struct slice visible;
    struct service *list;
    size_t count;
    size_t capacity;
};

static void add(void *context, const char *mount, const char *module, double version, struct hash128 hash)
{
    struct services *services = context;
    (void)module;
    (void)version;
    (void)hash;
    if (!roles_show(services->visible, slice_text(mount)))
        return;
    MEM_RESERVE(services->list, services->capacity, services->count + 1);
    struct service *service = &services->list[services->count++];
    *service = (struct service){.mount = mount};
    (void)vm_interface(services->vm, slice_text(mount), &service->interface);
}

static int by_mount(const void *left, const void *right)
{
    return strcmp(((const struct service *)left)->mount, ((const struct service *)right)->mount);
}

static void close_services(struct services *services)
{
    for (size_t i = 0; i < services->count; i++)
        buffer_close(&services->list[i].interface);
    mem_free(services->list);
}

enum vm_outcome deploy_list_commands(const struct machine *machine, struct buffer *result)
{
    struct services services = {.vm = machine->vm, .visible = machine->visible};
    vm_mounts(machine->vm, add, &services);
    if (services.count > 1)
        qsort(services.list, services.count, sizeof *services.list, by_mount);
    pack_map(result, (uint32_t)services.count);
    for (size_t i = 0; i < services.count; i++) {
        pack_name(result, services.list[i].mount);
        buffer_append(result, services.list[i].interface.data, services.list[i].interface.size);
    }
    close_services(&services);
    return VM_OK;
}

enum vm_outcome deploy_describe_services(const struct machine *machine, struct buffer *result)
{
    struct services services = {.vm = machine->vm, .visible = machine->visible};
    struct buffer text = {0};
    vm_mounts(machine->vm, add, &services);
    openapi_begin(&text, TIDELOCK_VERSION);
    for (size_t i = 0; i < services.count; i++)
        openapi_paths(&text, slice_text(services.list[i].mount), buffer_slice(&services.list[i].interface));
    openapi_between(&text);
    for (size_t i = 0; i < services.count; i++)
        openapi_schemas(&text, slice_text(services.list[i].mount), buffer_slice(&services.list[i].interface));
    openapi_end(&text);
    pack_text(result, buffer_slice(&text));
    close_services(&services);
    buffer_close(&text);
    return VM_OK;
}
