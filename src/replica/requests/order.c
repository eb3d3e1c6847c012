/* replica/requests/order.c - commands of one client enter the log in the order in which it sent them.
 *
 * Requests that wait are routed by their age, and a new command waits behind them. Commands that went to the leader may come
 * back one by one, when another node leads or the link breaks. So a later command of the same client waits until those that
 * went the old way have been answered, or wait, too.
 *
 * Two things still break the order. The old leader may hang, so nobody waits for it for longer than two heartbeats. And a
 * node that loses leadership and wins it again may refuse a command in between, and take the next one.
 */
#include "replica/requests/requests.h"

#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"

enum {
    SENDER_BITS = 16,
    /* With more that wait, a new one does not have all routed again: that happens when something changes, or every SCAN_MS */
    ROUTED_AT_ONCE_MAX = 1000
};

/* Senders with commands that went an old way: a bit for each hash. Where two senders share a bit, one waits in vain, and not
 * for long. */
struct senders {
    uint64_t bits[(1 << SENDER_BITS) / 64];
};

static uint32_t hash(uint64_t sender)
{
    return (uint32_t)((sender * 0x9E3779B97F4A7C15U) >> (64 - SENDER_BITS));
}

/* As far as this node knows. */
static bool may_write(const struct replica *replica, const struct pending *request)
{
    return !request->is_query && !request->looks_query && !request->query_only && !request->stale &&
           !request->dry_run && request->live == 0 &&
           catalog_find(replica->applier.catalog, request_name(request)) != CATALOG_QUERY;
}

void order_begin(struct replica *replica, uint64_t token)
{
    struct pending *request = request_of(replica, token);
    const bool behind = (replica->requests.waiting_count > 0 || (replica->route.differ && request->sender != 0)) &&
                        replica->core.effects.leader != 0;
    if (behind && may_write(replica, request)) {
        request_wait(replica, request);
        if (replica->requests.waiting_count <= ROUTED_AT_ONCE_MAX)
            requests_retry_waiting(replica);
    } else {
        request_route(replica, token);
    }
}

/* Finds who has commands that went an old way, and no answer to them. Returns false if nobody has to wait for such. */
static bool find_senders(const struct replica *replica, struct senders *senders)
{
    bool any = false;
    if (replica->now.boot_ms > replica->route.since + 2 * replica->core.options.heartbeat_ms)
        return false;
    *senders = (struct senders){0};
    for (uint32_t i = 0; i < replica->requests.capacity; i++) {
        const struct pending *request = &replica->requests.slots[i];
        if (request->state != REQUEST_FORWARDED || request->sender == 0 || request->way == replica->route.now ||
            request->is_query || request->looks_query)
            continue;
        const uint32_t bit = hash(request->sender);
        senders->bits[bit / 64] |= (uint64_t)1 << bit % 64;
        any = true;
    }
    return any;
}

static bool has_sender(const struct senders *senders, const struct pending *request)
{
    const uint32_t bit = hash(request->sender);
    return request->sender != 0 && (senders->bits[bit / 64] >> bit % 64 & 1) != 0;
}

static void route_waiting(struct replica *replica)
{
    struct senders senders;
    size_t count = 0;
    struct waiting *list = requests_take_waiting(replica, &count);
    replica->route.differ = replica->route.differ && find_senders(replica, &senders);
    const bool some_wait = replica->route.differ;
    for (size_t i = 0; i < count; i++) {
        struct pending *request = request_of(replica, list[i].token);
        if (request == NULL || request->state != REQUEST_WAITING)
            continue;
        if (some_wait && has_sender(&senders, request) && may_write(replica, request))
            request_wait(replica, request);
        else
            request_route(replica, list[i].token);
    }
    mem_free(list);
}

void order_turn(struct replica *replica)
{
    if (replica->requests.route_again && replica->requests.waiting_count > 0)
        route_waiting(replica);
    requests_routed(replica);
}

void order_before_step(struct replica *replica)
{
    if ((replica->machine.migrating || replica->machine.sweeping) && replica_leads(replica))
        order_turn(replica);
}
