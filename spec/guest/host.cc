/* Programs that fork, exit, throw, run out of threads or have a Lua of their own, around a node: host CASE [ADDRESS].
 * It prints nothing unless a check fails. See spec/live/hosts_spec.lua. */
#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <openssl/crypto.h>
#include <tidelock.h>

#define EXPECT(condition) ((condition) ? (void)0 : (printf("line %d: %s\n", __LINE__, error.message), fflush(stdout), _exit(1)))

static tidelock_options options;
static tidelock_error error;
static tidelock *node;
static int stops;

static bool adds()
{
    int state = 0;
    tidelock_request_options how = {};
    how.size = sizeof how, how.timeout_ms = 60000;
    auto keep = [](void *into, const tidelock_answer *answer) { *(int *)into = answer->code ? -1 : 1; };
    if (tidelock_call(node, "n.add", NULL, &how, keep, &state))
        while (state == 0)
            tidelock_poll(node, -1);
    return state > 0;
}

static void open_node()
{
    node = tidelock_open(&options, &error);
    EXPECT(node != NULL && (options.listen == NULL || tidelock_init(node, NULL, NULL, NULL) != 0) && adds());
}

static void forks()
{
    int ready[2], ends[2];
    char byte;
    sockaddr_in address = {};
    address.sin_family = AF_INET, address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(atoi(strchr(options.listen, ':') + 1));
    open_node();
    const int client = socket(AF_INET, SOCK_STREAM, 0);
    const char request[] = "GET /v1/health HTTP/1.1\r\nHost: localhost\r\n\r\n";
    EXPECT(connect(client, (sockaddr *)&address, sizeof address) == 0 && write(client, request, sizeof request - 1) > 0);
    EXPECT(read(client, &byte, 1) == 1 && pipe(ready) == 0 && pipe(ends) == 0);
    const pid_t child = fork();
    if (child == 0) {
        EXPECT(!adds() && tidelock_poll(node, -1) == -1 && tidelock_fd(node) == -1);
        tidelock_close(node);
        options.data = "child", options.listen = NULL;
        open_node();
        tidelock_close(node);
        close(ends[1]);
        EXPECT(write(ready[1], "", 1) == 1 && read(ends[0], &byte, 1) == 0);
        exit(0);
    }
    close(ready[1]);
    EXPECT(read(ready[0], &byte, 1) == 1 && adds());
    tidelock_close(node);
    while (read(client, &byte, 1) > 0) {} /* the connection ends, although the child lives */
    open_node();
    tidelock_close(node);
    close(ends[1]);
    int status = -1;
    EXPECT(waitpid(child, &status, 0) == child && status == 0);
}

/* The first byte of a TLS handshake makes the node call OpenSSL. Returns once the node has dealt with it. */
static void begin_tls()
{
    int pair[2];
    char byte;
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0 && write(pair[0], "\x16\x03\x01\x00\x01\x01", 6) == 6);
    shutdown(pair[0], SHUT_WR);
    tidelock_accept(node, pair[1]);
    while (read(pair[0], &byte, 1) > 0) {}
}

static void exits()
{
    atexit([] { begin_tls(), EXPECT(adds()); });
    options.key = "key";
    open_node();
}

static void exits_after_openssl()
{
    /* OpenSSL 4 cleans up only after all exit handlers, so the node still runs. */
    atexit([] { begin_tls(), EXPECT(adds() == (OPENSSL_VERSION_MAJOR >= 4)), tidelock_close(node), EXPECT(stops == 1); });
    OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_DIGESTS, NULL);
    options.key = "key";
    open_node();
}

static int lines;

static int count_lines(int more) { return __atomic_add_fetch(&lines, more, __ATOMIC_SEQ_CST); }

static void open_with_log()
{
    options.log = [](void *, int, const char *) { count_lines(1); };
    open_node();
}

/* The handler stands for the destructor of a static logger. Another thread makes the node log. */
static void ends_log()
{
    atexit([] {
        const int before = count_lines(0);
        pthread_t thread;
        auto close_node = [](void *) -> void * { return tidelock_close(node), nullptr; };
        EXPECT(pthread_create(&thread, NULL, close_node, NULL) == 0 && pthread_join(thread, NULL) == 0);
        EXPECT(before > 0 && count_lines(0) == before);
    });
    open_with_log();
}

static void resumes_log()
{
    atexit([] {
        const int before = count_lines(0);
        tidelock_close(node);
        EXPECT(count_lines(0) > before);
    });
    open_with_log();
}

static void throws()
{
    auto fail = [](void *, const tidelock_answer *) { throw 1; };
    int caught = 0;
    open_node();
    tidelock_call(node, "n.add", NULL, NULL, fail, NULL);
    try { while (tidelock_poll(node, -1) >= 0) {} } catch (int) { caught++; }
    EXPECT(adds());
    tidelock_call(node, "n.add", NULL, NULL, fail, NULL);
    try { tidelock_close(node); } catch (int) { caught++; }
    tidelock_close(node);
    EXPECT(caught == 2 && stops == 1);
}

static void closes_early()
{
    static int good, bad;
    auto count = [](void *, const tidelock_answer *answer) { ++*(answer->code ? &bad : &good); };
    const tidelock_service other = {NULL, NULL, "return { name = 'other', version = 1, queries = { q = function() end } }"};
    open_node();
    EXPECT(tidelock_deploy(node, NULL, NULL, count, NULL) && tidelock_deploy(node, &other, NULL, count, NULL));
    EXPECT(tidelock_backup(node, NULL, "backup", NULL, count, NULL));
    tidelock_close(node);
    EXPECT(good == 2 && bad == 1 && access("backup", F_OK) == 0);
}

/* The first open binds LuaJIT, and looks up symbols for that. */
static void loads()
{
    static int loaded;
    pthread_t thread;
    auto load = [](void *) -> void * {
        for (;; __atomic_store_n(&loaded, 1, __ATOMIC_SEQ_CST))
            dlclose(dlopen("libresolv.so.2", RTLD_NOW));
    };
    EXPECT(pthread_create(&thread, NULL, load, NULL) == 0);
    while (!__atomic_load_n(&loaded, __ATOMIC_SEQ_CST)) {}
    options.data = NULL;
    EXPECT(tidelock_open(&options, &error) == NULL && error.code == TIDELOCK_USAGE);
    _exit(0);
}

/* A resource limit would not bind root, and would count the user's other processes. */
static int threads_left = 1 << 30;

extern "C" int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument) noexcept
{
    if (__atomic_sub_fetch(&threads_left, 1, __ATOMIC_SEQ_CST) < 0)
        return EAGAIN;
    return ((decltype(&pthread_create))dlsym(RTLD_NEXT, "pthread_create"))(thread, attributes, run, argument);
}

static void threads()
{
    int refused = 0;
    options.trace = "spans";
    for (int limit = 0; limit < 16; limit++) {
        threads_left = limit;
        node = tidelock_open(&options, &error);
        refused += node == NULL;
        EXPECT(node != NULL ? tidelock_fd(node) >= 0 && adds() : strstr(error.message, "raise its limit of tasks") != NULL);
        tidelock_close(node);
    }
    EXPECT(refused == 12);
}

#ifdef OWN_LUA
extern "C" {
void *luaL_newstate(void);
int luaL_loadstring(void *, const char *);
}
#endif

/* With OWN_LUA, that is a chunk which LuaJIT refuses. */
static void lua()
{
    open_node();
#ifdef OWN_LUA
    EXPECT(luaL_loadstring(luaL_newstate(), OWN_LUA) == 0 && adds());
#endif
    tidelock_close(node);
}

int main(int, char **words)
{
    const struct { const char *name; void (*run)(); } cases[] = {
        {"forks", forks}, {"exits", exits}, {"exits_after_openssl", exits_after_openssl}, {"throws", throws}, {"threads", threads}, {"lua", lua},
        {"closes_early", closes_early}, {"loads", loads}, {"ends_log", ends_log}, {"resumes_log", resumes_log}};
    options.size = sizeof options, options.data = "data", options.service = "n.lua", options.listen = words[2];
    static const char *const settings[] = {"trust-local", NULL};
    options.settings = options.listen != NULL ? settings : NULL;
    options.on_stop = [](void *, const tidelock_error *) { stops++; };
    for (const auto &one : cases)
        if (strcmp(one.name, words[1]) == 0)
            return one.run(), 0;
    return 2;
}
