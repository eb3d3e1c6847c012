/* node/first_token.c - see node/first_token.h.
 *
 * The node asks for the list of tokens. If there are none, it asks to add its own, and looks again. The leader makes the list,
 * which has no hashes. So the node waits until it has applied the list's index, and then compares the stored hash with its own.
 */
#include "node/first_token.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/escape.h"
#include "base/platform.h"
#include "base/trace.h"
#include "wire/pack.h"

#define NAME "first-admin"

enum {
    ANSWER_MS = 5000, /* for each request */
    PATH_BYTES = 1000 /* of a path, as it is shown */
};

static const double PAUSE_SECONDS = 1.; /* after a refusal, or when the terminal takes nothing */

/* Returns the descriptor of a person's terminal, or -1. The terminal of a container's first process is none: the container's
 * log keeps all that is written there. Processes that the first one starts have this terminal, and its session. */
static int find_terminal(void)
{
    if (getsid(0) == 1)
        return -1;
    return isatty(STDOUT_FILENO) != 0 ? STDOUT_FILENO : isatty(STDERR_FILENO) != 0 ? STDERR_FILENO : -1;
}

static void on_pause(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)watcher;
    (void)events; /* first_token_turn does the work */
}

void first_token_open(struct first_token *first, struct ev_loop *loop, const struct node_keys *keys, bool forms)
{
    *first = (struct first_token){.loop = loop, .keys = keys, .terminal = forms ? find_terminal() : -1};
    if (first->terminal >= 0 && secret_draw(first->secret) != STATUS_OK)
        first->terminal = -1;
    sha256(first->secret, strlen(first->secret), first->hash);
    ev_timer_init(&first->pause, on_pause, 0., 0.);
}

void first_token_close(struct first_token *first)
{
    if (first->loop == NULL)
        return;
    ev_timer_stop(first->loop, &first->pause);
    platform_wipe(first->secret, sizeof first->secret);
    first->loop = NULL;
}

static void pause_for(struct first_token *first, double seconds)
{
    ev_timer_stop(first->loop, &first->pause);
    ev_timer_set(&first->pause, seconds, 0.);
    ev_timer_start(first->loop, &first->pause);
}

/* Asks to add the token: the same one each time, so that an attempt whose end is unknown does no harm. */
static void pack_token(const struct first_token *first, struct buffer *args)
{
    char digits[2 * SHA256_BYTES + 1];
    for (size_t i = 0; i < SHA256_BYTES; i++)
        snprintf(digits + 2 * i, 3, "%02x", first->hash[i]);
    pack_array(args, 4);
    pack_text(args, slice_text(NAME));
    pack_text(args, slice_text(digits));
    pack_put_string(pack_fields(args), "*", "admin");
    pack_u64(args, 0);
}

static void ask(struct first_token *first, struct replica *replica, struct replica_time now, bool adds)
{
    struct buffer args = {0};
    if (adds)
        pack_token(first, &args);
    else
        pack_array(&args, 0);
    const struct request request = {.name = slice_text("tidelock.tokens"),
                                    .args = buffer_slice(&args),
                                    .args_count = adds ? 4 : 0,
                                    .timeout_ms = ANSWER_MS,
                                    .forward = true};
    first->looked = false;
    first->asking = true; /* the answer may come at once */
    replica_request(replica, FIRST_TOKEN_CALL, &request, now);
    buffer_close(&args);
}

void first_token_answer(struct first_token *first, const struct replica_reply *reply)
{
    struct pack_reader reader = pack_reader_make(reply->value);
    uint32_t count = 0;
    first->asking = false;
    if (first->loop == NULL)
        return;
    first->looked = reply->ok && pack_read_array(&reader, &count) == STATUS_OK;
    first->some = count > 0;
    first->listed_at = reply->index;
    pause_for(first, reply->ok ? 0. : PAUSE_SECONDS);
}

/* Returns the command by which a person on this machine makes a token. */
static const char *command(const struct node_keys *keys, const char *address, char *text, size_t size)
{
    char words[4][PATH_BYTES];
    const char *to = escape_shell(words[0], PATH_BYTES, address);
    if (keys->cluster_key != NULL)
        snprintf(text, size, "tidelock token add NAME --role admin --cluster-key %s --to %s",
                 escape_shell(words[1], PATH_BYTES, keys->cluster_key), to);
    else
        snprintf(text, size, "tidelock token add NAME --role admin --tls-ca %s --tls-cert %s --tls-key %s --to %s",
                 escape_shell(words[1], PATH_BYTES, keys->trusted),
                 escape_shell(words[2], PATH_BYTES, keys->certificate),
                 escape_shell(words[3], PATH_BYTES, keys->private_key), to);
    return text;
}

/* Writes what clients need beside a token. They check a certificate of the node's own, or one that the operator gave it. */
static void add_certificates(const struct node_keys *keys, char *text, size_t size)
{
    char quoted[PATH_BYTES];
    if (keys->certificate != NULL)
        snprintf(text, size, "--tls-ca FILE, the certificate of who signed %.*s", PATH_BYTES, keys->certificate);
    else
        snprintf(text, size, "--tls-ca cluster.crt, the cluster's certificates: tidelock key cert %s > cluster.crt",
                 escape_shell(quoted, sizeof quoted, keys->cluster_key));
}

/* Returns false if the terminal is stopped, and nothing was written. The loop never waits for it. */
static bool print(const struct first_token *first, const char *how)
{
    char certificates[PATH_BYTES + 200];
    char text[sizeof certificates + 600];
    add_certificates(first->keys, certificates, sizeof certificates);
    struct pollfd stream = {.fd = first->terminal, .events = POLLOUT};
    if (poll(&stream, 1, 0) == 0)
        return false;
    const int size =
        snprintf(text, sizeof text,
                 "\nThe first admin token of this cluster, which is shown here alone, and once:\n\n  %s\n\n"
                 "Clients that show it by TIDELOCK_TOKEN or --token-file may do everything. tidelock token add "
                 "makes others, and tidelock token revoke " NAME " ends it.\n"
                 "They also need %s\n\n",
                 first->secret, certificates);
    if (write(first->terminal, text, (size_t)size) != size)
        LOG(LOG_WARN, "node",
            "the terminal did not take the first admin token, " NAME ": revoke it; %s makes another", how);
    platform_wipe(text, sizeof text);
    return true;
}

void first_token_turn(struct first_token *first, struct replica *replica, const char *address,
                      struct replica_time now)
{
    char text[1024];
    if (first->loop == NULL || first->asking || ev_is_active(&first->pause) || replica_raft(replica) == NULL)
        return;
    if (!first->looked) {
        ask(first, replica, now, false);
        return;
    }
    const char *how = command(first->keys, address, text, sizeof text);
    if (!first->some && first->terminal >= 0) {
        ask(first, replica, now, true);
        return;
    }
    if (first->terminal >= 0 && replica_applied(replica) < first->listed_at)
        return;
    const uint8_t *stored = first->terminal >= 0 ? replica_token_hash(replica, slice_text(NAME)) : NULL;
    const bool ours = stored != NULL && memcmp(stored, first->hash, sizeof first->hash) == 0;
    if (ours && !print(first, how)) {
        pause_for(first, PAUSE_SECONDS);
        return;
    }
    if (!first->some)
        LOG(LOG_INFO, "node", "clients need a token, and there is none yet: %s makes the first one", how);
    else if (stored != NULL && !ours)
        LOG(LOG_INFO, "node",
            "there is an admin token already, " NAME
            ": only the terminal where it was made shows it, once; %s makes others",
            how);
    first_token_close(first);
}
