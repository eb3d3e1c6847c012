/* machine/membership/facts.c - what is known of each member: whether it is heard, has caught up, is parked, and since when. See
 * machine/membership/membership_private.h. */
#include "base/check.h"
#include "machine/membership/membership_private.h"
#include "wire/pack.h"

enum { FACTS_FIELDS = 5 };

enum { STEADY_ALWAYS = 1 }; /* ms since 1970: what runtime 1 says of founders */

/* Of a founder nothing is known but good: it is steady since the state began to note when that was. */
static uint64_t founders_steady_since(const struct machine *machine)
{
    const uint64_t since = membership_number(machine, "steady");
    return since > 0 ? since : STEADY_ALWAYS;
}

struct member_facts membership_facts(const struct machine *machine, node_id id)
{
    struct member_facts facts = {.id = id, .caught_up = true, .steady_since_ms = STEADY_ALWAYS};
    struct slice value;
    uint32_t fields = 0;
    if (membership_get_at(machine, "facts", id, &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_array(&reader, &fields) == STATUS_OK && fields == FACTS_FIELDS);
        CHECK(pack_read_u64(&reader, &facts.silent_since_ms) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &facts.lag) == STATUS_OK);
        CHECK(pack_read_boolean(&reader, &facts.caught_up) == STATUS_OK);
        CHECK(pack_read_boolean(&reader, &facts.parked) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &facts.steady_since_ms) == STATUS_OK);
    }
    if (facts.steady_since_ms == STEADY_ALWAYS)
        facts.steady_since_ms = founders_steady_since(machine);
    return facts;
}

void membership_begin_steady(struct machine *machine)
{
    if (machine->limits.runtime >= 2)
        membership_set_number(machine, "steady", machine->now_ms > 0 ? machine->now_ms : STEADY_ALWAYS);
}

void membership_all_facts(const struct machine *machine, struct member_facts facts[RAFT_MEMBERS_MAX])
{
    const struct members *members = &machine->membership->members;
    for (size_t i = 0; i < members->count; i++)
        facts[i] = membership_facts(machine, members->list[i].id);
}

void membership_put_facts(struct machine *machine, const struct member_facts *facts)
{
    struct buffer value = {0};
    pack_array(&value, FACTS_FIELDS);
    pack_u64(&value, facts->silent_since_ms);
    pack_u64(&value, facts->lag);
    pack_boolean(&value, facts->caught_up);
    pack_boolean(&value, facts->parked);
    pack_u64(&value, facts->steady_since_ms);
    membership_put_at(machine, "facts", facts->id, buffer_slice(&value));
    buffer_close(&value);
}

uint64_t member_silent_ms(const struct machine *machine, const struct member_facts *facts)
{
    if (facts->silent_since_ms == 0)
        return 0;
    return machine->now_ms > facts->silent_since_ms ? machine->now_ms - facts->silent_since_ms : 1;
}

uint64_t member_steady_ms(const struct machine *machine, const struct member_facts *facts)
{
    return facts->steady_since_ms > 0 && machine->now_ms > facts->steady_since_ms
               ? machine->now_ms - facts->steady_since_ms
               : 0;
}
