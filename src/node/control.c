/* node/control.c - see node/control.h, and node/node.h for the public functions. */
#include "node/control.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "base/openssl_exit.h"
#include "node/node_private.h"
#include "node/thread.h"

enum { NOT_REQUESTED = -1 };

struct node_handle {
    const struct control_ops *ops;
    const struct node_options *options;
    pthread_t thread;
    struct buffer why;
    int exit_code;
    bool runs, serves;
    pthread_mutex_t lock; /* guards all below */
    pthread_cond_t changed;
    struct ev_loop *loop; /* NULL while no loop takes requests */
    ev_async wake;
    bool opened, stopped;
    int stop, reload;                /* the signal to name in the log, 0, or NOT_REQUESTED */
    struct buffer clients, accepted; /* arrays of descriptors */
};

/* Passes each descriptor to `take`, or closes it if that is NULL. Frees the array. */
static void take_descriptors(struct buffer *array, bool (*take)(void *node, int fd), struct node *node)
{
    const int *fds = (const int *)(const void *)array->data;
    for (size_t i = 0; i < array->size / sizeof *fds; i++)
        (void)(take != NULL ? take(node, fds[i]) : close(fds[i]));
    buffer_close(array);
}

static void on_wake(struct ev_loop *loop, ev_async *watcher, int events)
{
    struct node *node = watcher->data;
    struct node_handle *handle = node->handle;
    struct buffer clients = {0};
    (void)loop;
    (void)events;
    pthread_mutex_lock(&handle->lock);
    const int stop = handle->stop;
    const int reload = handle->reload;
    struct buffer accepted = handle->accepted;
    handle->reload = NOT_REQUESTED;
    handle->accepted = (struct buffer){0};
    if (node->admits_local && !node->ending && !node->again) { /* otherwise they wait for the restart */
        clients = handle->clients;
        handle->clients = (struct buffer){0};
    }
    pthread_mutex_unlock(&handle->lock);
    take_descriptors(&clients, handle->ops->add_client, node);
    take_descriptors(&accepted, handle->ops->accept, node);
    if (reload != NOT_REQUESTED)
        handle->ops->reload(node, reload);
    if (stop != NOT_REQUESTED)
        handle->ops->stop(node, stop);
}

void control_attach(struct node *node)
{
    struct node_handle *handle = node->handle;
    pthread_mutex_lock(&handle->lock);
    ev_async_init(&handle->wake, on_wake);
    handle->wake.data = node;
    handle->loop = node->loop;
    ev_async_start(node->loop, &handle->wake);
    ev_async_send(node->loop, &handle->wake);
    pthread_mutex_unlock(&handle->lock);
}

void control_detach(struct node *node)
{
    pthread_mutex_lock(&node->handle->lock);
    ev_async_stop(node->loop, &node->handle->wake);
    node->handle->loop = NULL;
    pthread_mutex_unlock(&node->handle->lock);
    thread_release();
}

void control_opened(struct node *node)
{
    pthread_mutex_lock(&node->handle->lock);
    node->handle->opened = true;
    pthread_cond_signal(&node->handle->changed);
    pthread_mutex_unlock(&node->handle->lock);
}

void control_admit_clients(struct node *node)
{
    node->admits_local = true;
    ev_async_send(node->loop, &node->handle->wake);
}

static void warn_of_ignored_members(const char *cluster, size_t members)
{
    size_t named = 1;
    for (const char *at = cluster; *at != 0; at++)
        named += *at == ',';
    if (named > members)
        LOG(LOG_WARN, "node",
            "`cluster` names %zu members, but this cluster has %zu. The option sets the members only at the first "
            "start; add others with tidelock members add",
            named, members);
}

static void report_role(struct node *node)
{
    const struct replica_role now = replica_role(node->replica), *last = &node->role;
    if (now.name == last->name && now.leader == last->leader && now.term == last->term &&
        now.ignores_code == last->ignores_code)
        return;
    node->role = now;
    node->options->changed(node->options->context, &now);
}

void control_turn(struct node *node)
{
    struct members members;
    bool pending = false;
    if (node->options->changed != NULL)
        report_role(node);
    if (node->handle->serves)
        return;
    node->handle->serves = replica_members(node->replica, &members, &pending);
    if (node->handle->runs && !node->handle->serves)
        return;
    node->handle->runs = true;
    if (node->handle->serves && !node->options->owns_process && node->options->cluster != NULL)
        warn_of_ignored_members(node->options->cluster, members.count);
    if (node->options->serves != NULL)
        node->options->serves(node->options->context, node->handle->serves);
}

static void adopt_budget(const struct node_options *options)
{
    memory_budget_adopt(options->memory_bytes > 0
                            ? (struct memory_limit){options->memory_bytes, "TIDELOCK_MEMORY_BYTES"}
                            : memory_limit_find(""));
}

static void *thread_main(void *argument)
{
    struct node_handle *handle = argument;
    const struct node_options *options = handle->options;
    if (!options->owns_process)
        log_redirect((struct log_sink){true, options->log_level, options->log, options->context});
    adopt_budget(options);
    handle->exit_code = handle->ops->run(options, handle, &handle->why);
    openssl_exit_thread();
    pthread_mutex_lock(&handle->lock);
    const bool has_started = handle->opened || options->owns_process;
    handle->stopped = true;
    take_descriptors(&handle->clients, NULL, NULL);
    take_descriptors(&handle->accepted, NULL, NULL);
    buffer_append_byte(&handle->why, 0);
    pthread_cond_signal(&handle->changed);
    pthread_mutex_unlock(&handle->lock);
    if (has_started && options->stopped != NULL)
        options->stopped(options->context, handle->exit_code, (const char *)handle->why.data);
    return NULL;
}

int control_start(const struct control_ops *ops, const struct node_options *options, struct node_handle **started,
                  struct buffer *why)
{
    if (options->owns_process)
        adopt_budget(options); /* the allocator's settings must precede the first thread */
    if (!thread_reserve(1)) {
        buffer_append_text(why, thread_shortage);
        return NODE_EXIT_FAILED;
    }
    struct node_handle *handle = mem_zalloc(1, sizeof *handle);
    *handle = (struct node_handle){.ops = ops, .options = options, .stop = NOT_REQUESTED, .reload = NOT_REQUESTED};
    CHECK_EQ(pthread_mutex_init(&handle->lock, NULL), 0);
    CHECK_EQ(pthread_cond_init(&handle->changed, NULL), 0);
    *started = handle;
    handle->thread = thread_start("tidelock-loop", thread_main, handle);
    if (options->owns_process)
        return NODE_EXIT_OK;
    pthread_mutex_lock(&handle->lock);
    while (!handle->opened && !handle->stopped)
        pthread_cond_wait(&handle->changed, &handle->lock);
    const bool opened = handle->opened;
    pthread_mutex_unlock(&handle->lock);
    if (opened)
        return NODE_EXIT_OK;
    const int exit_code = handle->exit_code;
    buffer_append_text(why, (const char *)handle->why.data);
    node_free(handle);
    *started = NULL;
    return exit_code;
}

static void wake_and_unlock(struct node_handle *handle)
{
    if (handle->loop != NULL)
        ev_async_send(handle->loop, &handle->wake);
    pthread_mutex_unlock(&handle->lock);
}

void node_stop(struct node_handle *handle, int signal)
{
    pthread_mutex_lock(&handle->lock);
    if (handle->options->owns_process && !handle->opened && !handle->stopped)
        _exit(NODE_EXIT_OK); /* the node may be waiting for a lock or a name server */
    if (handle->stop == NOT_REQUESTED)
        handle->stop = signal;
    wake_and_unlock(handle);
}

void node_reload(struct node_handle *handle, int signal)
{
    pthread_mutex_lock(&handle->lock);
    handle->reload = signal;
    wake_and_unlock(handle);
}

static bool add_descriptor(struct node_handle *handle, struct buffer *array, int fd)
{
    const int flags = fcntl(fd, F_GETFL);
    pthread_mutex_lock(&handle->lock);
    const bool taken = !handle->stopped && flags >= 0 && fcntl(fd, F_SETFL, flags | O_NONBLOCK) == 0;
    if (taken)
        buffer_append(array, &fd, sizeof fd);
    else if (flags >= 0)
        (void)close(fd);
    wake_and_unlock(handle);
    return taken;
}

bool node_add_client(struct node_handle *handle, int fd)
{
    return add_descriptor(handle, &handle->clients, fd);
}

bool node_accept(struct node_handle *handle, int fd)
{
    return add_descriptor(handle, &handle->accepted, fd);
}

void node_free(struct node_handle *handle)
{
    node_stop(handle, 0);
    CHECK_EQ(pthread_join(handle->thread, NULL), 0);
    pthread_cond_destroy(&handle->changed);
    pthread_mutex_destroy(&handle->lock);
    buffer_close(&handle->why);
    mem_free(handle);
}
