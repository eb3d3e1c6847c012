/* net/client/absence.c - see net/client/absence.h. */
#include "net/client/absence.h"

#include "base/trace.h"

enum {
    SAMPLES_PER_TIMEOUT = 16,       /* so that a busy node skips most updates */
    RETRANSMIT_MS_MAX = 120 * 1000, /* TCP's longest pause between two attempts */
    RECONNECT_MS = 3000,            /* for the network to find this machine again */
    CLOSE_WAIT_MS = 25,             /* beyond two round trips */
    CLOSE_WAIT_MS_MAX = 1000,
    ASSUMED_AGE_MS = 100 /* where the kernel does not tell; enough to empty the queue of a listener */
};

/* TCP doubles its pauses, so it makes two more attempts within three times the length of an outage. Later input is new. */
static void extend_checks(struct absence *absence, uint64_t returned_at, uint64_t away_ms)
{
    const uint64_t resend_ms = RECONNECT_MS + 3 * away_ms;
    const uint64_t until = returned_at + (resend_ms < RETRANSMIT_MS_MAX ? resend_ms : RETRANSMIT_MS_MAX);
    if (returned_at >= absence->checks_until || away_ms > absence->away_ms)
        absence->away_ms = away_ms;
    if (until > absence->checks_until)
        absence->checks_until = until;
}

void absence_count_refusal(struct absence *absence, uint64_t now)
{
    absence->refusals++;
    absence->refused_at = now;
}

static void log_refusals(struct absence *absence)
{
    const uint64_t count = absence->refusals - absence->logged;
    absence->logged = absence->refusals;
    LOG(LOG_WARN, "net",
        "this node was away for up to %llu ms, and refused %llu %s whose connection was closed by then; a client "
        "must read its answers before it closes (tidelock help consistency)",
        (unsigned long long)absence->away_ms, (unsigned long long)count, count == 1 ? "request" : "requests");
}

void absence_update(struct absence *absence, uint64_t now)
{
    const uint32_t timeout_ms = absence->timeout_ms;
    if (absence->refusals > absence->logged && now >= absence->refused_at + timeout_ms)
        log_refusals(absence);
    if (now < absence->contact_at + timeout_ms / SAMPLES_PER_TIMEOUT)
        return;
    const uint64_t until = absence->contact_until(absence->context);
    const uint64_t contact_at = until < now ? until : now;
    if (until == UINT64_MAX || absence->contact_at == 0) {
        absence->contact_at = contact_at;
        absence->is_away = false;
        return;
    }
    const bool was_away = now >= absence->contact_at + timeout_ms;
    if (was_away)
        extend_checks(absence, now, now - absence->contact_at);
    if (contact_at > absence->contact_at)
        absence->contact_at = contact_at;
    const bool is_away = now >= absence->contact_at + timeout_ms;
    const bool continues = absence->is_away && is_away;
    absence->is_away = is_away;
    /* While an absence continues, the cutoff trails the clock. So a node without a leader still serves new connections. */
    if (was_away && !continues)
        absence->cutoff = now;
    else if (continues && now > absence->cutoff + timeout_ms)
        absence->cutoff = now - timeout_ms;
}

void absence_note_return(struct absence *absence, uint64_t at)
{
    if (at <= absence->cutoff)
        return;
    absence->cutoff = at;
    extend_checks(absence, at, absence->timeout_ms);
}

/* If the connection is an older one, returns until when its close may be on the way; otherwise 0. After an outage of the network,
 * TCP resends the close only once the request is acknowledged. */
static uint64_t expect_close(const struct absence *absence, const struct absence_client *client,
                             const struct connection *connection, uint64_t now)
{
    struct platform_tcp_times times = {.since_sent_ms = ASSUMED_AGE_MS};
    connection_acknowledge(connection, &times);
    const bool is_new = client->input_at == 0 && now >= absence->cutoff + times.since_sent_ms;
    if (is_new)
        return 0;
    const uint32_t wait_ms = CLOSE_WAIT_MS + 2 * times.round_trip_ms;
    return now + (wait_ms < CLOSE_WAIT_MS_MAX ? wait_ms : CLOSE_WAIT_MS_MAX);
}

bool absence_delays_input(struct absence *absence, struct absence_client *client,
                          const struct connection *connection, uint64_t now)
{
    absence_update(absence, now); /* a node that wakes reads its sockets before its next turn */
    const bool is_first = client->input_at < absence->cutoff && now < absence->checks_until;
    if (is_first && client->close_due == 0)
        client->close_due = expect_close(absence, client, connection, now);
    client->input_at = now;
    if (client->close_due == 0)
        return false;
    client->abandoned |= connection_peer_has_closed(connection);
    return !client->abandoned && now < client->close_due;
}
