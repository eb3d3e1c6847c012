/* node/guests.c - see node/guests.h. */
#include "node/guests.h"

#include <stdio.h>

#include "base/checksum.h"
#include "base/secret.h"
#include "node/node_private.h"
#include "wire/user.h"

#define AUDIENCE "tidelock"

enum { SECRET_WAIT_MS = 3000, ID_DIGITS = 32 };

static bool find_secret(const struct node *node, struct issuer_key *key)
{
    struct issuer issuer;
    return issuer_find(replica_issuers(node->replica), slice_text(ISSUER_GUEST), &issuer) &&
           issuer_next_key(&issuer, key);
}

/* The credential expires in the year 9999: a guest has no way to log in again. */
static void answer(struct node *node, uint64_t call, const struct issuer_key *key)
{
    char random[SECRET_TEXT_BYTES] = "";
    char text[160];
    struct buffer credential = {0}, value = {0};
    const bool drawn = secret_draw(random) == STATUS_OK;
    const char *id = drawn ? random + strlen(random) - ID_DIGITS : "";
    (void)snprintf(text, sizeof text,
                   "{\"iss\":\"" ISSUER_GUEST "\",\"aud\":\"" AUDIENCE "\",\"sub\":\"%.32s\",\"exp\":253402214400}",
                   id);
    if (drawn && login_sign(key, slice_text(text), &credential)) {
        (void)snprintf(text, sizeof text, USER_GUEST_PREFIX "%.32s", id);
        const struct pack_fields fields = pack_fields(&value);
        pack_put_text(fields, "token", buffer_slice(&credential));
        pack_put_string(fields, "user", text);
        clients_reply(node->clients, call, &(struct client_answer){.ok = true, .value = buffer_slice(&value)});
    } else {
        clients_fail(node->clients, call, ERROR_BUSY, "this node cannot sign a credential: ask another");
    }
    buffer_close(&credential);
    buffer_close(&value);
}

/* The kid tells a node that is behind that it lacks this secret, so that it does not deny the guest for good. */
static void propose_secret(struct node *node, struct replica_time now)
{
    char secret[SECRET_TEXT_BYTES];
    char id[9];
    struct buffer args = {0};
    if (secret_draw(secret) != STATUS_OK)
        return;
    (void)snprintf(id, sizeof id, "%08x", (uint32_t)hash64(secret, strlen(secret)));
    pack_array(&args, 4);
    pack_name(&args, ISSUER_GUEST);
    pack_name(&args, AUDIENCE);
    pack_map(&args, 0);
    pack_array(&args, 1);
    pack_array(&args, 4);
    pack_name(&args, id);
    pack_name(&args, "HS256");
    pack_name(&args, secret);
    pack_name(&args, "");
    const struct request request = {.name = slice_text("tidelock.users"),
                                    .args = buffer_slice(&args),
                                    .args_count = 4,
                                    .timeout_ms = SECRET_WAIT_MS,
                                    .forward = true};
    replica_request(node->replica, REPLICA_NOBODY, &request, now);
    buffer_close(&args);
}

void guests_take(struct node *node, uint64_t call, const struct request *request)
{
    struct guests *guests = &node->guests;
    struct issuer_key key;
    (void)request;
    const bool allowed = replica_allows_guests(node->replica);
    if (!allowed && !replica_knows_access(node->replica)) {
        clients_fail(node->clients, call, ERROR_NO_LEADER,
                     "this node has not caught up with a leader: try again, or ask another");
    } else if (!allowed) {
        clients_fail(node->clients, call, ERROR_DENIED,
                     "no deployed command or query has allow = 'guests' (tidelock help users)");
    } else if (find_secret(node, &key)) {
        answer(node, call, &key);
    } else {
        if (guests->waiting.size == 0) {
            const struct replica_time now = node_time();
            guests->deadline_ms = now.boot_ms + SECRET_WAIT_MS;
            propose_secret(node, now);
        }
        buffer_append(&guests->waiting, &call, sizeof call);
    }
}

void guests_turn(struct node *node, uint64_t now_ms)
{
    struct issuer_key key;
    struct buffer waiting = node->guests.waiting;
    const bool found = waiting.size > 0 && find_secret(node, &key);
    if (!found && now_ms < node->guests.deadline_ms)
        return;
    node->guests.waiting = (struct buffer){0};
    for (size_t at = 0; at < waiting.size; at += sizeof(uint64_t)) {
        uint64_t call = 0;
        memcpy(&call, waiting.data + at, sizeof call);
        if (found)
            answer(node, call, &key);
        else
            clients_fail(node->clients, call, ERROR_NO_LEADER,
                         "the cluster has not stored its secret for guests yet: try again");
    }
    buffer_close(&waiting);
}
