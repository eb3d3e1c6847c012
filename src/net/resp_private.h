/* net/resp_private.h - what the files of RESP share: a client's state, and how it answers and asks. Private to net/resp*.c.
 *
 * resp_call.c is the lowest: resp_form.c, resp_service.c, resp_alias.c, resp_multi.c, resp_channel.c and resp_courtesy.c build on it, and
 * resp.c on them.
 */
#ifndef NET_RESP_PRIVATE_H
#define NET_RESP_PRIVATE_H

#include "net/client.h"
#include "net/ordered.h"
#include "wire/pack.h"
#include "wire/resp_read.h"
#include "wire/resp_write.h"

enum {
    RESP_NAME_BYTES = 64,     /* of CLIENT SETNAME, with the zero */
    RESP_CHANNELS_MAX = 1000, /* of one client */
    RESP_QUEUED_MAX = 10000   /* commands of one MULTI: the largest that the limit `batch` can be */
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
    RESP_FORM_SECONDS,  /* of milliseconds; nil is -1, NOT_FOUND is -2 */
    RESP_FORM_MS,       /* the same in milliseconds */
    /* The forms from here on are written by other files, those of their commands. */
    RESP_FORM_EXEC,
    RESP_FORM_SUBSCRIBED,
    RESP_FORM_UNSUBSCRIBED,
    RESP_FORM_INFO,
    RESP_FORM_COMMANDS,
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

/* A command that waits for EXEC. */
struct resp_queued {
    enum resp_form form;
    uint32_t parts; /* commands of the batch that it became */
};

/* Bytes of a request that its answer needs. */
struct resp_kept {
    uint64_t place;
    struct buffer bytes;
    struct resp_kept *next;
};

struct resp_channel {
    uint64_t id;       /* of the request that began the subscription: its place */
    uint64_t end;      /* place of the request that ends it, which is above `id`; 0: none */
    bool by_pattern;   /* MOUNT.* */
    bool confirmed;    /* the client knows of it */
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
    bool in_multi;
    bool multi_broken; /* a command was refused: EXEC is, too */
    uint32_t batch_count;
    struct buffer batch;  /* of MULTI: [name, args] each */
    struct buffer queued; /* struct resp_queued each */
    struct resp_kept *kept;
    struct resp_channel *channels;
    char name[RESP_NAME_BYTES];
};

/* --- resp_call.c: answering ---------------------------------------------------------------------------------------------- */

/* Returns where the answer at `place` is to be written. Call resp_end after it. */
struct buffer *resp_at(struct client *client, uint64_t place);
void resp_end(struct client *client, uint64_t place);

/* The next request's answer, at once: write it to the buffer, then call resp_end. */
struct buffer *resp_begin(struct client *client, uint64_t *place);
void resp_say(struct client *client, const char *word);
/* Answers with -ERR and a formatted text. Within MULTI, this breaks the transaction. */
void resp_wrong(struct client *client, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Writes between answers what no request asked for, but not before the answer at `after`. */
struct buffer *resp_between(struct client *client, uint64_t after, uint64_t *place);
void resp_between_end(struct client *client, uint64_t place);

/* --- resp_call.c: asking ------------------------------------------------------------------------------------------------- */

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

/* True if the word is this one, whatever its case; `upper` has capitals. */
bool resp_is(struct slice word, const char *upper);

/* --- the others ---------------------------------------------------------------------------------------------------------- */

/* resp_form.c: writes one answer, of the next `parts` values. */
void resp_form_write(struct buffer *out, enum resp_form form, uint32_t parts, struct pack_reader *values,
                     enum resp_version version);
/* Writes a refusal, or what it means to a Redis client. */
void resp_form_refuse(struct buffer *out, enum resp_form form, const struct client_answer *answer,
                      enum resp_version version);

/* resp_service.c: calls MOUNT.NAME. Returns false if the request must wait. */
bool resp_call_service(struct client *client, struct slice name, struct resp_words *words);

/* A command that is no service's. */
struct resp_command {
    const char *name;  /* in capitals */
    const char *words; /* for people: "key seconds" */
    uint16_t least;    /* words after the name */
    uint16_t most;
    bool in_multi; /* may be used between MULTI and EXEC */
    enum resp_effect effect;
    void (*run)(struct client *client, struct slice name, struct resp_words *words);
};

/* resp_commands.c: NULL: there is none of this name. */
const struct resp_command *resp_find_command(struct slice name);
void resp_commands_answer(struct client *client, const struct client_call *call,
                          const struct client_answer *answer);

extern const struct resp_command resp_aliases[], resp_multi_commands[], resp_channel_commands[],
    resp_courtesies[]; /* each ends with a row without a name */

void resp_multi_answer(struct client *client, uint64_t place, const struct client_answer *answer);
/* Leaves MULTI without EXEC. */
void resp_multi_forget(struct resp *resp);
void resp_channel_answer(struct client *client, const struct client_call *call, const struct client_answer *answer);
void resp_channel_tell(struct client *client, const struct client_notice *notice);
/* Ends all channels of a client that goes on. */
void resp_channels_end(struct client *client);
void resp_channels_close(struct resp *resp);
void resp_info_answer(struct client *client, uint64_t place, const struct client_answer *answer);

#endif
