/* The cases of spec/live/embedded_spec.lua: programs that use only the installed tidelock.h.
 *
 *     cases NAME KV.LUA ADDRESSES      in an empty directory; prints nothing and exits with 0 if the case holds
 */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <tidelock.h>

#define EXPECT(condition) ((condition) ? (void)0 : fail(__LINE__, #condition, ""))
#define SAME(got, wanted) (strcmp(got, wanted) == 0 ? (void)0 : fail(__LINE__, wanted, got))
#define WITH(...)         (&(struct tidelock_request_options){sizeof(struct tidelock_request_options), __VA_ARGS__})
#define PATIENT           WITH(.timeout_ms = 60000)

enum { THREADS = 4, CALLS_EACH = 2000 };

static const char *const trust_local[] = {"trust-local", NULL};
static struct tidelock_options options;
static struct tidelock *node;
static const char *cluster;
static int stops;
static struct tidelock_error reason;

static void fail(int line, const char *wanted, const char *got)
{
    printf("line %d: wanted %s; got %s\n", line, wanted, got);
    fflush(stdout);
    _Exit(1);
}

static void on_stop(void *context, const struct tidelock_error *why)
{
    EXPECT(context == &options);
    stops++;
    reason = *why;
}

static void open_node(void)
{
    struct tidelock_error error;
    node = tidelock_open(&options, &error);
    SAME(error.message, "");
    EXPECT(node != NULL && error.code == TIDELOCK_OK);
}

/* The latest answer to a request. `text` is its value, or its error's code. */
struct seen {
    int count;
    struct tidelock_answer answer;
    char text[200], value[200], message[200], position[100];
};

static void note(void *context, const struct tidelock_answer *answer)
{
    struct seen *seen = context;
    EXPECT(!seen->answer.last && answer->value[answer->size] == 0);
    seen->count++;
    seen->answer = *answer;
    snprintf(seen->text, sizeof seen->text, "%s", answer->code != NULL ? answer->code : answer->value);
    snprintf(seen->value, sizeof seen->value, "%s", answer->value);
    snprintf(seen->message, sizeof seen->message, "%s", answer->code != NULL ? answer->message : "");
    snprintf(seen->position, sizeof seen->position, "%s", answer->position != NULL ? answer->position : "");
}

static const char *await(struct seen *seen, int count)
{
    while (seen->count < count)
        EXPECT(tidelock_poll(node, -1) >= 0 || seen->count >= count);
    return seen->text;
}

static struct seen latest;

static const char *call(const char *name, const char *args, const struct tidelock_request_options *with)
{
    struct seen seen = {0};
    const uint64_t id = tidelock_call(node, name, args, with, note, &seen);
    EXPECT(id != 0 && seen.count == 0);
    await(&seen, 1);
    EXPECT(seen.answer.id == id && seen.answer.last);
    latest = seen;
    return latest.text;
}

/* Returns the arguments ["large", "xxx..."]. */
static char *large_arguments(size_t size)
{
    char *args = malloc(size + 16);
    memset(args, 'x', size + 16);
    memcpy(args, "[\"large\",\"", 10);
    strcpy(args + 10 + size, "\"]");
    return args;
}

static void answers(void)
{
    open_node();
    SAME(call("kv.set", "[\"a\", {\"b\": [1, 2.5]}]", PATIENT), "null");
    const uint64_t index = latest.answer.index;
    SAME(call("kv.get", "[\"a\"]", WITH(.read = TIDELOCK_STALE)), "{\"b\":[1,2.5]}");
    EXPECT(index > 0 && latest.answer.index >= index);
    SAME(call("kv.cas", "[\"a\", 1, 2]", NULL), "CONFLICT");
    SAME(latest.value, "{\"b\":[1,2.5]}");
    SAME(latest.message, "the value is another");
    EXPECT(latest.answer.definite);
    SAME(call("kv.incr", "\x92\xa1n\x07", WITH(.msgpack = true, .args_size = 4)), "\x07");
    SAME(call("kv.count", NULL, NULL), "2");

    const char *const admin[] = {"tidelock.status",  "tidelock.metrics", "tidelock.recorded", "tidelock.commands",
                                 "tidelock.members", "tidelock.notable", "tidelock.limits",   "tidelock.snapshot"};
    for (size_t i = 0; i < sizeof admin / sizeof admin[0]; i++)
        SAME((call(admin[i], NULL, PATIENT), latest.message), "");

    char session[100];
    EXPECT(sscanf(call("tidelock.session_open", "[60000]", NULL), "\"%99[^\"]", session) == 1);
    for (int i = 0; i < 2; i++)
        SAME(call("kv.incr", "[\"n\"]", WITH(.session = session, .seq = 1)), "8");

    struct seen refused = {0};
    tidelock_query(node, "kv.incr", "[\"n\"]", NULL, note, &refused);
    SAME(await(&refused, 1), "BAD_REQUEST");
    SAME(call("kv.get", "[\"n\"", NULL), "BAD_ARGS");
    SAME(call("kv.get", "{\"id\": 7}", NULL), "BAD_ARGS");
    SAME(call("tidelock.auth", "[\"x\"]", NULL), "BAD_REQUEST");
    SAME(call("kv.get", "\x92\xa1n", WITH(.msgpack = true, .args_size = 3)), "BAD_ARGS");
    SAME(call(NULL, NULL, NULL), "BAD_REQUEST");
    SAME(call("tidelock.watch", "[\"kv\"]", NULL), "BAD_REQUEST");
    SAME(call("kv.count", NULL, WITH(.read = 9)), "BAD_REQUEST");
    SAME(call("kv.count", NULL, &(struct tidelock_request_options){0}), "BAD_REQUEST");
    char *args = large_arguments(3 << 20);
    SAME(call("kv.set", args, NULL), "TOO_LARGE");
    free(args);
    tidelock_close(node);
    EXPECT(stops == 1 && reason.code == TIDELOCK_OK);

    options.service = "deleted.lua";
    open_node();
    SAME(call("kv.get", "[\"n\"]", PATIENT), "8");
    tidelock_close(node);
}

static void write_file(const char *path, const char *content)
{
    FILE *file = fopen(path, "w");
    EXPECT(file != NULL && fputs(content, file) >= 0 && fclose(file) == 0);
}

static atomic_int log_lines;

static void count_line(void *context, int level, const char *line)
{
    EXPECT(context == &options && level >= TIDELOCK_LOG_ERROR && level <= TIDELOCK_LOG_INFO);
    log_lines += strstr(line, "its data is in /") != NULL && strstr(line, "/data") != NULL;
}

static void services(void)
{
    static const char source[] =
        "local word = require 'word' return { name = 'say', version = 1, queries = { it = function() "
        "return word end } }";
    EXPECT(mkdir("code", 0700) == 0);
    write_file("code/word.lua", "return 'teal'");
    write_file("code/say.lua", source);
    const struct tidelock_service more[] = {{.path = "code/say.lua"},
                                            {.mount = "other", .path = "code/none.lua", .source = source}};
    char data[] = "data";
    options.data = data;
    options.services = more;
    options.services_count = 2;
    options.log = count_line;
    open_node();
    strcpy(data, "gone");
    SAME(call("say.it", NULL, PATIENT), "\"teal\"");
    SAME(call("other.it", NULL, NULL), "\"teal\"");
    SAME(call("kv.count", NULL, NULL), "0");
    tidelock_close(node);
    EXPECT(log_lines == 1);
}

static void expect_refusal(struct tidelock_options wrong, int code, const char *part)
{
    struct tidelock_error error;
    EXPECT(tidelock_open(&wrong, &error) == NULL && tidelock_open(&wrong, NULL) == NULL);
    if (strstr(error.message, part) == NULL || error.code != code)
        fail(__LINE__, part, error.message);
}

#define REFUSES(code, part, ...) expect_refusal((struct tidelock_options){sizeof options, __VA_ARGS__}, code, part)

static void refusals(void)
{
    const struct tidelock_service broken = {.source = "return {\n name = }"};
    expect_refusal((struct tidelock_options){.data = "data"}, TIDELOCK_USAGE, "`size`");
    REFUSES(TIDELOCK_USAGE, "`data`", .service = options.service);
    REFUSES(TIDELOCK_USAGE, "`id`", .data = "data", .id = 4, .cluster = cluster);
    REFUSES(TIDELOCK_USAGE, "twice --heartbeat", .data = "data", .heartbeat_ms = 600);
    REFUSES(TIDELOCK_USAGE, "no option `zome`", .data = "data", .settings = (const char *[]){"zome=a", NULL});
    REFUSES(TIDELOCK_USAGE, "write zone=NAME", .data = "data", .settings = (const char *[]){"zone", NULL});
    REFUSES(TIDELOCK_USAGE, "only tidelock start", .data = "data", .settings = (const char *[]){"config=a", NULL});
    REFUSES(TIDELOCK_USAGE, "needs this node's address", .data = "data", .settings = (const char *[]){"join=a:1", NULL});
    REFUSES(TIDELOCK_USAGE, "--past-bytes 1h: expects a size", .data = "data",
            .settings = (const char *[]){"snapshot-zstd", "past_bytes=1h", NULL});
    REFUSES(TIDELOCK_USAGE, "go together", .data = "data", .service = options.service, .tls_cert = "cert.pem");
    REFUSES(TIDELOCK_CONFIG, "first start", .data = "data");
    REFUSES(TIDELOCK_CONFIG, "none.lua: cannot be read", .data = "data", .service = "none.lua");
    REFUSES(TIDELOCK_CONFIG, "service.lua:2", .data = "data", .services = &broken, .services_count = 1);
    REFUSES(TIDELOCK_CONFIG, "none.key", .data = "data", .service = options.service, .key = "none.key");
    open_node();
    expect_refusal(options, TIDELOCK_LATER, "data");
    tidelock_close(node);
    tidelock_close(NULL);
    REFUSES(TIDELOCK_CONFIG, "none.key", .data = "data", .service = "deleted.lua", .key = "none.key");
    EXPECT(stops == 1);
}

/* `note` keeps only the beginning of an answer. */
static void expect_hold(void *context, const struct tidelock_answer *answer)
{
    EXPECT(strstr(answer->value, "\"own\":9") != NULL);
    note(context, answer);
}

static void held_runtime(void)
{
    REFUSES(TIDELOCK_USAGE, "--runtime 3: ", .data = "data", .settings = (const char *[]){"runtime=3", NULL});
    options.settings = (const char *[]){"runtime=9", NULL};
    open_node();
    struct seen seen = {0};
    EXPECT(tidelock_call(node, "tidelock.status", NULL, PATIENT, expect_hold, &seen) != 0);
    await(&seen, 1);
    tidelock_close(node);
}

static void streams(void)
{
    struct seen live = {0}, watch = {0}, early = {0}, unanswered = {0}, resumed = {0}, unknown = {0};
    open_node();
    const uint64_t live_id = tidelock_live(node, "kv.get", "[\"a\"]", PATIENT, note, &live);
    const uint64_t watch_id = tidelock_watch(node, "kv", "expired", PATIENT, note, &watch);
    EXPECT(tidelock_cancel(node, tidelock_live(node, "kv.count", NULL, NULL, note, &early)));
    SAME(await(&early, 1), "CANCELLED");
    SAME(await(&live, 1), "NOT_FOUND");
    SAME(await(&watch, 1), "null");
    EXPECT(early.answer.last && !live.answer.last && !watch.answer.last);
    const struct seen start = watch;
    call("kv.set", "[\"a\", 1]", NULL);
    SAME(await(&live, 2), "1");
    EXPECT(live.answer.index >= latest.answer.index && live.position[0] != 0);
    call("kv.set", "[\"b\", 2, {\"ttl\": 1}]", NULL);
    SAME(await(&watch, 2), "[\"expired\",\"b\",2]");

    EXPECT(tidelock_cancel(node, tidelock_live(node, "kv.count", NULL, NULL, note, &unanswered)));
    tidelock_call(node, "kv.set", "[\"a\", 3]", NULL, NULL, NULL);
    EXPECT(tidelock_cancel(node, live_id) && !tidelock_cancel(node, live_id) && tidelock_cancel(node, watch_id));
    SAME(await(&unanswered, 1), "CANCELLED");
    SAME(await(&live, 3), "CANCELLED");
    SAME(await(&watch, 3), "CANCELLED");
    EXPECT(live.answer.last && watch.answer.last && !tidelock_cancel(node, watch_id) && !tidelock_cancel(node, 0));
    call("kv.set", "[\"c\", 4]", NULL); /* the cancelled count would change */

    struct seen dotted = {0};
    tidelock_watch(node, "kv.expired", NULL, NULL, note, &dotted);
    SAME(await(&dotted, 1), "BAD_REQUEST");
    tidelock_live(node, "kv.none", NULL, NULL, note, &unknown);
    SAME(await(&unknown, 1), "UNKNOWN_COMMAND");
    tidelock_watch(node, "kv", NULL, WITH(.from = start.position, .prefix = "b"), note, &resumed);
    SAME(await(&resumed, 2), "[\"expired\",\"b\",2]");
    tidelock_close(node);
    EXPECT(unknown.answer.last && resumed.count == 3 && resumed.answer.last && resumed.answer.code != NULL);
}

static void await_descriptor(struct seen *seen)
{
    struct pollfd ready = {.fd = tidelock_fd(node), .events = POLLIN};
    while (seen->count == 0) {
        EXPECT(poll(&ready, 1, -1) == 1);
        tidelock_poll(node, 0);
    }
}

static void descriptor(void)
{
    struct seen stored = {0}, fetched = {0}, invalid = {0};
    open_node();
    struct pollfd ready = {.fd = tidelock_fd(node), .events = POLLIN};
    char *args = large_arguments(900000); /* more than a socket holds */
    tidelock_call(node, "kv.set", args, PATIENT, note, &stored);
    free(args);
    await_descriptor(&stored);
    SAME(stored.text, "null");
    tidelock_query(node, "kv.get", "[\"large\"]", NULL, note, &fetched);
    await_descriptor(&fetched);
    EXPECT(fetched.answer.size == 900002);
    tidelock_call(node, "kv.get", "[", NULL, note, &invalid);
    await_descriptor(&invalid);
    while (poll(&ready, 1, 20) == 1) /* it ends only if the descriptor becomes quiet */
        EXPECT(tidelock_poll(node, 0) == 0);
    EXPECT(tidelock_poll(node, 1) == 0);
    tidelock_stop(node);
    while (poll(&ready, 1, -1) == 1 && tidelock_poll(node, 0) >= 0)
        continue;
    EXPECT(stops == 1 && tidelock_fd(node) == ready.fd);
    tidelock_close(node);
    EXPECT(stops == 1);
}

/* Only callbacks write the plain counters: they never run on two threads at once. */
static atomic_int accepted, answered;
static int succeeded, unknown;
static unsigned char callbacks[THREADS * CALLS_EACH], results[THREADS * CALLS_EACH + 1];
static pthread_t threads[THREADS];

static void count_result(void *context, const struct tidelock_answer *answer)
{
    SAME(answer->code != NULL ? answer->message : "", "");
    (*(unsigned char *)context)++;
    results[atoi(answer->value)]++;
    if (++answered == THREADS * CALLS_EACH)
        tidelock_stop(node);
}

static void *call_and_poll(void *first)
{
    for (int i = 0; i < CALLS_EACH; i++) {
        EXPECT(tidelock_call(node, "kv.incr", "[\"n\"]", PATIENT, count_result, (unsigned char *)first + i) != 0);
        if (i % 100 == 0)
            tidelock_poll(node, 1);
    }
    while (tidelock_poll(node, -1) >= 0)
        continue;
    return NULL;
}

static void join_threads(void)
{
    for (int i = 0; i < THREADS; i++)
        EXPECT(pthread_join(threads[i], NULL) == 0);
}

static void many_threads(void)
{
    open_node();
    for (int i = 0; i < THREADS; i++)
        EXPECT(pthread_create(&threads[i], NULL, call_and_poll, &callbacks[i * CALLS_EACH]) == 0);
    join_threads();
    tidelock_close(node);
    for (int i = 0; i < THREADS * CALLS_EACH; i++)
        EXPECT(callbacks[i] == 1 && results[i + 1] == 1);
}

static atomic_bool racing;

static void count_outcome(void *context, const struct tidelock_answer *answer)
{
    (void)context;
    EXPECT(stops == 0);
    succeeded += answer->code == NULL;
    unknown += answer->code != NULL && !answer->definite;
    answered++;
}

static void *call_until_stopped(void *unused)
{
    while (racing)
        if (accepted - answered > 2000)
            sched_yield();
        else
            accepted += tidelock_call(node, "kv.incr", "[\"n\"]", PATIENT, count_outcome, NULL) != 0;
    return unused;
}

static void end_race(void *context, const struct tidelock_error *why)
{
    racing = false;
    join_threads();
    on_stop(context, why);
}

static void begin_race(void)
{
    const int enough = succeeded + 3000;
    stops = 0;
    racing = true;
    options.on_stop = end_race;
    open_node();
    for (int i = 0; i < THREADS; i++)
        EXPECT(pthread_create(&threads[i], NULL, call_until_stopped, NULL) == 0);
    while (succeeded < enough)
        EXPECT(tidelock_poll(node, -1) >= 0);
}

/* Every acknowledged increment is in the log, and no increment that was refused as definite. */
static void check_race(void)
{
    EXPECT(stops == 1 && accepted == answered);
    options.on_stop = NULL;
    open_node();
    const int counted = atoi(call("kv.get", "[\"n\"]", PATIENT));
    EXPECT(counted >= succeeded && counted <= succeeded + unknown);
    tidelock_close(node);
}

static void race_with_close(void)
{
    begin_race();
    tidelock_close(node);
    EXPECT(reason.code == TIDELOCK_OK);
    check_race();
}

static void fail_disk_in_race(void)
{
    struct rlimit limit;
    EXPECT(getrlimit(RLIMIT_FSIZE, &limit) == 0);
    begin_race();
    EXPECT(setrlimit(RLIMIT_FSIZE, &(struct rlimit){1000, limit.rlim_max}) == 0); /* the log's writes fail */
    while (tidelock_poll(node, -1) >= 0)
        continue;
    EXPECT(reason.code == TIDELOCK_FAILED);
    EXPECT(reason.message[0] != 0);
    EXPECT(tidelock_call(node, "kv.count", NULL, NULL, note, NULL) == 0);
    tidelock_close(node);
    EXPECT(setrlimit(RLIMIT_FSIZE, &limit) == 0);
    check_race();
}

/* If this thread stalls, the callers wait for it to poll, and the write that fails can be a seal's, with no call in
 * flight. Such a round is checked like any other, but the case needs one that leaves an outcome unknown. */
static void race_with_failure(void)
{
    for (int round = 0; round < 10 && unknown == 0; round++)
        fail_disk_in_race();
    EXPECT(unknown > 0);
}

static void close_inside(void *context, const struct tidelock_answer *answer)
{
    SAME(call("kv.incr", "[\"n\"]", NULL), "2");
    SAME(answer->value, "1"); /* the nested poll has not overwritten it */
    EXPECT(tidelock_call(node, "kv.incr", "[\"n\"]", NULL, note, context) != 0);
    tidelock_close(node);
    EXPECT(stops == 0 && tidelock_call(node, "kv.count", NULL, NULL, note, NULL) == 0);
}

static void close_again(void *context, const struct tidelock_error *why)
{
    on_stop(context, why);
    tidelock_close(node);
}

static void close_in_callback(void)
{
    struct seen queued = {0};
    options.on_stop = close_again;
    open_node();
    tidelock_call(node, "kv.incr", "[\"n\"]", PATIENT, close_inside, &queued);
    EXPECT(tidelock_poll(node, -1) == -1);
    EXPECT(stops == 1 && queued.count == 1);
    open_node(); /* the directory is free again */
    tidelock_close(node);
    EXPECT(stops == 2);
}

static void unformed(void)
{
    struct seen late = {0};
    options.cluster = cluster;
    options.settings = trust_local;
    open_node();
    EXPECT(strstr(call("tidelock.ping", NULL, NULL), "\"leader\":0") != NULL);
    tidelock_call(node, "kv.count", NULL, WITH(.timeout_ms = 20), note, &late);
    await_descriptor(&late);
    SAME(late.text, "NO_LEADER");
    EXPECT(late.answer.definite);
    char *args = large_arguments(1000000);
    while (tidelock_call(node, "kv.set", args, PATIENT, count_outcome, NULL) != 0)
        accepted++;
    free(args);
    EXPECT(accepted == TIDELOCK_QUEUE_BYTES_MAX / 1000000);
    while (tidelock_call(node, NULL, NULL, NULL, count_outcome, NULL) != 0)
        continue;
    tidelock_close(node);
    EXPECT(answered == TIDELOCK_REQUESTS_MAX && succeeded == 0 && unknown == 0);
}

static sem_t dropped;

static void note_drop(void *context, int level, const char *line)
{
    (void)context;
    (void)level;
    if (strstr(line, "does not read what it is sent") != NULL)
        sem_post(&dropped);
}

static void unpolled(void)
{
    struct seen live = {0};
    char *args = large_arguments(900000);
    EXPECT(sem_init(&dropped, 0, 0) == 0);
    options.log = note_drop;
    options.log_level = TIDELOCK_LOG_DEBUG;
    options.memory_bytes = 256 << 20;
    open_node();
    SAME(call("kv.set", args, PATIENT), "null");
    free(args);
    tidelock_live(node, "kv.count", NULL, NULL, note, &live);
    await(&live, 1);
    for (; accepted < 2000; accepted++) /* 1.8 GB of answers */
        EXPECT(tidelock_query(node, "kv.get", "[\"large\"]", PATIENT, count_outcome, NULL) != 0);
    EXPECT(sem_wait(&dropped) == 0);
#ifndef __SANITIZE_ADDRESS__ /* ASan holds freed blocks back, so the peak would not be the library's */
    struct rusage usage;
    EXPECT(getrusage(RUSAGE_SELF, &usage) == 0 && usage.ru_maxrss < 256 * 1024);
#endif
    SAME(await(&live, 2), "LOST");
    SAME(call("kv.count", NULL, NULL), "1");
    EXPECT(answered == accepted && succeeded < accepted && unknown == 0 && stops == 0);
    tidelock_close(node);
}

static void changed_directory(void)
{
    struct stat facts;
    options.trace = "spans";
    EXPECT(mkdir("other", 0700) == 0);
    open_node();
    EXPECT(chdir("other") == 0);
    static const char traceparent[] = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    SAME(call("kv.incr", "[\"n\"]", WITH(.timeout_ms = 60000, .traceparent = traceparent)), "1");
    tidelock_close(node);
    EXPECT(reason.code == TIDELOCK_OK && stat("../spans", &facts) == 0 && facts.st_size > 0);
}

/* Returns the code of the error, or "". */
static const char *init(const struct tidelock_request_options *with)
{
    struct seen seen = {0};
    EXPECT(tidelock_init(node, with, note, &seen) != 0);
    await(&seen, 1);
    latest = seen;
    return latest.answer.code != NULL ? latest.text : "";
}

static int dial_nobody(void *context, uint64_t id, const char *address)
{
    (void)context;
    (void)id;
    (void)address;
    return -ECONNREFUSED;
}

static void trust_and_init(void)
{
    REFUSES(TIDELOCK_CONFIG, "whom to trust", .data = "data", .service = options.service, .cluster = cluster);
    REFUSES(TIDELOCK_CONFIG, "whom to trust", .data = "data", .service = options.service, .dial = dial_nobody);
    options.dial = dial_nobody;
    options.settings = trust_local;
    open_node();
    SAME(call("kv.incr", "[\"n\"]", WITH(.timeout_ms = 50)), "NO_LEADER");
    EXPECT(strstr(latest.message, "waits for tidelock init") != NULL);
    for (int i = 0; i < 2; i++)
        SAME(init(NULL), "");
    SAME(call("kv.incr", "[\"n\"]", PATIENT), "1");
    tidelock_close(node);
    open_node();
    SAME(call("kv.incr", "[\"n\"]", PATIENT), "2");
    tidelock_close(node);

    options.data = "one of three";
    options.cluster = cluster;
    open_node();
    EXPECT(init(WITH(.timeout_ms = 50))[0] != 0);
    struct seen cut = {0};
    EXPECT(tidelock_init(node, NULL, note, &cut) != 0);
    tidelock_close(node);
    EXPECT(cut.count == 1 && cut.answer.code != NULL);

    options = (struct tidelock_options){.size = sizeof options, .data = "alone", .service = options.service};
    open_node();
    SAME(call("kv.incr", "[\"n\"]", PATIENT), "1");
    SAME(init(NULL), "");
    tidelock_close(node);
}

static void member_without_cluster(void)
{
    struct tidelock *others[2];
    char address[100];
    for (int i = 0; i < 2; i++) {
        struct tidelock_options other = {sizeof other, i == 0 ? "two" : "three", 2 + i, cluster, options.service};
        other.settings = trust_local;
        EXPECT((others[i] = tidelock_open(&other, NULL)) != NULL);
    }
    options.cluster = cluster;
    options.settings = trust_local;
    open_node();
    SAME(init(NULL), "");
    SAME(call("kv.count", NULL, PATIENT), "0");
    tidelock_close(node);
    options.cluster = NULL;
    open_node();
    SAME(call("kv.count", NULL, PATIENT), "NO_LEADER");
    tidelock_close(node);
    EXPECT(reason.code == TIDELOCK_CONFIG && strstr(reason.message, "is registered at") != NULL);
    tidelock_close(others[0]);
    tidelock_close(others[1]);

    options.data = "alone"; /* a cluster of one may get a port later */
    for (int i = 0; i < 2; i++) {
        open_node();
        SAME(call("kv.count", NULL, PATIENT), "0");
        tidelock_close(node);
        EXPECT(sscanf(cluster, "1=%99[^,]", address) == 1);
        options.listen = address;
    }
}

static void count_client_limit(void *context, int level, const char *line)
{
    (void)context;
    (void)level;
    log_lines += strstr(line, "takes at most 256 clients") != NULL;
}

static void few_descriptors(void)
{
    struct tidelock_error error;
    struct rlimit limit;
    EXPECT(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    for (limit.rlim_cur = 3; node == NULL; limit.rlim_cur++) {
        EXPECT(setrlimit(RLIMIT_NOFILE, &limit) == 0);
        node = tidelock_open(&options, &error);
        EXPECT(node != NULL || (error.code == TIDELOCK_FAILED && strstr(error.message, "open files") != NULL));
    }
    SAME(call("kv.incr", "[\"n\"]", PATIENT), "1");
    tidelock_close(node);
    EXPECT(setrlimit(RLIMIT_NOFILE, &(struct rlimit){1024, limit.rlim_max}) == 0);
    options.log = count_client_limit;
    open_node();
    tidelock_close(node);
    EXPECT(log_lines == 1);
}

static void joined(void)
{
    options.service = NULL;
    options.listen = cluster;
    options.settings = trust_local;
    open_node();
    SAME(call("kv.get", "[\"colour\"]", PATIENT), "\"teal\"");
    tidelock_close(node);
}

/* Copies each value of the key "ask" to the key "echo", until the value is "stop". */
static void member(void)
{
    struct seen live = {.answer.last = true};
    char args[300];
    options.cluster = cluster;
    options.key = "cluster.key";
    open_node();
    for (int echoed = 0; strcmp(live.text, "\"stop\"") != 0;) {
        if (live.answer.last) {
            live = (struct seen){0};
            echoed = 0;
            tidelock_live(node, "kv.get", "[\"ask\"]", PATIENT, note, &live);
        }
        snprintf(args, sizeof args, "[\"echo\", %s]", await(&live, echoed + 1));
        const int count = live.count;
        if (live.answer.code != NULL || strcmp(call("kv.set", args, NULL), "null") == 0)
            echoed = count;
    }
    tidelock_close(node);
    EXPECT(reason.code == TIDELOCK_OK);
}

int main(int argc, char **argv)
{
#define CASE(name)                                                                                                 \
    {                                                                                                              \
#name, name                                                                                                \
    }
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {CASE(answers),         CASE(services),          CASE(refusals), CASE(held_runtime),
                 CASE(streams),         CASE(descriptor),        CASE(many_threads),
                 CASE(race_with_close), CASE(race_with_failure), CASE(close_in_callback),
                 CASE(unformed),        CASE(unpolled),          CASE(joined),
                 CASE(member),          CASE(changed_directory), CASE(member_without_cluster),
                 CASE(few_descriptors), CASE(trust_and_init)};
    EXPECT(argc >= 3);
    options = (struct tidelock_options){.size = sizeof options,
                                        .data = "data",
                                        .service = argv[2],
                                        .election_ms = 150,
                                        .context = &options,
                                        .on_stop = on_stop};
    cluster = argv[3];
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (strcmp(cases[i].name, argv[1]) == 0) {
            cases[i].run();
            return 0;
        }
    return 2;
}
