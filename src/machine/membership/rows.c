/* machine/membership/rows.c - what is kept of membership: facts, invitations, the decision, the history. See
 * machine/membership/membership_private.h. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "machine/membership/membership_private.h"
#include "rows/host_rows.h"
#include "script/language/runtime.h"
#include "state/key.h"
#include "wire/pack.h"

enum { INVITATION_FIELDS = 3, DECISION_FIELDS = 7, LINE_FIELDS = 7 };

void membership_key(struct buffer *key, const char *what)
{
    host_key(key, HOST_MEMBERSHIP, slice_text(what), slice_make(NULL, 0));
}

bool membership_get(const struct machine *machine, const char *what, struct slice *value)
{
    struct buffer key = {0};
    membership_key(&key, what);
    bool found = tree_get(machine->tree, buffer_slice(&key), value);
    buffer_close(&key);
    return found;
}

void membership_put(struct machine *machine, const char *what, struct slice value)
{
    struct buffer key = {0};
    membership_key(&key, what);
    (void)tree_put(machine->tree, buffer_slice(&key), value);
    buffer_close(&key);
    machine->membership->version++;
}

void membership_drop(struct machine *machine, const char *what)
{
    struct buffer key = {0};
    membership_key(&key, what);
    if (tree_del(machine->tree, buffer_slice(&key)))
        machine->membership->version++;
    buffer_close(&key);
}

static bool membership_get_at(const struct machine *machine, const char *what, uint64_t number, struct slice *value)
{
    struct buffer key = {0};
    host_key_numbered(&key, HOST_MEMBERSHIP, slice_text(what), number);
    bool found = tree_get(machine->tree, buffer_slice(&key), value);
    buffer_close(&key);
    return found;
}

static void membership_put_at(struct machine *machine, const char *what, uint64_t number, struct slice value)
{
    struct buffer key = {0};
    host_key_numbered(&key, HOST_MEMBERSHIP, slice_text(what), number);
    (void)tree_put(machine->tree, buffer_slice(&key), value);
    buffer_close(&key);
    machine->membership->version++;
}

bool membership_drop_at(struct machine *machine, const char *what, uint64_t number)
{
    struct buffer key = {0};
    host_key_numbered(&key, HOST_MEMBERSHIP, slice_text(what), number);
    bool there = tree_del(machine->tree, buffer_slice(&key));
    buffer_close(&key);
    machine->membership->version += there;
    return there;
}

uint64_t membership_number(const struct machine *machine, const char *what)
{
    struct slice value;
    uint64_t number = 0;
    if (membership_get(machine, what, &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_u64(&reader, &number) == STATUS_OK);
    }
    return number;
}

void membership_set_number(struct machine *machine, const char *what, uint64_t number)
{
    struct buffer value = {0};
    pack_u64(&value, number);
    membership_put(machine, what, buffer_slice(&value));
    buffer_close(&value);
}

void membership_drop_all(struct machine *machine, const char *what)
{
    struct slice key;
    struct slice value;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text(what));
    while (tree_cursor_next(cursor, &key, &value)) {
        struct buffer copy = {0};
        buffer_append(&copy, key.data, key.size);
        (void)tree_del(machine->tree, buffer_slice(&copy));
        buffer_close(&copy);
        machine->membership->version++;
    }
    tree_cursor_close(cursor);
}

/* --- what is known of each member ----------------------------------------------------------------------------- */

enum { FACTS_FIELDS = 5, DISK_FIELDS = 2 };

/* `full` and `slow` end a list only if the disk is slow or was ever full. Other lists keep their older form. */
static uint32_t disk_fields(const struct member_facts *facts)
{
    return facts->full || facts->slow || facts->space_since_ms > 0 ? DISK_FIELDS : 0;
}

static void pack_disk(const struct member_facts *facts, struct buffer *out)
{
    if (disk_fields(facts) == 0)
        return;
    pack_boolean(out, facts->full);
    pack_boolean(out, facts->slow);
}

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
        CHECK(pack_read_array(&reader, &fields) == STATUS_OK && fields >= FACTS_FIELDS);
        CHECK(pack_read_u64(&reader, &facts.silent_since_ms) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &facts.lag) == STATUS_OK);
        CHECK(pack_read_boolean(&reader, &facts.caught_up) == STATUS_OK);
        CHECK(pack_read_boolean(&reader, &facts.parked) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &facts.steady_since_ms) == STATUS_OK);
        if (fields > FACTS_FIELDS) {
            CHECK(pack_read_boolean(&reader, &facts.full) == STATUS_OK);
            CHECK(pack_read_boolean(&reader, &facts.slow) == STATUS_OK);
        }
        if (fields > FACTS_FIELDS + DISK_FIELDS)
            CHECK(pack_read_u64(&reader, &facts.space_since_ms) == STATUS_OK);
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
    const bool was_full = facts->space_since_ms > 0;
    pack_array(&value, FACTS_FIELDS + disk_fields(facts) + was_full);
    pack_u64(&value, facts->silent_since_ms);
    pack_u64(&value, facts->lag);
    pack_boolean(&value, facts->caught_up);
    pack_boolean(&value, facts->parked);
    pack_u64(&value, facts->steady_since_ms);
    pack_disk(facts, &value);
    if (was_full)
        pack_u64(&value, facts->space_since_ms);
    membership_put_at(machine, "facts", facts->id, buffer_slice(&value));
    buffer_close(&value);
}

/* For how long it has been silent, or steady; 0: it is not. */
static uint64_t member_silent_ms(const struct machine *machine, const struct member_facts *facts)
{
    if (facts->silent_since_ms == 0)
        return 0;
    return machine->now_ms > facts->silent_since_ms ? machine->now_ms - facts->silent_since_ms : 1;
}

static uint64_t member_space_ms(const struct machine *machine, const struct member_facts *facts)
{
    return !facts->full && machine->now_ms > facts->space_since_ms ? machine->now_ms - facts->space_since_ms : 0;
}

static uint64_t member_steady_ms(const struct machine *machine, const struct member_facts *facts)
{
    return facts->steady_since_ms > 0 && machine->now_ms > facts->steady_since_ms
               ? machine->now_ms - facts->steady_since_ms
               : 0;
}

/* --- invitations ------------------------------------------------------------------------------------------------------ */

static bool read_invitation(struct slice value, struct invitation *invitation)
{
    struct pack_reader reader = pack_reader_make(value);
    struct slice address;
    uint32_t fields = 0;
    if (pack_read_array(&reader, &fields) != STATUS_OK || fields != INVITATION_FIELDS ||
        pack_read_text(&reader, &address) != STATUS_OK || address.size >= sizeof invitation->address ||
        pack_read_u64(&reader, &invitation->replaces) != STATUS_OK)
        return false;
    struct slice why;
    if (pack_read_text(&reader, &why) != STATUS_OK || why.size >= sizeof invitation->why)
        return false;
    memcpy(invitation->address, address.data, address.size);
    invitation->address[address.size] = 0;
    if (why.size > 0)
        memcpy(invitation->why, why.data, why.size);
    invitation->why[why.size] = 0;
    return true;
}

bool membership_invitation(const struct machine *machine, node_id id, struct invitation *invitation)
{
    struct slice value;
    invitation->id = id;
    if (!membership_get_at(machine, "invited", id, &value))
        return false;
    CHECK(read_invitation(value, invitation));
    return true;
}

void membership_invite(struct machine *machine, const struct invitation *invitation)
{
    struct buffer value = {0};
    pack_array(&value, INVITATION_FIELDS);
    pack_text(&value, slice_text(invitation->address));
    pack_u64(&value, invitation->replaces);
    pack_text(&value, slice_text(invitation->why));
    membership_put_at(machine, "invited", invitation->id, buffer_slice(&value));
    buffer_close(&value);
}

/* The number that a row {what, number} has for its key. */
static uint64_t number_of(struct slice key)
{
    struct key_reader reader = {.rest = row_key(key)};
    struct key_element element;
    CHECK(key_read(&reader, &element) == STATUS_OK && element.type == KEY_TEXT);
    CHECK(key_read(&reader, &element) == STATUS_OK && element.type == KEY_NUMBER);
    buffer_close(&reader.scratch);
    return (uint64_t)element.number;
}

size_t membership_invited(const struct machine *machine, struct invitation list[MEMBERSHIP_INVITED_MAX])
{
    struct slice key;
    struct slice value;
    size_t count = 0;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text("invited"));
    while (count < MEMBERSHIP_INVITED_MAX && tree_cursor_next(cursor, &key, &value)) {
        list[count].id = number_of(key);
        CHECK(read_invitation(value, &list[count]));
        count++;
    }
    tree_cursor_close(cursor);
    return count;
}

/* --- decision and history --------------------------------------------------------------------------------------------- */

bool membership_decision(const struct machine *machine, struct decision *decision)
{
    struct slice value;
    uint32_t fields = 0;
    if (!membership_get(machine, "decision", &value))
        return false;
    struct pack_reader reader = pack_reader_make(value);
    CHECK(pack_read_array(&reader, &fields) == STATUS_OK && fields == DECISION_FIELDS);
    CHECK(pack_read_u64(&reader, &decision->index) == STATUS_OK);
    CHECK(pack_read_u64(&reader, &decision->configuration) == STATUS_OK);
    CHECK(pack_read_boolean(&reader, &decision->force) == STATUS_OK);
    CHECK(pack_read_text(&reader, &decision->by) == STATUS_OK);
    CHECK(pack_read_text(&reader, &decision->why) == STATUS_OK);
    CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &decision->changes) == STATUS_OK);
    CHECK(pack_read_text(&reader, &decision->members) == STATUS_OK);
    return true;
}

/* Appends the present facts of the members, for readers of the history. */
static void pack_observed(const struct machine *machine, struct buffer *out)
{
    const struct members *members = &machine->membership->members;
    uint64_t leader = membership_number(machine, "leader");
    struct member_facts facts[RAFT_MEMBERS_MAX];
    membership_all_facts(machine, facts);
    pack_array(out, (uint32_t)members->count);
    for (size_t i = 0; i < members->count; i++) {
        const struct member_facts *one = &facts[i];
        const struct pack_fields fields = pack_fields(out);
        pack_put_boolean(fields, "caught_up", one->caught_up);
        if (one->full)
            pack_put_boolean(fields, "full", true);
        pack_put_u64(fields, "id", one->id);
        pack_put_boolean(fields, "is_leader", one->id == leader);
        pack_put_u64(fields, "lag", one->lag);
        pack_put_boolean(fields, "parked", one->parked);
        pack_put_string(fields, "role", member_role_name(&members->list[i]));
        pack_put_u64(fields, "silent_ms", member_silent_ms(machine, one));
        if (one->slow)
            pack_put_boolean(fields, "slow", true);
        pack_put_u64(fields, "steady_ms", member_steady_ms(machine, one));
    }
}

/* A line of the history: [configuration, done, by, force, why, changes, observed]; done is nil, true or text. The first two are said again
 * when it is known what came of it. */
static void pack_line_head(struct buffer *out, uint64_t configuration, const char *done)
{
    pack_array(out, LINE_FIELDS);
    pack_u64(out, configuration);
    if (done == NULL)
        pack_nil(out);
    else if (done[0] == 0)
        pack_boolean(out, true);
    else
        pack_text(out, slice_text(done));
}

static void bound_history(struct machine *machine)
{
    struct slice key;
    struct slice value;
    uint64_t first = 0;
    if (row_count(machine->tree, HOST_MEMBERSHIP, slice_text("history")) > MEMBERSHIP_HISTORY_MAX) {
        struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text("history"));
        CHECK(tree_cursor_next(cursor, &key, &value));
        first = number_of(key);
        tree_cursor_close(cursor);
        (void)membership_drop_at(machine, "history", first);
        (void)membership_drop_at(machine, "aside", first);
    }
}

void membership_put_decision(struct machine *machine, const struct decision *decision)
{
    struct buffer value = {0};
    struct buffer line = {0};
    pack_array(&value, DECISION_FIELDS);
    pack_u64(&value, decision->index);
    pack_u64(&value, decision->configuration);
    pack_boolean(&value, decision->force);
    pack_text(&value, decision->by);
    pack_text(&value, decision->why);
    buffer_append(&value, decision->changes.data, decision->changes.size);
    pack_bin(&value, decision->members);
    pack_line_head(&line, 0, NULL);
    pack_text(&line, decision->by);
    pack_boolean(&line, decision->force);
    pack_text(&line, decision->why);
    buffer_append(&line, decision->changes.data, decision->changes.size);
    pack_observed(machine, &line);
    membership_put(machine, "decision", buffer_slice(&value));
    membership_put_at(machine, "history", decision->index, buffer_slice(&line));
    bound_history(machine);
    buffer_close(&value);
    buffer_close(&line);
}

void membership_note_done(struct machine *machine, raft_index index, uint64_t configuration, const char *done)
{
    struct buffer line = {0};
    struct slice value;
    struct slice skipped;
    uint32_t fields = 0;
    if (!membership_get_at(machine, "history", index, &value))
        return;
    struct pack_reader reader = pack_reader_make(value);
    CHECK(pack_read_array(&reader, &fields) == STATUS_OK && fields == LINE_FIELDS);
    CHECK(pack_skip(&reader, 1, &skipped) == STATUS_OK && pack_skip(&reader, 1, &skipped) == STATUS_OK);
    pack_line_head(&line, configuration, done);
    struct slice rest = pack_rest(&reader);
    buffer_append(&line, rest.data, rest.size);
    membership_put_at(machine, "history", index, buffer_slice(&line));
    buffer_close(&line);
}

void membership_end_decision(struct machine *machine, uint64_t configuration, const char *done)
{
    struct decision decision;
    if (!membership_decision(machine, &decision))
        return;
    membership_note_done(machine, decision.index, configuration, done);
    membership_drop(machine, "decision");
}

void membership_set_aside(struct machine *machine)
{
    struct decision decision;
    struct buffer members = {0};
    if (!membership_decision(machine, &decision))
        return;
    buffer_append(&members, decision.members.data, decision.members.size); /* the tree is about to change */
    if (members.size > 0)
        membership_put_at(machine, "aside", decision.index, buffer_slice(&members));
    membership_end_decision(machine, 0, "a forced request took its place");
    buffer_close(&members);
}

raft_index membership_find_aside(const struct machine *machine, struct slice members)
{
    struct slice key;
    struct slice value;
    raft_index found = 0;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text("aside"));
    while (found == 0 && tree_cursor_next(cursor, &key, &value))
        if (slice_equal(value, members))
            found = number_of(key);
    tree_cursor_close(cursor);
    return found;
}

/* --- telling ---------------------------------------------------------------------------------------------------------- */

static void pack_decision(const struct machine *machine, struct buffer *out)
{
    struct decision decision;
    if (!membership_decision(machine, &decision)) {
        pack_nil(out);
        return;
    }
    const struct pack_fields fields = pack_fields(out);
    pack_put_text(fields, "by", decision.by);
    pack_put_packed(fields, "changes", decision.changes);
    pack_put_u64(fields, "configuration", decision.configuration);
    pack_put_boolean(fields, "force", decision.force);
    pack_put_u64(fields, "index", decision.index);
    pack_put(fields, "members");
    if (decision.members.size > 0)
        pack_bin(out, decision.members);
    else
        pack_nil(out);
    pack_put_text(fields, "why", decision.why);
}

static void pack_invited(const struct machine *machine, struct buffer *out)
{
    struct invitation list[MEMBERSHIP_INVITED_MAX];
    size_t count = membership_invited(machine, list);
    pack_array(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        const struct pack_fields fields = pack_fields(out);
        pack_put_string(fields, "address", list[i].address);
        pack_put_u64(fields, "id", list[i].id);
        pack_put_u64(fields, "replaces", list[i].replaces);
    }
}

static void pack_facts(const struct machine *machine, struct buffer *out)
{
    const struct members *members = &machine->membership->members;
    struct member_facts facts[RAFT_MEMBERS_MAX];
    membership_all_facts(machine, facts);
    pack_array(out, (uint32_t)members->count);
    for (size_t i = 0; i < members->count; i++) {
        pack_array(out, 5 + disk_fields(&facts[i]));
        pack_u64(out, facts[i].id);
        pack_u64(out, facts[i].silent_since_ms);
        pack_u64(out, facts[i].lag);
        pack_boolean(out, facts[i].caught_up);
        pack_boolean(out, facts[i].parked);
        pack_disk(&facts[i], out);
    }
}

/* A row that is a whole value, or nil. */
static void pack_row(const struct machine *machine, const char *what, struct buffer *out)
{
    struct slice value;
    if (membership_get(machine, what, &value))
        buffer_append(out, value.data, value.size);
    else
        pack_nil(out);
}

void membership_pack_member(const struct machine *machine, const struct member *member,
                            const struct member_facts *facts, bool leads, struct buffer *out)
{
    const struct pack_fields fields = pack_fields(out);
    const bool has_disk = runtime_has(machine->limits.runtime, RULE_DISKS_OBSERVED);
    pack_put_string(fields, "address", member->address);
    pack_put_boolean(fields, "caught_up", facts->caught_up);
    if (has_disk)
        pack_put_boolean(fields, "full", facts->full);
    pack_put_u64(fields, "id", member->id);
    pack_put_boolean(fields, "is_leader", leads);
    pack_put_u64(fields, "lag", facts->lag);
    /* while it is joint: it voted before, and will not */
    pack_put_boolean(fields, "old", (member->roles & MEMBER_OLD_VOTER) != 0 && (member->roles & MEMBER_VOTER) == 0);
    pack_put_boolean(fields, "parked", facts->parked);
    pack_put_u64(fields, "priority", member->priority);
    pack_put_string(fields, "role", member_role_name(member));
    pack_put_u64(fields, "silent_ms", member_silent_ms(machine, facts));
    if (has_disk)
        pack_put_boolean(fields, "slow", facts->slow);
    if (has_disk && (facts->full || facts->space_since_ms > 0))
        pack_put_u64(fields, "space_ms", member_space_ms(machine, facts));
    pack_put_u64(fields, "steady_ms", member_steady_ms(machine, facts));
    pack_put(fields, "tags");
    if (member->tags_bytes > 0)
        buffer_append(out, member->tags, member->tags_bytes);
    else
        pack_map(out, 0);
    pack_put_string(fields, "zone", member->zone);
}

static void pack_members(const struct machine *machine, struct buffer *out)
{
    const struct members *members = &machine->membership->members;
    const uint64_t leader = membership_number(machine, "leader");
    struct member_facts facts[RAFT_MEMBERS_MAX];
    membership_all_facts(machine, facts);
    pack_array(out, (uint32_t)members->count);
    for (size_t i = 0; i < members->count; i++)
        membership_pack_member(machine, &members->list[i], &facts[i], members->list[i].id == leader, out);
}

const struct members *machine_members(const struct machine *machine)
{
    return &machine->membership->members;
}

void machine_pack_membership(const struct machine *machine, struct buffer *out)
{
    struct slice handing;
    struct slice input_error;
    const struct pack_fields fields = pack_fields(out);
    pack_row(machine, "alarm", pack_put(fields, "alarm"));
    pack_put_u64(fields, "configuration", machine->membership->members.id);
    pack_decision(machine, pack_put(fields, "decision"));
    pack_put_boolean(fields, "handing", membership_get(machine, "handing", &handing));
    if (membership_get(machine, "input_error", &input_error))
        pack_put_packed(fields, "input_error", input_error);
    pack_invited(machine, pack_put(fields, "invited"));
    pack_put_boolean(fields, "joint", members_joint(&machine->membership->members));
    pack_put_u64(fields, "leader", membership_number(machine, "leader"));
    pack_members(machine, pack_put(fields, "members"));
    pack_facts(machine, pack_put(fields, "observed"));
    pack_put_string(fields, "policy", machine->membership->policy[0] != 0 ? machine->membership->policy : "manual");
    pack_row(machine, "waiting", pack_put(fields, "waiting"));
}

static void pack_line(struct slice value, uint64_t index, struct buffer *out)
{
    static const char *const names[LINE_FIELDS] = {"configuration", "done",    "by",      "force",
                                                   "why",           "changes", "observed"};
    struct slice parts[LINE_FIELDS];
    static const size_t sorted[LINE_FIELDS] = {2, 5, 0, 1, 3, 6, 4}; /* the map's names: index comes behind force */
    struct pack_reader reader = pack_reader_make(value);
    uint32_t fields = 0;
    CHECK(pack_read_array(&reader, &fields) == STATUS_OK && fields == LINE_FIELDS);
    for (size_t i = 0; i < LINE_FIELDS; i++)
        CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &parts[i]) == STATUS_OK);
    const struct pack_fields map = pack_fields(out);
    for (size_t i = 0; i < LINE_FIELDS; i++) {
        if (i == 5)
            pack_put_u64(map, "index", index);
        pack_put_packed(map, names[sorted[i]], parts[sorted[i]]);
    }
}

void machine_pack_membership_history(const struct machine *machine, struct buffer *out)
{
    struct slice key;
    struct slice value;
    pack_array(out, (uint32_t)row_count(machine->tree, HOST_MEMBERSHIP, slice_text("history")));
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MEMBERSHIP, slice_text("history"));
    while (tree_cursor_next(cursor, &key, &value))
        pack_line(value, number_of(key), out);
    tree_cursor_close(cursor);
}
