/* spec/guest/cycles.c - opens and closes nodes in one process, and checks that they leave the process as they found it.
 *
 * Usage: cycles DIRECTORY OPENS [LOCALE]. With TIDELOCK_BINARY, it also tries tidelock.why. It prints one line, and nothing to stderr.
 * Link it statically, with --wrap=mmap and
 * --wrap=munmap: no leak finder sees mapped pages, so this program counts them.
 */
#include <arpa/inet.h>
#include <dirent.h>
#include <fenv.h>
#include <locale.h>
#include <malloc.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "library/tidelock.h"

#define REQUIRE(condition) ((condition) ? (void)0 : fail(__LINE__, #condition))

enum { NODES = 3, CALLERS = 3, CALLS = 20, HEAP_SLACK_BYTES = 48 * 1024, WAIT_MS = 120000 };

static const char service[] =
    "local m = { name = 'n', version = 1, state = { rows = 'map' }, commands = {}, queries = {} }\n"
    "function m.commands.add(ctx) local n = (ctx.db.rows:get('n') or 0) + 1 ctx.db.rows:put('n', n) return n end\n"
    "function m.queries.get(ctx) return ctx.db.rows:get('n') or 0 end\n"
    "function m.commands.math(ctx, x, three, tiny)\n"
    "  return { x, 1 / three, tiny / 4 > 0, tostring(x), tonumber('2.5'), string.format('%.1f', x) } end\n"
    "return m\n";

static const struct tidelock_request_options patient = {.size = sizeof patient, .timeout_ms = WAIT_MS};
static const char *directory, *binary;
static char cluster[100], key[300];
static atomic_long opens, mapped_bytes;

static void fail(int line, const char *condition)
{
    printf("cycles.c:%d: %s, after %ld opens\n", line, condition, (long)opens);
    fflush(stdout);
    _exit(1);
}

void *__real_mmap(void *at, size_t size, int protection, int flags, int fd, off_t offset);
int __real_munmap(void *at, size_t size);

void *__wrap_mmap(void *at, size_t size, int protection, int flags, int fd, off_t offset)
{
    void *pages = __real_mmap(at, size, protection, flags, fd, offset);
    mapped_bytes += pages != MAP_FAILED ? (long)size : 0;
    return pages;
}

int __wrap_munmap(void *at, size_t size)
{
    mapped_bytes -= (long)size;
    return __real_munmap(at, size);
}

/* --- a node and its calls ------------------------------------------------------------------------------------- */

struct guest {
    struct tidelock *node;
    char data[300];
    atomic_int asked, answered, succeeded, unknown, stops, lines, foreign_lines;
    struct tidelock_error reason;
    char last[2000]; /* the last value, or error message */
};

static void on_answer(void *context, const struct tidelock_answer *answer)
{
    struct guest *guest = context;
    snprintf(guest->last, sizeof guest->last, "%s", answer->code == NULL ? answer->value : answer->message);
    guest->succeeded += answer->code == NULL;
    guest->unknown += answer->code != NULL && !answer->definite;
    guest->answered++;
}

static void on_stop(void *context, const struct tidelock_error *reason)
{
    struct guest *guest = context;
    guest->reason = *reason;
    guest->stops++;
}

static void on_log(void *context, int level, const char *line)
{
    struct guest *guest = context;
    (void)level;
    if (strstr(line, "its data is in") != NULL)
        ++*(strstr(line, guest->data) != NULL ? &guest->lines : &guest->foreign_lines);
}

/* Node 0 is alone, and has no port and no log. The others form a cluster over TLS. */
static bool try_open(struct guest *guest, unsigned id)
{
    *guest = (struct guest){0};
    snprintf(guest->data, sizeof guest->data, "%s/data%u", directory, id);
    const struct tidelock_options options = {.size = sizeof options,
                                             .data = guest->data,
                                             .id = id,
                                             .cluster = id != 0 ? cluster : NULL,
                                             .key = id != 0 ? key : NULL,
                                             .services = &(struct tidelock_service){.source = service},
                                             .services_count = 1,
                                             .election_ms = 200,
                                             .binary = binary,
                                             .context = guest,
                                             .on_stop = on_stop,
                                             .log = id != 0 ? on_log : NULL};
    guest->node = tidelock_open(&options, &guest->reason);
    opens += guest->node != NULL;
    return guest->node != NULL;
}

static void open_guest(struct guest *guest, unsigned id)
{
    if (!try_open(guest, id))
        fail(__LINE__, guest->reason.message);
}

static void send_call(struct guest *guest, const char *name, const char *args)
{
    guest->asked += tidelock_call(guest->node, name, args, &patient, on_answer, guest) != 0;
}

static const char *call(struct guest *guest, const char *name, const char *args)
{
    send_call(guest, name, args);
    while (guest->answered < guest->asked)
        (void)tidelock_poll(guest->node, -1);
    return guest->last;
}

static void close_guest(struct guest *guest, int code)
{
    tidelock_close(guest->node);
    REQUIRE(guest->stops == 1 && guest->answered == guest->asked);
    if (guest->reason.code != code)
        fail(__LINE__, guest->reason.message);
}

/* --- the kinds of cycles -------------------------------------------------------------------------------------- */

static void close_while_starting(void)
{
    struct guest guest;
    open_guest(&guest, 0);
    send_call(&guest, "n.get", NULL);
    usleep((useconds_t)(opens % 7 * 500)); /* varies the moment; any moment must do */
    close_guest(&guest, TIDELOCK_OK);
}

static void *send_calls(void *guest)
{
    for (int i = 0; i < CALLS; i++)
        send_call(guest, "n.add", NULL);
    return NULL;
}

static void call_from_threads(struct guest *guest)
{
    pthread_t threads[CALLERS];
    for (int i = 0; i < CALLERS; i++)
        REQUIRE(pthread_create(&threads[i], NULL, send_calls, guest) == 0);
    (void)call(guest, "n.get", NULL);
    for (int i = 0; i < CALLERS; i++)
        pthread_join(threads[i], NULL);
}

static void close_under_calls(void)
{
    struct guest guest;
    open_guest(&guest, 0);
    call_from_threads(&guest);
    close_guest(&guest, TIDELOCK_OK);
    REQUIRE(guest.succeeded > 0);
}

/* A limit on the size of files fails each write of the log, and raises SIGXFSZ, which would kill this process. */
static void fail_the_disk(void)
{
    struct guest guest;
    struct rlimit usual;
    open_guest(&guest, 0);
    const long before = atol(call(&guest, "n.add", NULL));
    REQUIRE(before > 0 && getrlimit(RLIMIT_FSIZE, &usual) == 0);
    REQUIRE(setrlimit(RLIMIT_FSIZE, &(struct rlimit){0, usual.rlim_max}) == 0);
    send_calls(&guest);
    while (tidelock_poll(guest.node, -1) >= 0)
        continue;
    REQUIRE(setrlimit(RLIMIT_FSIZE, &usual) == 0);
    REQUIRE(guest.succeeded == 1 && strstr(guest.reason.message, "the log failed") != NULL);
    struct guest next; /* the failed node has released its directory */
    open_guest(&next, 0);
    close_guest(&guest, TIDELOCK_FAILED);
    REQUIRE(atol(call(&next, "n.get", NULL)) == before);
    close_guest(&next, TIDELOCK_OK);
}

static pthread_barrier_t all_served;

static void *run_member(void *id)
{
    struct guest guest;
    open_guest(&guest, (unsigned)(uintptr_t)id);
    REQUIRE(tidelock_init(guest.node, &patient, NULL, NULL) != 0); /* only the first cycle founds a cluster */
    call_from_threads(&guest);
    while (guest.succeeded == 0)
        (void)call(&guest, "n.get", NULL);
    (void)call(&guest, "n.get", NULL);
    pthread_barrier_wait(&all_served);
    close_guest(&guest, TIDELOCK_OK);
    REQUIRE(guest.lines == 1 && guest.foreign_lines == 0);
    return NULL;
}

static void run_three_nodes(void)
{
    pthread_t threads[NODES];
    for (uintptr_t i = 0; i < NODES; i++)
        REQUIRE(pthread_create(&threads[i], NULL, run_member, (void *)(i + 1)) == 0);
    for (int i = 0; i < NODES; i++)
        pthread_join(threads[i], NULL);
}

static void cycle(void)
{
    run_three_nodes();
    close_while_starting();
    close_under_calls();
    close_while_starting();
    fail_the_disk();
}

/* --- the process ---------------------------------------------------------------------------------------------- */

static void check_one_node(const char *locale)
{
    struct guest guest, second;
    REQUIRE(locale == NULL || (setlocale(LC_NUMERIC, locale) != NULL && *localeconv()->decimal_point == ','));
    REQUIRE(fesetround(FE_UPWARD) == 0);
#ifdef __x86_64__
    __builtin_ia32_ldmxcsr(__builtin_ia32_stmxcsr() | 0x8040); /* flushes subnormal numbers to zero */
#endif
    open_guest(&guest, 0);
    if (strcmp(call(&guest, "n.math", "[0.3, 3, 4e-308]"), "[0.3,0.3333333333333333,true,\"0.3\",2.5,\"0.3\"]") !=
        0)
        fail(__LINE__, guest.last);
    REQUIRE(strstr(call(&guest, "tidelock.why", "[\"n\", \"rows\", \"n\"]"), "inside another program") != NULL);
    REQUIRE(!try_open(&second, 0) && second.reason.code == TIDELOCK_LATER);
    close_guest(&guest, TIDELOCK_OK);
    if ((binary = getenv("TIDELOCK_BINARY")) != NULL) {
        open_guest(&guest, 0);
        (void)call(&guest, "n.add", NULL);
        REQUIRE(strstr(call(&guest, "tidelock.why", "[\"n\", \"rows\", \"n\"]"), "n.add") != NULL);
        close_guest(&guest, TIDELOCK_OK);
    }
    REQUIRE(fegetround() == FE_UPWARD && fesetenv(FE_DFL_ENV) == 0);
}

/* The sockets stay bound, so that no other process gets their ports between two cycles. */
static void hold_ports(void)
{
    for (int id = 1; id <= NODES; id++) {
        struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof address;
        const int fd = socket(AF_INET, SOCK_STREAM, 0);
        REQUIRE(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0);
        REQUIRE(bind(fd, (struct sockaddr *)&address, size) == 0);
        REQUIRE(getsockname(fd, (struct sockaddr *)&address, &size) == 0);
        sprintf(cluster + strlen(cluster), "%s%d=127.0.0.1:%d", id > 1 ? "," : "", id, ntohs(address.sin_port));
    }
}

static int count_entries(const char *path)
{
    int count = 0;
    DIR *listing = opendir(path);
    while (readdir(listing) != NULL)
        count++;
    closedir(listing);
    return count;
}

static long heap_bytes(void)
{
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    size_t __sanitizer_get_current_allocated_bytes(void);
    return (long)__sanitizer_get_current_allocated_bytes();
#else
    return (long)(mallinfo2().uordblks + mallinfo2().hblkhd);
#endif
}

struct settings {
    void (*handlers[32])(int);
    int blocked[32];
    struct rlimit files;
    mode_t mask;
};

static void read_settings(struct settings *settings)
{
    struct sigaction action;
    sigset_t blocked;
    memset(settings, 0, sizeof *settings);
    pthread_sigmask(SIG_BLOCK, NULL, &blocked);
    for (int number = 1; number < 32; number++) {
        settings->handlers[number] = sigaction(number, NULL, &action) == 0 ? action.sa_handler : SIG_ERR;
        settings->blocked[number] = sigismember(&blocked, number);
    }
    getrlimit(RLIMIT_NOFILE, &settings->files);
    umask(settings->mask = umask(0));
}

static void *do_nothing(void *argument)
{
    return argument;
}

int main(int count, char **words)
{
    struct settings before, after;
    pthread_t thread;
    REQUIRE(count >= 3);
    directory = words[1];
    snprintf(key, sizeof key, "%s/key", directory);
    pthread_barrier_init(&all_served, NULL, NODES);
    hold_ports();
    signal(SIGPIPE, SIG_DFL);
    signal(SIGXFSZ, SIG_DFL);
    getrlimit(RLIMIT_NOFILE, &before.files);
    REQUIRE(setrlimit(RLIMIT_NOFILE, &(struct rlimit){512, before.files.rlim_max}) == 0);
    read_settings(&before);
    srand(1);
    const int first_random = rand();
    srand(1);
    pthread_create(&thread, NULL, do_nothing, NULL); /* TSan starts a thread of its own with the first one */
    const int threads = count_entries("/proc/self/task");
    pthread_join(thread, NULL);
    const int descriptors = count_entries("/proc/self/fd");

    cycle(); /* the first nodes of the process start at the same time, and race for whatever is made once */
    check_one_node(count > 3 ? words[3] : NULL);
    const long heap = heap_bytes(), mapped = mapped_bytes;
    while (opens < atol(words[2]))
        cycle();

    read_settings(&after);
    REQUIRE(memcmp(&before, &after, sizeof before) == 0 && rand() == first_random);
    REQUIRE(count_entries("/proc/self/fd") == descriptors);
    for (int tries = 0; count_entries("/proc/self/task") > threads; tries++) /* a joined thread lingers there */
        REQUIRE(tries < WAIT_MS && usleep(1000) == 0);
    printf("%ld opens; the heap grew by %ld bytes\n", (long)opens, heap_bytes() - heap);
    REQUIRE(mapped_bytes == mapped && heap_bytes() - heap < HEAP_SLACK_BYTES);
    return 0;
}
