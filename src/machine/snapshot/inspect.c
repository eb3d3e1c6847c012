/* machine/snapshot/inspect.c - what a file holds, for people: head, maps and counts, hashes, and whether all of it
 * agrees. See machine/snapshot/snapshot.h. */
#include <stdio.h>

#include "base/memory.h"
#include "rows/host_rows.h"
#include "machine/snapshot/snapshot_private.h"
#include "wire/pack.h"

struct inspecting {
    struct snapshot_sum sum;
    uint64_t host[HOST_KINDS];
    uint64_t *maps; /* one count for each of the source's maps */
    struct row_source source;
};

static enum status count_row(void *context, struct slice key, struct slice value, struct buffer *why)
{
    struct inspecting *inspecting = context;
    uint32_t number = row_number(key);
    const struct format_maps *maps = &inspecting->source.maps;
    if (number < HOST_KINDS)
        inspecting->host[number]++;
    else if (inspecting->maps == NULL) /* all maps are known by now */
        inspecting->maps = mem_zalloc(maps->count + 1, sizeof *inspecting->maps);
    for (size_t i = 0; i < maps->count && inspecting->maps != NULL; i++)
        inspecting->maps[i] += maps->list[i].number == number;
    return snapshot_sum_row(&inspecting->sum, key, value, why);
}

static void pack_hex(struct pack_fields fields, const char *name, struct hash128 hash)
{
    char text[HASH128_TEXT_BYTES];
    hash128_text(hash, text);
    pack_put_string(fields, name, text);
}

static void pack_id(struct pack_fields fields, const char *name, uint64_t id)
{
    char text[24];
    snprintf(text, sizeof text, "%016llx", (unsigned long long)id);
    pack_put_string(fields, name, text);
}

static void pack_format(struct buffer *out, const struct snapshot_head *head)
{
    const struct pack_fields fields = pack_fields(out);
    pack_put_string(fields, "name", head->format);
    pack_number(pack_put(fields, "version"), head->format_version);
}

static void pack_host_counts(struct buffer *out, const struct inspecting *inspecting)
{
    const struct pack_fields fields = pack_fields(out);
    for (uint32_t i = 0; i < HOST_KINDS; i++)
        if (inspecting->host[i] > 0)
            pack_put_u64(fields, host_name(i), inspecting->host[i]);
}

static void pack_map_counts(struct buffer *out, const struct inspecting *inspecting)
{
    const struct format_maps *maps = &inspecting->source.maps;
    const struct pack_fields fields = pack_fields(out);
    for (size_t i = 0; i < maps->count; i++) {
        char name[2 * FORMAT_NAME_BYTES];
        snprintf(name, sizeof name, "%s.%s", maps->list[i].mount, maps->list[i].name);
        pack_put_u64(fields, name, inspecting->maps != NULL ? inspecting->maps[i] : 0);
    }
}

/* `verdict`: "ok", or what is wrong. */
static void pack_all(struct buffer *out, const struct inspecting *inspecting, bool good, struct slice verdict)
{
    const struct snapshot_head *head = &inspecting->source.head;
    struct snapshot_seal seal = {0};
    if (inspecting->source.end)
        seal = snapshot_reader_seal(inspecting->source.reader);
    const struct pack_fields fields = pack_fields(out);
    pack_put_u64(fields, "bytes", head->bytes);
    pack_id(fields, "chain", head->chain);
    pack_put_u64(fields, "chunks", seal.chunks);
    pack_id(fields, "cluster_id", head->cluster_id);
    pack_put_u64(fields, "configuration_index", head->configuration_index);
    pack_hex(fields, "digest", head->digest);
    pack_put_u64(fields, "file_bytes", seal.file_bytes);
    pack_id(fields, "fingerprint", head->fingerprint);
    pack_format(pack_put(fields, "format"), head);
    pack_put_boolean(fields, "good", good);
    pack_hex(fields, "hash", seal.hash);
    pack_host_counts(pack_put(fields, "host"), inspecting);
    pack_put_u64(fields, "index", head->index);
    pack_map_counts(pack_put(fields, "maps"), inspecting);
    pack_put_u64(fields, "rows", head->rows);
    pack_put_u64(fields, "section_bytes", seal.bytes);
    pack_put_u64(fields, "stamp_ms", head->stamp_ms);
    pack_put_u64(fields, "term", head->term);
    pack_hex(fields, "tree_digest", head->tree_digest);
    pack_put_text(fields, "verdict", verdict);
}

enum status snapshot_inspect(struct disk *disk, const char *name, struct buffer *out, struct buffer *why)
{
    struct snapshot_progress progress = {0};
    struct buffer verdict = {0};
    struct inspecting inspecting = {0};
    struct row_source *source = &inspecting.source;
    *source = (struct row_source){.why = why, .progress = &progress, .row = count_row, .context = &inspecting};
    inspecting.sum.maps = &source->maps;
    enum status status = row_source_open(source, disk, name);
    if (status != STATUS_OK) {
        row_source_close(source);
        return status;
    }
    inspecting.sum.rows_max = source->head.rows;
    source->why = &verdict;
    status = row_source_host(source);
    if (status == STATUS_OK)
        status = source->lossy ? row_source_skip(source) : row_source_published(source, slice_make(NULL, 0), 0);
    bool good = status == STATUS_OK && (source->lossy || snapshot_sum_agrees(&inspecting.sum, &source->head));
    if (status == STATUS_OK && source->lossy)
        snapshot_say(&verdict, "ok, but an export that may hold less than the state: it cannot be restored");
    else if (status == STATUS_OK)
        snapshot_say(&verdict, good ? "ok" : "its rows are not those of the state that its head tells of");
    pack_all(out, &inspecting, good, buffer_slice(&verdict));
    row_source_close(source);
    mem_free(inspecting.maps);
    buffer_close(&verdict);
    return STATUS_OK;
}
