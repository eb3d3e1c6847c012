/* cli/serve.c - see cli/serve.h. */
#include "cli/serve.h"

#include <signal.h>
#include <unistd.h>

#include <ev.h>

#include "base/check.h"
#include "cli/exit_signal.h"

struct serving {
    struct ev_loop *loop;
    struct node_handle *node;
    ev_async stopped;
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
        node_reload(serving->node, SIGHUP);
    } else if (++serving->stop_signals == 1) {
        node_stop(serving->node, watcher->signum);
    } else {
        LOG(LOG_WARN, "node", "second signal: this node ends at once");
        _exit(NODE_EXIT_INTERRUPTED);
    }
}

static void on_stop(void *context, int exit_code, const char *sentence)
{
    struct serving *serving = context;
    serving->exit_code = exit_code;
    buffer_append_text(serving->why, sentence);
    ev_async_send(serving->loop, &serving->stopped);
}

static void on_stopped(struct ev_loop *loop, ev_async *watcher, int events)
{
    (void)watcher;
    (void)events;
    ev_break(loop, EVBREAK_ONE);
}

int serve_node(struct node_options *options, enum log_format format, struct buffer *why)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGHUP};
    struct serving serving = {
        .loop = ev_loop_new(EVFLAG_NOENV | EVBACKEND_POLL), .at_terminal = isatty(STDIN_FILENO) != 0, .why = why};
    struct sigaction hangup = {0};
    ev_signal signals[3];
    sigset_t taken;
    CHECK(serving.loop != NULL && sigaction(SIGHUP, NULL, &hangup) == 0);
    const size_t count = hangup.sa_handler == SIG_IGN ? 2 : 3; /* nohup ignores SIGHUP */
    ev_set_userdata(serving.loop, &serving);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN); /* a file above the shell's size limit gives an ordinary error */
    sigemptyset(&taken);
    for (size_t i = 0; i < count; i++) {
        ev_signal_init(&signals[i], on_signal, numbers[i]);
        ev_signal_start(serving.loop, &signals[i]);
        sigaddset(&taken, numbers[i]);
    }
    pthread_sigmask(SIG_UNBLOCK, &taken, NULL);
    log_setup(options->log_level, format);
    log_set_node(options->id);
    options->owns_process = true;
    options->program = "/proc/self/exe"; /* the running version, even after an upgrade has replaced its file */
    options->stopped = on_stop;
    options->context = &serving;
    ev_async_init(&serving.stopped, on_stopped);
    ev_async_start(serving.loop, &serving.stopped);
    CHECK_EQ(node_start(options, &serving.node, why), NODE_EXIT_OK);
    ev_run(serving.loop, 0);
    node_free(serving.node);
    pthread_sigmask(SIG_BLOCK, &taken, NULL); /* a late signal must not replace the exit code */
    for (size_t i = 0; i < count; i++)
        ev_signal_stop(serving.loop, &signals[i]);
    ev_loop_destroy(serving.loop);
    return serving.exit_code;
}
