/* node/node.h - one real node: sockets, threads and clocks around a replica.
 *
 * The loop (node/loop.c) has the sockets, the timers and the replica. Threads do what can take long: the log, Lua, snapshots
 * (node/worker.h). src/node/README.md lists them, and says what each owns.
 *
 * Handlers only decode requests and collect them. Once a turn of the loop, replica_turn processes everything collected,
 * and then all sockets are written.
 */
#ifndef NODE_NODE_H
#define NODE_NODE_H

#include "base/slice.h"
#include "base/trace.h"
#include "net/client/page.h"
#include "node/secure.h"
#include "replica/replica.h"

enum {
    NODE_HEARTBEAT_MS = 100,
    NODE_ELECTION_MS = 1000,
    NODE_SNAPSHOT_KEEP_BYTES = 512 * 1024 * 1024, /* log kept behind a snapshot, at most */
    NODE_SNAPSHOT_WORK = 200 * 1000 * 1000,       /* instructions after a snapshot that wait for no more log */
    NODE_SNAPSHOT_PADDED = 256 * 1024 * 1024,     /* bytes of the disk that the log after a snapshot may take */
    NODE_PAST_BYTES = 512 * 1024 * 1024,          /* that the past takes by default, */
    NODE_PAST_SNAPSHOTS = 4,                      /* or as much as so many snapshots */
    NODE_PAST_ENTRIES = 200 * 1000,               /* after which a small state is worth a snapshot */
    NODE_SNAPSHOT_BYTES = 64 * 1024 * 1024,       /* of log after which one is taken by default */
    NODE_SNAPSHOT_REST_MS = 2000, /* without a new entry, after which a shorter log is worth a snapshot */
    NODE_DRAIN_MS = 5000,         /* after node_stop: time for requests in progress */
    NODE_LOCAL_WAIT_SECONDS = 5,
    NODE_CLIENTS_MAX = 10000, /* client connections, by default */

    NODE_EXIT_OK = 0,
    NODE_EXIT_FAILED = 1, /* the log failed */
    NODE_EXIT_USAGE = 2,
    NODE_EXIT_UNAVAILABLE = 3, /* --join reached no leader; a refusal has the exit code of its error */
    NODE_EXIT_LATER =
        75, /* a temporary obstacle: the port or the directory is in use, or the address is not ready */
    NODE_EXIT_CONFIG = REPLICA_EXIT_CONFIG, /* the flags, the data directory and the cluster do not fit together */
    NODE_EXIT_INTERRUPTED = 130
};

struct node_options {
    node_id id;
    const char *data;         /* directory */
    const char *listen;       /* HOST:PORT; NULL: no port */
    const char *advertise;    /* HOST:PORT that forwards to `listen`; NULL: not given */
    struct replica_self self; /* zone, tags and priority, if given */
    const char *cluster;      /* "1=H:P,2=H:P,...", for the first start; NULL: not given */
    bool
        cluster_is_default; /* `cluster` names only this node because none was given, so it moves no member of a larger one */
    uint64_t cluster_id;         /* the pin: the node runs only in this cluster, and founds none; 0: not given */
    const struct slice *bundles; /* for the first start, in the order of the flags */
    size_t bundles_count;
    uint32_t heartbeat_ms;  /* 0: default */
    uint32_t election_ms;   /* 0: default */
    bool no_link_deadlines; /* see replica_options; `dial` implies it */
    uint64_t memory_bytes;  /* of the node; 0: its smallest limit (base/memory_budget.h) */
    size_t lua_bytes_max;   /* 0: default */
    size_t clients_max;     /* 0: default. Memory and the limit of open files may allow fewer. */
    struct replica_snapshots snapshots;
    enum dialect written_on;     /* see machine_options */
    const char *refused_entries; /* likewise */
    uint64_t runtime_hold;       /* see replica_options */
    uint64_t scrub_rate;         /* bytes of the state checked per second; 0: off */
    const char *resp_mount; /* the service that GET and SET of Redis clients mean; NULL: such clients are refused */
    bool joins;             /* set by join_ask: it has just told the cluster its address */
    const char *join;       /* "[ID=]H:P,...": members that the node itself asks for admission; NULL: none */
    const char *token_file; /* an admin token for `join`; NULL: none */
    struct node_keys keys;
    bool dev_logins;             /* accepts the credentials that `tidelock dev` has signed */
    bool trust_local;            /* without a key, it trusts the programs of this machine */
    bool insecure;               /* without a key, it trusts all that reach it */
    const char *http_hosts;      /* "a,b": other names by which browsers may call this node; NULL: none */
    const char *http_origins;    /* "http://a,https://b": pages of these sites may call it; "*": all; NULL: none */
    const char *trusted_proxies; /* "10.0.0.0/8,::1": their X-Forwarded-For counts; NULL: private addresses */
    struct operator_files http_files; /* what browsers get below "/files/" */
    const char *record;               /* the file for the events of this node (node/event_file.h); NULL: none */
    const char *trace; /* the file for the spans of sampled requests (node/span_file.h); NULL: none */
    enum log_level log_level;
    /* Called for node_reload: reads the configuration and `http_files` again. Returns false if that cannot be done. It runs on a thread
     * of its own, which may outlive the node. The node uses the earlier `files` until some time after the call. */
    bool (*reload)(void *context, enum log_level *level, struct operator_files *files);
    void *reload_context;
    const char *program; /* without `owns_process`: the tidelock binary for tidelock.why; NULL: it is refused */
    /* Gets the log lines up to `log_level`, from any of the node's threads, and from several at once. NULL: silence. */
    void (*log)(void *context, enum log_level level, const char *component, const char *message);
    /* Called once, on the node's thread, when its sockets, its other threads and its lock are gone. If `exit_code` is not 0,
     * `sentence` has the reason and what to do. May be NULL. */
    void (*stopped)(void *context, int exit_code, const char *sentence);
    /* Called on the loop when the node has started, and once more if its cluster forms only later. May be NULL. */
    void (*serves)(void *context, bool has_formed);
    /* Called on the loop after each turn in which a field of `role` has changed. May be NULL. */
    void (*changed)(void *context, const struct replica_role *role);
    void *context; /* of the four functions above */
    /* Replaces the directory `data`, which is then only a name for the log. Each call makes a disk for one thread, and all of them
     * have the same files. The node takes no lock. */
    struct disk *(*open_disk)(const void *disk_context);
    const void *disk_context;
    /* Replaces TCP and name lookups for links to members. It runs on the loop, and returns a socket or a negative errno. */
    int (*dial)(void *dial_context, uint64_t id, const char *address);
    void *dial_context;
    /* The process exists only for this node. The node then uses the process's log in place of `log`, raises the limit of open
     * files, notifies systemd, prints a first token at the terminal, runs its own binary for tidelock.why,
     * and exits the process where it would otherwise halt. */
    bool owns_process;
};

/* The reason for refusing a first start without members or services. */
extern const char node_first_start_needs[];

/* A running node. Any thread may call the functions below, until node_free. */
struct node_handle;

/* Starts a node on threads of its own. Everything in `options` is borrowed until node_free. Returns once the data directory is
 * locked and the port is open; the node reads its log afterwards. If the returned exit code is not 0, `why` has the reason, there
 * is no handle, and `stopped` is not called. With `owns_process` it returns 0 at once, and `stopped` gets every failure. */
int node_start(const struct node_options *options, struct node_handle **started, struct buffer *why);

/* Asks the node to hand over its leadership, answer its requests, and stop. `signal` is for the log; 0: none. */
void node_stop(struct node_handle *handle, int signal);

/* Asks the node to read its keys again, and to call `reload`. */
void node_reload(struct node_handle *handle, int signal);

/* Adds a local client on a connected socket. It speaks MessagePack-RPC without TLS, has the rights of the key's holder, and does
 * not count against `clients_max`. Its requests wait while the node starts, and after NODE_LOCAL_WAIT_SECONDS they are refused like
 * those of other clients. If the node restarts in place, it closes the connection. Returns false if the node has stopped. The node
 * closes `fd` in either case. */
bool node_add_client(struct node_handle *handle, int fd);

/* Works like node_add_client, but treats the socket as if the node's port had accepted it. */
bool node_accept(struct node_handle *handle, int fd);

/* Stops the node, waits for its threads, and frees it. The node's callbacks must not call this. */
void node_free(struct node_handle *handle);

/* Returns true randomness. */
uint64_t node_random(void);

/* True if `text` can be an element of node_options.trusted_proxies. */
bool node_is_address_range(const char *text);

#endif
