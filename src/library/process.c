/* library/process.c - see library/process.h. */
#include "library/process.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/descriptor.h"
#include "base/openssl_exit.h"
#include "script/host/behaviour.h"

enum { EXIT_WAIT_MS = 2 * NODE_DRAIN_MS, LOG_WAIT_MS = 1000 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct tidelock *handles;
static const char *objection;
static atomic_bool is_exiting;
static atomic_bool program_is_gone;
static atomic_bool log_has_ended;
static atomic_int log_calls;
static pthread_t exiting_thread;

/* Runs before the destructors of objects that are older than the first node. `log` itself may have called exit. */
static void note_exit(void)
{
    exiting_thread = pthread_self();
    is_exiting = true;
    log_has_ended = true;
    for (int waited_ms = 0; log_calls > 0 && waited_ms < LOG_WAIT_MS; waited_ms++)
        (void)poll(NULL, 0, 1);
}

void process_note_use(void)
{
    if (is_exiting && pthread_equal(exiting_thread, pthread_self()))
        log_has_ended = false;
}

void process_log(const struct tidelock *handle, int level, const char *line)
{
    log_calls++; /* before the test, so that note_exit misses no call */
    if (!log_has_ended && !program_is_gone)
        handle->program.log(handle->program.context, level, line);
    log_calls--;
}

bool process_program_is_gone(void)
{
    return program_is_gone;
}

static void lock_handles(void)
{
    pthread_mutex_lock(&lock);
}

static void unlock_handles(void)
{
    pthread_mutex_unlock(&lock);
}

static void forget_handles(void)
{
    handles = NULL;
    log_calls = 0;
    unlock_handles();
}

/* A signal handler may call exit on a thread that holds the lock. */
static bool has_stopped(struct tidelock *handle)
{
    if (pthread_mutex_trylock(&handle->lock) != 0)
        return false;
    const bool stopped = handle->stopped;
    pthread_mutex_unlock(&handle->lock);
    return stopped;
}

/* The wait is bounded, because a node cannot stop if its disk hangs, or if one of its own threads has called exit. */
static void stop_nodes(void)
{
    int waited_ms = 0;
    program_is_gone = is_exiting; /* otherwise the program has called OPENSSL_cleanup itself */
    lock_handles();
    for (struct tidelock *handle = handles; handle != NULL; handle = handle->next)
        node_stop(handle->node, 0);
    for (struct tidelock *handle = handles; handle != NULL; handle = handle->next)
        while (!has_stopped(handle) && waited_ms++ < EXIT_WAIT_MS)
            (void)poll(NULL, 0, 1);
    unlock_handles();
}

static void prepare(void)
{
    descriptor_watch_forks(); /* first, so that fork takes its lock last: a stopping node needs it */
    if (!behaviour_bind_luajit())
        objection =
            "the program's Lua replaces functions of LuaJIT; link libtidelock.so, which keeps the two apart";
    else if (!openssl_exit_prepare(stop_nodes) || atexit(note_exit) != 0 ||
             pthread_atfork(lock_handles, unlock_handles, forget_handles) != 0)
        objection = "OpenSSL cannot start; open the node before the program exits or calls OPENSSL_cleanup";
}

const char *process_prepare(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, prepare);
    process_note_use();
    return objection;
}

void process_add(struct tidelock *handle)
{
    lock_handles();
    handle->next = handles;
    handles = handle;
    unlock_handles();
}

void process_remove(struct tidelock *handle)
{
    lock_handles();
    struct tidelock **at = &handles;
    while (*at != NULL && *at != handle)
        at = &(*at)->next;
    if (*at != NULL)
        *at = handle->next;
    unlock_handles();
}
