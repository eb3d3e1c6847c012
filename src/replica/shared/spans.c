/* replica/shared/spans.c - see replica/shared/spans.h. */
#include "replica/shared/spans.h"

#include <stdio.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "wire/admin.h"

enum { ENTRIES_MAX = 4096 };

struct sampled_entry {
    struct trace_context context; /* The parent is the span "appended". */
    raft_index index;
    uint64_t appended_us, committed_us;
    bool proposed_here;
};

/* A ring of sampled entries in log order. Each counter says how many of all that were added have reached a stage. */
struct spans {
    struct span_sink sink;
    uint64_t ids;
    uint64_t appended, durable, committed, applied;
    struct sampled_entry entries[ENTRIES_MAX];
};

void spans_init(struct replica *replica, const struct span_sink *sink)
{
    if (sink->add == NULL)
        return;
    replica->spans = mem_zalloc(1, sizeof(struct spans));
    replica->spans->sink = *sink;
}

void spans_free(struct replica *replica)
{
    mem_free(replica->spans);
}

static uint64_t new_id(struct spans *spans)
{
    return hash64_of_two(spans->sink.seed, ++spans->ids) | 1; /* 0 is not a valid id. */
}

static uint64_t appended_id(const struct trace_context *context, raft_index index, raft_term term)
{
    return hash64_of_three(context->parent, index, term) | 1;
}

/* --- requests --- */

void spans_request_began(struct replica *replica, struct pending *request, const struct request *from)
{
    struct spans *spans = replica->spans;
    if (from->trace.unsampled && !catalog_has_work(replica->applier.catalog))
        return; /* It would only enlarge the log. */
    request->trace = mem_zalloc(1, sizeof *request->trace);
    request->trace->context = from->trace;
    if (spans == NULL || from->trace.unsampled)
        return;
    struct span *span = &request->trace->received;
    *span = (struct span){
        .name = "received", .context = from->trace, .id = new_id(spans), .start_us = spans->sink.now_us()};
    if (from->forwarder_span != 0)
        span->context.parent = from->forwarder_span;
    /* A name that no service declares could hold a client's data. */
    char text[REPLICA_COUNTED_BYTES];
    struct slice name = request->batch                   ? slice_text("tidelock.batch")
                        : admin_find(from->name) != NULL ? from->name
                                                         : replica_counted_name(replica, from->name, text);
    if (name.size == 0)
        name = slice_text("unknown");
    snprintf(span->method, sizeof span->method, "%.*s", (int)name.size, (const char *)name.data);
}

void spans_request_appended(struct replica *replica, const struct pending *request)
{
    struct spans *spans = replica->spans;
    if (spans == NULL || request->trace->context.unsampled)
        return;
    const struct span *received = &request->trace->received;
    struct span span = {.name = "appended",
                        .context = received->context,
                        .id = appended_id(&request->trace->context, request->index, request->term),
                        .start_us = received->start_us,
                        .end_us = spans->sink.now_us(),
                        .index = request->index};
    span.context.parent = received->id;
    spans->sink.add(spans->sink.context, &span);
}

void spans_request_ended(struct replica *replica, struct pending *request, bool ok, uint64_t index,
                         struct slice value)
{
    struct spans *spans = replica->spans;
    if (spans != NULL && !request->trace->context.unsampled) {
        struct span *received = &request->trace->received;
        struct span answered = {.name = "answered", .context = received->context, .id = new_id(spans)};
        struct slice code, message, data;
        answered.context.parent = received->id;
        answered.start_us = answered.end_us = received->end_us = spans->sink.now_us();
        answered.index = received->index = index;
        if (!ok && error_unpack(value, &code, &message, &data) == STATUS_OK)
            snprintf(received->code, sizeof received->code, "%.*s", (int)code.size, (const char *)code.data);
        spans->sink.add(spans->sink.context, received);
        spans->sink.add(spans->sink.context, &answered);
    }
    mem_free(request->trace);
    request->trace = NULL;
}

/* --- entries --- */

static struct trace_context context_of(const struct entry *entry)
{
    struct pack_reader reader = pack_reader_make(entry->payload);
    struct request request = {0};
    struct slice name;
    const bool is_request =
        entry->kind == ENTRY_BATCH || (entry->kind == ENTRY_COMMAND && pack_read_text(&reader, &name) == STATUS_OK);
    return is_request && pack_skip(&reader, PACK_SKIP_DEPTH, NULL) == STATUS_OK &&
                   request_read_ticket(pack_rest(&reader), &request)
               ? request.trace
               : (struct trace_context){0};
}

void spans_log_appended(struct replica *replica, struct slice records)
{
    struct spans *spans = replica->spans;
    struct entry entry = {0};
    for (; records.size > 0; records.data += entry.size, records.size -= entry.size) {
        CHECK(entry_peek(records, &entry) == STATUS_OK);
        struct trace_context context = context_of(&entry);
        if (context.parent == 0 || context.unsampled)
            continue;
        if (spans->appended - spans->durable == ENTRIES_MAX || spans->appended - spans->applied == ENTRIES_MAX) {
            spans->sink.count_dropped(spans->sink.context, replica_leads(replica) ? 3 : 2);
            continue;
        }
        context.parent = appended_id(&context, entry.index, entry.term);
        spans->entries[spans->appended++ % ENTRIES_MAX] =
            (struct sampled_entry){.context = context,
                                   .index = entry.index,
                                   .appended_us = spans->sink.now_us(),
                                   .proposed_here = replica_leads(replica)};
    }
}

void spans_log_cut(struct replica *replica, raft_index from)
{
    struct spans *spans = replica->spans;
    const uint64_t oldest = spans->durable < spans->applied ? spans->durable : spans->applied;
    while (spans->appended > oldest && spans->entries[(spans->appended - 1) % ENTRIES_MAX].index >= from)
        spans->appended--;
    spans->durable = spans->durable < spans->appended ? spans->durable : spans->appended;
    spans->committed = spans->committed < spans->appended ? spans->committed : spans->appended;
    spans->applied = spans->applied < spans->appended ? spans->applied : spans->appended;
}

/* Returns the next entry that `stage` has not counted, and counts it, if its index is at most `reached`. */
static struct sampled_entry *next_entry(struct spans *spans, uint64_t *stage, raft_index reached)
{
    if (*stage == spans->appended || spans->entries[*stage % ENTRIES_MAX].index > reached)
        return NULL;
    return &spans->entries[(*stage)++ % ENTRIES_MAX];
}

static void end_stage(struct spans *spans, const char *name, const struct sampled_entry *entry, uint64_t start_us)
{
    const struct span span = {.name = name,
                              .context = entry->context,
                              .id = new_id(spans),
                              .start_us = start_us,
                              .end_us = spans->sink.now_us(),
                              .index = entry->index};
    spans->sink.add(spans->sink.context, &span);
}

void spans_advance(struct replica *replica)
{
    struct spans *spans = replica->spans;
    const raft_index applied = replica->applier.applied, commit = replica->core.effects.commit_index;
    struct sampled_entry *entry;
    while ((entry = next_entry(spans, &spans->durable, replica->log.persisted_index)) != NULL)
        end_stage(spans, "durable", entry, entry->appended_us);
    while ((entry = next_entry(spans, &spans->committed, commit)) != NULL) {
        if (entry->proposed_here)
            end_stage(spans, "committed", entry, entry->appended_us);
        entry->committed_us = spans->sink.now_us();
    }
    while ((entry = next_entry(spans, &spans->applied, applied < commit ? applied : commit)) != NULL)
        end_stage(spans, "applied", entry, entry->committed_us);
}
