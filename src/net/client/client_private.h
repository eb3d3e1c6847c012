/* net/client/client_private.h - the data that client.c and client_flow.c share. Private to these two files. */
#ifndef NET_CLIENT_CLIENT_PRIVATE_H
#define NET_CLIENT_CLIENT_PRIVATE_H

#include "net/client/client.h"
#include "net/client/quiet.h"
#include "net/client/window.h"

#define NO_CALL UINT32_MAX

enum { CLIENT_SCRATCH_KEEP_BYTES = 64 * 1024 };

struct client {
    uint64_t number;
    struct clients *clients;
    const struct client_protocol *protocol;
    struct connection *connection; /* NULL: the connection has ended; the client is freed with its last call */
    size_t calls;
    size_t waiting; /* answers that client_waits told of; some have no call */
    bool held;      /* in the list of held clients: nothing is read from it until it is within half of its bounds */
    bool drains;    /* held until all of them have ended */
    bool finished;  /* it sends no more: close it after its last answer */
    bool stopped;   /* client_stop was called: nothing more is read */
    bool listened;  /* clients_listen was called for it */
    enum client_admission admission;
    bool visits;    /* a visitor's last request was one that is served */
    size_t charged; /* for its calls (net/client/window.h) */
    size_t
        reserves; /* memory that its last request needed for the answer; the next one is expected to need as much */
    uint32_t newest; /* the slot of its newest call, or NO_CALL */
    bool has_token;
    bool token_was_known;              /* so if this node lacks it later, it has applied its end */
    uint8_t token[CLIENT_TOKEN_BYTES]; /* its SHA-256 */
    uint32_t changes;                  /* how often its rights may have changed */
    const char *why;                   /* why it is closed after its last answer */
    struct client *next;
    struct client *previous;
    struct client *next_held;
    struct client **held_at;    /* what points to it in the list of held clients */
    struct quiet_stream stream; /* see client_streams */
    max_align_t state[];        /* the protocol's */
};

/* A request in progress. Free ones are chained by `next_free`. */
struct call {
    struct client *client;
    struct client_call own;
    struct client_mark mark;
    uint32_t generation; /* detects outdated call numbers */
    uint32_t changes;    /* client->changes, when the request came */
    uint32_t next_free;
    uint32_t older, newer; /* slots of the client's other calls, or NO_CALL */
    uint32_t charge;       /* its part of client->charged */
    uint32_t reserved;     /* its part of clients->reserved */
};

struct clients {
    struct net *net;
    struct clients_owner owner;
    struct call *calls;
    uint32_t calls_capacity;
    uint32_t free_first; /* UINT32_MAX: none */
    struct client *list;
    struct client *held; /* the one that has waited longest first */
    struct client **held_end;
    struct window window;
    size_t reserved;         /* output memory set aside for the answers of commands in progress */
    bool lacked_room;        /* an answer or a notification had to wait since clients_resume */
    uint64_t lacked_room_at; /* net_progress at that time */
    size_t visitors;
    struct buffer joined; /* the parameters of a notice with their tail */
    struct quiet_list *quiet;
    struct buffer scratch;
    uint64_t adopted;  /* clients so far */
    uint64_t arrivals; /* of bytes, so far */
    uint64_t arrival;  /* clients_arrival */
};

/* --- client_flow.c, on which client.c builds ------------------------------------------------------------------------- */

struct call *clients_find_call(struct clients *clients, uint64_t number);

/* Charges the call in `slot` to its client. Returns false if there is no memory for its answer, so that it must be refused. */
bool flow_begin(struct client *client, uint32_t slot, const struct request *request);
void flow_end(struct client *client, const struct call *call, const struct client_answer *answer);

/* Takes the client out of the list of held clients, if it is there. */
void flow_release(struct client *client);

/* The `received` function of a client's connection. */
size_t flow_received(void *owner, struct connection *connection, struct slice bytes, size_t *need, bool *alive);

#endif
