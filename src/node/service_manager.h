/* node/service_manager.h - tells the service manager that started this node how the node is: systemd, for a unit with
 * Type=notify. Private to node/.
 *
 * The protocol is that of sd_notify(3): datagrams of lines NAME=VALUE to the socket in NOTIFY_SOCKET. Without this
 * variable, all functions do nothing.
 *
 *     READY=1      once, when this node can serve: it has answered tidelock.ready to itself; and after a reload
 *     STATUS=      how far it has read and applied its log, later its role
 *     RELOADING=1  at SIGHUP
 *     STOPPING=1   when it begins to end
 *     WATCHDOG=1   from the loop, twice in the time that WATCHDOG_USEC allows
 */
#ifndef NODE_SERVICE_MANAGER_H
#define NODE_SERVICE_MANAGER_H

#include <ev.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "replica/replica.h"

/* The number of the node's own tidelock.ready. Calls of clients have larger ones (net/client/client.c). */
enum { SERVICE_MANAGER_CALL = 1 };

struct service_manager {
    struct ev_loop *loop;
    int socket; /* -1: no service manager */
    struct sockaddr_un address;
    socklen_t address_size;
    ev_timer ask;  /* wakes the loop until the node is ready */
    ev_timer beat; /* runs if a watchdog watches this node */
    bool asking;   /* the node's own tidelock.ready has no answer yet */
    bool ready;    /* the node has been ready */
    bool started;  /* READY=1 has been sent at least once */
    bool owes;     /* READY=1 has to be sent, and could not be sent yet */
    bool stopping;
    bool said_lost;          /* a log line has reported that the socket does not take anything */
    ev_tstamp next_progress; /* when to tell again how far the log is applied */
    uint64_t looked_at;      /* boot_ms of the last turn */
    char status[200];
};

/* Reads the environment if `enabled`; otherwise all functions do nothing. Call service_manager_close at the end. */
void service_manager_open(struct service_manager *manager, struct ev_loop *loop, bool enabled);
void service_manager_close(struct service_manager *manager);

/* Tells a new line for people; at most 199 bytes. Does nothing if it is the same as before. */
void service_manager_status(struct service_manager *manager, const char *status);

/* Once a turn, before the replica's: asks whether this node can serve, and tells its role if that has changed. */
void service_manager_turn(struct service_manager *manager, struct replica *replica, struct replica_time now);

/* Takes the answer to SERVICE_MANAGER_CALL. */
void service_manager_answer(struct service_manager *manager, bool ready);

/* Around reading the configuration again. */
void service_manager_reloading(struct service_manager *manager);
void service_manager_reloaded(struct service_manager *manager);

void service_manager_stopping(struct service_manager *manager);

#endif
