/* replica/shared/link_delay.c - see replica/shared/link_delay.h. */
#include "replica/shared/link_delay.h"

#include "replica/shared/questions.h"

enum {
    LATE_MS_MIN = 1000, /* so that distance alone makes no round late */
    REPORT_AFTER = 5    /* in units of late_ms */
};

/* A round is late if it takes longer than this. */
static uint64_t late_ms(const struct replica *replica)
{
    const uint64_t election_ms = replica->core.options.election_timeout_ms;
    return election_ms > LATE_MS_MIN ? election_ms : LATE_MS_MIN;
}

void link_delay_sent(const struct replica *replica, struct link *link, uint64_t round)
{
    struct link_delay *delay = &link->delay;
    if (delay->sent_at != 0 || round <= delay->round || !link->deadline.echoes)
        return;
    delay->round = round;
    delay->sent_at = replica->now.boot_ms;
}

void link_delay_answered(const struct replica *replica, const struct peer *peer, uint64_t round)
{
    if (peer->contact.out == NULL || peer->contact.out->delay.sent_at == 0)
        return;
    struct link_delay *delay = &peer->contact.out->delay;
    const bool is_late = replica->now.boot_ms - delay->sent_at > late_ms(replica);
    if (is_late && delay->high_since == 0)
        delay->high_since = replica->now.boot_ms;
    if (round < delay->round)
        return;
    delay->sent_at = 0;
    if (!is_late)
        delay->high_since = 0;
}

void link_delay_forget(struct replica *replica)
{
    for (struct link *link = replica->links.first; link != NULL; link = link->next)
        link->delay = (struct link_delay){0};
}

bool link_delay_is_high(const struct peer *peer)
{
    return peer->contact.out != NULL && peer->contact.out->delay.high_since != 0;
}

uint64_t link_delay_reported_ms(const struct replica *replica, const struct peer *peer)
{
    const uint64_t ms = link_delay_is_high(peer) ? replica->now.boot_ms - peer->contact.out->delay.high_since : 0;
    return replica_leads(replica) && ms >= REPORT_AFTER * late_ms(replica) ? ms : 0;
}
