/* replica/shared/formation.c - see replica/shared/formation.h: the set, its line, its checks. The protocol itself is in
 * formation_steps.c. */
#include "replica/shared/formation.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/checksum.h"
#include "base/prng.h"
#include "replica/replica.h"
#include "script/module/time_zones.h"
#include "wire/message.h"
#include "wire/pack.h"

static enum status say(struct buffer *why, enum status status, const char *format, const char *detail)
{
    char line[1024];
    int size = snprintf(line, sizeof line, format, detail);
    buffer_append(why, line, (size_t)size < sizeof line ? (size_t)size : sizeof line - 1);
    return status;
}

/* HOST:PORT, [IPV6]:PORT. Whether the host can be found is for the dial to say. */
static bool good_address(const char *text, size_t size)
{
    size_t colon = size;
    while (colon > 0 && text[colon - 1] != ':')
        colon--;
    if (colon < 2 || colon == size || size - colon > 5)
        return false;
    unsigned port = 0;
    for (size_t i = colon; i < size; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        port = port * 10 + (unsigned)(text[i] - '0');
    }
    if ((colon == 8 && memcmp(text, "0.0.0.0", 7) == 0) || (colon == 5 && memcmp(text, "[::]", 4) == 0))
        return false; /* 0.0.0.0 means every address of a machine, so another cannot find it there */
    bool brackets = text[0] == '[' && text[colon - 2] == ']';
    for (size_t i = 0; i + 1 < colon; i++)
        if (text[i] <= ' ' || text[i] > '~' || text[i] == '=' || (text[i] == ':' && !brackets))
            return false;
    return port >= 1 && port <= 65535;
}

bool formation_address(struct slice address)
{
    return address.size < sizeof((struct identity_member *)NULL)->address &&
           good_address((const char *)address.data, address.size);
}

/* One "ID=HOST:PORT". */
static bool parse_member(const char *text, size_t size, struct identity_member *member)
{
    char *end = NULL;
    unsigned long long id = strtoull(text, &end, 10);
    size_t digits = (size_t)(end - text);
    if (text[0] < '1' || text[0] > '9' || digits == 0 || digits > 18 || digits + 1 >= size || *end != '=')
        return false;
    size_t rest = size - digits - 1;
    if (rest >= sizeof member->address || !good_address(end + 1, rest))
        return false;
    *member = (struct identity_member){.id = id};
    memcpy(member->address, end + 1, rest);
    return true;
}

enum status formation_parse_line(const char *line, struct identity_member members[RAFT_MEMBERS_MAX], size_t *count,
                                 struct buffer *why)
{
    *count = 0;
    for (const char *at = line; *at != 0;) {
        size_t size = strcspn(at, ",");
        struct identity_member member;
        if (*count == RAFT_MEMBERS_MAX)
            return say(why, STATUS_INVALID, "--cluster %s: more than 32 members", line);
        if (!parse_member(at, size, &member))
            return say(why, STATUS_INVALID, "--cluster %s: write it as 1=HOST:PORT,2=HOST:PORT,...", line);
        size_t place = *count;
        for (size_t i = 0; i < *count; i++)
            if (members[i].id == member.id || strcmp(members[i].address, member.address) == 0)
                return say(why, STATUS_INVALID, "--cluster %s: it names an id or an address twice", line);
        for (; place > 0 && members[place - 1].id > member.id; place--)
            members[place] = members[place - 1];
        members[place] = member;
        (*count)++;
        at += size;
        if (*at == ',' && *++at == 0)
            return say(why, STATUS_INVALID, "--cluster %s: it ends with a comma", line);
    }
    return *count > 0 ? STATUS_OK : say(why, STATUS_INVALID, "--cluster %s: names no member", "''");
}

static uint64_t hash_line(const struct identity_member *members, size_t count)
{
    struct buffer text = {0};
    for (size_t i = 0; i < count; i++) {
        pack_u64(&text, members[i].id);
        pack_text(&text, slice_text(members[i].address));
    }
    uint64_t hash = hash64(text.data, text.size);
    buffer_close(&text);
    return hash != 0 ? hash : 1;
}

/* Never 0, and a number that Lua can say: requests and the history of members have it. */
static uint64_t draw_incarnation(struct prng *prng)
{
    return (prng_next(prng) & ((1ULL << 53) - 1)) | 1;
}

/* OK, or INVALID or MISMATCH with a sentence: the identity may be half changed then. */
static enum status take_line(struct identity *identity, const char *line, struct buffer *why)
{
    enum status status = formation_parse_line(line, identity->members, &identity->members_count, why);
    if (status != STATUS_OK)
        return status;
    identity->line_hash = hash_line(identity->members, identity->members_count);
    bool found = false;
    for (size_t i = 0; i < identity->members_count; i++) {
        if (identity->members[i].id != identity->id)
            continue;
        identity->members[i].incarnation = identity->incarnation;
        found = true;
    }
    char text[32];
    snprintf(text, sizeof text, "%llu", (unsigned long long)identity->id);
    return found ? STATUS_OK
                 : say(why, STATUS_MISMATCH,
                       "--id %s is not in the --cluster line: add it there, or give an id that the line has", text);
}

enum status formation_identity(node_id id, const char *line, uint64_t code_hash, uint64_t seed,
                               struct identity *identity, struct buffer *why)
{
    struct prng prng;
    prng_seed(&prng, seed);
    memset(identity, 0, sizeof *identity);
    identity->id = id;
    identity->incarnation = draw_incarnation(&prng);
    identity->code_hash = code_hash;
    return take_line(identity, line, why);
}

enum status formation_joiner(node_id id, const char *address, uint64_t seed, struct identity *identity,
                             struct buffer *why)
{
    struct prng prng;
    memset(identity, 0, sizeof *identity);
    if (strlen(address) >= sizeof identity->members[0].address || !good_address(address, strlen(address)))
        return say(why, STATUS_INVALID, "other nodes cannot find this node at %s: add --advertise HOST:PORT",
                   address);
    prng_seed(&prng, seed);
    identity->id = id;
    identity->incarnation = draw_incarnation(&prng);
    identity->formation = FORMATION_FORMED;
    identity->joined = true;
    identity->members_count = 1;
    identity->members[0] = (struct identity_member){.id = id, .incarnation = identity->incarnation};
    snprintf(identity->members[0].address, sizeof identity->members[0].address, "%s", address);
    return STATUS_OK;
}

enum status formation_check(struct identity *identity, node_id id, const char *line, uint64_t code_hash,
                            struct buffer *why)
{
    char text[160];
    if (identity->id != id) {
        snprintf(text, sizeof text, "node %llu, not of node %llu", (unsigned long long)identity->id,
                 (unsigned long long)id);
        return say(why, STATUS_MISMATCH, "this data directory is that of %s: give the matching --id or --data",
                   text);
    }
    if (identity->formation == FORMATION_FORMED || line == NULL)
        return STATUS_OK;
    struct identity_member members[RAFT_MEMBERS_MAX];
    size_t count = 0;
    enum status status = formation_parse_line(line, members, &count, why);
    if (status != STATUS_OK)
        return status;
    /* A recovered node keeps its set, because the cluster's id has been printed. It moves as a member does. */
    const bool is_recovered =
        identity->formation == FORMATION_PINNED && identity->restored != 0 && identity->members_count == 1;
    if (is_recovered && count == 1 && members[0].id == id)
        return STATUS_OK;
    if (hash_line(members, count) != identity->line_hash && identity->formation != FORMATION_NEW)
        return say(
            why, STATUS_MISMATCH,
            "this data directory was first started with another --cluster line than %s: give the same line; none "
            "after tidelock recover; or an empty --data directory for a new node (tidelock help running)",
            line);
    if (hash_line(members, count) != identity->line_hash) {
        status = take_line(identity, line, why);
        if (status != STATUS_OK)
            return status;
    }
    if (code_hash != 0 && identity->restored == 0 && code_hash != identity->code_hash &&
        identity->formation != FORMATION_NEW) {
        snprintf(text, sizeof text, "%016llx, then %016llx", (unsigned long long)identity->code_hash,
                 (unsigned long long)code_hash);
        return say(
            why, STATUS_MISMATCH,
            "the modules differ from those of the first start (%s): give the same files until the cluster has "
            "formed; if those were wrong, delete this data directory, which holds nothing yet (tidelock help "
            "running)",
            text);
    }
    return STATUS_OK;
}

enum status formation_take_files(struct disk *disk, struct identity *identity, struct slice packed)
{
    /* Once the code is agreed, only the same code may replace a damaged file. */
    const bool repairs = packed.size > 0 && formation_code_hash(packed) == identity->code_hash &&
                         storage_file_is_damaged(disk, REPLICA_BUNDLES_FILE);
    if ((identity->formation != FORMATION_NEW && !repairs) || identity->restored != 0)
        return STATUS_OK;
    struct buffer kept = {0};
    enum status status = storage_get_file(disk, REPLICA_BUNDLES_FILE, &kept);
    if (packed.size > 0 && (status != STATUS_OK || !slice_equal(buffer_slice(&kept), packed))) {
        buffer_clear(&kept);
        buffer_append(&kept, packed.data, packed.size);
        status = storage_put_file(disk, REPLICA_BUNDLES_FILE, packed);
    }
    if (status == STATUS_OK)
        identity->code_hash = formation_code_hash(buffer_slice(&kept));
    buffer_close(&kept);
    return status;
}

uint64_t formation_code_hash(struct slice packed)
{
    struct pack_reader reader = pack_reader_make(packed);
    struct buffer list = {0}, one = {0};
    struct slice bundle;
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK)
        return hash64(packed.data, packed.size);
    for (pack_array(&list, count); pack_read_text(&reader, &bundle) == STATUS_OK; buffer_clear(&one)) {
        time_zones_strip_releases(bundle, &one);
        pack_text(&list, buffer_slice(&one));
    }
    const uint64_t hash = hash64(list.data, list.size);
    buffer_close(&one);
    buffer_close(&list);
    return hash;
}

uint64_t formation_restored(struct hash128 file)
{
    uint64_t hash = hash64(&file, sizeof file);
    return hash != 0 ? hash : 1;
}

void formation_pack_set(const struct identity_member *members, size_t count, struct buffer *out)
{
    pack_array(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        pack_array(out, 3);
        pack_u64(out, members[i].id);
        pack_u64(out, members[i].incarnation);
        pack_text(out, slice_text(members[i].address));
    }
}

uint64_t formation_cluster_id(struct slice set)
{
    uint64_t id = hash64(set.data, set.size);
    return id != 0 ? id : 1;
}

void formation_say_displaced(const struct identity *identity, char why[FORMATION_WHY_BYTES])
{
    const unsigned long long own = identity->cluster_id, other = identity->displaced_by;
    snprintf(why, FORMATION_WHY_BYTES,
             "this node has founded cluster %016llx alone, but cluster %016llx takes it for its node %llu, so it "
             "has probably lost that "
             "data directory. Put the directory back, or replace the node (tidelock help members); keep this one "
             "if clients have written "
             "to it. If this cluster is the right one, start with --cluster-id %016llx",
             own, other, (unsigned long long)identity->id, own);
}
