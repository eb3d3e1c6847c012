/* library/handle.c - opens, polls and closes a handle. See library/handle.h. */
#include "library/handle.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"
#include "library/calls.h"
#include "library/process.h"
#include "library/settings.h"
#include "node/thread.h"

enum { READ_BYTES = 64 * 1024, INPUT_KEPT_BYTES = 1024 * 1024, START_DESCRIPTORS = 32 };

static const char few_descriptors[] = "the process has too few free descriptors; raise its limit of open files";

const char *tidelock_version(void)
{
    return TIDELOCK_VERSION;
}

/* --- what the node's threads call ----------------------------------------------------------------------------- */

static void on_serves(void *context, bool has_formed)
{
    struct tidelock *handle = context;
    pthread_mutex_lock(&handle->lock);
    handle->runs = true;
    handle->serves = has_formed;
    calls_review_held(handle);
    pthread_mutex_unlock(&handle->lock);
}

static void on_changed(void *context, const struct replica_role *role)
{
    struct tidelock *handle = context;
    pthread_mutex_lock(&handle->lock);
    handle->state = (struct tidelock_state){role->name, role->leader, role->term, role->ignores_code};
    signal_raise(&handle->ready);
    pthread_mutex_unlock(&handle->lock);
}

static void on_stopped(void *context, int exit_code, const char *sentence)
{
    struct tidelock *handle = context;
    pthread_mutex_lock(&handle->lock);
    handle->stopping = handle->stopped = true;
    handle->stop_due_ms = 0;
    const bool lost_disk_at_exit = handle->program.disk != NULL && process_program_is_gone();
    if (!lost_disk_at_exit) {
        handle->reason.code = exit_code;
        snprintf(handle->reason.message, sizeof handle->reason.message, "%s", sentence);
    }
    calls_review_held(handle);
    signal_raise(&handle->ready);
    pthread_mutex_unlock(&handle->lock);
}

void tidelock_log_stderr(void *context, int level, const char *line)
{
    (void)context;
    (void)level;
    fprintf(stderr, "tidelock: %s\n", line);
}

static void on_log(void *context, enum log_level level, const char *component, const char *message)
{
    const struct tidelock *handle = context;
    char line[LOG_LINE_BYTES];
    snprintf(line, sizeof line, "%s: %s", component, message);
    process_log(handle, (int)level - LOG_ERROR + TIDELOCK_LOG_ERROR, line);
}

static int on_dial(void *context, uint64_t id, const char *address)
{
    const struct tidelock *handle = context;
    if (process_program_is_gone())
        return -ENETDOWN;
    return handle->program.dial(handle->program.context, id, address);
}

/* --- opening -------------------------------------------------------------------------------------------------- */

static void free_handle(struct tidelock *handle)
{
    const int fds[] = {handle->ready.fds[0], handle->ready.fds[1], handle->helper_wake.fds[0],
                       handle->helper_wake.fds[1]};
    for (size_t i = 0; i < sizeof fds / sizeof fds[0]; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    settings_free(handle->settings);
    buffer_close(&handle->input);
    buffer_close(&handle->ended);
    buffer_close(&handle->free_slots);
    mem_free(handle->calls);
    pthread_cond_destroy(&handle->changed);
    pthread_mutex_destroy(&handle->lock);
    mem_free(handle);
}

int handle_open(struct node_options *options, const struct tidelock_options *program, struct tidelock **opened,
                struct buffer *why)
{
    struct tidelock *handle = mem_alloc(sizeof *handle);
    *handle = (struct tidelock){.program = *program,
                                .ready.fds = {-1, -1},
                                .helper_wake.fds = {-1, -1},
                                .socket = -1,
                                .generation = descriptor_generation(),
                                .held_end = &handle->held,
                                .held_due_ms = UINT64_MAX};
    pack_walk_begin(&handle->walk, false);
    CHECK_EQ(pthread_mutex_init(&handle->lock, NULL), 0);
    platform_condition_init(&handle->changed);
    options->context = handle;
    options->serves = on_serves;
    options->stopped = on_stopped;
    options->changed = program->on_change != NULL ? on_changed : NULL;
    options->log = program->log != NULL ? on_log : NULL;
    options->dial = program->dial != NULL ? on_dial : NULL;
    options->dial_context = handle;
    int exit_code = NODE_EXIT_FAILED;
    if (platform_pipe(handle->ready.fds) == 0 && platform_pipe(handle->helper_wake.fds) == 0)
        exit_code = node_start(options, &handle->node, why);
    else
        buffer_append_text(why, few_descriptors);
    if (exit_code != NODE_EXIT_OK)
        free_handle(handle);
    *opened = exit_code == NODE_EXIT_OK ? handle : NULL;
    return exit_code;
}

/* libev and the node's threads abort if they cannot open a descriptor while they start. */
static bool has_descriptors(void)
{
    int fds[START_DESCRIPTORS];
    size_t count = 0;
    while (count < START_DESCRIPTORS && platform_pipe(&fds[count]) == 0)
        count += 2;
    for (size_t i = 0; i < count; i++)
        close(fds[i]);
    return count == START_DESCRIPTORS;
}

struct tidelock *tidelock_open(const struct tidelock_options *options, struct tidelock_error *error)
{
    struct tidelock *handle = NULL;
    struct buffer why = {0};
    struct settings *settings = NULL;
    int code = NODE_EXIT_FAILED;
    const char *objection = process_prepare();
    if (objection != NULL)
        buffer_append_text(&why, objection);
    else if (!has_descriptors())
        buffer_append_text(&why, few_descriptors);
    else if (!thread_reserve(2)) /* to build the services, and for the helper */
        buffer_append_text(&why, thread_shortage);
    else
        code = settings_make(options, &settings, &why);
    if (code == NODE_EXIT_OK)
        code = handle_open(&settings->node, &settings->program, &handle, &why);
    /* Only a first start needs the services, and the node knows whether this is one. */
    const struct buffer *said = code == NODE_EXIT_CONFIG && settings->unbuilt.size > 0 &&
                                        slice_equal(buffer_slice(&why), slice_text(node_first_start_needs))
                                    ? &settings->unbuilt
                                    : &why;
    if (error != NULL) {
        error->code = code;
        snprintf(error->message, sizeof error->message, "%.*s", (int)said->size,
                 said->size > 0 ? (const char *)said->data : "");
    }
    buffer_close(&why);
    if (handle != NULL) {
        pthread_mutex_lock(&handle->lock);
        calls_wake_helper(handle); /* later, the system might refuse its thread */
        pthread_mutex_unlock(&handle->lock);
        process_add(handle);
    }
    thread_release();
    if (handle == NULL) {
        settings_free(settings);
        return NULL;
    }
    if (settings->unbuilt.size > 0 && options->log != NULL && settings->node.log_level >= LOG_WARN) {
        buffer_append_text(&settings->unbuilt,
                           "; the node starts without this file, because the code is in its log");
        buffer_append_byte(&settings->unbuilt, 0);
        on_log(handle, LOG_WARN, "check", (const char *)settings->unbuilt.data);
    }
    handle->settings = settings;
    return handle;
}

/* --- polling: the caller holds the lock, and is the poller ---------------------------------------------------- */

/* Runs on_change if it is due. Returns the number of callbacks. */
static int deliver_state(struct tidelock *handle)
{
    struct tidelock_state state = handle->state;
    if (state.role == NULL)
        return 0;
    state.service_differs |= handle->settings->unbuilt.size > 0;
    handle->state.role = NULL;
    pthread_mutex_unlock(&handle->lock);
    handle->program.on_change(handle->program.context, &state);
    pthread_mutex_lock(&handle->lock);
    return 1;
}

/* Runs the callbacks for the whole messages in the input. A callback may poll too, and so change the input. */
static int deliver(struct tidelock *handle)
{
    __attribute__((cleanup(buffer_close))) struct buffer strings = {0};
    int count = deliver_state(handle);
    while (handle->taken < handle->input.size) {
        const struct slice rest =
            slice_make(handle->input.data + handle->taken, handle->input.size - handle->taken);
        const enum status status = pack_walk_on(&handle->walk, rest, PACK_SKIP_DEPTH);
        if (status == STATUS_INCOMPLETE)
            break;
        CHECK(status == STATUS_OK);
        struct incoming message = codec_read(slice_make(rest.data, handle->walk.passed));
        struct call call;
        handle->taken += handle->walk.passed;
        pack_walk_begin(&handle->walk, false);
        handle->goodbye |= message.kind == INCOMING_GOODBYE;
        if (message.kind == INCOMING_GOODBYE || !calls_match(handle, &message, &call))
            continue;
        count++;
        if (call.callback == NULL)
            continue;
        pthread_mutex_unlock(&handle->lock);
        const struct tidelock_answer answer = codec_answer(&message, &call, &strings);
        call.callback(call.context, &answer);
        pthread_mutex_lock(&handle->lock);
    }
    if (count > 0 && handle->stop_due_ms != 0)
        calls_review_held(handle);
    return count;
}

/* Reads from the socket once, and puts the handle's own responses before that. The input has no whole message. */
static void receive(struct tidelock *handle)
{
    calls_rearm(handle);
    buffer_consume(&handle->input, handle->taken);
    handle->taken = 0;
    if (handle->input.size == 0 && handle->input.capacity > INPUT_KEPT_BYTES)
        buffer_close(&handle->input);
    if (handle->socket >= 0) {
        const ssize_t got =
            recv(handle->socket, buffer_reserve(&handle->input, READ_BYTES), READ_BYTES, MSG_DONTWAIT);
        handle->input.size += got > 0 ? (size_t)got : 0;
        /* A forked child may keep the node's end open, so a stopped node's socket ends when it is empty. */
        if (got == 0 || (got < 0 && errno != EINTR && (errno != EAGAIN || handle->stopped))) {
            calls_disconnect(handle);
            buffer_clear(&handle->input);
            pack_walk_begin(&handle->walk, false);
        }
    }
    if (handle->ended.size > 0) {
        buffer_append(&handle->ended, handle->input.data, handle->input.size);
        buffer_close(&handle->input);
        handle->input = handle->ended;
        handle->ended = (struct buffer){0};
        pack_walk_begin(&handle->walk, false);
    }
    if (handle->stopped)
        signal_raise(&handle->ready);
}

/* Returns false if a signal of the program interrupted the wait. */
static bool wait_for_input(struct tidelock *handle, int timeout_ms)
{
    struct pollfd fds[] = {{.fd = handle->socket, .events = POLLIN},
                           {.fd = handle->ready.fds[0], .events = POLLIN}};
    calls_flush(handle);
    pthread_mutex_unlock(&handle->lock);
    const bool waited = timeout_ms == 0 || poll(fds, 2, timeout_ms) >= 0;
    pthread_mutex_lock(&handle->lock);
    return waited;
}

static void finish(struct tidelock *handle)
{
    handle->finished = true;
    handle->state.role = NULL; /* on_stop may free the context of on_change */
    pthread_cond_broadcast(&handle->changed);
    pthread_mutex_unlock(&handle->lock);
    if (handle->program.on_stop != NULL)
        handle->program.on_stop(handle->program.context, &handle->reason);
    pthread_mutex_lock(&handle->lock);
}

/* Ends a poll that a C++ exception leaves. It comes from a callback, so the lock is not held. */
static void abandon_poll(struct tidelock **polled)
{
    struct tidelock *handle = *polled;
    if (handle == NULL)
        return;
    pthread_mutex_lock(&handle->lock);
    if (--handle->depth == 0)
        handle->closing = handle->closes_after_poll = false; /* the program must close again */
    calls_flush(handle);
    signal_raise(&handle->ready); /* the input may have further answers */
    pthread_cond_broadcast(&handle->changed);
    pthread_mutex_unlock(&handle->lock);
}

static int run_callbacks(struct tidelock *handle, int timeout_ms)
{
    __attribute__((cleanup(abandon_poll))) struct tidelock *polled = handle;
    const uint64_t deadline_us = timeout_ms > 0 ? thread_clock_us() + (uint64_t)timeout_ms * 1000 : 0;
    handle->poller = pthread_self();
    handle->depth++;
    int count = deliver(handle);
    for (bool waits = true; count == 0 && waits && !handle->finished;) {
        waits = wait_for_input(handle, timeout_ms) && timeout_ms != 0;
        receive(handle);
        count = deliver(handle);
        if (handle->stopped && handle->socket < 0 && handle->calls_count == 0 && !handle->finished)
            finish(handle);
        if (timeout_ms > 0 && count == 0) {
            const uint64_t now_us = thread_clock_us();
            timeout_ms = now_us < deadline_us ? (int)((deadline_us - now_us + 999) / 1000) : 0;
        }
    }
    polled = NULL;
    calls_flush(handle);
    if (--handle->depth == 0 && handle->waiters > 0)
        pthread_cond_broadcast(&handle->changed);
    return count;
}

/* --- polling and closing -------------------------------------------------------------------------------------- */

static void wait_for_poller(struct tidelock *handle, int timeout_ms)
{
    handle->waiters++;
    if (timeout_ms < 0)
        pthread_cond_wait(&handle->changed, &handle->lock);
    else
        platform_condition_wait(&handle->changed, &handle->lock, timeout_ms);
    if (--handle->waiters == 0 && handle->finished)
        pthread_cond_broadcast(&handle->changed);
}

/* Runs the last callbacks of a node that is stopping, waits for other threads to leave, and frees everything, the lock included. */
static void destroy(struct tidelock *handle)
{
    while (!handle->finished || handle->depth > 0 || handle->waiters > 0) {
        if (handle->depth == 0 && !handle->finished)
            (void)run_callbacks(handle, -1);
        else if (handle->finished && handle->depth == 0)
            pthread_cond_wait(&handle->changed, &handle->lock);
        else
            wait_for_poller(handle, -1);
    }
    handle->helper_ends = true;
    signal_raise(&handle->helper_wake);
    pthread_mutex_unlock(&handle->lock);
    CHECK(!handle->has_helper || pthread_join(handle->helper, NULL) == 0);
    process_remove(handle);
    node_free(handle->node);
    free_handle(handle);
}

int tidelock_poll(struct tidelock *node, int timeout_ms)
{
    int count = 0;
    if (handle_is_inherited(node))
        return -1;
    process_note_use();
    pthread_mutex_lock(&node->lock);
    if (node->depth == 0 || calls_is_poller(node))
        count = run_callbacks(node, timeout_ms);
    else if (!node->finished)
        wait_for_poller(node, timeout_ms);
    if (node->closes_after_poll && node->depth == 0) {
        node->closes_after_poll = false;
        destroy(node);
        return -1;
    }
    count = node->finished ? -1 : count;
    pthread_mutex_unlock(&node->lock);
    return count;
}

int tidelock_fd(struct tidelock *node)
{
    if (handle_is_inherited(node))
        return -1;
    pthread_mutex_lock(&node->lock);
    if (!node->fd_is_used && node->socket >= 0)
        calls_wake_helper(node);
    node->fd_is_used = true;
    pthread_mutex_unlock(&node->lock);
    return node->ready.fds[0];
}

void tidelock_stop(struct tidelock *node)
{
    if (handle_is_inherited(node))
        return;
    process_note_use();
    pthread_mutex_lock(&node->lock);
    if (!node->stopping) {
        node->stopping = true;
        node->stop_due_ms = thread_clock_us() / 1000 + NODE_DRAIN_MS;
        calls_review_held(node);
        if (node->stop_due_ms != 0)
            calls_wake_helper(node);
    }
    pthread_mutex_unlock(&node->lock);
}

void tidelock_close(struct tidelock *node)
{
    if (node == NULL || handle_is_inherited(node))
        return;
    tidelock_stop(node);
    pthread_mutex_lock(&node->lock);
    const bool is_first = !node->closing;
    node->closing = true;
    if (is_first && !calls_is_poller(node)) {
        destroy(node);
        return;
    }
    node->closes_after_poll |= is_first;
    pthread_mutex_unlock(&node->lock);
}
