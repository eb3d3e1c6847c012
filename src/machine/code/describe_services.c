/* machine/code/describe_services.c - tidelock.commands and tidelock.openapi: what the services in force offer. See machine/code/deploy_private.h. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "machine/code/deploy_private.h"
#include "rows/roles.h"
#include "wire/openapi.h"
#include "wire/pack.h"

struct services {
    const struct vm *vm;
    struct slice visible;
    struct openapi_service *list;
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
    struct openapi_service *service = &services->list[services->count++];
    *service = (struct openapi_service){.mount = mount};
    (void)vm_interface(services->vm, slice_text(mount), &service->interface);
}

static int by_mount(const void *left, const void *right)
{
    return strcmp(((const struct openapi_service *)left)->mount, ((const struct openapi_service *)right)->mount);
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
    if (services.count > 1) /* so that all nodes give the same operation ids */
        qsort(services.list, services.count, sizeof *services.list, by_mount);
    openapi_write(&text, TIDELOCK_VERSION, services.list, services.count);
    pack_text(result, buffer_slice(&text));
    close_services(&services);
    buffer_close(&text);
    return VM_OK;
}
