/* node/why.c - see node/why.h. */
#include "node/why.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/memory_budget.h"
#include "base/platform.h"
#include "base/sanitizer.h"
#include "node/node_private.h"
#include "wire/error.h"
#include "wire/json_write.h"
#include "wire/pack.h"

extern char **environ;

/* The words of the command that come from the request. */
struct question {
    char map[160];
    char before[24];
    struct buffer key; /* a JSON list, so that the command cannot take it for an option */
};

static bool is_name(struct slice name)
{
    return name.size > 0 && name.size < 64 && name.data[0] != '-' && memchr(name.data, 0, name.size) == NULL;
}

static bool read_question(const struct request *request, raft_index applied, struct question *question)
{
    struct pack_reader reader = pack_reader_make(request->args);
    struct slice mount;
    struct slice map;
    struct slice key;
    uint32_t count = 0;
    uint64_t before = UINT64_MAX;
    if (pack_read_array(&reader, &count) != STATUS_OK || count < 3 || count > 4 ||
        pack_read_text(&reader, &mount) != STATUS_OK || pack_read_text(&reader, &map) != STATUS_OK ||
        pack_skip(&reader, PACK_SKIP_DEPTH, &key) != STATUS_OK ||
        (count == 4 && pack_read_u64(&reader, &before) != STATUS_OK) || !is_name(mount) || !is_name(map))
        return false;
    snprintf(question->map, sizeof question->map, "%.*s.%.*s", (int)mount.size, (const char *)mount.data,
             (int)map.size, (const char *)map.data);
    /* The directory may have entries that are not committed. */
    snprintf(question->before, sizeof question->before, "%" PRIu64, before <= applied ? before : applied + 1);
    reader = pack_reader_make(key);
    const bool is_list = pack_read_array(&reader, &count) == STATUS_OK;
    buffer_append_text(&question->key, is_list ? "" : "[");
    const bool fits = json_write_at_most(&question->key, key, WHY_KEY_BYTES) == STATUS_OK;
    buffer_append_text(&question->key, is_list ? "" : "]");
    buffer_append_byte(&question->key, 0);
    return fits;
}

/* Returns 0 or an errno. */
static int spawn(const struct node *node, const struct question *question, int output, pid_t *child)
{
    const char *words[] = {"tidelock",       "why",    question->map,       (const char *)question->key.data,
                           "--json",         "--data", node->options->data, "--before",
                           question->before, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
    const char *program = node->options->owns_process ? platform_program() : node->options->program;
    const int error = posix_spawn(child, program, &actions, NULL, (char **)(uintptr_t)words, environ);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

/* The child may use the memory that the state has left. The CPU limit ends a child whose node was killed. */
static void limit(pid_t child, uint64_t bytes)
{
    (void)setpriority(PRIO_PROCESS, (id_t)child, 10);
    platform_limit_child(child, RLIMIT_CORE, 0);
    platform_limit_child(child, RLIMIT_CPU, WHY_SECONDS_MAX);
    if (!ADDRESS_SANITIZER) /* its shadow memory would count */
        platform_limit_child(child, RLIMIT_DATA, bytes);
}

/* Answers with the whole lines of the output. The child has been reaped. */
static void finish(struct node *node)
{
    struct why_search *search = &node->why_search;
    struct buffer value = {0};
    search->child = 0;
    ev_timer_stop(node->loop, &search->reaper);
    ev_io_stop(node->loop, &search->pipe);
    (void)close(search->pipe.fd);
    while (search->output.size > 0 && search->output.data[search->output.size - 1] != '\n')
        search->output.size--;
    pack_text(&value, buffer_slice(&search->output));
    clients_reply(node->clients, search->call, &(struct client_answer){.ok = true, .value = buffer_slice(&value)});
    buffer_close(&value);
    buffer_close(&search->output);
}

void why_stop(struct node *node)
{
    if (node->why_search.child == 0)
        return;
    (void)kill(node->why_search.child, SIGKILL);
    (void)waitpid(node->why_search.child, NULL, 0);
    finish(node);
}

/* Repeats from the deadline or the end of the output on. A child of low priority can take long to exit, so the loop must not wait. */
static void on_reaper(struct ev_loop *loop, ev_timer *timer, int events)
{
    struct node *node = timer->data;
    (void)loop;
    (void)events;
    (void)kill(node->why_search.child, SIGKILL);
    if (waitpid(node->why_search.child, NULL, WNOHANG) != 0)
        finish(node);
}

static void on_output(struct ev_loop *loop, ev_io *pipe, int events)
{
    struct why_search *search = pipe->data;
    uint8_t bytes[16384];
    (void)events;
    const ssize_t size = read(pipe->fd, bytes, sizeof bytes);
    const size_t space = WHY_OUTPUT_BYTES - search->output.size;
    if (size > 0)
        buffer_append(&search->output, bytes, (size_t)size < space ? (size_t)size : space);
    if (size < 0 ? errno != EAGAIN && errno != EINTR : size == 0 || (size_t)size > space) {
        ev_io_stop(loop, pipe);
        ev_timer_again(loop, &search->reaper);
    }
}

static bool start(struct node *node, const struct question *question, double seconds, uint64_t bytes)
{
    struct why_search *search = &node->why_search;
    pid_t child = 0;
    int ends[2];
    if (platform_pipe(ends) != 0)
        return false;
    const int error = spawn(node, question, ends[1], &child);
    (void)close(ends[1]);
    if (error != 0) {
        (void)close(ends[0]);
        return false;
    }
    limit(child, bytes);
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    search->child = child;
    ev_io_init(&search->pipe, on_output, ends[0], EV_READ);
    ev_timer_init(&search->reaper, on_reaper, seconds < WHY_SECONDS_MAX ? seconds : WHY_SECONDS_MAX, 0.01);
    search->pipe.data = search;
    search->reaper.data = node;
    ev_io_start(node->loop, &search->pipe);
    ev_timer_start(node->loop, &search->reaper);
    return true;
}

void why_begin(struct node *node, uint64_t call, const struct request *request)
{
    struct question question = {0};
    struct buffer error = {0};
    const uint64_t state = replica_state_footprint(node->replica);
    const uint64_t share = memory_share(MEMORY_STATE);
    if (!node->options->owns_process && node->options->program == NULL)
        error_pack(&error, ERROR_BAD_REQUEST,
                   "this node runs inside another program, whose options name no tidelock binary; ask another "
                   "node, or run tidelock why");
    else if (!read_question(request, replica_applied(node->replica), &question))
        error_pack(&error, ERROR_BAD_ARGS,
                   "tidelock.why takes a mount, a map, a key, and optionally the index to search before");
    else if (node->why_search.child != 0)
        error_pack(&error, ERROR_BUSY, "this node is searching the history of another row; try again");
    else if (state > share / 3) /* the state, its copy, and a snapshot file */
        error_pack(&error, ERROR_TOO_LARGE,
                   "this node has no memory for a second copy of its state; run tidelock why on another machine");
    else if (!start(node, &question, request->timeout_ms / 1000.0, share - state))
        error_pack(&error, ERROR_BUSY, "this node cannot start a process; run tidelock why instead");
    else
        node->why_search.call = call;
    if (error.size > 0)
        clients_refuse(node->clients, call, buffer_slice(&error));
    buffer_close(&error);
    buffer_close(&question.key);
}
