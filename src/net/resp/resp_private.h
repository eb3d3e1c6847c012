/* net/resp/resp_private.h - what the files of RESP share: a client's state, and how it answers and asks. Private to net/resp/.
 *
 * net/resp/call.c is the lowest: net/resp/form.c, net/resp/service.c, net/resp/alias.c, net/resp/multi.c, net/resp/channel.c, net/resp/courtesy.c,
 * net/resp/scan.c, net/resp/sentinel.c and net/resp/server.c build on it, and resp.c on them.
 */
#ifndef NET_RESP_RESP_PRIVATE_H
#define NET_RESP_RESP_PRIVATE_H

#include "net/client/client.h"
#include "net/client/ordered.h"
#include "wire/pack.h"
#include "wire/resp_read.h"
#include "wire/resp_write.h"

/* The version of Redis whose protocol this is. Clients choose commands by it. */
#define RESP_REDIS_VERSION "7.0.0"

enum {
    RESP_NAME_BYTES = 256,    /* of CLIENT SETNAME, with the zero */
    RESP_CHANNELS_MAX = 1000, /* of one client */
    RESP_QUEUED_MAX = 10000,  /* commands of one MULTI: the largest that the limit `batch` can be */
    RESP_DEFERRED_MAX = 1000  /* commands of one MULTI that are not a service's */
};

/* How the answer to a request becomes one for a Redis client. */
enum resp_form {
    RESP_FORM_VALUE,    /* as it is */
    RESP_FORM_TEXT,     /* as text; NOT_FOUND is null */
    RESP_FORM_FIRST,    /* the same, of `mget`: [[value]] or [[]] */
    RESP_FORM_TEXTS,    /* the list of `mget`: each text or null */
    RESP_FORM_OK,       /* +OK */
    RESP_FORM_OK_OR_NO, /* +OK; EXISTS is null */
    RESP_FORM_COUNT,    /* how many are true; NOT_FOUND is 0 */
    RESP_FORM_SECONDS,  /* of milliseconds; nil is -1, NOT_FOUND is -2, and negative numbers stay */
    RESP_FORM_MS,       /* the same in milliseconds */
    /* The forms from here on are written by other files, those of their commands. */
    RESP_FORM_EXEC,
    RESP_FORM_EXEC_DEFERRED, /* of a transaction with deferred commands */
    RESP_FORM_SUBSCRIBED,
    RESP_FORM_INFO,
    RESP_FORM_COMMANDS,
    RESP_FORM_SCAN,
    RESP_FORM_SENTINEL,
    RESP_FORM_SILENT
};

/* The effect of a request on services. A request sees all earlier ones of its client, and none of the later ones: so queries
 * wait for earlier commands, and commands for earlier queries. */
enum resp_effect {
    RESP_NOTHING,
    RESP_READS,
    RESP_WRITES,
    RESP_EXECUTES, /* writes, and not only once MULTI has ended */
    RESP_ALONE     /* changes how answers are written, so it waits for all earlier ones */
};

/* A command that waits for EXEC. It is part of the batch, or deferred: the node runs it itself once the batch has succeeded. */
struct resp_queued {
    enum resp_form form;
    uint32_t parts;                      /* commands of the batch that it became */
    const struct resp_command *deferred; /* NULL: it is part of the batch */
    uint32_t words_at, words_count;      /* of a deferred command, in `words` of the transaction */
};

struct resp_transaction {
    bool open;      /* between MULTI and EXEC */
    bool broken;    /* a command was refused: EXEC is, too */
    bool executing; /* EXEC waits for the batch, and then runs the deferred commands */
    uint32_t batch_count, deferred_count;
    struct buffer batch;  /* [name, args] each; while executing, the results, or nothing if the batch was refused */
    struct buffer queued; /* struct resp_queued each */
    struct buffer words;  /* of deferred commands, as on the wire */
};

/* Bytes of a request that its answer needs. */
struct resp_kept {
    uint64_t place;
    struct buffer bytes;
    struct resp_kept *next;
};

struct resp_channel {
    uint64_t id;       /* of the request that began the subscription: its place */
    uint64_t command;  /* the first place of its SUBSCRIBE command */
    bool by_pattern;   /* MOUNT.* */
    struct slice name; /* as the client wrote it; behind this struct */
    struct resp_channel *next;
};

/* Indexes of log entries, of the commands that were answered. */
struct resp_order {
    uint64_t next;             /* above the places of all of them */
    uint64_t greatest;         /* of all */
    uint64_t greatest_in_turn; /* of those with no earlier request left */
    uint64_t least_early;      /* of those answered before an earlier one */
};

/* The protocol's state of one client. */
struct resp {
    struct client *client;
    struct resp *next, **link; /* in the list of client_settings; `link` is the pointer to this one */
    struct ordered ordered;
    struct resp_walk walk; /* over the request that is being received */
    uint64_t number;       /* CLIENT ID */
    size_t answered_bytes; /* of a refused client: its requests that were answered, and are still in its input */
    enum resp_version version;
    enum resp_effect effect; /* of the requests in progress */
    struct resp_order order;
    struct slice session; /* of the request that is being sent: tidelock.once; empty: it has none */
    uint64_t seq;
    uint64_t done_below; /* the client has the answers to all lower numbers: the first number of its pipeline */
    bool held_once;      /* tidelock.once waits for earlier requests, so it belongs to their pipeline */
    struct resp_transaction multi;
    uint64_t exec_end; /* the last place of the latest answer to EXEC that has several; events must not split it */
    struct resp_kept *kept;
    struct resp_channel *channels;
    uint32_t subscribing;       /* channels whose watch has not been answered; the next command waits for them */
    uint64_t refused_subscribe; /* 1 + the first place of the last SUBSCRIBE command that got an error */
    bool closing;               /* the connection is being closed, so no more commands are taken */
    int64_t connected_at;       /* seconds since 1970 */
    char name[RESP_NAME_BYTES];
};

/* --- net/resp/call.c: answering ---------------------------------------------------------------------------------------------- */

/* Returns where the answer at `place` is to be written. Call resp_end after it. */
struct buffer *resp_at(struct client *client, uint64_t place);
void resp_end(struct client *client, uint64_t place);

/* Updates the memory that is counted for the client's answers and its transaction, and queues its output. resp_end calls it. */
void resp_count_kept(struct client *client);

/* The next request's answer, at once: write it to the buffer, then call resp_end. */
struct buffer *resp_begin(struct client *client, uint64_t *place);
void resp_say(struct client *client, const char *word);
/* Answers with -ERR and a formatted text. Within MULTI, this breaks the transaction. */
void resp_wrong(struct client *client, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Answers with an error as Redis has it: a prefix, and a fixed text. */
void resp_say_error(struct client *client, const char *prefix, const char *text);

/* Writes between answers what no request asked for, but not before the answer at `after`. */
struct buffer *resp_between(struct client *client, uint64_t after, uint64_t *place);
void resp_between_end(struct client *client, uint64_t place);

/* --- net/resp/call.c: asking ------------------------------------------------------------------------------------------------- */

/* Keeps bytes until the answer at `place`; takes them out of `bytes`. resp_release gives them back, and the caller frees them. */
void resp_keep(struct client *client, uint64_t place, struct buffer *bytes);
struct buffer resp_release(struct client *client, uint64_t place);

/* Returns false if the request must wait for earlier ones: return false then, and it is taken again later. */
bool resp_may_begin(struct client *client, enum resp_effect effect);

/* Commands for a service that one command of a Redis client becomes. Only one is made at a time. */
struct resp_ask {
    struct buffer *bytes; /* [name, args] each; borrowed from the client */
    uint32_t parts;
    uint32_t args_count; /* of the last one, as the next two */
    struct slice name;   /* borrowed */
    size_t args_at;
};

struct resp_ask resp_ask_make(struct client *client);

/* Begins a command with so many arguments; then append each to ask->bytes. `name` must stay until resp_send. */
void resp_ask(struct resp_ask *ask, struct slice name, uint32_t args_count);

/* Sends the commands, several as one entry; within MULTI, keeps them for EXEC. */
void resp_send(struct client *client, struct resp_ask *ask, enum resp_form form);

/* Adds a command to the transaction, and its bytes to `to`. Answers QUEUED, or that the transaction is full. */
void resp_queue(struct client *client, const struct resp_queued *queued, struct buffer *to, struct slice bytes);

/* Sends one request, whatever MULTI says. `args`: a MessagePack list. parts > 1: the answer will be a list of so many. */
void resp_request(struct client *client, uint64_t place, struct slice name, struct slice args, uint32_t args_count,
                  enum resp_form form, uint32_t parts);

/* Answers the next request with the reason why the node refuses this client, or all clients while it starts. */
void resp_refuse(struct client *client);

/* Return what resp_request put into the call: the form, the parts, and whether the answer's index tells when a command
 * ran. */
enum resp_form resp_form_of(const struct client_call *call);
uint32_t resp_parts_of(const struct client_call *call);
bool resp_has_turn(const struct client_call *call);

/* True if the word is this one, ignoring the case of both. */
bool resp_is(struct slice word, const char *name);

/* Parses a word as an integer. Answers with an error if it is none. */
bool resp_take_integer(struct client *client, struct slice word, int64_t *number);

/* The precision with which a client's word is printed in an error: "%.*s". */
int resp_shown(struct slice word);

/* Reads a field of a MessagePack map. A missing field is false. */
bool resp_field_is_set(struct slice map, const char *name);

/* --- the others ---------------------------------------------------------------------------------------------------------- */

/* net/resp/form.c: writes one answer, of the next `parts` values. */
void resp_form_write(struct buffer *out, enum resp_form form, uint32_t parts, struct pack_reader *values,
                     enum resp_version version);
/* Writes a refusal, or what it means to a Redis client. */
void resp_form_refuse(struct buffer *out, enum resp_form form, const struct client_answer *answer,
                      enum resp_version version);

/* net/resp/service.c: calls MOUNT.NAME. Returns false if the request must wait. */
bool resp_call_service(struct client *client, struct slice name, struct resp_words *words);

enum resp_flags {
    RESP_BATCHED = 1, /* within MULTI it becomes part of the batch; without this or the next flag, it is deferred */
    RESP_IMMEDIATE = 2,   /* within MULTI it runs at once */
    RESP_SUBSCRIBER = 4,  /* a RESP2 client may send it while it has subscriptions */
    RESP_SUBCOMMANDS = 8, /* its next word selects the row "name|word" */
};

/* A command that is no service's. */
struct resp_command {
    const char *name;  /* as Redis prints it: "get", "client|id" */
    const char *words; /* for people: "key seconds" */
    int arity;         /* as in Redis: words including the name; negative: at least so many */
    unsigned flags;
    enum resp_effect effect;
    void (*run)(struct client *client, struct slice name, struct resp_words *words);
};

/* net/resp/commands.c: NULL: there is none of this name. */
const struct resp_command *resp_find_command(struct slice name);
const struct resp_command *resp_find_subcommand(const struct resp_command *command, struct slice word);
void resp_commands_answer(struct client *client, const struct client_call *call,
                          const struct client_answer *answer);

extern const struct resp_command resp_aliases[], resp_multi_commands[], resp_channel_commands[], resp_courtesies[],
    resp_server_commands[], resp_sentinel_commands[]; /* each ends with a row without a name */

void resp_multi_answer(struct client *client, const struct client_call *call, const struct client_answer *answer);
/* Keeps a command that is no service's for EXEC. */
void resp_multi_defer(struct client *client, const struct resp_command *command, struct resp_words words);
/* Completes an EXEC that is `executing`, once all calls of the client have ended. */
void resp_multi_finish(struct client *client);
/* Leaves MULTI without EXEC. */
void resp_multi_forget(struct resp *resp);
void resp_channel_answer(struct client *client, const struct client_call *call, const struct client_answer *answer);
void resp_channel_tell(struct client *client, const struct client_notice *notice);
/* Sends a message on one of Sentinel's channels, for each of the client's subscriptions that matches it. */
void resp_channel_publish(struct client *client, const char *name, const char *message);
/* Number of the client's patterns, or of its other channels. */
uint32_t resp_channels_count(const struct resp *resp, bool by_pattern);
uint32_t resp_channel_form(struct client *client, const struct client_notice *notice);
/* Ends all channels of a client that goes on. */
void resp_channels_end(struct client *client);
void resp_channels_close(struct resp *resp);
void resp_info_answer(struct client *client, const struct client_call *call, const struct client_answer *answer);
void resp_scan(struct client *client, struct slice name, struct resp_words *words);
void resp_scan_answer(struct client *client, const struct client_call *call, const struct client_answer *answer);
void resp_sentinel_answer(struct client *client, const struct client_call *call,
                          const struct client_answer *answer);
/* True if the request that got this error may succeed later, or at another node. */
bool resp_is_temporary(struct slice error);

#endif
