/* library/settings.c - see library/settings.h. */
#include "library/settings.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/memory.h"
#include "library/program_disk.h"
#include "node/thread.h"
#include "replica/shared/formation.h"
#include "script/host/vm.h"

enum { READ_BYTES = 65536, STRUCT_BYTES_MAX = 4096 };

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

void settings_add_bundle(struct settings *settings, struct slice bundle)
{
    buffer_append(&settings->bundles, &bundle, sizeof bundle);
    settings->node.bundles = (const struct slice *)(void *)settings->bundles.data;
    settings->node.bundles_count++;
}

static void add_module(struct settings *settings, enum bundle_kind kind, struct tidelock_service module)
{
    struct buffer bundle = {0};
    if (settings->unbuilt.size == 0 && settings_bundle(kind, &module, &bundle, &settings->unbuilt) == STATUS_OK)
        settings_add_bundle(settings, buffer_slice(&bundle));
    else
        settings->node.bundles_count = 0;
    options_own(settings, bundle.data);
}

/* `word` is "[NAME=]FILE". */
static void add_machine(struct settings *settings, const char *word)
{
    const size_t length = strcspn(word, "=/");
    struct tidelock_service service = {.path = word};
    if (word[length] == '=') {
        char *mount = mem_zalloc(length + 1, 1);
        service.mount = memcpy(mount, word, length);
        options_own(settings, mount);
        service.path += length + 1;
    }
    add_module(settings, BUNDLE_MACHINE, service);
}

/* Runs on a thread of its own, because loading a module needs a known stack size, locale and rounding mode. */
static void *build_services(void *argument)
{
    struct settings *settings = argument;
    if (vm_layout_error() != NULL) /* the node refuses to start, and says why */
        return NULL;
    if (settings->program.service != NULL)
        add_module(settings, BUNDLE_ANY, (struct tidelock_service){.path = settings->program.service});
    for (size_t i = 0; i < settings->program.services_count; i++)
        add_module(settings, BUNDLE_ANY, settings->program.services[i]);
    for (size_t i = 0; i < settings->machines.size / sizeof(char *); i++)
        add_machine(settings, ((const char **)(void *)settings->machines.data)[i]);
    if (settings->format != NULL)
        add_module(settings, BUNDLE_FORMAT, (struct tidelock_service){.path = settings->format});
    if (settings->policy != NULL)
        add_module(settings, BUNDLE_POLICY, (struct tidelock_service){.path = settings->policy});
    while (settings->unbuilt.size > 0 && settings->unbuilt.data[settings->unbuilt.size - 1] == '\n')
        settings->unbuilt.size--;
    return NULL;
}

/* --- options -------------------------------------------------------------------------------------------------- */

static const char *copy(struct settings *settings, const char *string)
{
    return string != NULL ? options_join(settings, NULL, "", string) : NULL;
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
    const char **address = settings->program.dial != NULL ? &node->advertise : &node->listen;
    for (size_t i = 0; i < count && *address == NULL; i++)
        if (members[i].id == node->id)
            *address = copy(settings, members[i].address);
    return *address != NULL ? NODE_EXIT_OK : refuse(why, NODE_EXIT_USAGE, "`id` must be a member of `cluster`");
}

/* Sets the options that have a field in the program's struct, and then those of its list. New options get no field. */
static bool set_options(struct settings *settings, const struct tidelock_options *given, struct buffer *why)
{
    const uint64_t memory_max = (uint64_t)1 << 50;
    const struct {
        const char *name, *text;
        uint64_t number;
    } fields[] = {{"id", .number = given->id != 0 ? given->id : 1},
                  {"data", .text = given->disk == NULL ? given->data : NULL},
                  {"cluster", .text = given->cluster},
                  {"join", .text = given->join},
                  {"listen", .text = given->listen},
                  {"advertise", .text = given->advertise},
                  {"key", .text = given->key},
                  {"tls-cert", .text = given->tls_cert},
                  {"tls-key", .text = given->tls_key},
                  {"tls-ca", .text = given->tls_ca},
                  {"allow-plain", .text = given->allow_plain ? "true" : NULL},
                  {"insecure", .text = given->insecure ? "true" : NULL},
                  {"heartbeat", .number = given->heartbeat_ms},
                  {"election", .number = given->election_ms},
                  {"trace", .text = given->trace},
                  {"memory-bytes", .number = given->memory_bytes < memory_max ? given->memory_bytes : memory_max}};
    const struct number_mode mode = number_mode_reset();
    bool valid = true;
    for (size_t i = 0; valid && i < sizeof fields / sizeof fields[0]; i++) {
        char number[24];
        snprintf(number, sizeof number, "%llu", (unsigned long long)fields[i].number);
        const char *value = fields[i].number != 0 ? number : fields[i].text;
        valid = value == NULL || options_set(settings, slice_text(fields[i].name), value, why);
    }
    for (const char *const *one = given->settings; valid && one != NULL && *one != NULL; one++) {
        const size_t length = strcspn(*one, "=");
        valid =
            options_set(settings, slice_make(*one, length), (*one)[length] != 0 ? *one + length + 1 : NULL, why);
    }
    number_mode_restore(&mode);
    return valid;
}

/* Returns NULL, or what is wrong. */
static const char *objection(struct settings *settings, const struct tidelock_options *given)
{
    if (settings->node.data == NULL || settings->node.data[0] == 0)
        return "`data` must name the node's data directory";
    const struct node_options *node = &settings->node;
    if (node->join != NULL && node->cluster == NULL && node->listen == NULL && node->advertise == NULL)
        return "`join` needs this node's address; set `listen`, or with `dial` set `advertise`";
    if (given->services_count > 0 && given->services == NULL)
        return "`services` must point to `services_count` services";
    if (given->log_level < 0 || given->log_level > TIDELOCK_LOG_TRACE)
        return "`log_level` must be an enum tidelock_log_level";
    if (given->http_host != NULL && strpbrk(given->http_host, ":/ ") != NULL)
        return "`http_host` must be host names without ports, such as \"db.example,db\"";
    const char *wrong = given->disk != NULL ? settings_copy_disk(&settings->disk, given->disk) : NULL;
    return wrong != NULL ? wrong : options_finish(settings);
}

int settings_make(const struct tidelock_options *options, struct settings **made, struct buffer *why)
{
    struct settings *settings = *made = options_new();
    const struct tidelock_options *given = &settings->program;
    struct node_options *node = &settings->node;
    if (options == NULL || !settings_copy_sized(&settings->program, sizeof settings->program, options))
        return refuse(why, NODE_EXIT_USAGE, settings_wrong_size);
    if (given->keep_tokens && given->drop_tokens)
        return refuse(why, NODE_EXIT_USAGE, "`keep_tokens` cannot be combined with `drop_tokens`");
    settings->embedded = true;
    if (given->disk != NULL)
        node->data = copy(settings, given->data != NULL ? given->data : "the program's disk");
    if (given->log_level > 0)
        node->log_level = (enum log_level)(given->log_level - TIDELOCK_LOG_ERROR + LOG_ERROR);
    node->program = options_path(settings, given->binary);
    node->http_hosts = copy(settings, given->http_host);
    node->http_origins = copy(settings, given->http_origin);
    node->open_disk = given->disk != NULL ? program_disk_open : NULL;
    node->disk_context = &settings->disk;
    if (!set_options(settings, given, why))
        return NODE_EXIT_USAGE;
    const char *wrong = objection(settings, given);
    const int exit_code = wrong != NULL ? refuse(why, NODE_EXIT_USAGE, wrong) : complete_addresses(settings, why);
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
    buffer_close(&settings->machines);
    buffer_close(&settings->bundles);
    buffer_close(&settings->unbuilt);
    mem_free(settings);
}
