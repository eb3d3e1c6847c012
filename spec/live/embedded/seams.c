/* The cases of spec/live/embedded_seams_spec.lua: nodes on the example disk and transport.
 *
 *     seams NAME [ARGUMENT...]      prints nothing and exits with 0 if the case holds
 */
#include <dirent.h>
#include <limits.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>

#include "memory_disk.h"
#include "pair_transport.h"

#define EXPECT(condition) ((condition) ? (void)0 : fail(__LINE__, #condition, latest.text))
#define SAME(got, wanted) (strcmp(got, wanted) == 0 ? (void)0 : fail(__LINE__, wanted, got))
#define HAS(got, wanted)  (strstr(got, wanted) != NULL ? (void)0 : fail(__LINE__, wanted, got))
#define COUNT(array)      (sizeof array / sizeof array[0])

static struct tidelock_service service = {
    .source =
        "return { name = 's', version = 1, state = { rows = 'map' }, commands = {\n"
        "  add = function(ctx) local n = (ctx.db.rows:get('n') or 0) + 1 ctx.db.rows:put('n', n) return n end,\n"
        "  put = function(ctx, value) ctx.db.rows:put('large', value) end },\n"
        "  queries = { sum = function(ctx) return ctx.db.rows:get('n') or 0 end } }\n"};

static struct member {
    struct memory_disk disk;
    struct tidelock *node;
    const char *key, *certificate; /* the second file is its own authority, and has its private key */
    const char *join, *address;    /* with an address, it has no `cluster` */
    struct tidelock_state state;
    int stops;
    struct tidelock_error reason;
    _Atomic(const char *) awaited; /* a part of a log line; NULL once it has appeared */
} members[4];                      /* by id */

static const char *cluster = "1=/run/one.sock:1,2=bus#two:1,3=three:1";
static char **arguments;
static char where[80];

static struct seen {
    int count;
    bool ok, definite;
    char text[16000]; /* the value, or the error's message; it must hold a status with several problems */
} latest;

static void fail(int line, const char *wanted, const char *got)
{
    printf("line %d%s: wanted %s; got %s\n", line, where, wanted, got);
    fflush(stdout);
    _Exit(1);
}

/* --- nodes ---------------------------------------------------------------------------------------------------- */

static void on_stop(void *context, const struct tidelock_error *reason)
{
    struct member *member = context;
    member->stops++;
    member->reason = *reason;
}

static void on_change(void *context, const struct tidelock_state *state)
{
    ((struct member *)context)->state = *state;
}

static void on_log(void *context, int level, const char *line)
{
    struct member *member = context;
    const char *awaited = member->awaited;
    (void)level;
    if (getenv("SEAMS_LOG") != NULL)
        fprintf(stderr, "%d %s\n", (int)(member - members), line);
    if (awaited != NULL && strstr(line, awaited) != NULL)
        member->awaited = NULL;
}

static void count_name(void *count, const char *name)
{
    *(int *)count += name != NULL;
}

/* Lets the node of an empty disk found its cluster at once, as in a script. tidelock_init takes more than a second. */
static void mark_as_founder(const struct tidelock_disk *disk)
{
    int names = 0;
    void *file;
    EXPECT(disk->list(disk->context, count_name, &names) == 0);
    if (names > 0)
        return;
    EXPECT(disk->open(disk->context, "founder", true, &file) == 0);
    disk->close(disk->context, file);
}

/* Without `cluster` and an address, the node is alone, and has no transport. */
static bool start(int id)
{
    static const char *const trust_local[] = {"trust-local", NULL};
    struct member *member = &members[id];
    const bool dials = cluster != NULL || member->address != NULL;
    const bool is_closed = member->key != NULL || member->certificate != NULL;
    if (dials && member->join == NULL)
        mark_as_founder(&member->disk.table);
    const struct tidelock_options options = {.size = sizeof options,
                                             .id = id,
                                             .services = &service,
                                             .services_count = 1,
                                             .key = member->key,
                                             .cluster = member->address != NULL ? NULL : cluster,
                                             .advertise = member->address,
                                             .join = member->join,
                                             .on_change = on_change,
                                             .tls_cert = member->certificate,
                                             .tls_key = member->certificate,
                                             .tls_ca = member->certificate,
                                             .disk = &member->disk.table,
                                             .dial = dials ? pair_dial : NULL,
                                             .settings = dials && !is_closed ? trust_local : NULL,
                                             .election_ms = 400,
                                             .context = member,
                                             .on_stop = on_stop,
                                             .log = on_log};
    member->node = tidelock_open(&options, &member->reason);
    pair_serve(id, member->node);
    return member->node != NULL;
}

static void stop(int id)
{
    pair_serve(id, NULL);
    tidelock_close(members[id].node);
    EXPECT(members[id].stops == (members[id].node != NULL));
    members[id].node = NULL;
    members[id].stops = 0;
}

static void cut_power(int id)
{
    memory_disk_fail(&members[id].disk, 0, LONG_MAX);
    stop(id);
    memory_disk_crash(&members[id].disk);
    memory_disk_fail(&members[id].disk, 0, 0);
}

static void await_log(int id)
{
    while (members[id].awaited != NULL)
        EXPECT(tidelock_poll(members[id].node, 10) >= 0);
}

static void note(void *context, const struct tidelock_answer *answer)
{
    struct seen *seen = context;
    *seen = (struct seen){seen->count + answer->last, answer->code == NULL, answer->definite, ""};
    snprintf(seen->text, sizeof seen->text, "%s", seen->ok ? answer->value : answer->message);
}

static bool try(int id, const char *name, const char *args)
{
    latest = (struct seen){.definite = true, .text = "the node has stopped"};
    if (tidelock_call(members[id].node, name, args, NULL, note, &latest) != 0)
        while (latest.count == 0)
            EXPECT(tidelock_poll(members[id].node, -1) >= 0 || latest.count == 1);
    return latest.ok;
}

/* Repeats a request, which an election may fail. Returns its result as a number. */
static int call(int id, const char *name, const char *args)
{
    for (int attempts = 1; !try(id, name, args); attempts++)
        EXPECT(attempts < 20 && poll(NULL, 0, 50) == 0);
    return atoi(latest.text);
}

static int leader_seen_by(int id)
{
    call(id, "s.sum", NULL);
    call(id, "tidelock.ping", NULL);
    const int leader = atoi(strstr(latest.text, "\"leader\":") + strlen("\"leader\":"));
    return leader != 0 ? leader : leader_seen_by(id);
}

/* --- a cluster ------------------------------------------------------------------------------------------------ */

static void power_failure(void)
{
    for (int id = 1; id <= 3; id++)
        EXPECT(start(id));
    for (int round = 1; round <= 3; round++) {
        call(round, "s.add", NULL);
        call(round, "tidelock.snapshot", NULL);
        const int sum = call(round, "s.add", NULL);
        for (int id = 1; id <= 3; id++)
            memory_disk_fail(&members[id].disk, 0, LONG_MAX);
        for (int id = 1; id <= 3; id++)
            cut_power(id);
        members[round].awaited = "reads its snapshot";
        for (int id = 1; id <= 3; id++)
            EXPECT(start(id));
        for (int id = 1; id <= 3; id++)
            EXPECT(call(id, "s.sum", NULL) == sum);
        EXPECT(members[round].awaited == NULL);
    }
}

static void await_stop(int id, int code, const char *reason)
{
    while (tidelock_poll(members[id].node, -1) >= 0)
        continue;
    HAS(members[id].reason.message, reason);
    EXPECT(members[id].reason.code == code);
    stop(id);
}

static void join(void)
{
    members[1].key = members[2].key = members[3].key = arguments[0];
    members[1].address = "one:1", members[2].address = "two:1";
    members[2].join = members[3].join = "5=five:1, 1=one:1";
    EXPECT(start(2) && !members[2].stops);
    tidelock_stop(members[2].node); /* while no member answers */
    await_stop(2, TIDELOCK_OK, "");
    EXPECT(start(1) && call(1, "s.add", NULL) == 1 && start(2));
    await_stop(2, TIDELOCK_CONFIG, "one:1 does not let node 2 in: ");
    call(1, "tidelock.members_change", "[[{\"op\":\"add\",\"id\":2,\"address\":\"two:1\"}]]");
    call(1, "tidelock.members_change", "[[{\"op\":\"add\",\"id\":3,\"address\":\"three:1\"}]]");
    EXPECT(start(2) && call(2, "s.add", NULL) == 2);
    EXPECT(start(3) && call(3, "s.add", NULL) == 3); /* its `cluster` has formed without it */
    stop(2);
    members[2].address = "moved:1";
    EXPECT(start(2) && call(2, "s.sum", NULL) == 3);
    call(2, "tidelock.members", NULL);
    HAS(latest.text, "moved:1");
    stop(1);
    stop(2);
    stop(3); /* with a key, its greeting would stop the second cluster */
    memory_disk_free(&members[1].disk);
    memory_disk_init(&members[1].disk);
    members[2].join = "1=elsewhere:1";
    members[2].state.role = NULL;
    EXPECT(start(1) && call(1, "s.sum", NULL) == 0 && start(2));
    while (members[2].state.role == NULL)
        EXPECT(tidelock_poll(members[2].node, -1) > 0);
    do /* it asks its join address only after its start */
        call(2, "tidelock.status", NULL);
    while (strstr(latest.text, "stray_at_join") == NULL && tidelock_poll(members[2].node, 10) >= 0);
    HAS(latest.text, "stray_at_join");
}

static void roles(void)
{
    for (int id = 1; id <= 3; id++) {
        members[id].join = "1=one:1,2=two:1,3=three:1"; /* no cluster has formed, so they wait */
        EXPECT(start(id));
    }
    EXPECT(tidelock_init(members[1].node, NULL, NULL, NULL) != 0);
    for (int round = 0, gone = 0; round < 2; round++) {
        const int id = gone % 3 + 1;
        while (members[id].state.leader == 0 || (int)members[id].state.leader == gone)
            EXPECT(tidelock_poll(members[id].node, -1) > 0);
        gone = (int)members[id].state.leader;
        while (members[gone].state.term < members[id].state.term || members[gone].state.leader == 0)
            EXPECT(tidelock_poll(members[gone].node, -1) > 0);
        EXPECT((strcmp(members[gone].state.role, "leader") == 0) == ((int)members[gone].state.leader == gone));
        call(id, "s.add", NULL);
        stop(gone);
    }
}

static bool awaited(uint64_t id)
{
    for (latest = (struct seen){0}; latest.count == 0;)
        EXPECT(id != 0 && tidelock_poll(members[1].node, -1) >= 0);
    return latest.ok;
}

static bool deploy(const char *source)
{
    return awaited(
        tidelock_deploy(members[1].node, &(struct tidelock_service){.source = source}, NULL, note, &latest));
}

/* The program moves to a machine with other rules of time zones. */
static void other_rules(void)
{
    service.source = "return { name = 's', version = 4, time_zones = { 'Asia/Tokyo' },\n"
                     "  queries = { hour = function() return os.date('*t', 0, 'Asia/Tokyo').hour end } }";
    EXPECT(deploy(service.source));
    stop(1);
    EXPECT(system("install -D /usr/share/zoneinfo/UTC rules/Asia/Tokyo") == 0 && setenv("TZDIR", "rules", 1) == 0);
    members[1].state.service_differs = false;
    EXPECT(start(1) && call(1, "s.hour", NULL) == 9 && deploy(service.source));
    HAS(latest.text, "\"unchanged\":true");
    HAS(latest.text, "keeps the cluster's rules of Asia/Tokyo");
    EXPECT(call(1, "s.hour", NULL) == 9 && !members[1].state.service_differs);
}

static void code(void)
{
    const char *second =
        "return { name = 's', version = 2, state = { rows = 'map' }, queries = { sum = function() return 7 end } }";
    members[1].address = "one:1";
    EXPECT(start(1) && call(1, "s.add", NULL) == 1 && !deploy("return {") && latest.definite);
    HAS(latest.text, "service.lua:2: unexpected symbol");
    EXPECT(deploy(second) && call(1, "s.sum", NULL) == 7 && !members[1].state.service_differs && deploy(second));
    HAS(latest.text, "\"unchanged\":true");
    EXPECT(!deploy(service.source) && latest.definite);
    stop(1);
    EXPECT(start(1));
    while (!members[1].state.service_differs)
        EXPECT(tidelock_poll(members[1].node, -1) > 0);
    EXPECT(call(1, "s.sum", NULL) == 7);
    stop(1);
    service.source = "return {";
    members[1].state.service_differs = false;
    EXPECT(start(1) && call(1, "s.sum", NULL) == 7 && members[1].state.service_differs);
    stop(1);
    service.source = "return { name = 's', version = 3, queries = { sum = function() end } }";
    members[1].state.service_differs = false;
    EXPECT(start(1));
    while (!members[1].state.service_differs)
        EXPECT(tidelock_poll(members[1].node, -1) > 0);
    const struct tidelock_request_options drop = {.size = sizeof drop, .drop = (const char *[]){"rows", NULL}};
    EXPECT(awaited(tidelock_deploy(members[1].node, &service, &drop, note, &latest)));
    while (members[1].state.service_differs)
        EXPECT(tidelock_poll(members[1].node, -1) > 0);
    other_rules();
    tidelock_stop(members[1].node);
    EXPECT(tidelock_deploy(members[1].node, &service, NULL, note, &latest) == 0);
}

static void backup(void)
{
    const struct tidelock_disk *store = &members[3].disk.table;
    const struct tidelock_options target = {.size = sizeof target, .disk = &members[2].disk.table};
    struct tidelock_error error;
    int names = 0;
    void *file;
    members[1].address = "one:1", members[2].address = "two:1";
    EXPECT(start(1) && call(1, "s.add", NULL) == 1);
    EXPECT(deploy(
        "return { name = 'big', version = 1, state = { rows = 'map' }, commands = { put = function(ctx, key)\n"
        "  local parts = {} for i = 1, 20000 do parts[i] = math.random(1e9) end\n"
        "  ctx.db.rows:put(key, table.concat(parts)) end } }"));
    for (char args[] = "[\"a\"]"; args[2] < 'm'; args[2]++)
        call(1, "big.put", args);
    EXPECT(awaited(tidelock_backup(members[1].node, store, "good", NULL, note, &latest)));
    EXPECT(atoi(latest.text + strlen("{\"bytes\":")) > 1 << 20); /* several pieces */
    EXPECT(!awaited(tidelock_backup(members[1].node, store, "good", NULL, note, &latest)));
    HAS(latest.text, "is there already");
    EXPECT(!awaited(tidelock_backup(members[1].node, NULL, "missing/file", NULL, note, &latest)));
    EXPECT(awaited(tidelock_backup(members[1].node, store, "bad", NULL, note, &latest)));
    EXPECT(tidelock_backup(members[1].node, store, "cut", NULL, NULL, NULL) != 0);
    stop(1);
    (void)store->remove(store->context, "cut");
    EXPECT(store->list(store->context, count_name, &names) == 0 && names == 2);
    memory_disk_crash(&members[3].disk);
    EXPECT(store->open(store->context, "bad", false, &file) == 0 &&
           store->write(store->context, file, 9000, "damage", 6) == 0);
    store->close(store->context, file);
    EXPECT(!tidelock_restore(&target, store, "bad", &error) && error.code == TIDELOCK_FAILED);
    EXPECT(tidelock_restore(&target, store, "good", &error));
    EXPECT(!tidelock_restore(&target, store, "good", &error) && error.code == TIDELOCK_CONFIG);
    service.source = "return { name = 's', version = 2 }";
    EXPECT(start(2) && call(2, "s.add", NULL) == 2);
    while (!members[2].state.service_differs)
        EXPECT(tidelock_poll(members[2].node, -1) > 0);
}

static void catch_up(void)
{
    static char large[512 * 1024];
    memset(large, 'x', sizeof large);
    memcpy(large, "[\"", 2);
    strcpy(large + sizeof large - 3, "\"]");
    for (int id = 1; id <= 3; id++)
        EXPECT(start(id));
    call(3, "s.add", NULL);
    stop(3);
    for (size_t bytes = 0; bytes < MEMORY_DISK_BYTES; bytes += sizeof large)
        call(1, "s.put", large);
    const int sum = call(1, "s.add", NULL);
    members[3].awaited = "offers a snapshot";
    EXPECT(start(3));
    await_log(3);
    EXPECT(call(3, "s.sum", NULL) == sum);
    cut_power(3);
    EXPECT(start(3) && call(3, "s.sum", NULL) == sum);
}

static void failing_leader(void)
{
    static struct seen calls[20], stream;
    for (int id = 1; id <= 3; id++)
        EXPECT(start(id));
    const int before = call(1, "s.add", NULL);
    const int leader = leader_seen_by(1), other = leader % 3 + 1;
    struct member *failing = &members[leader];
    int accepted = 0, answered = 0, acknowledged = 0;
    EXPECT(tidelock_live(failing->node, "s.sum", NULL, NULL, note, &stream) != 0);
    memory_disk_fail(&failing->disk, 0, LONG_MAX);
    for (size_t i = 0; i < COUNT(calls); i++)
        accepted += tidelock_call(failing->node, "s.add", NULL, NULL, note, &calls[i]) != 0;
    while (tidelock_poll(failing->node, -1) >= 0)
        continue;
    for (size_t i = 0; i < COUNT(calls); i++) {
        EXPECT(calls[i].count <= 1);
        answered += calls[i].count;
        acknowledged += calls[i].ok;
    }
    EXPECT(answered == accepted && stream.count == 1 && !stream.ok);
    EXPECT(failing->stops == 1 && failing->reason.code == TIDELOCK_FAILED);
    HAS(failing->reason.message, "Input/output error");
    EXPECT(strstr(failing->reason.message, "log-spare") == NULL); /* the segment's name when it was opened */
    const int after = call(other, "s.add", NULL);
    EXPECT(after > before + acknowledged);
    cut_power(leader);
    EXPECT(start(leader) && call(leader, "s.sum", NULL) == after);
}

/* Sends a request of HTTP through tidelock_accept, and returns the beginning of the answer. */
static const char *http_status(int id)
{
    static const char request[] = "GET /v1/s/sum HTTP/1.1\r\nHost: localhost\r\n\r\n";
    static char status[sizeof "HTTP/1.1 200"];
    int fds[2];
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, fds) == 0 && tidelock_accept(members[id].node, fds[1]));
    EXPECT(write(fds[0], request, strlen(request)) > 0 && recv(fds[0], status, sizeof status - 1, MSG_WAITALL) > 0);
    close(fds[0]);
    return status;
}

static void keys(void)
{
    for (int id = 1; id <= 3; id++) {
        members[id].key = arguments[0];
        EXPECT(start(id));
    }
    const int sum = call(3, "s.add", NULL);
    SAME(http_status(1), "HTTP/1.1 403");
    for (int i = 0; i < 2; i++) {
        stop(3);
        members[3].key = i == 0 ? arguments[1] : NULL;
        members[3].awaited = i == 0 ? "certificate" : "ends all connections of this node";
        EXPECT(start(3));
        await_log(3);
        call(3, "tidelock.ping", NULL);
        HAS(latest.text, "\"leader\":0");
    }
    EXPECT(call(1, "s.sum", NULL) == sum);
}

static void certificates(void)
{
    cluster = "1=one.test:1,2=two.test:1,3=unnamed.test:1";
    members[1].awaited = "unnamed.test:1: ";
    for (int id = 1; id <= 3; id++) {
        members[id].certificate = arguments[0];
        EXPECT(start(id));
    }
    await_log(1);
    cluster = "1=one.test:1,2=two.test:1";
    for (int id = 1; id <= 3; id++) {
        stop(id);
        memory_disk_free(&members[id].disk);
    }
    EXPECT(start(1) && start(2) && call(2, "s.add", NULL) > 0);
}

static void clients(void)
{
    int fds[2];
    cluster = NULL;
    EXPECT(start(1));
    call(1, "s.add", NULL);
    SAME(http_status(1), "HTTP/1.1 200");
    tidelock_stop(members[1].node);
    while (tidelock_poll(members[1].node, -1) >= 0)
        continue;
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, fds) == 0 && !tidelock_accept(members[1].node, fds[1]));
    EXPECT(read(fds[0], &(char){0}, 1) == 0 && close(fds[0]) == 0);
}

static void small_table(void)
{
    struct tidelock_disk *table = &members[1].disk.table;
    cluster = NULL;
    table->size = 0;
    EXPECT(!start(1) && members[1].reason.code == TIDELOCK_USAGE);
    HAS(members[1].reason.message, "`size` of `disk`");
    table->size = offsetof(struct tidelock_disk, list);
    EXPECT(!start(1) && members[1].reason.code == TIDELOCK_USAGE);
    HAS(members[1].reason.message, "`disk` lacks a function");
    table->size = offsetof(struct tidelock_disk, sync_directory);
    EXPECT(tidelock_disk_check(table, NULL, NULL));
    for (int round = 1; round <= 2; round++) {
        EXPECT(start(1) && call(1, "s.add", NULL) == round);
        call(1, "tidelock.snapshot", NULL);
        stop(1);
    }
}

static atomic_bool is_full;

static int write_unless_full(void *disk, void *file, uint64_t offset, const void *data, size_t size)
{
    return is_full ? ENOSPC : memory_write(disk, file, offset, data, size);
}

static void full_disk(void)
{
    cluster = NULL;
    members[1].disk.table.write = write_unless_full;
    EXPECT(start(1) && call(1, "s.add", NULL) == 1);
    is_full = true;
    EXPECT(!try(1, "s.add", NULL));
    while (tidelock_poll(members[1].node, -1) >= 0)
        continue;
    HAS(members[1].reason.message, "No space left on device");
    stop(1);
    is_full = false;
    EXPECT(start(1) && call(1, "s.sum", NULL) == 1);
}

static int reads_left;

static int read_for_a_while(void *disk, void *file, uint64_t offset, void *data, size_t size, size_t *got)
{
    return reads_left-- == 0 ? EIO : memory_read(disk, file, offset, data, size, got);
}

/* Without a snapshot, only one thread reads at a time. */
static void each_read(void)
{
    cluster = NULL;
    for (int first = 0, reached = true; reached; first++) {
        /* Each start adds a frame to the log, and so a read to the next start. With one disk, this loop might never end. */
        memory_disk_free(&members[1].disk);
        memory_disk_init(&members[1].disk);
        members[1].disk.table.read = read_for_a_while;
        reads_left = INT_MAX;
        EXPECT(start(1) && call(1, "s.add", NULL) == 1);
        stop(1);
        reads_left = first;
        const bool served = start(1) && try(1, "s.sum", NULL);
        stop(1);
        HAS(served ? latest.text : members[1].reason.message, (served ? "1" : "Input/output error"));
        reached = reads_left < 0;
    }
}

/* --- an error at each operation ------------------------------------------------------------------------------- */

/* Starts a node, writes, takes a snapshot, writes, and stops. Keeps the bounds of the sum up to date. */
static void live_once(int *least, int *most)
{
    const struct tidelock_error *reason = &members[1].reason;
    const bool opened = start(1);
    bool served = false;
    for (int step = 0; opened && step < 3; step++) {
        const bool ok = try(1, step == 1 ? "tidelock.snapshot" : "s.add", NULL);
        *most += step != 1 && (ok || !latest.definite);
        *least += step != 1 && ok;
        served |= ok;
    }
    stop(1);
    if (!opened || reason->code != TIDELOCK_OK) {
        HAS(reason->message, "Input/output error");
        /* As in `tidelock start`, some failed reads during the start give TIDELOCK_CONFIG. */
        EXPECT(reason->code == TIDELOCK_FAILED || (reason->code == TIDELOCK_CONFIG && !served));
    }
}

/* Arguments: how many operations fail, the first operation to try, and the distance to the next. */
static void each_operation(void)
{
    struct memory_disk *disk = &members[1].disk;
    int stopped = 0;
    cluster = NULL;
    for (long first = atol(arguments[1]), reached = true; reached; first += atol(arguments[2])) {
        int least = 0, most = 0;
        snprintf(where, sizeof where, ", failing at operation %ld", first);
        memory_disk_free(disk);
        memory_disk_init(disk);
        memory_disk_fail(disk, first, atol(arguments[0]));
        for (int life = 0; life < 2 && disk->operations <= first; life++)
            live_once(&least, &most);
        reached = disk->operations > first;
        stopped += members[1].reason.code != TIDELOCK_OK;
        cut_power(1);
        EXPECT(start(1) || (fail(__LINE__, "a start", members[1].reason.message), 0));
        const int sum = call(1, "s.sum", NULL);
        EXPECT(sum >= least && sum <= most && (reached || sum == 4));
        stop(1);
    }
    EXPECT(stopped > 0);
}

/* --- broken disks --------------------------------------------------------------------------------------------- */

static int succeed(void *disk, void *file)
{
    return (void)disk, (void)file, 0;
}
static int skip_directory(void *disk)
{
    return (void)disk, 0;
}
static int skip_truncate(void *disk, void *file, uint64_t bytes)
{
    return (void)bytes, succeed(disk, file);
}
static int tiny_space(void *disk, uint64_t *available, uint64_t *total)
{
    return *available = *total = 1 << 20, skip_directory(disk);
}
static int remove_quietly(void *disk, const char *name)
{
    return memory_remove(disk, name), 0;
}

static int open_truncating(void *disk, const char *name, bool create, void **file)
{
    const int error = memory_open(disk, name, create, file);
    return error == 0 && create ? memory_truncate(disk, *file, 0) : error;
}

static int write_short(void *disk, void *file, uint64_t offset, const void *data, size_t size)
{
    return memory_write(disk, file, offset, data, size < 65536 ? size : 65536);
}

static int write_keeping_gap(void *disk, void *file, uint64_t offset, const void *data, size_t size)
{
    if (offset > ((struct memory_file *)file)->length)
        memory_write(disk, file, offset - 1, "!", 1);
    return memory_write(disk, file, offset, data, size);
}

static int rename_unless_taken(void *disk, const char *from, const char *to)
{
    return memory_find(disk, from) != NULL && memory_find(disk, to) != NULL ? EEXIST
                                                                            : memory_rename(disk, from, to);
}

static int remove_emptying(void *disk, const char *name)
{
    const struct memory_name *entry = memory_find(disk, name);
    return entry != NULL ? memory_truncate(disk, entry->file, 0), memory_remove(disk, name) : ENOENT;
}

static int list_twice(void *disk, void (*each)(void *argument, const char *name), void *argument)
{
    return memory_list(disk, each, argument) || memory_list(disk, each, argument);
}

#define BREAK_DISK(function, broken, rule)                                                                         \
    do {                                                                                                           \
        memory_disk_free(disk);                                                                                    \
        memory_disk_init(disk);                                                                                    \
        disk->table.function = broken;                                                                             \
        EXPECT(!tidelock_disk_check(&disk->table, memory_disk_crash, &error) && error.code == TIDELOCK_FAILED);    \
        HAS(error.message, "the disk breaks the rule that " rule);                                                 \
    } while (0)

static void disk_check(void)
{
    struct memory_disk *disk = &members[1].disk;
    struct tidelock_error error;
    void *file = NULL;
    for (int run = 0; run < 2; run++) {
        const bool passed = tidelock_disk_check(&disk->table, memory_disk_crash, &error);
        SAME(error.message, "");
        EXPECT(passed && error.code == TIDELOCK_OK);
    }
    EXPECT(memory_open(disk, "a", true, &file) == 0);
    memory_close(disk, file);
    EXPECT(!tidelock_disk_check(&disk->table, NULL, &error) && memory_find(disk, "a") != NULL);
    HAS(error.message, "it is empty before the test");
    EXPECT(!tidelock_disk_check(NULL, NULL, &error) && error.code == TIDELOCK_USAGE);
    BREAK_DISK(sync, succeed, "a crash keeps synced files");
    BREAK_DISK(sync_directory, skip_directory, "a crash keeps synced files");
    BREAK_DISK(truncate, skip_truncate, "truncate shortens the file");
    BREAK_DISK(space, tiny_space, "space gives a total of at least 32 MiB");
    BREAK_DISK(open, open_truncating, "create keeps the content");
    BREAK_DISK(write, write_short, "several threads can write and read whole ranges");
    BREAK_DISK(write, write_keeping_gap, "a gap reads as zeros: the file reads \"1x.!z\"");
    BREAK_DISK(rename, rename_unless_taken, "rename replaces");
    BREAK_DISK(remove, remove_quietly, "a missing name gives ENOENT");
    BREAK_DISK(remove, remove_emptying, "a handle stays with its file");
    BREAK_DISK(list, list_twice, "list gives each name once");
}

/* --- broken transports ---------------------------------------------------------------------------------------- */

/* A transport that copies bytes between two socket pairs, with one thread for each direction. */
static struct relay {
    enum { SOUND, DATAGRAMS, DROPS_BYTES, DROPS_LAST_BYTES, HIDES_CLOSE } fault;
    struct tidelock *node;
    struct pump {
        pthread_t thread;
        int from, to;
    } pumps[4];
    int pumps_count;
} relay;

static void *run_pump(void *argument)
{
    const struct pump *pump = argument;
    char bytes[4096];
    size_t total = 0;
    for (ssize_t got; (got = read(pump->from, bytes, sizeof bytes)) > 0; total += got) {
        const bool drops = (relay.fault == DROPS_BYTES && total > 100000 && total < 110000) ||
                           (relay.fault == DROPS_LAST_BYTES && got == 1000);
        if (!drops && send(pump->to, bytes, got, MSG_NOSIGNAL) < 0)
            break;
    }
    if (relay.fault != HIDES_CLOSE)
        shutdown(pump->to, SHUT_WR);
    return NULL;
}

static int relay_dial(void *context, uint64_t id, const char *address)
{
    int near[2], far[2];
    EXPECT(context == &relay && id == 1 && strcmp(address, "bus:1") == 0);
    if (relay.node == NULL)
        return -EHOSTUNREACH;
    if (relay.fault == DATAGRAMS)
        return socket(AF_UNIX, SOCK_DGRAM, 0);
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, near) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, far) == 0);
    for (int back = 0; back < 2; back++) {
        struct pump *pump = &relay.pumps[relay.pumps_count++];
        *pump = (struct pump){.from = back ? far[0] : near[1], .to = back ? near[1] : far[0]};
        EXPECT(pthread_create(&pump->thread, NULL, run_pump, pump) == 0);
    }
    EXPECT(tidelock_accept(relay.node, far[1]));
    return near[0];
}

static void relay_serve(void *context, struct tidelock *node)
{
    ((struct relay *)context)->node = node;
}

static void transport_check(void)
{
    static const char *const rules[] = {"", "dial returns a stream socket", "all bytes arrive unchanged",
                                        "after the remaining bytes",
                                        "closing the dialled end closes the accepted end"};
    struct tidelock_error error;
    for (char **fault = arguments; *fault != NULL; fault++) {
        relay = (struct relay){.fault = atoi(*fault)};
        const bool passed = tidelock_transport_check(relay_dial, relay_serve, &relay, "bus:1", &error);
        HAS(error.message, rules[relay.fault]);
        EXPECT(passed == (relay.fault == SOUND) && passed == (error.code == TIDELOCK_OK) && relay.node == NULL);
        for (int i = 0; i < relay.pumps_count; i++)
            pthread_join(relay.pumps[i].thread, NULL);
        for (int i = 0; i < relay.pumps_count; i++)
            close(relay.pumps[i].from);
    }
}

/* --- running a case ------------------------------------------------------------------------------------------- */

static int count_entries(const char *path)
{
    int count = 0;
    DIR *directory = opendir(path);
    while (readdir(directory) != NULL)
        count++;
    closedir(directory);
    return count;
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
    } cases[] = {CASE(power_failure), CASE(catch_up),    CASE(failing_leader), CASE(keys),
                 CASE(clients),       CASE(small_table), CASE(each_operation), CASE(disk_check),
                 CASE(full_disk),     CASE(each_read),   CASE(certificates),   CASE(transport_check),
                 CASE(join),          CASE(roles),       CASE(code),           CASE(backup)};
    const int descriptors = count_entries("/proc/self/fd"), threads = count_entries("/proc/self/task");
    size_t chosen = 0;
    while (argc > 1 && chosen < COUNT(cases) && strcmp(cases[chosen].name, argv[1]) != 0)
        chosen++;
    EXPECT(argc > 1 && chosen < COUNT(cases));
    arguments = argv + 2;
    for (int id = 1; id <= 3; id++)
        memory_disk_init(&members[id].disk);
    cases[chosen].run();
    for (int id = 1; id <= 3; id++) {
        if (members[id].node != NULL)
            stop(id);
        memory_disk_free(&members[id].disk);
    }
    EXPECT(count_entries("/proc/self/fd") == descriptors);
    while (count_entries("/proc/self/task") > threads) /* the kernel lists a joined thread a little longer */
        poll(NULL, 0, 1);
}
