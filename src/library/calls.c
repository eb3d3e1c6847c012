/* library/calls.c - see library/calls.h. */
#include "library/calls.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/platform.h"
#include "library/process.h"
#include "library/settings.h"
#include "node/thread.h"
#include "wire/request.h"

enum { BATCH_BYTES = 4096 };

static uint64_t now_ms(void)
{
    return thread_clock_us() / 1000;
}

static uint32_t slot_of(uint64_t id)
{
    return (uint32_t)(id % TIDELOCK_REQUESTS_MAX);
}

void signal_raise(struct signal_pipe *signal)
{
    CHECK(signal->raised || write(signal->fds[1], "", 1) == 1);
    signal->raised = true;
}

static void signal_lower(struct signal_pipe *signal)
{
    char byte;
    CHECK(!signal->raised || read(signal->fds[0], &byte, 1) == 1);
    signal->raised = false;
}

void calls_rearm(struct tidelock *handle)
{
    if (handle->ready.raised && handle->fd_is_used && handle->socket >= 0)
        calls_wake_helper(handle);
    signal_lower(&handle->ready);
}

bool calls_is_poller(const struct tidelock *handle)
{
    return handle->depth > 0 && pthread_equal(handle->poller, pthread_self());
}

/* --- the way to the node -------------------------------------------------------------------------------------- */

static size_t unsent_bytes(const struct tidelock *handle)
{
    return handle->output.size - handle->output_sent;
}

/* Returns true if output remains, and the socket may take it later. */
static bool write_output(struct tidelock *handle)
{
    if (unsent_bytes(handle) == 0 || handle->broken)
        return false;
    const ssize_t sent = send(handle->socket, handle->output.data + handle->output_sent, unsent_bytes(handle),
                              MSG_NOSIGNAL | MSG_DONTWAIT);
    handle->broken = sent < 0 && errno != EAGAIN && errno != EINTR && errno != ENOBUFS;
    handle->output_sent += sent > 0 ? (size_t)sent : 0;
    handle->written += sent > 0 ? (size_t)sent : 0;
    if (handle->output_sent >= unsent_bytes(handle)) {
        buffer_consume(&handle->output, handle->output_sent);
        handle->output_sent = 0;
    }
    return unsent_bytes(handle) > 0 && !handle->broken;
}

void calls_flush(struct tidelock *handle)
{
    if (write_output(handle))
        calls_wake_helper(handle);
}

/* The requests of callbacks leave in batches, and the node works on one while the poller runs further callbacks. */
static void flush_unless_polling(struct tidelock *handle)
{
    if (!calls_is_poller(handle) || unsent_bytes(handle) >= BATCH_BYTES)
        calls_flush(handle);
}

static void end_with(struct tidelock *handle, struct call *call, struct slice error, bool definite)
{
    call->state = CALL_ENDED;
    codec_refusal(&handle->ended, slot_of(call->id), error, definite);
    buffer_close(&call->message);
    signal_raise(&handle->ready);
}

static void end_call(struct tidelock *handle, struct call *call, enum error_code code, const char *sentence)
{
    struct buffer error = {0};
    error_pack(&error, code, sentence);
    end_with(handle, call, buffer_slice(&error), error_row(code)->definite);
    buffer_close(&error);
}

static bool connect_to_node(struct tidelock *handle)
{
    int pair[2];
    if (platform_socket_pair(pair) != 0)
        return false;
    handle->socket = pair[0];
    (void)node_add_client(handle->node, pair[1]); /* a stopped node closes its end, and the poller finds that */
    signal_raise(&handle->ready);                 /* a waiting poller does not know this socket yet */
    return true;
}

static void send_call(struct tidelock *handle, struct call *call, uint32_t timeout_ms)
{
    if (handle->socket < 0 && !connect_to_node(handle)) {
        end_call(handle, call, ERROR_BUSY, "the process cannot open a socket pair; raise its limit of open files");
        return;
    }
    codec_address(&call->message, slot_of(call->id), timeout_ms);
    buffer_append(&handle->output, call->message.data, call->message.size);
    buffer_close(&call->message);
    call->state = CALL_SENT;
    call->end = handle->written + unsent_bytes(handle);
}

static bool awaits_answer(const struct tidelock *handle)
{
    for (size_t slot = 0; slot < handle->slots; slot++) {
        const struct call *call = handle->calls[slot];
        if (call != NULL && call->kind < CALL_LIVE && call->state != CALL_ENDED)
            return true;
    }
    return false;
}

static bool may_send(const struct tidelock *handle, const struct call *call)
{
    return call->is_init ? handle->runs : handle->serves;
}

void calls_review_held(struct tidelock *handle)
{
    const uint64_t now = now_ms();
    /* A stopping node refuses the requests that it has not read yet, so it is told only after their answers. */
    if (handle->stop_due_ms != 0 && (now >= handle->stop_due_ms || !awaits_answer(handle))) {
        handle->stop_due_ms = 0;
        node_stop(handle->node, 0);
    }
    handle->held_due_ms = handle->stop_due_ms != 0 ? handle->stop_due_ms : UINT64_MAX;
    handle->held_end = &handle->held;
    for (struct call *call = NULL; (call = *handle->held_end) != NULL;) {
        const bool ends = (handle->stopping && handle->stop_due_ms == 0) || call->cancelled;
        if (!ends && !may_send(handle, call) && now < call->deadline_ms) {
            handle->held_due_ms = call->deadline_ms < handle->held_due_ms ? call->deadline_ms : handle->held_due_ms;
            handle->held_end = &call->next_held;
            continue;
        }
        *handle->held_end = call->next_held;
        handle->held_bytes -= call->message.size;
        if (ends)
            end_call(handle, call, ERROR_NO_LEADER, "the node stopped before it took this request");
        else if (now >= call->deadline_ms)
            end_call(
                handle, call, ERROR_NO_LEADER,
                "the node is still starting, or its cluster has not formed: a new one waits for tidelock init; "
                "tidelock.status says which");
        else
            send_call(handle, call, (uint32_t)(call->deadline_ms - now));
    }
    calls_flush(handle);
}

static void hold_call(struct tidelock *handle, struct call *call, uint32_t timeout_ms)
{
    call->state = CALL_HELD;
    call->deadline_ms = now_ms() + timeout_ms;
    *handle->held_end = call;
    handle->held_end = &call->next_held;
    handle->held_bytes += call->message.size;
    if (call->deadline_ms < handle->held_due_ms) {
        handle->held_due_ms = call->deadline_ms;
        calls_wake_helper(handle);
    }
}

void calls_disconnect(struct tidelock *handle)
{
    for (size_t slot = 0; slot < handle->slots; slot++) {
        struct call *call = handle->calls[slot];
        if (call == NULL || call->state == CALL_HELD || call->state == CALL_ENDED)
            continue;
        if (call->state == CALL_SENT && (handle->goodbye || call->end > handle->written))
            end_call(handle, call, ERROR_NO_LEADER, "the node stopped before it took this request");
        else
            end_call(handle, call, ERROR_LOST,
                     "the node stopped or restarted, or the program did not poll for too long");
    }
    close(handle->socket);
    buffer_close(&handle->output);
    handle->socket = -1;
    handle->written = handle->output_sent = 0;
    handle->broken = handle->goodbye = false;
}

static void *run_helper(void *argument)
{
    struct tidelock *handle = argument;
    pthread_mutex_lock(&handle->lock);
    while (!handle->helper_ends) {
        const uint64_t now = now_ms();
        if (now >= handle->held_due_ms)
            calls_review_held(handle);
        signal_lower(&handle->helper_wake);
        const short events = (short)((write_output(handle) ? POLLOUT : 0) |
                                     (handle->fd_is_used && !handle->ready.raised ? POLLIN : 0));
        struct pollfd fds[] = {{.fd = events != 0 ? handle->socket : -1, .events = events},
                               {.fd = handle->helper_wake.fds[0], .events = POLLIN}};
        const int timeout_ms = handle->held_due_ms != UINT64_MAX ? (int)(handle->held_due_ms - now) : -1;
        pthread_mutex_unlock(&handle->lock);
        (void)poll(fds, 2, timeout_ms);
        pthread_mutex_lock(&handle->lock);
        if ((fds[0].revents & ~POLLOUT) != 0)
            signal_raise(&handle->ready);
    }
    pthread_mutex_unlock(&handle->lock);
    return NULL;
}

void calls_wake_helper(struct tidelock *handle)
{
    if (!handle->has_helper)
        handle->helper = thread_start("tidelock-calls", run_helper, handle);
    handle->has_helper = true;
    signal_raise(&handle->helper_wake);
}

/* --- the table of requests ------------------------------------------------------------------------------------ */

static void add_call(struct tidelock *handle, struct call *call)
{
    uint32_t slot = (uint32_t)handle->slots;
    if (handle->free_slots.size > 0) {
        handle->free_slots.size -= sizeof slot;
        memcpy(&slot, handle->free_slots.data + handle->free_slots.size, sizeof slot);
    } else {
        handle->slots++;
        MEM_RESERVE(handle->calls, handle->slots_capacity, handle->slots);
    }
    handle->calls[slot] = call;
    handle->calls_count++;
    call->id = ++handle->serial * TIDELOCK_REQUESTS_MAX + slot;
}

/* A cancelled stream keeps its slot until the node has confirmed its end, so that no late message reaches another request. */
bool calls_match(struct tidelock *handle, const struct incoming *message, struct call *call)
{
    const uint32_t slot = (uint32_t)message->slot;
    CHECK(slot < handle->slots && handle->calls[slot] != NULL);
    struct call *open = handle->calls[slot];
    if (open->cancelled && message->kind == INCOMING_NOTIFICATION)
        return false;
    *call = *open;
    if (message->ends || open->kind < CALL_LIVE) {
        mem_free(open);
        handle->calls[slot] = NULL;
        handle->calls_count--;
        buffer_append(&handle->free_slots, &slot, sizeof slot);
        return true;
    }
    open->state = CALL_STREAMING;
    if (open->cancelled)
        codec_unwatch(&handle->output, slot);
    return !open->cancelled;
}

/* These requests explain why a node does not serve, so they do not wait for it. */
static bool is_diagnostic(const char *name)
{
    return strcmp(name, "tidelock.status") == 0 || strcmp(name, "tidelock.ping") == 0 ||
           strcmp(name, "tidelock.metrics") == 0;
}

static uint64_t submit(struct tidelock *handle, enum call_kind kind, bool continues, const char *name,
                       const char *args, const struct tidelock_request_options *given, tidelock_callback callback,
                       void *context)
{
    if (handle_is_inherited(handle))
        return 0;
    process_note_use();
    struct tidelock_request_options options = {0};
    struct call *call = mem_alloc(sizeof *call);
    bool valid = given == NULL || settings_copy_sized(&options, sizeof options, given);
    *call = (struct call){.kind = kind, .msgpack = options.msgpack, .callback = callback, .context = context};
    if (valid)
        valid = codec_request(&call->message, kind, name, args, &options);
    else
        error_pack(&call->message, ERROR_BAD_REQUEST, settings_wrong_size);
    call->is_init = valid && strcmp(name, "tidelock.init") == 0;
    const uint32_t timeout_ms = options.timeout_ms != 0 ? options.timeout_ms : REQUEST_TIMEOUT_MS;
    pthread_mutex_lock(&handle->lock);
    if ((handle->stopping && !(continues && handle->stop_due_ms != 0)) ||
        handle->calls_count == TIDELOCK_REQUESTS_MAX ||
        handle->held_bytes + unsent_bytes(handle) + call->message.size > TIDELOCK_QUEUE_BYTES_MAX) {
        pthread_mutex_unlock(&handle->lock);
        buffer_close(&call->message);
        mem_free(call);
        return 0;
    }
    add_call(handle, call);
    const uint64_t id = call->id;
    if (!valid)
        end_with(handle, call, buffer_slice(&call->message), true);
    else if (may_send(handle, call) || is_diagnostic(name))
        send_call(handle, call, timeout_ms);
    else
        hold_call(handle, call, timeout_ms);
    flush_unless_polling(handle);
    pthread_mutex_unlock(&handle->lock);
    return id;
}

uint64_t tidelock_call(struct tidelock *node, const char *name, const char *args,
                       const struct tidelock_request_options *options, tidelock_callback callback, void *context)
{
    return submit(node, CALL_COMMAND, false, name, args, options, callback, context);
}

uint64_t calls_continue(struct tidelock *handle, const char *name, const char *args,
                        const struct tidelock_request_options *options, tidelock_callback callback, void *context)
{
    return submit(handle, CALL_COMMAND, true, name, args, options, callback, context);
}

uint64_t tidelock_query(struct tidelock *node, const char *name, const char *args,
                        const struct tidelock_request_options *options, tidelock_callback callback, void *context)
{
    return submit(node, CALL_QUERY, false, name, args, options, callback, context);
}

uint64_t tidelock_live(struct tidelock *node, const char *name, const char *args,
                       const struct tidelock_request_options *options, tidelock_callback callback, void *context)
{
    return submit(node, CALL_LIVE, false, name, args, options, callback, context);
}

uint64_t tidelock_watch(struct tidelock *node, const char *mount, const char *topic,
                        const struct tidelock_request_options *options, tidelock_callback callback, void *context)
{
    return submit(node, CALL_WATCH, false, mount, topic, options, callback, context);
}

bool tidelock_cancel(struct tidelock *node, uint64_t id)
{
    if (handle_is_inherited(node))
        return false;
    pthread_mutex_lock(&node->lock);
    struct call *call = slot_of(id) < node->slots ? node->calls[slot_of(id)] : NULL;
    const bool found = call != NULL && call->id == id && call->kind >= CALL_LIVE && !call->cancelled;
    if (found) {
        call->cancelled = true;
        if (call->state == CALL_HELD)
            calls_review_held(node);
        if (call->state == CALL_STREAMING)
            codec_unwatch(&node->output, slot_of(id));
        flush_unless_polling(node);
    }
    pthread_mutex_unlock(&node->lock);
    return found;
}
