/* node/live.c - see node/live.h. */
#include "node/live.h"

#include "node/node_private.h"

enum {
    PENDING_BYTES_MAX = 256 * 1024
}; /* unread bytes of a client; with more, it misses answers until it has read them */

static void *begin(void *context, uint64_t call, struct replica_live *answer)
{
    struct node *node = context;
    struct buffer value = {0};
    struct client *client = clients_listen(node->clients, call, &answer->request);
    replica_live_pack(answer, &value);
    clients_reply(node->clients, call,
                  &(struct client_answer){.ok = true, .index = answer->index, .value = buffer_slice(&value)});
    buffer_close(&value);
    return client;
}

/* No event has the index 0, so these keys differ from those of events. */
static struct output_key key_of(const struct replica_live *answer)
{
    return (struct output_key){.high = 0, .low = answer->serial};
}

static bool takes(void *context, void *client, const struct replica_live *answer)
{
    (void)context;
    if (client_pending(client) > PENDING_BYTES_MAX)
        return false;
    if (answer == NULL)
        return client_has_room(client, NET_SMALL_BYTES + 1, NULL);
    const struct output_key key = key_of(answer);
    return client_has_room(client, answer->value.size, &key);
}

/* A value is the last thing in the parameters, so it is their tail, which all followers share. */
static void tell(void *context, void *client, const struct replica_live *answer)
{
    (void)context;
    struct buffer params = {0};
    struct replica_live head = *answer;
    const struct slice tail = answer->ok ? answer->value : (struct slice){0};
    head.value.size -= tail.size;
    pack_array(&params, 1);
    replica_live_pack(&head, &params);
    client_tell(client, &(struct client_notice){.id = answer->request,
                                                .method = answer->ended ? "tidelock.live_end" : "tidelock.live",
                                                .params = buffer_slice(&params),
                                                .tail = tail,
                                                .key = key_of(answer)});
    buffer_close(&params);
}

void live_env(struct replica_env *env)
{
    env->live_begin = begin;
    env->live_takes = takes;
    env->live_tell = tell;
}

bool live_stop(struct node *node, const struct client *client, uint64_t request)
{
    return replica_live_stop(node->replica, client, request);
}
