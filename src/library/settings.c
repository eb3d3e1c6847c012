/* library/settings.c - see library/settings.h. */
#include "library/settings.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "library/program_disk.h"
#include "node/thread.h"
#include "replica/shared/formation.h"
#include "script/host/vm.h"

enum { READ_BYTES = 65536, STRUCT_BYTES_MAX = 4096, TIMING_MS_MAX = 600 * 1000, MEMORY_BYTES_LEAST = 64 << 20 };

/* A member needs an address, even if it has no port. The domain .invalid never resolves. */
static const char no_address[] = "embedded.invalid:1";

const char settings_wrong_size[] =
    "set the field `size` of the options to their sizeof, and use no option that this version of the library lacks";

bool settings_copy_sized(void *to, size_t size, const void *from)
{
    const size_t given = *(const size_t *)from;
    if (given < 2 * sizeof given || given > STRUCT_BYTES_MAX)
        return false;
    for (size_t i = size; i < given; i++)
        if (((const uint8_t *)from)[i] != 0)
            return false;
    memcpy(to, from, given < size ? given : size);
    return true;
}

const char *settings_copy_disk(struct tidelock_disk *table, const struct tidelock_disk *given)
{
    if (given == NULL || !settings_copy_sized(table, sizeof *table, given))
        return "set the field `size` of `disk` to its sizeof, and use no function that this version of the library "
               "lacks";
    const bool complete = table->open != NULL && table->close != NULL && table->read != NULL &&
                          table->write != NULL && table->length != NULL && table->truncate != NULL &&
                          table->sync != NULL && table->rename != NULL && table->remove != NULL &&
                          table->list != NULL;
    return complete ? NULL
                    : "`disk` lacks a function; set all but `sync_directory` and `space`, which are optional";
}

void settings_defaults(struct node_options *options)
{
    options->snapshots = (struct replica_snapshots){.bytes = NODE_SNAPSHOT_BYTES,
                                                    .work = NODE_SNAPSHOT_WORK,
                                                    .rest_ms = NODE_SNAPSHOT_REST_MS,
                                                    .padded = NODE_SNAPSHOT_PADDED,
                                                    .keep = 100000,
                                                    .keep_bytes = NODE_SNAPSHOT_KEEP_BYTES,
                                                    .packs = true,
                                                    .tends_past = true,
                                                    .past_bytes = NODE_PAST_BYTES,
                                                    .past_snapshots = NODE_PAST_SNAPSHOTS,
                                                    .past_entries = NODE_PAST_ENTRIES};
    options->scrub_rate = 1024 * 1024;
    options->resp_mount = "kv";
    options->log_level = LOG_INFO;
}

/* --- services ------------------------------------------------------------------------------------------------- */

static int directory_length(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? (int)(slash + 1 - path) : 0;
}

/* Opens a file of the module whose main file is `main_file`. If that is a symbolic link, required files that are not beside
 * the link may be beside its target. */
static FILE *open_source(const char *main_file, const char *path)
{
    char target[PATH_MAX];
    char beside[2 * PATH_MAX];
    FILE *file = fopen(path, "rbe");
    const int length = directory_length(main_file);
    if (file != NULL || strncmp(path, main_file, (size_t)length) != 0 || realpath(main_file, target) == NULL)
        return file;
    snprintf(beside, sizeof beside, "%.*s%s", directory_length(target), target, path + length);
    return fopen(beside, "rbe");
}

static enum status read_source(void *context, const char *path, struct buffer *content)
{
    const struct tidelock_service *service = context;
    if (service->source != NULL && strcmp(path, service->path) == 0) {
        buffer_append_text(content, service->source);
        return STATUS_OK;
    }
    FILE *file = open_source(service->path, path);
    if (file == NULL)
        return STATUS_NOT_FOUND;
    size_t got = 1;
    while (got > 0 && content->size <= BUNDLE_SOURCE_MAX) {
        got = fread(buffer_reserve(content, READ_BYTES), 1, READ_BYTES, file);
        content->size += got;
    }
    const bool failed = ferror(file) != 0;
    fclose(file);
    return failed ? STATUS_IO : STATUS_OK;
}

enum status settings_bundle(enum bundle_kind kind, const struct tidelock_service *service, struct buffer *bundle,
                            struct buffer *why)
{
    struct tidelock_service named = *service;
    named.path = named.path != NULL ? named.path : "service.lua";
    return bundle_build(kind, named.mount != NULL ? named.mount : "", named.path, read_source, &named, bundle, why);
}

static void *own(struct settings *settings, void *block)
{
    buffer_append(&settings->blocks, &block, sizeof block);
    return block;
}

static void add_service(struct settings *settings, const struct tidelock_service *service)
{
    struct buffer bundle = {0};
    if (settings->unbuilt.size == 0 &&
        settings_bundle(BUNDLE_ANY, service, &bundle, &settings->unbuilt) == STATUS_OK)
        settings->bundles[settings->node.bundles_count++] = buffer_slice(&bundle);
    else
        settings->node.bundles_count = 0;
    own(settings, bundle.data);
}

/* Runs on a thread of its own, because loading a module needs a known stack size, locale and rounding mode. */
static void *build_services(void *argument)
{
    struct settings *settings = argument;
    if (vm_layout_error() != NULL) /* the node refuses to start, and says why */
        return NULL;
    if (settings->program.service != NULL)
        add_service(settings, &(struct tidelock_service){.path = settings->program.service});
    for (size_t i = 0; i < settings->program.services_count; i++)
        add_service(settings, &settings->program.services[i]);
    while (settings->unbuilt.size > 0 && settings->unbuilt.data[settings->unbuilt.size - 1] == '\n')
        settings->unbuilt.size--;
    return NULL;
}

/* --- options -------------------------------------------------------------------------------------------------- */

static const char *copy(struct settings *settings, const char *string)
{
    return string != NULL ? memcpy(own(settings, mem_alloc(strlen(string) + 1)), string, strlen(string) + 1) : NULL;
}

/* The node opens its files again later, when the program may have changed its working directory. */
static const char *copy_path(struct settings *settings, const char *path)
{
    char directory[PATH_MAX];
    if (path == NULL || path[0] == 0 || path[0] == '/' || getcwd(directory, sizeof directory) == NULL)
        return copy(settings, path);
    const size_t size = strlen(directory) + strlen(path) + 2;
    char *absolute = own(settings, mem_alloc(size));
    snprintf(absolute, size, "%s/%s", directory[1] != 0 ? directory : "", path);
    return absolute;
}

static int refuse(struct buffer *why, int exit_code, const char *sentence)
{
    buffer_append_text(why, sentence);
    return exit_code;
}

/* Derives `cluster` from `listen`, or this node's address from `cluster`. With its own transport, a node needs no port. */
static int complete_addresses(struct settings *settings, struct buffer *why)
{
    struct node_options *node = &settings->node;
    struct identity_member members[RAFT_MEMBERS_MAX];
    size_t count = 0;
    if (node->cluster == NULL) {
        char line[2 * MEMBER_ADDRESS_BYTES];
        if (node->listen == NULL && node->advertise == NULL)
            node->advertise = no_address;
        snprintf(line, sizeof line, "%llu=%s", (unsigned long long)node->id,
                 node->advertise != NULL ? node->advertise : node->listen);
        node->cluster = copy(settings, line);
        node->cluster_is_default = true;
        return NODE_EXIT_OK;
    }
    if (formation_parse_line(node->cluster, members, &count, why) != STATUS_OK)
        return NODE_EXIT_USAGE;
    const char **address = node->dial != NULL ? &node->advertise : &node->listen;
    for (size_t i = 0; i < count && *address == NULL; i++)
        if (members[i].id == node->id)
            *address = copy(settings, members[i].address);
    return *address != NULL ? NODE_EXIT_OK : refuse(why, NODE_EXIT_USAGE, "`id` must be a member of `cluster`");
}

/* Returns NULL, or what is wrong. */
static const char *objection(const struct tidelock_options *given, const struct node_options *node)
{
    if (node->data == NULL || node->data[0] == 0)
        return "`data` must name the node's data directory";
    if (given->id > (uint64_t)1 << 53)
        return "`id` must be at most 2^53";
    if (given->services_count >= SETTINGS_BUNDLES_MAX || (given->services_count > 0 && given->services == NULL))
        return "`services` must point to `services_count` services, and at most 63";
    if (node->election_ms > TIMING_MS_MAX || node->heartbeat_ms > node->election_ms / 2)
        return "`election_ms` must be at least twice `heartbeat_ms`, and at most 600000";
    if (given->memory_bytes != 0 && given->memory_bytes < MEMORY_BYTES_LEAST)
        return "`memory_bytes` must be at least 64 MiB";
    if (given->log_level < 0 || given->log_level > TIDELOCK_LOG_DEBUG)
        return "`log_level` must be an enum tidelock_log_level";
    if (given->http_host != NULL && strpbrk(given->http_host, ":/ ") != NULL)
        return "`http_host` must be host names without ports, such as \"db.example,db\"";
    return secure_objection(&node->keys);
}

int settings_make(const struct tidelock_options *options, struct settings **made, struct buffer *why)
{
    struct settings *settings = *made = mem_zalloc(1, sizeof *settings);
    const struct tidelock_options *given = &settings->program;
    struct node_options *node = &settings->node;
    if (options == NULL || !settings_copy_sized(&settings->program, sizeof settings->program, options))
        return refuse(why, NODE_EXIT_USAGE, settings_wrong_size);
    settings_defaults(node);
    node->id = given->id != 0 ? given->id : 1;
    node->data = given->disk == NULL ? copy_path(settings, given->data)
                                     : copy(settings, given->data != NULL ? given->data : "the program's disk");
    node->cluster = copy(settings, given->cluster);
    node->listen = copy(settings, given->listen);
    node->advertise = copy(settings, given->advertise);
    node->trace = copy_path(settings, given->trace);
    node->program = copy_path(settings, given->binary);
    node->bundles = settings->bundles;
    node->keys = (struct node_keys){.cluster_key = copy_path(settings, given->key),
                                    .certificate = copy_path(settings, given->tls_cert),
                                    .private_key = copy_path(settings, given->tls_key),
                                    .trusted = copy_path(settings, given->tls_ca),
                                    .allow_plain = given->allow_plain};
    node->http_hosts = copy(settings, given->http_host);
    node->http_origins = copy(settings, given->http_origin);
    node->insecure = given->insecure;
    node->election_ms = given->election_ms != 0 ? given->election_ms : NODE_ELECTION_MS;
    node->heartbeat_ms = given->heartbeat_ms != 0 ? given->heartbeat_ms : (node->election_ms + 9) / 10;
    node->memory_bytes = given->memory_bytes;
    node->open_disk = given->disk != NULL ? program_disk_open : NULL;
    node->disk_context = &settings->disk;
    node->dial = given->dial;
    node->dial_context = given->context;
    const char *wrong = objection(given, node);
    if (wrong == NULL && given->disk != NULL)
        wrong = settings_copy_disk(&settings->disk, given->disk);
    if (wrong != NULL)
        return refuse(why, NODE_EXIT_USAGE, wrong);
    if (given->log_level != 0)
        node->log_level = (enum log_level)(given->log_level - TIDELOCK_LOG_ERROR + LOG_ERROR);
    const int exit_code = complete_addresses(settings, why);
    if (exit_code == NODE_EXIT_OK)
        CHECK_EQ(pthread_join(thread_start("tidelock-build", build_services, settings), NULL), 0);
    return exit_code;
}

void settings_free(struct settings *settings)
{
    if (settings == NULL)
        return;
    for (size_t i = 0; i < settings->blocks.size / sizeof(void *); i++)
        mem_free(((void **)(void *)settings->blocks.data)[i]);
    buffer_close(&settings->blocks);
    buffer_close(&settings->unbuilt);
    mem_free(settings);
}
