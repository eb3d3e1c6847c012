/* cli/serve.c - see cli/serve.h. */
#include "cli/serve.h"

#include <signal.h>
#include <unistd.h>

#include <ev.h>

#include "base/check.h"
#include "base/memory.h"
#include "library/handle.h"
#include "node/crash.h"

struct serving {
    struct tidelock *handle;
    bool at_terminal; /* then SIGHUP means that the terminal was closed */
    int stop_signals;
    int exit_code;
    struct buffer *why;
};

static void on_signal(struct ev_loop *loop, ev_signal *watcher, int events)
{
    struct serving *serving = ev_userdata(loop);
    (void)events;
    if (watcher->signum == SIGHUP && !serving->at_terminal) {
        node_reload(serving->handle->node, SIGHUP);
    } else if (++serving->stop_signals == 1) {
        node_stop(serving->handle->node, watcher->signum);
    } else {
        LOG(LOG_WARN, "node", "second signal: this node ends at once");
        _exit(NODE_EXIT_INTERRUPTED);
    }
}

static void on_stop(void *context, const struct tidelock_error *reason)
{
    struct serving *serving = context;
    serving->exit_code = reason->code;
    buffer_append_text(serving->why, reason->message);
}

static void on_ready(struct ev_loop *loop, ev_io *watcher, int events)
{
    const struct serving *serving = ev_userdata(loop);
    (void)watcher;
    (void)events;
    if (tidelock_poll(serving->handle, 0) < 0)
        ev_break(loop, EVBREAK_ONE);
}

int serve_node(struct node_options *options, enum log_format format, struct buffer *why)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGHUP};
    struct ev_loop *loop = ev_loop_new(EVFLAG_NOENV | EVBACKEND_POLL);
    struct serving serving = {.at_terminal = isatty(STDIN_FILENO) != 0, .why = why};
    const struct tidelock_options program = {.on_stop = on_stop, .context = &serving};
    struct sigaction hangup = {0};
    ev_signal signals[3];
    sigset_t taken;
    CHECK(loop != NULL && sigaction(SIGHUP, NULL, &hangup) == 0);
    const size_t count = hangup.sa_handler == SIG_IGN ? 2 : 3; /* nohup ignores SIGHUP */
    ev_set_userdata(loop, &serving);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN); /* a file above the shell's size limit gives an ordinary error */
    sigemptyset(&taken);
    for (size_t i = 0; i < count; i++) {
        ev_signal_init(&signals[i], on_signal, numbers[i]);
        ev_signal_start(loop, &signals[i]);
        sigaddset(&taken, numbers[i]);
    }
    pthread_sigmask(SIG_UNBLOCK, &taken, NULL);
    log_setup(options->log_level, format);
    log_set_node(options->id);
    options->owns_process = true;
    mem_on_exhaustion(NULL); /* a node must abort, so that it notes the entry at which to park (node/crash.h) */
    crash_watch(options->data);
    serving.exit_code = handle_open(options, &program, &serving.handle, why);
    if (serving.handle != NULL) {
        ev_io ready;
        ev_io_init(&ready, on_ready, tidelock_fd(serving.handle), EV_READ);
        ev_io_start(loop, &ready);
        ev_run(loop, 0);
        tidelock_close(serving.handle);
    }
    pthread_sigmask(SIG_BLOCK, &taken, NULL); /* a late signal must not replace the exit code */
    for (size_t i = 0; i < count; i++)
        ev_signal_stop(loop, &signals[i]);
    ev_loop_destroy(loop);
    return serving.exit_code;
}
