/* node/service_manager.c - see node/service_manager.h. */
#include "node/service_manager.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/platform.h"
#include "base/trace.h"

enum { ANSWER_MS = 1000 /* for the node's own tidelock.ready; it asks again */ };

static const double ASK_SECONDS = 0.1;
static const double PROGRESS_SECONDS = 1.;

/* Returns false, with errno, if the message must be sent again. The loop never waits for the service manager. */
static bool tell(struct service_manager *manager, const char *message)
{
    const ssize_t sent = sendto(manager->socket, message, strlen(message), MSG_DONTWAIT | MSG_NOSIGNAL,
                                (const struct sockaddr *)&manager->address, manager->address_size);
    const int error = errno;
    if (sent < 0 && !manager->said_lost) {
        LOG(LOG_WARN, "node", "the service manager does not take what this node tells it: %s", strerror(error));
        manager->said_lost = true;
    }
    errno = error;
    return sent >= 0;
}

static void pay(struct service_manager *manager)
{
    if (manager->owes && tell(manager, "READY=1")) {
        manager->owes = false;
        manager->started = true;
    }
    if (manager->ready && !manager->owes)
        ev_timer_stop(manager->loop, &manager->ask);
}

static void on_ask(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    pay(watcher->data); /* service_manager_turn does the rest */
}

static void on_beat(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    (void)tell(watcher->data, "WATCHDOG=1");
}

/* Reads NOTIFY_SOCKET: a path, or @NAME for an abstract socket. */
static bool find_socket(struct service_manager *manager)
{
    const char *name = getenv("NOTIFY_SOCKET");
    if (name == NULL || name[0] == 0)
        return false;
    const size_t size = strlen(name);
    if ((name[0] != '/' && name[0] != '@') || size >= sizeof manager->address.sun_path) {
        LOG(LOG_WARN, "node", "NOTIFY_SOCKET is ignored: it wants a path, or @NAME");
        return false;
    }
    manager->address.sun_family = AF_UNIX;
    memcpy(manager->address.sun_path, name, size);
    if (name[0] == '@')
        manager->address.sun_path[0] = 0;
    manager->address_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size);
    manager->socket = platform_socket(AF_UNIX, SOCK_DGRAM, true);
    return manager->socket >= 0;
}

/* Returns the time that the watchdog allows between two messages; 0: nobody watches this process. */
static double watchdog_seconds(void)
{
    const char *allowed = getenv("WATCHDOG_USEC");
    const char *process = getenv("WATCHDOG_PID");
    if (allowed == NULL || (process != NULL && strtol(process, NULL, 10) != (long)getpid()))
        return 0;
    return (double)strtoull(allowed, NULL, 10) / 1e6;
}

void service_manager_open(struct service_manager *manager, struct ev_loop *loop, bool enabled)
{
    *manager = (struct service_manager){.loop = loop, .socket = -1};
    const double allowed = watchdog_seconds();
    ev_timer_init(&manager->ask, on_ask, ASK_SECONDS, ASK_SECONDS);
    ev_timer_init(&manager->beat, on_beat, 0., allowed / 2);
    manager->ask.data = manager->beat.data = manager;
    if (!enabled || !find_socket(manager))
        return;
    ev_timer_start(loop, &manager->ask);
    if (allowed > 0)
        ev_timer_start(loop, &manager->beat);
}

void service_manager_close(struct service_manager *manager)
{
    ev_timer_stop(manager->loop, &manager->ask);
    ev_timer_stop(manager->loop, &manager->beat);
    if (manager->socket >= 0)
        (void)close(manager->socket);
    manager->socket = -1;
}

void service_manager_status(struct service_manager *manager, const char *status)
{
    char message[sizeof manager->status + sizeof "STATUS="];
    if (manager->socket < 0 || strncmp(manager->status, status, sizeof manager->status - 1) == 0)
        return;
    snprintf(manager->status, sizeof manager->status, "%s", status);
    snprintf(message, sizeof message, "STATUS=%s", manager->status);
    if (!tell(manager, message) && errno == EAGAIN)
        manager->status[0] = 0; /* its socket is full: a later turn tells it again */
}

/* Before the node is ready: how much of its log it has to apply. Returns false if it has applied all that it knows to be committed. */
static bool tell_progress(struct service_manager *manager, raft_index applied, raft_index committed)
{
    char text[sizeof manager->status];
    if (manager->ready || applied >= committed)
        return false;
    if (ev_now(manager->loop) < manager->next_progress)
        return true;
    manager->next_progress = ev_now(manager->loop) + PROGRESS_SECONDS;
    snprintf(text, sizeof text, "applies its log: entry %llu of %llu", (unsigned long long)applied,
             (unsigned long long)committed);
    service_manager_status(manager, text);
    return true;
}

static void tell_role(struct service_manager *manager, const struct replica *replica)
{
    char text[sizeof manager->status];
    struct raft_status raft = {0};
    raft_index index = 0;
    const char *parked = replica_parked(replica, &index);
    if (replica_raft(replica) != NULL)
        raft_get_status(replica_raft(replica), &raft);
    if (parked == NULL && tell_progress(manager, replica_applied(replica), raft.commit_index))
        return;
    if (parked != NULL)
        snprintf(text, sizeof text, "answers nothing: %s", parked);
    else if (replica_repair_state(replica) != NULL)
        snprintf(text, sizeof text, "is repairing its damaged log from the other nodes: see tidelock status");
    else if (replica_awaits_init(replica))
        snprintf(text, sizeof text,
                 "waits for tidelock init: its directory is empty, or its volume is not mounted");
    else if (replica_raft(replica) == NULL)
        snprintf(text, sizeof text, "waits for the other nodes: the cluster has not formed yet");
    else if (raft.leader == 0)
        snprintf(text, sizeof text, "knows no leader: tidelock status says which nodes are up");
    else if (raft.leader == raft.id)
        snprintf(text, sizeof text, "leads the cluster");
    else
        snprintf(text, sizeof text, "follows node %llu", (unsigned long long)raft.leader);
    service_manager_status(manager, text);
}

void service_manager_turn(struct service_manager *manager, struct replica *replica, struct replica_time now)
{
    static const uint8_t no_arguments = 0x90;
    const struct request request = {
        .name = slice_text("tidelock.ready"), .args = slice_make(&no_arguments, 1), .timeout_ms = ANSWER_MS};
    if (manager->socket < 0 || manager->stopping)
        return;
    if (!manager->ready || now.boot_ms != manager->looked_at) /* a busy node has many turns in a millisecond */
        tell_role(manager, replica);
    manager->looked_at = now.boot_ms;
    if (manager->ready || manager->asking)
        return;
    manager->asking = true;
    replica_request_ready(replica, SERVICE_MANAGER_CALL, &request, now);
}

void service_manager_answer(struct service_manager *manager, bool ready)
{
    manager->asking = false;
    if (!ready || manager->stopping)
        return;
    manager->ready = manager->owes = true;
    pay(manager);
}

void service_manager_reloading(struct service_manager *manager)
{
    struct timespec now;
    char message[80];
    if (!manager->started) /* READY=1 would end the start, not the reload */
        return;
    clock_gettime(CLOCK_MONOTONIC, &now);
    snprintf(message, sizeof message, "RELOADING=1\nMONOTONIC_USEC=%llu",
             (unsigned long long)now.tv_sec * 1000000 + (unsigned long long)now.tv_nsec / 1000);
    manager->owes |= tell(manager, message);
}

void service_manager_reloaded(struct service_manager *manager)
{
    if (!manager->owes)
        return;
    ev_timer_again(manager->loop, &manager->ask); /* in case READY=1 cannot be sent at once */
    pay(manager);
}

void service_manager_stopping(struct service_manager *manager)
{
    if (manager->socket >= 0 && !manager->stopping)
        (void)tell(manager, "STOPPING=1");
    manager->stopping = true;
}
