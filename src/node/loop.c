/* node/loop.c - the loop of a node that serves: its threads, and the order of a turn. */
#include <poll.h>

#include "base/check.h"
#include "machine/brief.h"
#include "node/control.h"
#include "node/log_appends.h"
#include "node/metrics.h"
#include "node/node_private.h"
#include "node/relief.h"
#include "node/thread.h"

enum { THREADS = 4 + REPLICA_READERS };
/* A look waits up to LOOK_LATE_SECONDS for a turn that comes anyway, as that of a heartbeat. */
enum { LOOK_SECONDS = 3, LOOK_LATE_SECONDS = 1 };
/* The relief thread takes the loop over after this part of a heartbeat, but within these bounds. */
enum { RELIEF_HEARTBEAT_PARTS = 20, RELIEF_US_LEAST = 500, RELIEF_US_MAX = 5000 };

static void end_if_drained(struct node *node)
{
    if (!node->draining || node->ending || !replica_stopped(node->replica))
        return;
    node->ending = true;
    live_sync_turn(node); /* the last turn may have held an answer */
    replica_end(node->replica, node_time());
    clients_close_all(node->clients);
}

static void on_wake(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)watcher;
    (void)events; /* the next turn does the work */
}

static void arm_wake(struct node *node)
{
    const bool more = node->watches.more || net_has_work(node->net) || clients_can_resume(node->clients);
    uint64_t at = more ? 0 : replica_wake_at(node->replica);
    if (node->live_syncs.count > 0 && node->live_syncs.wake_at < at)
        at = node->live_syncs.wake_at;
    if (node->options->record != NULL) {
        const uint64_t due = replica_log_events(node->replica, node_time().boot_ms);
        at = due < at ? due : at;
    }
    if (ev_is_active(&node->wake) && at == node->wake_at)
        return;
    node->wake_at = at;
    ev_timer_stop(node->loop, &node->wake);
    if (at == UINT64_MAX)
        return;
    const uint64_t now = node_time().boot_ms;
    double wait = at > now ? (double)(at - now) / 1000.0 : 0.0;
    ev_now_update(node->loop);
    ev_timer_set(&node->wake, wait, 0.);
    ev_timer_start(node->loop, &node->wake);
}

/* Lists all threads, in the order in which their jobs are collected. */
static void list_threads(const struct node *node, struct worker *threads[THREADS])
{
    size_t count = 0;
    threads[count++] = node->log_thread;
    threads[count++] = node->machine_thread;
    threads[count++] = node->snapshot_thread;
    threads[count++] = node->transfer_thread;
    for (size_t i = 0; i < REPLICA_READERS; i++)
        threads[count++] = node->readers[i].thread;
    CHECK_EQ(count, THREADS);
}

static void look(struct node *node)
{
    struct worker *threads[THREADS];
    ev_timer_again(node->loop, &node->look);
    if (node->halted)
        return;
    replica_look_at_room(node->replica);
    list_threads(node, threads);
    rest_look(&node->rest, node->replica, LOOK_SECONDS, threads, THREADS);
}

static void on_look(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    look(watcher->data);
}

/* Processes everything collected so far. */
static void take_turn(struct node *node)
{
    struct worker *threads[THREADS];
    list_threads(node, threads);
    for (size_t i = 0; i < THREADS; i++)
        worker_collect(threads[i]);
    if (node->halted)
        return;
    metrics_time_passes(node->metrics);
    clients_resume(node->clients);
    live_steps_turn(node);
    live_sync_turn(node);
    const struct replica_time now = node_time(); /* behind those above, which read the clocks themselves */
    service_manager_turn(&node->service_manager, node->replica, now);
    first_token_turn(&node->first_token, node->replica, node->address, now);
    replica_turn(node->replica, now);
    if (node->halted)
        return;
    door_turn(node, now.boot_ms); /* before events are sent: a token may have expired in this turn */
    peers_follow(node);
    watch_turn(node);
    control_turn(node);
}

/* Writes all sockets, then the log, then wakes the threads that have something to do, but for the machine's. So followers
 * write at the same time as this node (thesis 10.2.1). */
static void hand_out(struct node *node)
{
    struct worker *threads[THREADS];
    net_flush(node->net);
    while (log_appends_begin(node->appends)) { /* the relief thread may have left work */
        take_turn(node);
        net_flush(node->net);
    }
    list_threads(node, threads);
    for (size_t i = 0; i < THREADS; i++)
        if (threads[i] != node->machine_thread)
            worker_wake(threads[i]);
}

/* Runs the machine's jobs here, for as long as they are short and the turn has time. Returns whether one was done: then a
 * turn has followed the last one. */
static bool run_brief_jobs(struct node *node)
{
    bool any = false;
    bool turned = true;
    if (worker_out(node->machine_thread) == 0)
        return false;
    node->brief_until_us = thread_clock_us() + BRIEF_TURN_US;
    while (worker_run_here(node->machine_thread)) {
        any = true;
        turned = worker_out(node->machine_thread) == 0;
        if (turned)
            take_turn(node); /* it may have more */
        if (thread_clock_us() >= node->brief_until_us)
            break;
    }
    if (!turned)
        take_turn(node);
    return any;
}

static void work(struct node *node)
{
    take_turn(node);
    hand_out(node);
    if (run_brief_jobs(node))
        hand_out(node); /* a client gets the answers of all these jobs by one system call */
    worker_wake(node->machine_thread);
    net_fan_out(node->net);
}

/* Sleeps until something happens, and calls the watchers. It does not poll first: a lone command waits mostly for the
 * disk, so polling would double its CPU time and hardly shorten it. */
static void take_events(struct node *node)
{
    metrics_time_passes(node->metrics);
    if (!node->halted)
        arm_wake(node);
    ev_run(node->loop, EVRUN_ONCE);
    if (ev_timer_remaining(node->loop, &node->look) <= LOOK_LATE_SECONDS)
        look(node);
}

/* One turn on the relief thread. Only the loop's own thread ends the node, so the turns go on after `ending`: they close the
 * clients' connections. */
static void relieve(void *context)
{
    struct node *node = context;
    work(node);
    take_events(node);
}

static uint32_t relief_wait_us(const struct node_options *options)
{
    const uint64_t heartbeat_ms = options->heartbeat_ms > 0 ? options->heartbeat_ms : NODE_HEARTBEAT_MS;
    const uint64_t us = heartbeat_ms * 1000 / RELIEF_HEARTBEAT_PARTS;
    return us < RELIEF_US_LEAST ? RELIEF_US_LEAST : us > RELIEF_US_MAX ? RELIEF_US_MAX : (uint32_t)us;
}

/* Runs on the log thread. See storage/disk/ballast.h. */
static bool wait_for_space(void *context)
{
    enum { PAUSE_MS = 250, WARN_AFTER_MS = 10000 };
    struct node *node = context;
    if (atomic_load(&node->threads_stop))
        return false;
    if (node_time().boot_ms > node->waited_at + WARN_AFTER_MS)
        LOG(LOG_ERROR, "log", "%s; this node neither stores entries nor votes until you free space there",
            node->disk->error(node->disk));
    node->waited_at = node_time().boot_ms;
    (void)poll(NULL, 0, PAUSE_MS);
    return true;
}

void loop_start(struct node *node)
{
    if (disk_is_posix(
            node->disk)) { /* library/tidelock.h promises that an error of a program's disk stops the node */
        node->disk->wait_for_space = wait_for_space;
        node->disk->wait_context = node;
    }
    node->log_thread = worker_start(node->loop, &node_log_ops, node, node);
    node->machine_thread = worker_start(node->loop, &node_machine_ops, node, node);
    node->snapshot_thread = worker_start(node->loop, &node_snapshot_ops, node, node);
    node->transfer_thread = worker_start(node->loop, &node_transfer_ops, node, node);
    for (size_t i = 0; i < REPLICA_READERS; i++)
        node->readers[i].thread = worker_start(node->loop, &node_reader_ops, node->readers[i].reader, node);
    node->relief = relief_start(node->loop, relief_wait_us(node->options), relieve, node);
    node->appends = log_appends_new(node->loop, node->relief, node->log_thread, node->storage, node->disk);
    ev_init(&node->wake, on_wake);
    ev_timer_init(&node->look, on_look, 0., LOOK_SECONDS + LOOK_LATE_SECONDS);
    node->look.data = node;
    ev_timer_again(node->loop, &node->look);
}

void loop_run(struct node *node)
{
    while (!node->ending) {
        work(node);
        end_if_drained(node);
        if (!node->ending)
            take_events(node);
    }
}

void loop_halt(struct node *node)
{
    struct worker *threads[THREADS];
    node->halted = node->ending = true;
    node->again = false;
    list_threads(node, threads);
    for (size_t i = 0; i < THREADS; i++)
        worker_halt(threads[i]);
    net_break_all(node->net, "this node has failed");
}

void loop_stop(struct node *node)
{
    atomic_store(&node->threads_stop, true);
    ev_timer_stop(node->loop, &node->wake);
    ev_timer_stop(node->loop, &node->look);
    net_flush(node->net);
    log_appends_free(node->appends);
    node->appends = NULL;
    relief_stop(node->relief);
    /* Jobs that come back may make new ones, so loop until none is left. */
    struct worker *threads[THREADS];
    list_threads(node, threads);
    for (size_t out = 1; out > 0;) {
        out = 0;
        for (size_t i = 0; i < THREADS; i++) {
            worker_wake(threads[i]);
            worker_collect(threads[i]);
            out += worker_out(threads[i]);
        }
        if (node->halted && out > 0) /* a job may be stuck on the failed disk, and the program lives on */
            (void)poll(NULL, 0, 1);
    }
    net_finish(node->net, "this node ends");
    for (size_t i = 0; i < THREADS; i++)
        worker_stop(threads[i]);
}
