/* library/options.c - see library/options.h. */
#include "library/options.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/memory.h"
#include "machine/old/self_calls.h"
#include "script/language/runtime.h"
#include "storage/snapshot/snapshot_file.h"
#include "wire/pack.h"

#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define ALNUM LOWER "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

void *options_own(struct settings *settings, void *block)
{
    buffer_append(&settings->blocks, &block, sizeof block);
    return block;
}

const char *options_join(struct settings *settings, const char *first, const char *separator, const char *last)
{
    if (first == NULL)
        first = separator = "";
    const size_t size = strlen(first) + strlen(separator) + strlen(last) + 1;
    char *joined = options_own(settings, mem_alloc(size));
    snprintf(joined, size, "%s%s%s", first, separator, last);
    return joined;
}

const char *options_path(struct settings *settings, const char *path)
{
    char directory[PATH_MAX];
    if (!settings->embedded || path == NULL || path[0] == 0 || path[0] == '/' ||
        getcwd(directory, sizeof directory) == NULL)
        return path != NULL ? options_join(settings, NULL, "", path) : NULL;
    return options_join(settings, directory[1] != 0 ? directory : "", "/", path);
}

static bool consists_of(const char *text, const char *characters)
{
    return text[0] != 0 && text[strspn(text, characters)] == 0;
}

static const char *take_address(struct settings *settings, const char *value)
{
    (void)settings;
    return strchr(value, ':') != NULL ? NULL : "write HOST:PORT, like 127.0.0.1:7301";
}

static const char *take_entries(struct settings *settings, const char *value)
{
    (void)settings;
    struct buffer ranges = {0};
    const bool valid = self_calls_parse(value, &ranges);
    buffer_close(&ranges);
    return valid ? NULL : "expects none, or indexes and ranges like 12,15-20";
}

static const char *take_cluster_id(struct settings *settings, const char *value)
{
    const bool is_id = strlen(value) == 16 && strspn(value, "0123456789abcdefABCDEF") == 16;
    settings->node.cluster_id = is_id ? strtoull(value, NULL, 16) : 0;
    return settings->node.cluster_id != 0 ? NULL : "expects the 16 hexadecimal digits that tidelock status shows";
}

static const char *take_machine(struct settings *settings, const char *value)
{
    buffer_append(&settings->machines, &value, sizeof value);
    return NULL;
}

static const char *take_zone(struct settings *settings, const char *value)
{
    struct replica_self *self = &settings->node.self;
    bool valid = (size_t)snprintf(self->zone, sizeof self->zone, "%s", value) < sizeof self->zone;
    for (const char *at = value; *at != 0; at++)
        valid = valid && (uint8_t)*at >= ' ' && *at != 0x7f;
    self->zone_given = true;
    return valid ? NULL : "expects at most 63 bytes, without control characters";
}

static const char *take_priority(struct settings *settings, const char *value)
{
    (void)value;
    settings->node.self.priority_given = true;
    return NULL;
}

static struct slice tag_key(const char *tag)
{
    return slice_make(tag, strcspn(tag, "="));
}

/* Keeps the tags in the order of their keys, which the canonical map needs. */
static const char *take_tag(struct settings *settings, const char *value)
{
    const char **tags = settings->tags;
    size_t at = 0;
    if (value[0] == '=' || strchr(value, '=') == NULL)
        return "write it as KEY=VALUE";
    while (tags[at] != NULL && slice_compare(tag_key(tags[at]), tag_key(value)) < 0)
        at++;
    if (tags[at] != NULL && !slice_equal(tag_key(tags[at]), tag_key(value)))
        memmove(&tags[at + 1], &tags[at], (MEMBER_TAGS_MAX - at) * sizeof *tags);
    tags[at] = value;
    return tags[MEMBER_TAGS_MAX] == NULL ? NULL : "a node has at most 8 tags";
}

static const char *take_past_bytes(struct settings *settings, const char *value)
{
    (void)value;
    settings->node.snapshots.past_snapshots = 0;
    return NULL;
}

static const char *take_resp(struct settings *settings, const char *value)
{
    settings->node.resp_mount = strcmp(value, "off") != 0 ? value : NULL;
    return strspn(value, LOWER) > 0 && consists_of(value, LOWER "0123456789_") ? NULL
                                                                               : "expects a mount, like kv, or off";
}

static const char *take_http_host(struct settings *settings, const char *value)
{
    settings->node.http_hosts = options_join(settings, settings->node.http_hosts, ",", value);
    return consists_of(value, ALNUM ".-") ? NULL : "write a host name without port, like db.example";
}

static const char *take_trusted_proxy(struct settings *settings, const char *value)
{
    settings->node.trusted_proxies = options_join(settings, settings->node.trusted_proxies, ",", value);
    return node_is_address_range(value) ? NULL : "expects an IP address, or a range like 100.64.0.0/10";
}

static const char *take_http_origin(struct settings *settings, const char *value)
{
    const char *rest = value + strspn(value, ALNUM);
    settings->node.http_origins = options_join(settings, settings->node.http_origins, ",", value);
    const char *end = rest + strspn(rest, ":/");
    const bool has_scheme = rest != value && end == rest + 3 && strncmp(rest, "://", 3) == 0;
    end += strspn(end, ALNUM ".:[]-");
    const bool valid = has_scheme && end > rest + 3 && (*end == 0 || strcmp(end - 1, ":*") == 0);
    return valid || strcmp(value, "*") == 0 ? NULL
                                            : "write it as browsers do, without a path: https://shop.example";
}

#define AT(field) offsetof(struct settings, field), sizeof(((struct settings *)NULL)->field)
#define NOWHERE   0, 0
#define LARGE     ((uint64_t)1 << 50)

/* clang-format off */
const struct option_row option_rows[] = {
    {"id", "N", OPTION_COUNT, 0, AT(node.id), .help = "this node's number", 1, (uint64_t)1 << 53},
    {"data", "DIR", OPTION_PATH, 0, AT(node.data), .help = "the data directory, which is created if its parent exists"},
    {"listen", "H:P", OPTION_TEXT, 0, AT(node.listen), .help = "the address for members and clients", .take = take_address},
    {"advertise", "H:P", OPTION_TEXT, 0, AT(node.advertise), .take = take_address,
     .help = "the address at which other nodes reach --listen through a proxy or NAT; --cluster has it, too"},
    {"cluster", "LINE", OPTION_TEXT, 0, AT(node.cluster),
     .help = "all members, as 1=H:P,2=H:P,...; needed again only after all have moved to new addresses"},
    {"cluster-id", "ID", OPTION_TEXT, 0, NOWHERE, .variable = "TIDELOCK_CLUSTER_ID", .take = take_cluster_id,
     .help = "run only in the cluster with this id, and never found one; give it once the cluster has formed"},
    {"machine", "[NAME=]FILE", OPTION_TEXT, OPTION_MANY, NOWHERE, .help = "a service, on a first start", .take = take_machine},
    {"format", "FILE", OPTION_TEXT, 0, AT(format), .help = "the snapshot format, on a first start; without it, rows are MessagePack"},
    {"policy", "FILE", OPTION_TEXT, 0, AT(policy), .help = "the membership policy, on a first start; without it, operators decide"},
    {"join", "H:P,...", OPTION_TEXT, 0, AT(node.join), .take = take_address,
     .help = "members to ask for admission, and later to tell a new address. With --cluster, too, one line fits every start: "
             "a new directory joins if the cluster has formed, and forms it otherwise"},
    {"token-file", "FILE", OPTION_PATH, 0, AT(node.token_file),
     .help = "an admin token for --join (or TIDELOCK_TOKEN), if the cluster has no key and limits clients without a token"},
    {"config", "FILE", OPTION_PATH, OPTION_START_ONLY, NOWHERE,
     .help = "a Lua file that returns a table of options; the command line overrides it"},
    {"zone", "NAME", OPTION_TEXT, 0, NOWHERE, .help = "the node's location, for policies", .take = take_zone},
    {"tag", "KEY=VALUE", OPTION_TEXT, OPTION_MANY, NOWHERE, .help = "another fact for policies", .take = take_tag},
    {"priority", "N", OPTION_COUNT, 0, AT(node.self.priority), .take = take_priority,
     .help = "the voter with the highest priority leads once it has caught up; a new member has 0", 0, 100},
    {"election", "TIME", OPTION_TIME, 0, AT(node.election_ms),
     .help = "the election timeout; each wait is random, and up to twice as long", 2, 600000, NODE_ELECTION_MS},
    {"heartbeat", "TIME", OPTION_TIME, 0, AT(node.heartbeat_ms),
     .help = "the time between heartbeats; by default 100ms, or a tenth of --election if that is below 200ms or the node is "
             "embedded", 1, 300000},
    {"no-link-deadlines", "", OPTION_FLAG, 0, AT(node.no_link_deadlines),
     .help = "keep links to other members however long they are silent; dev and scripts set it for their nodes"},
    {"snapshot-bytes", "SIZE", OPTION_SIZE, OPTION_OFF, AT(node.snapshots.bytes),
     .help = "take a snapshot after this much log, but not less than the last snapshot's size; sooner on a small disk",
     4096, LARGE, NODE_SNAPSHOT_BYTES},
    {"snapshot-entries", "N", OPTION_COUNT, OPTION_OFF, AT(node.snapshots.entries),
     .help = "take a snapshot after this many entries", 1, LARGE},
    {"snapshot-every", "TIME", OPTION_TIME, OPTION_OFF, AT(node.snapshots.every_ms),
     .help = "take a snapshot after this long, if there are new entries", 100, LARGE},
    {"snapshot-keep", "N", OPTION_COUNT, 0, AT(node.snapshots.keep),
     .help = "log entries to keep before a snapshot, within 512 MiB and a quarter of the disk; a node that lags by fewer "
             "needs no snapshot", 0, LARGE, 100000},
    {"snapshot-chunk", "SIZE", OPTION_SIZE, 0, AT(node.snapshots.chunk_bytes),
     .help = "the pieces of a snapshot, on disk and on the network", 4096, SNAPSHOT_CHUNK_BYTES_MAX, SNAPSHOT_CHUNK_BYTES},
    {"snapshot-rate", "SIZE", OPTION_SIZE, OPTION_OFF, AT(node.snapshots.rate),
     .help = "send at most this much of snapshots each second", 1024, LARGE},
    {"snapshot-zstd", "", OPTION_FLAG, 0, AT(node.snapshots.zstd), .help = "compress snapshots"},
    {"past-bytes", "SIZE", OPTION_SIZE, OPTION_OFF, AT(node.snapshots.past_bytes), .take = take_past_bytes,
     .help = "the archive for tidelock why and at, which holds deleted rows and shrinks first when the disk fills; unless "
             "this is given, it may grow to four snapshots (tidelock help debugging)", 4096, LARGE, NODE_PAST_BYTES},
    {"scrub-rate", "SIZE", OPTION_SIZE, OPTION_OFF, AT(node.scrub_rate),
     .help = "check this much memory and log for corruption each second, and half as much of snapshots", 1024, LARGE, 1 << 20},
    {"max-clients", "N", OPTION_COUNT, 0, AT(node.clients_max),
     .help = "client connections, as far as memory and ulimit -Hn allow (tidelock help limits)", 1, 100000, NODE_CLIENTS_MAX},
    {"memory-bytes", "SIZE", OPTION_SIZE, 0, AT(node.memory_bytes), .variable = "TIDELOCK_MEMORY_BYTES",
     .help = "the memory to plan with; by default all that the process may use", 64 << 20, LARGE},
    {"lua-bytes-max", "SIZE", OPTION_SIZE, 0, AT(node.lua_bytes_max), .variable = "TIDELOCK_LUA_BYTES_MAX",
     .help = "the memory of each Lua state; by default a share of --memory-bytes", 1 << 20, LARGE},
    {"runtime", "N", OPTION_COUNT, 0, AT(node.runtime_hold), .variable = "TIDELOCK_RUNTIME",
     .advice = "; earlier runtimes only replay stored data, so raise or remove the hold (tidelock help upgrading)",
     .help = "hold the cluster at this runtime, so that services run as they did and an upgrade can be rolled back "
             "(tidelock help upgrading)", RUNTIME_OLDEST_LIVE, RUNTIME_NEWEST},
    {"written-on", "debian12|debian13", OPTION_CHOICE, 0, AT(node.written_on), .variable = "TIDELOCK_WRITTEN_ON",
     .help = "the system on which 0.3.0 or older wrote the log, if the node asks (tidelock help old-versions)", DIALECT_DEBIAN_12},
    {"refused-entries", "LIST", OPTION_TEXT, 0, AT(node.refused_entries), .variable = "TIDELOCK_REFUSED_ENTRIES", .take = take_entries,
     .help = "the entries that 0.4.0 or older refused, like 12,15-20, or none, if the node asks (tidelock help old-versions)"},
    {"log-level", "error|warn|info|debug|trace", OPTION_CHOICE, OPTION_RELOADS, AT(node.log_level),
     .help = "how much the node logs; by default info", .standard = LOG_INFO},
    {"log-format", "text|json", OPTION_CHOICE, OPTION_START_ONLY, AT(log_format), .help = "the form of log lines; by default text"},
    {"record", "FILE", OPTION_PATH, 0, AT(node.record), .help = "append role changes and other events as JSON lines"},
    {"trace", "FILE", OPTION_PATH, 0, AT(node.trace), .help = "append the spans of sampled requests (tidelock help monitoring)"},
    {"resp", "MOUNT|off", OPTION_TEXT, 0, NOWHERE, .take = take_resp,
     .help = "the service for Redis commands such as GET, by default kv; off refuses Redis clients (tidelock help redis)"},
    {"http-host", "NAME", OPTION_TEXT, OPTION_MANY, NOWHERE, .take = take_http_host,
     .help = "another name by which browsers may call this node, such as a proxy's"},
    {"http-origin", "ORIGIN", OPTION_TEXT, OPTION_MANY, NOWHERE, .take = take_http_origin,
     .help = "a site whose pages may call this node, such as https://shop.example, or * for all"},
    {"trusted-proxy", "RANGE", OPTION_TEXT, OPTION_MANY, NOWHERE, .take = take_trusted_proxy,
     .help = "a proxy's IP address or CIDR range, whose X-Forwarded-For counts (default: loopback and private ones)"},
    {"http-files", "PATH", OPTION_PATH, OPTION_RELOADS | OPTION_START_ONLY, NOWHERE,
     .help = "a folder or a file that browsers get below /files/ (tidelock help http)"},
    {"http-fallback", "NAME", OPTION_TEXT, OPTION_START_ONLY, AT(node.http_files.fallback),
     .help = "the page of --http-files for addresses that have no file, such as index.html"},
    {"key", "FILE", OPTION_PATH, OPTION_RELOADS, AT(node.keys.cluster_key),
     .help = "the cluster key (tidelock key), which encrypts connections and authenticates members"},
    {"tls-cert", "FILE", OPTION_PATH, OPTION_RELOADS, AT(node.keys.certificate),
     .help = "a certificate for clients, in place of the node's own"},
    {"tls-key", "FILE", OPTION_PATH, OPTION_RELOADS, AT(node.keys.private_key), .help = "the private key of --tls-cert"},
    {"tls-ca", "FILE", OPTION_PATH, OPTION_RELOADS, AT(node.keys.trusted),
     .help = "without --key: the authority that signed the members' certificates"},
    {"allow-plain", "", OPTION_FLAG, 0, AT(node.keys.allow_plain),
     .help = "also accept unencrypted connections, while a running cluster gets its key; it needs --trust-local or --insecure"},
    {"dev-logins", "", OPTION_FLAG, OPTION_START_ONLY, AT(node.dev_logins),
     .help = "accept the users of tidelock dev; dev and scripts set it for their nodes"},
    {"trust-local", "", OPTION_FLAG, 0, AT(node.trust_local),
     .help = "run without a key on loopback: every program on this machine may do everything, also a proxy or tunnel that does not mark its requests"},
    {"insecure", "", OPTION_FLAG, 0, AT(node.insecure),
     .help = "run without a key on any address: anybody who reaches the port may do everything"},
    {0}};
/* clang-format on */

void options_describe(const struct option_row *row, struct buffer *out)
{
    if (row->type >= OPTION_FLAG)
        return;
    quantity_format((enum quantity)row->type, row->low, out);
    buffer_append_text(out, row->high >= LARGE ? " or more" : " to ");
    if (row->high < LARGE)
        quantity_format((enum quantity)row->type, row->high, out);
    if ((row->traits & OPTION_OFF) != 0)
        buffer_append_text(out, row->standard != 0 ? ", or off" : "; default off");
    if (row->standard != 0) {
        buffer_append_text(out, "; default ");
        quantity_format((enum quantity)row->type, row->standard, out);
    }
}

static void store_number(struct settings *settings, const struct option_row *row, uint64_t number)
{
    const uint8_t byte = (uint8_t)number;
    const uint32_t word = (uint32_t)number;
    const void *from = row->size == sizeof byte   ? (const void *)&byte
                       : row->size == sizeof word ? (const void *)&word
                                                  : &number;
    memcpy((char *)settings + row->offset, from, row->size);
}

struct settings *options_new(void)
{
    struct settings *settings = mem_zalloc(1, sizeof *settings);
    settings->node.resp_mount = "kv";
    settings->node.snapshots = (struct replica_snapshots){.work = NODE_SNAPSHOT_WORK,
                                                          .rest_ms = NODE_SNAPSHOT_REST_MS,
                                                          .padded = NODE_SNAPSHOT_PADDED,
                                                          .keep_bytes = NODE_SNAPSHOT_KEEP_BYTES,
                                                          .packs = true,
                                                          .tends_past = true,
                                                          .past_snapshots = NODE_PAST_SNAPSHOTS,
                                                          .past_entries = NODE_PAST_ENTRIES};
    for (const struct option_row *row = option_rows; row->name != NULL; row++)
        if (row->standard != 0)
            store_number(settings, row, row->standard);
    return settings;
}

/* Reads a value of any type but a string. Returns false after appending "expects ..." to `why`. */
static bool parse(const struct option_row *row, const char *value, uint64_t *number, struct buffer *why)
{
    const bool may_be_off = (row->traits & OPTION_OFF) != 0;
    *number = 0;
    if (row->type < OPTION_FLAG) {
        if ((may_be_off && strcmp(value, "off") == 0) ||
            quantity_parse((enum quantity)row->type, value, row->low, row->high, number, why))
            return true;
        buffer_append_text(why, may_be_off ? ", or off" : "");
        return false;
    }
    const char *names = row->type == OPTION_FLAG ? "false|true" : row->argument;
    *number = row->low;
    for (const char *name = names; *name != 0; ++*number) {
        const size_t length = strcspn(name, "|");
        if (slice_equal(slice_make(name, length), slice_text(value)))
            return true;
        name += length + (name[length] != 0);
    }
    buffer_append_text(why, "expects one of ");
    buffer_append_text(why, names);
    return false;
}

static bool store(struct settings *settings, const struct option_row *row, const char *value, struct buffer *why)
{
    const char *wrong = NULL;
    uint64_t number;
    if (settings->embedded && (row->traits & OPTION_START_ONLY) != 0) {
        wrong = "only tidelock start has this option; tidelock help embedding says what a program uses instead";
    } else if (row->type >= OPTION_TEXT) {
        value = row->type == OPTION_PATH ? options_path(settings, value) : options_join(settings, NULL, "", value);
        memcpy((char *)settings + row->offset, &value, row->size);
    } else if (parse(row, value, &number, why)) {
        store_number(settings, row, number);
    } else {
        buffer_append_text(why, row->advice != NULL ? row->advice : "");
        return false;
    }
    if (wrong == NULL && row->take != NULL)
        wrong = row->take(settings, value);
    buffer_append_text(why, wrong != NULL ? wrong : "");
    return wrong == NULL;
}

static bool is_named(const struct option_row *row, struct slice name)
{
    bool same = strlen(row->name) == name.size;
    for (size_t i = 0; same && i < name.size; i++)
        same = row->name[i] == (name.data[i] == '_' ? '-' : (char)name.data[i]);
    return same;
}

bool options_set(struct settings *settings, struct slice name, const char *value, struct buffer *why)
{
    char text[400];
    const struct option_row *row = option_rows;
    while (row->name != NULL && !is_named(row, name))
        row++;
    if (row->name == NULL)
        snprintf(text, sizeof text, "there is no option `%.*s` (tidelock help configuration)", (int)name.size,
                 name.data);
    else if (value == NULL && row->type != OPTION_FLAG)
        snprintf(text, sizeof text, "write %s=%s", row->name, row->argument);
    else
        snprintf(text, sizeof text, "--%s %.300s: ", row->name, value = value != NULL ? value : "true");
    const size_t before = why->size;
    buffer_append_text(why, text);
    if (row->name == NULL || value == NULL || !store(settings, row, value, why))
        return false;
    why->size = before;
    return true;
}

static bool pack_tags(const char *const *tags, struct replica_self *self)
{
    struct buffer map = {0};
    uint32_t count = 0;
    while (tags[count] != NULL)
        count++;
    pack_map(&map, count);
    for (uint32_t i = 0; i < count; i++) {
        pack_text(&map, tag_key(tags[i]));
        pack_text(&map, slice_text(strchr(tags[i], '=') + 1));
    }
    self->tags_given = map.size <= sizeof self->tags;
    self->tags_bytes = self->tags_given ? (uint32_t)map.size : 0;
    memcpy(self->tags, map.data, self->tags_bytes);
    buffer_close(&map);
    return self->tags_given;
}

const char *options_finish(struct settings *settings)
{
    struct node_options *node = &settings->node;
    struct replica_snapshots *snapshots = &node->snapshots;
    /* Released versions document one default for the library, and another for `tidelock start`. */
    const bool derives = settings->embedded || node->election_ms < 2 * NODE_HEARTBEAT_MS;
    if (node->heartbeat_ms == 0)
        node->heartbeat_ms = derives ? (node->election_ms + 9) / 10 : NODE_HEARTBEAT_MS;
    /* An operator who asks for fewer snapshots does not get the early ones either. */
    if (snapshots->bytes == 0)
        snapshots->work = snapshots->padded = 0;
    if (snapshots->bytes == 0 || snapshots->bytes > NODE_SNAPSHOT_BYTES || snapshots->past_bytes == 0)
        snapshots->past_entries = 0;
    if (node->heartbeat_ms > node->election_ms / 2)
        return "--election must be at least twice --heartbeat";
    if (settings->tags[0] != NULL && !pack_tags(settings->tags, &node->self))
        return "--tag: the tags may have 256 bytes in all";
    return secure_objection(&node->keys);
}
