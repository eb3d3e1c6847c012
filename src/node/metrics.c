/* node/metrics.c - see node/metrics.h. */
#include "node/metrics.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/checksum.h"
#include "base/clock.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "base/platform.h"
#include "base/trace.h"
#include "base/unicode.h"
#include "net/client/client.h"
#include "net/client/fair.h"
#include "net/http/http.h"
#include "net/resp/resp.h"
#include "net/rpc/rpc.h"
#include "net/websocket/websocket.h"
#include "net/tls/tls.h"
#include "node/log_appends.h"
#include "node/node_private.h"
#include "node/thread.h"
#include "rows/roles.h"
#include "wire/error.h"
#include "wire/metrics_write.h"
#include "wire/pack.h"

enum {
    NOTABLE_MAX = 50,
    NOTABLE_US = 1000000,       /* what takes as long is kept, also if it went well */
    NOTABLE_MESSAGE_BYTES = 400 /* of an error's message; the rest is left out */
};

/* Starts zeroed. */
struct notable {
    struct buffer requests[NOTABLE_MAX]; /* a ring: each is a packed map */
    uint64_t count;                      /* of all that there were */
};

enum result { RESULT_OK, RESULT_REFUSED, RESULT_UNKNOWN, RESULTS };

enum { PLACES = 512 }; /* a power of two, at least twice METRICS_COMMANDS_MAX */

/* --- tidelock.notable ----------------------------------------------------------------------------------------- */

/* The last requests of this node's clients that were refused, whose outcome is unknown, or
 * that took long.
 *
 * A developer looks there for the line of an error that another program got. Requests to tidelock itself are left out, but
 * for batches: probes repeat them all the time. */

static void notable_close(struct notable *notable)
{
    for (size_t i = 0; i < NOTABLE_MAX; i++)
        buffer_close(&notable->requests[i]);
}

static bool is_of_a_service(struct slice name)
{
    static const char host[] = "tidelock.";
    return name.size < sizeof host - 1 || memcmp(name.data, host, sizeof host - 1) != 0 ||
           slice_equal(name, slice_text("tidelock.batch")) || slice_equal(name, slice_text("tidelock.adopt"));
}

/* Returns the beginning of a text, which ends with a whole character. */
static struct slice cut(struct slice text)
{
    size_t count = 0;
    if (text.size <= NOTABLE_MESSAGE_BYTES)
        return text;
    text.size = NOTABLE_MESSAGE_BYTES;
    return slice_make(text.data, (size_t)(unicode_check(text, &count) - text.data));
}

/* Keeps a request that has failed or was slow, if it went to a service. A client that cannot open a session never sends its command. */
static void notable_add(struct notable *notable, struct slice name, uint64_t took_us,
                        const struct client_answer *answer)
{
    struct slice code = {0};
    struct slice message = {0};
    struct slice data;
    if (!is_of_a_service(name) && (answer->ok || !slice_is(name, "tidelock.session_open")))
        return;
    const bool error = !answer->ok && error_unpack(answer->unredacted.size > 0 ? answer->unredacted : answer->value,
                                                   &code, &message, &data) == STATUS_OK;
    struct buffer *out = &notable->requests[notable->count++ % NOTABLE_MAX];
    buffer_clear(out);
    const struct pack_fields map = pack_fields(out);
    pack_put_u64(map, "at", clock_ms(CLOCK_REALTIME));
    pack_put_text(map, "command", name);
    pack_put_string(map, "result", answer->ok ? "ok" : answer->definite ? "refused" : "unknown");
    pack_put_u64(map, "took_us", took_us);
    if (error) {
        pack_put_text(map, "code", code);
        pack_put_text(map, "message", cut(message));
    }
}

/* Appends a list of {at, command, result, took_us, code, message}, the newest first. `at` is in ms since the Unix epoch. */
static void notable_pack(const struct notable *notable, struct buffer *out)
{
    const uint64_t kept = notable->count < NOTABLE_MAX ? notable->count : NOTABLE_MAX;
    pack_array(out, (uint32_t)kept);
    for (uint64_t i = 1; i <= kept; i++) {
        const struct buffer *request = &notable->requests[(notable->count - i) % NOTABLE_MAX];
        buffer_append(out, request->data, request->size);
    }
}

/* --- metrics -------------------------------------------------------------------------------------------------- */

/* Requests of one name. */
struct command {
    struct buffer name;
    uint64_t results[RESULTS];
    struct metrics_histogram time;
    struct {
        uint64_t count;
        uint64_t until_us; /* when they are forgotten, unless another fails */
        const char *code;  /* of the last */
    } failed_deliveries;
};

struct metrics {
    struct command commands[1 + METRICS_COMMANDS_MAX]; /* the first: "other" */
    uint32_t commands_count;
    uint16_t places[PLACES];          /* open addressing by name: a number in `commands`; 0: free */
    uint64_t errors[ERROR_CODES + 1]; /* the last: codes of services */
    struct metrics_histogram log_sync;
    double recent_sync_us; /* a moving average over about `recent_syncs` writes */
    uint32_t recent_syncs;
    double open_files;
    uint64_t recount_files_us; /* when `open_files` is too old */
    struct notable notable;
    uint64_t refused_tokens;
    uint64_t refused_members;
    uint64_t denials; /* since denials_since_us */
    uint64_t denials_since_us;
    uint64_t pings_quiet_until_us;
    uint64_t backup_s;  /* since the Unix epoch; 0: none */
    uint64_t now_us;    /* 0: the clock is to be read again */
    uint64_t started_s; /* since the Unix epoch */
};

struct metrics *metrics_new(void)
{
    struct metrics *metrics = mem_zalloc(1, sizeof *metrics);
    buffer_append_text(&metrics->commands[0].name, "other");
    metrics->commands_count = 1;
    metrics->started_s = (uint64_t)time(NULL);
    return metrics;
}

void metrics_free(struct metrics *metrics)
{
    for (uint32_t i = 0; i < metrics->commands_count; i++)
        buffer_close(&metrics->commands[i].name);
    notable_close(&metrics->notable);
    mem_free(metrics);
}

/* --- counting ---------------------------------------------------------------------------------------------------------- */

void metrics_time_passes(struct metrics *metrics)
{
    metrics->now_us = 0;
}

static uint64_t now_us(struct metrics *metrics)
{
    if (metrics->now_us == 0)
        metrics->now_us = thread_clock_us();
    return metrics->now_us;
}

/* Returns the place of a name, or the free one where it belongs. */
static uint16_t *place_of(struct metrics *metrics, struct slice name)
{
    size_t at = hash64(name.data, name.size) & (PLACES - 1);
    while (metrics->places[at] != 0 &&
           !slice_equal(buffer_slice(&metrics->commands[metrics->places[at]].name), name))
        at = (at + 1) & (PLACES - 1);
    return &metrics->places[at];
}

bool metrics_begin(struct metrics *metrics, struct slice name, struct client_mark *mark)
{
    mark->at = now_us(metrics);
    mark->what = *place_of(metrics, name);
    return mark->what != 0;
}

void metrics_begin_new(struct metrics *metrics, struct slice name, struct client_mark *mark)
{
    mark->what = 0;
    if (name.size == 0)
        return;
    uint16_t *place = place_of(metrics, name);
    if (*place == 0 && metrics->commands_count <= METRICS_COMMANDS_MAX) {
        *place = (uint16_t)metrics->commands_count++;
        buffer_append(&metrics->commands[*place].name, name.data, name.size);
    }
    mark->what = *place;
}

/* Strangers can cause denials, so the lines are limited. `what` is a name that this node knows, but `why` may quote the client. */
static void log_denial(struct metrics *metrics, struct slice what, const char *from, struct slice why)
{
    enum { LINES_MAX = 10, PERIOD_US = 60 * 1000 * 1000 };
    char text[NOTABLE_MESSAGE_BYTES];
    /* Clients with a valid token first ping without it, to learn the cluster's id, so pings must not use up the lines.
     * But a client that lacks a token may send nothing else. */
    if (slice_equal(what, slice_text("tidelock.ping"))) {
        if (now_us(metrics) < metrics->pings_quiet_until_us)
            return;
        metrics->pings_quiet_until_us = now_us(metrics) + PERIOD_US;
    }
    if (metrics->denials == 0 || now_us(metrics) - metrics->denials_since_us >= PERIOD_US) {
        metrics->denials = 0;
        metrics->denials_since_us = now_us(metrics);
    }
    if (++metrics->denials > LINES_MAX)
        return;
    (void)escape_line(text, sizeof text, (const char *)why.data, why.size);
    LOG(LOG_INFO, "access", "denied %.*s from %s: %s", (int)what.size, (const char *)what.data, from, text);
    if (metrics->denials == LINES_MAX)
        LOG(LOG_INFO, "access", "further denials are not logged for up to a minute; the metrics count them");
}

/* Only the sender of a webhook sees its error. A later success proves no repair, because it may be of another kind of event. */
static void count_failed_delivery(struct metrics *metrics, struct command *command, const char *code)
{
    static const uint64_t day_us = UINT64_C(86400) * 1000 * 1000;
    if (now_us(metrics) >= command->failed_deliveries.until_us)
        command->failed_deliveries.count = 0;
    command->failed_deliveries.count++;
    command->failed_deliveries.until_us = now_us(metrics) + day_us;
    command->failed_deliveries.code = code;
}

static void count_error(struct metrics *metrics, const struct client_mark *mark, const struct client_answer *answer,
                        const char *from)
{
    struct command *command = &metrics->commands[mark->what];
    struct slice code;
    struct slice message;
    struct slice data;
    const struct error_row *row = error_unpack(answer->value, &code, &message, &data) == STATUS_OK
                                      ? error_row_named((const char *)code.data, code.size)
                                      : NULL;
    metrics->errors[row != NULL ? (size_t)(row - error_row((enum error_code)0)) : ERROR_CODES]++;
    const bool service_failed = row == error_row(ERROR_SCRIPT_ERROR) || row == error_row(ERROR_BUDGET);
    if (mark->webhook && (service_failed || row == error_row(ERROR_BUSY)))
        count_failed_delivery(metrics, command, row->name);
    /* An error with an index comes from a service or a policy. A refused token has its line already. */
    if (row == error_row(ERROR_DENIED) && answer->index == 0 &&
        !slice_equal(buffer_slice(&command->name), slice_text("tidelock.auth")))
        log_denial(metrics, buffer_slice(&command->name), from, message);
}

void metrics_end(struct metrics *metrics, const struct client_mark *mark, const struct client_answer *answer,
                 const char *from)
{
    struct command *command = &metrics->commands[mark->what];
    const enum result result = answer->ok ? RESULT_OK : answer->definite ? RESULT_REFUSED : RESULT_UNKNOWN;
    const uint64_t now = now_us(metrics);
    const uint64_t took_us = now > mark->at ? now - mark->at : 0;
    command->results[result]++;
    metrics_observe(&command->time, took_us);
    if (!answer->ok || took_us >= NOTABLE_US)
        notable_add(&metrics->notable, buffer_slice(&command->name), took_us, answer);
    if (!answer->ok)
        count_error(metrics, mark, answer, from);
}

void metrics_note_live_failure(struct metrics *metrics, struct slice name, struct slice error)
{
    notable_add(&metrics->notable, name, 0, &(struct client_answer){.definite = true, .value = error});
}

void metrics_pack_notable(const struct metrics *metrics, struct buffer *out)
{
    notable_pack(&metrics->notable, out);
}

void metrics_pack_failed_webhooks(struct metrics *metrics, struct buffer *out)
{
    const size_t head = out->size;
    uint32_t count = 0;
    pack_array(out, 0);
    for (uint32_t i = 0; i < metrics->commands_count; i++) {
        const struct command *command = &metrics->commands[i];
        if (now_us(metrics) >= command->failed_deliveries.until_us)
            continue;
        const struct pack_fields fields = pack_fields(out);
        pack_put_string(fields, "code", command->failed_deliveries.code);
        pack_put_text(fields, "command", buffer_slice(&command->name));
        pack_put_u64(fields, "count", command->failed_deliveries.count);
        pack_put_text(fields, "mount", roles_mount_of(buffer_slice(&command->name)));
        count++;
    }
    pack_set_head(out, head, 1, pack_array, count);
}

void metrics_logged(struct metrics *metrics, const struct log_job *job)
{
    metrics_time_passes(metrics);
    if (job->type != LOG_JOB_WRITE || (job->write.records_count == 0 && !job->write.vote))
        return;
    metrics_observe(&metrics->log_sync, job->took_us);
    metrics->recent_syncs += metrics->recent_syncs < 256;
    /* With this cap, one hung write does not make the disk look slow, and a slow disk still raises the mean. */
    const double cap_us = 2 * metrics->recent_sync_us + 100000;
    const double took_us = (double)job->took_us < cap_us ? (double)job->took_us : cap_us;
    metrics->recent_sync_us += (took_us - metrics->recent_sync_us) / metrics->recent_syncs;
}

/* --- writing ----------------------------------------------------------------------------------------------------------- */

void metrics_write_requests(const struct metrics *metrics, struct buffer *out)
{
    static const char total[] = "tidelock_requests_total";
    static const char duration[] = "tidelock_request_duration_seconds";
    static const char errors[] = "tidelock_request_errors_total";
    static const char *const results[RESULTS] = {"ok", "refused", "unknown"};
    metrics_head(out, total, "counter", "Requests of this node's clients that have ended, by command and result.");
    for (uint32_t i = 0; i < metrics->commands_count; i++)
        for (size_t r = 0; r < RESULTS; r++) {
            const struct metrics_label labels[] = {{"command", buffer_slice(&metrics->commands[i].name)},
                                                   {"result", slice_text(results[r])}};
            metrics_sample(out, total, labels, 2, (double)metrics->commands[i].results[r]);
        }
    metrics_head(out, duration, "histogram", "Time from a request to its answer.");
    for (uint32_t i = 0; i < metrics->commands_count; i++)
        metrics_histogram(out, duration,
                          &(struct metrics_label){"command", buffer_slice(&metrics->commands[i].name)},
                          &metrics->commands[i].time);
    metrics_head(out, errors, "counter",
                 "Requests that ended with an error, by code; SERVICE: a service's own codes.");
    for (size_t i = 0; i <= ERROR_CODES; i++)
        metrics_labelled(out, errors, "code",
                         slice_text(i < ERROR_CODES ? error_row((enum error_code)i)->name : "SERVICE"),
                         (double)metrics->errors[i]);
}

void metrics_count_refused_token(struct metrics *metrics, const char *from, const char *why)
{
    metrics->refused_tokens++;
    log_denial(metrics, slice_text("a token"), from, slice_text(why));
}

void metrics_log_denial(struct metrics *metrics, const char *from, const char *why)
{
    log_denial(metrics, slice_text("a request"), from, slice_text(why));
}

void metrics_note_backup(struct metrics *metrics)
{
    metrics->backup_s = clock_ms(CLOCK_REALTIME) / 1000;
}

void metrics_count_refused_member(struct metrics *metrics)
{
    metrics->refused_members++;
}

static void write_clients(const struct node *node, struct buffer *out)
{
    static const char name[] = "tidelock_clients";
    metrics_head(out, name, "gauge", "Connections of clients, by protocol.");
    metrics_labelled(out, name, "protocol", slice_text("http"),
                     (double)clients_count(node->clients, &http_protocol));
    metrics_labelled(out, name, "protocol", slice_text("resp"),
                     (double)clients_count(node->clients, &resp_protocol));
    metrics_labelled(out, name, "protocol", slice_text("rpc"), (double)clients_count(node->clients, &rpc_protocol));
    metrics_labelled(out, name, "protocol", slice_text("websocket"),
                     (double)clients_count(node->clients, &websocket_protocol));
    metrics_gauge(out, "tidelock_clients_max", "Connections of clients that this node takes.",
                  (double)node->door.clients_max);
    fair_write_metrics(clients_fair(node->clients), out);
    metrics_counter(
        out, "tidelock_abandoned_requests_total",
        "Requests that were refused because their client closed the connection while this node was away.",
        (double)node->door.absence.refusals);
    metrics_counter(out, "tidelock_refused_tokens_total", "Clients that have shown an unknown token.",
                    (double)node->metrics->refused_tokens);
    metrics_counter(out, "tidelock_refused_members_total",
                    "Connections that began as a member's, and had not proven that they hold the key.",
                    (double)node->metrics->refused_members);
    metrics_gauge(out, "tidelock_event_subscriptions", "Clients' subscriptions to events.",
                  (double)node->watches.count);
}

/* Counts the files that the process has open; 0: unknown. */
static double open_files(void)
{
    double count = 0;
    DIR *list = opendir(platform_descriptors);
    while (list != NULL && readdir(list) != NULL)
        count++;
    if (list != NULL)
        (void)closedir(list);
    return count > 3 ? count - 3 : 0; /* without ".", ".." and the list itself */
}

static void write_tls_errors(const struct node *node, struct buffer *out)
{
    static const char name[] = "tidelock_member_tls_error";
    metrics_head(out, name, "gauge", "1 while TLS fails on this node's connections to the member.");
    for (size_t i = 0; i < REPLICA_PEERS_MAX; i++) {
        const struct node_peer *peer = &node->peers[i];
        char id[24];
        snprintf(id, sizeof id, "%llu", (unsigned long long)peer->id);
        const struct metrics_label labels[] = {{"member", slice_text(id)}, {"reason", slice_text(peer->tls_error)}};
        if (peer->tls_error[0] != 0)
            metrics_sample(out, name, labels, 2, 1);
    }
}

static void write_keys(const struct node *node, struct buffer *out)
{
    static const char name[] = "tidelock_cluster_key";
    const struct keys_state *keys = &node->keys;
    const int64_t ends = secure_certificate_ends(node);
    char digits[TLS_KEY_DIGITS + 1];
    metrics_gauge(
        out, "tidelock_certificate_end_seconds",
        "When the first certificate in the chain of --tls-cert ends, since the Unix epoch; 0: there is none.",
        ends != INT64_MAX ? (double)ends : 0);
    metrics_head(out, "tidelock_certificate_first_to_end", "gauge", "1 for the certificate that ends then.");
    if (ends != INT64_MAX)
        metrics_labelled(out, "tidelock_certificate_first_to_end", "subject",
                         slice_text(tls_context_first_to_end(node->tls)), 1);
    metrics_head(out, name, "gauge",
                 "The place of each key that this node has of its cluster, by its certificate; 1: the oldest.");
    for (size_t i = 0; node->tls != NULL && tls_context_key(node->tls, i, digits); i++)
        metrics_labelled(out, name, "sha256", slice_text(digits), (double)i + 1);
    metrics_gauge(out, "tidelock_members_proven",
                  "1 if members prove to this node that they belong to the cluster.",
                  secure_members(node->options));
    metrics_gauge(out, "tidelock_keys_not_read",
                  "1 if the keys could not be read again, and the older ones are in use.", keys->error[0] != 0);
    metrics_head(out, "tidelock_keys_error", "gauge", "1 for the reason why the keys could not be read again.");
    if (keys->error[0] != 0)
        metrics_labelled(out, "tidelock_keys_error", "reason", slice_text(keys->error), 1);
    metrics_gauge(out, "tidelock_keys_exposed",
                  "1 if the mode of a file with a private key lets every user read it.", keys->exposed);
    metrics_gauge(out, "tidelock_plain_allowed", "1 if --allow-plain is in force.",
                  node->options->keys.allow_plain);
    metrics_gauge(
        out, "tidelock_plain_request_seconds",
        "When the last request came without TLS to a node with a key, since the Unix epoch; 0: none has come.",
        (double)keys->plain_s);
}

static void write_machine(struct buffer *out)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME, &now);
    metrics_gauge(out, "tidelock_time_seconds", "This machine's clock, since the Unix epoch.",
                  (double)now.tv_sec + (double)now.tv_nsec / 1e9);
    metrics_gauge(out, "tidelock_machine_memory_bytes",
                  "Memory of the node: the smallest of machine, cgroup and resource limits.",
                  (double)memory_budget().bytes);
}

/* By the names that all programs have for Prometheus. */
static void write_process(struct metrics *metrics, struct buffer *out)
{
    struct timespec cpu = {0};
    struct rlimit files = {0};
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    (void)getrlimit(RLIMIT_NOFILE, &files);
    /* Counting takes milliseconds with many clients, and each of them may ask for the status. */
    if (now_us(metrics) >= metrics->recount_files_us) {
        metrics->open_files = open_files();
        metrics->recount_files_us = now_us(metrics) + 100 * (uint64_t)metrics->open_files;
    }
    metrics_counter(out, "process_cpu_seconds_total", "CPU time of all threads.",
                    (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9);
    metrics_gauge(out, "process_resident_memory_bytes", "Memory in use.", (double)platform_resident_bytes());
    metrics_gauge(out, "process_open_fds", "Open files.", metrics->open_files);
    metrics_gauge(out, "process_max_fds", "Files that the process may open.", (double)files.rlim_cur);
    metrics_gauge(out, "tidelock_backup_success_seconds",
                  "When a backup from this process last succeeded, since the Unix epoch; 0: none has.",
                  (double)metrics->backup_s);
    metrics_gauge(out, "process_start_time_seconds", "When the process started, since the Unix epoch.",
                  (double)metrics->started_s);
}

static void write_info(const struct node *node, struct buffer *out)
{
    static const char name[] = "tidelock_node_info";
    const struct identity *identity = replica_identity(node->replica);
    char id[24];
    char cluster[24];
    snprintf(id, sizeof id, "%llu", (unsigned long long)identity->id);
    snprintf(cluster, sizeof cluster, "%016llx", (unsigned long long)identity->cluster_id);
    const struct metrics_label labels[] = {
        {"cluster", slice_text(cluster)}, {"node", slice_text(id)}, {"version", slice_text(TIDELOCK_VERSION)}};
    metrics_head(out, name, "gauge", "Always 1; the labels say which node this is.");
    metrics_sample(out, name, labels, 3, 1);
}

void metrics_write(const struct node *node, struct buffer *out)
{
    write_info(node, out);
    replica_write_metrics(node->replica, out);
    metrics_head(out, "tidelock_log_sync_duration_seconds", "histogram",
                 "Time to write entries or a vote, and make them durable.");
    metrics_histogram(out, "tidelock_log_sync_duration_seconds", NULL, &node->metrics->log_sync);
    metrics_gauge(out, "tidelock_log_sync_recent_seconds", "Mean time of about the last 256 writes of the log.",
                  node->metrics->recent_sync_us / 1e6);
    metrics_counter(out, "tidelock_log_loop_writes_total", "Writes of the log that needed no thread.",
                    (double)log_appends_counts(node->appends).all);
    metrics_counter(out, "tidelock_log_overlapped_writes_total", "Writes of the log that began beside another.",
                    (double)log_appends_counts(node->appends).overlapped);
    metrics_counter(out, "tidelock_trace_spans_dropped_total",
                    "Spans that exceeded a limit, or could not be written.",
                    (double)span_file_dropped(node->span_file));
    write_clients(node, out);
    write_keys(node, out);
    write_tls_errors(node, out);
    write_machine(out);
    write_process(node->metrics, out);
}
