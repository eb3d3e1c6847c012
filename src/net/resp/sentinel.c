/* net/resp/sentinel.c - SENTINEL and ROLE, with which Redis clients find a node after a failure. See net/resp/resp_private.h.
 *
 * Every node acts as a Sentinel, and answers from its own status. It reports no replicas, because every node accepts writes and
 * therefore calls itself a master, which clients reject in a replica.
 */
#include <stdio.h>

#include "net/resp/resp.h"
#include "net/resp/resp_private.h"
#include "net/socket/listener.h"

enum question { MASTER_ADDRESS, MASTER, MASTERS, SENTINELS };

struct cluster_view {
    struct slice master;  /* its address; empty if this node cannot recommend one */
    struct buffer others; /* the replies of SENTINEL SENTINELS */
    uint32_t others_count, voters;
};

static void ask(struct client *client, struct slice name, struct resp_words *words)
{
    static const uint8_t no_args[1] = {0x90};
    struct resp *resp = client_state(client);
    const enum question question = resp_is(name, "sentinel|master")      ? MASTER
                                   : resp_is(name, "sentinel|masters")   ? MASTERS
                                   : resp_is(name, "sentinel|sentinels") ? SENTINELS
                                                                         : MASTER_ADDRESS;
    const struct slice master_name = question == MASTER ? resp_next(words) : slice_text(resp->name);
    const uint64_t place = ordered_begin(&resp->ordered);
    struct buffer kept = {0};
    buffer_append(&kept, master_name.data, master_name.size < RESP_NAME_BYTES ? master_name.size : RESP_NAME_BYTES);
    resp_keep(client, place, &kept);
    resp_request(client, place, slice_text("tidelock.status"), slice_make(no_args, 1), 0, RESP_FORM_SENTINEL,
                 (uint32_t)question);
}

static void write_number(struct buffer *out, unsigned number)
{
    char digits[16];
    snprintf(digits, sizeof digits, "%u", number);
    resp_text(out, slice_text(digits));
}

static bool split_address(struct slice address, char host[NET_HOST_MAX], unsigned *port)
{
    char whole[NET_HOST_MAX + 16];
    snprintf(whole, sizeof whole, "%.*s", (int)address.size, (const char *)address.data);
    return address_split(whole, host, port) == STATUS_OK;
}

/* Writes a member's host and port, each after its field name if `named`. */
static void write_address(struct buffer *out, struct slice address, bool named)
{
    char host[NET_HOST_MAX];
    unsigned port = 0;
    const bool valid = split_address(address, host, &port);
    if (named)
        resp_text(out, slice_text("ip"));
    resp_text(out, slice_text(valid ? host : ""));
    if (named)
        resp_text(out, slice_text("port"));
    write_number(out, port);
}

/* Writes the four fields that masters and Sentinels have in common. */
static void write_instance(struct buffer *out, struct slice name, struct slice address, const char *flags)
{
    resp_text(out, slice_text("name"));
    resp_text(out, name);
    write_address(out, address, true);
    resp_text(out, slice_text("flags"));
    resp_text(out, slice_text(flags));
}

static void write_master(struct buffer *out, struct slice name, const struct cluster_view *view,
                         enum resp_version version)
{
    resp_map(out, 7, version);
    write_instance(out, name, view->master, "master");
    resp_text(out, slice_text("num-slaves"));
    write_number(out, 0);
    resp_text(out, slice_text("num-other-sentinels"));
    write_number(out, view->others_count);
    resp_text(out, slice_text("quorum"));
    write_number(out, view->voters / 2 + 1);
}

/* The master is the leader. During an election it is this node, if it reaches a majority: commands wait here for the new leader,
 * whereas some clients raise an error when there is no master. */
static struct cluster_view view_of(struct slice status, enum resp_version version)
{
    struct cluster_view view = {0};
    struct pack_reader members = pack_reader_make(pack_field_of(status, "members"));
    struct slice member, own = {0};
    uint32_t count = 0, linked_voters = 0;
    if (pack_read_array(&members, &count) != STATUS_OK)
        return view;
    for (uint32_t i = 0; i < count && pack_skip(&members, PACK_DEPTH_MAX, &member) == STATUS_OK; i++) {
        const struct slice id = pack_field_of(member, "id"), address = pack_field_text(member, "address");
        const bool linked = resp_field_is_set(member, "linked"), voter = resp_field_is_set(member, "voter");
        view.voters += voter;
        linked_voters += voter && linked;
        if (linked && slice_equal(id, pack_field_of(status, "leader")))
            view.master = address;
        if (slice_equal(id, pack_field_of(status, "id"))) {
            own = address;
            continue;
        }
        resp_map(&view.others, 4, version);
        write_instance(&view.others, address, address, linked ? "sentinel" : "sentinel,s_down");
        view.others_count++;
    }
    if (view.master.size == 0 && linked_voters > view.voters / 2)
        view.master = own;
    return view;
}

/* Lists the master's names for a client that does not send the one it wants, but looks for it: in SENTINEL MASTERS, or in an
 * announcement. The connection's name lets it choose any. Returns their number. */
static uint32_t list_names(struct slice client_name, struct slice names[3])
{
    names[0] = slice_text("mymaster");
    names[1] = slice_text("tidelock");
    names[2] = client_name;
    return client_name.size > 0 && !slice_equal(client_name, names[0]) && !slice_equal(client_name, names[1]) ? 3
                                                                                                              : 2;
}

static void write_masters(struct buffer *out, struct slice client_name, const struct cluster_view *view,
                          enum resp_version version)
{
    struct slice names[3];
    const uint32_t count = view->master.size == 0 ? 0 : list_names(client_name, names);
    resp_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        write_master(out, names[i], view, version);
}

/* A starting node reports no master instead of an error, because only then does redis-py ask the next Sentinel. */
void resp_sentinel_answer(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    const struct resp *resp = client_state(client);
    const enum question question = (enum question)resp_parts_of(call);
    struct cluster_view view = answer->ok ? view_of(answer->value, resp->version) : (struct cluster_view){0};
    struct buffer name = resp_release(client, call->id);
    struct buffer *out = resp_at(client, call->id);
    if (!answer->ok && !resp_is_temporary(answer->value)) {
        resp_refusal(out, answer->value, answer->definite);
    } else if (question == SENTINELS) {
        resp_array(out, view.others_count);
        buffer_append(out, view.others.data, view.others.size);
    } else if (question == MASTERS) {
        write_masters(out, buffer_slice(&name), &view, resp->version);
    } else if (view.master.size == 0) {
        resp_null(out, resp->version);
    } else if (question == MASTER) {
        write_master(out, buffer_slice(&name), &view, resp->version);
    } else {
        resp_array(out, 2);
        write_address(out, view.master, false);
    }
    buffer_close(&view.others);
    buffer_close(&name);
    resp_end(client, call->id);
}

struct master_switch {
    char old_host[NET_HOST_MAX], new_host[NET_HOST_MAX];
    unsigned old_port, new_port;
};

/* After a switch, Sentinel also reports the old master as a replica of the new one. node-redis reacts only to that. */
static void announce_to(struct client *client, const struct master_switch *change)
{
    const struct resp *resp = client_state(client);
    struct slice names[3];
    char message[RESP_NAME_BYTES + 3 * NET_HOST_MAX + 64];
    const uint32_t count = resp->channels == NULL ? 0 : list_names(slice_text(resp->name), names);
    for (uint32_t i = 0; i < count; i++) {
        const int size = (int)names[i].size;
        const char *name = (const char *)names[i].data;
        snprintf(message, sizeof message, "%.*s %s %u %s %u", size, name, change->old_host, change->old_port,
                 change->new_host, change->new_port);
        resp_channel_publish(client, "+switch-master", message);
        snprintf(message, sizeof message, "slave %s:%u %s %u @ %.*s %s %u", change->old_host, change->old_port,
                 change->old_host, change->old_port, size, name, change->new_host, change->new_port);
        resp_channel_publish(client, "+slave", message);
    }
}

/* Finds the host and port of a member in the node's status. */
static bool find_member(struct slice status, uint64_t id, char host[NET_HOST_MAX], unsigned *port)
{
    struct pack_reader members = pack_reader_make(pack_field_of(status, "members"));
    struct slice member;
    uint32_t count = 0;
    if (pack_read_array(&members, &count) != STATUS_OK)
        return false;
    for (uint32_t i = 0; i < count && pack_skip(&members, PACK_DEPTH_MAX, &member) == STATUS_OK; i++) {
        struct pack_reader field = pack_reader_make(pack_field_of(member, "id"));
        uint64_t found = 0;
        if (pack_read_u64(&field, &found) == STATUS_OK && found == id)
            return split_address(pack_field_text(member, "address"), host, port);
    }
    return false;
}

void resp_announce_leader(const struct resp *clients, struct slice status, uint64_t old_id, uint64_t new_id)
{
    struct master_switch change;
    if (!find_member(status, new_id, change.new_host, &change.new_port))
        return;
    if (!find_member(status, old_id, change.old_host, &change.old_port)) /* there was none, or it was removed */
        (void)find_member(status, new_id, change.old_host, &change.old_port);
    for (const struct resp *resp = clients; resp != NULL; resp = resp->next)
        announce_to(resp->client, &change);
}

/* SENTINEL REPLICAS, and ROLE, whose reply ends with the same empty list. */
static void list_replicas(struct client *client, struct slice name, struct resp_words *words)
{
    uint64_t place = 0;
    struct buffer *out = resp_begin(client, &place);
    (void)words;
    if (resp_is(name, "role")) {
        resp_array(out, 3);
        resp_text(out, slice_text("master"));
        resp_integer(out, 0);
    }
    resp_array(out, 0);
    resp_end(client, place);
}

const struct resp_command resp_sentinel_commands[] = {
    {"role", "", 1, 0, RESP_NOTHING, list_replicas},
    {"sentinel", "MASTERS|GET-MASTER-ADDR-BY-NAME name|MASTER name|SENTINELS name|REPLICAS name", -2,
     RESP_SUBCOMMANDS, RESP_NOTHING, NULL},
    {"sentinel|get-master-addr-by-name", "name", 3, 0, RESP_NOTHING, ask},
    {"sentinel|master", "name", 3, 0, RESP_NOTHING, ask},
    {"sentinel|masters", "", 2, 0, RESP_NOTHING, ask},
    {"sentinel|sentinels", "name", 3, 0, RESP_NOTHING, ask},
    {"sentinel|replicas", "name", 3, 0, RESP_NOTHING, list_replicas},
    {"sentinel|slaves", "name", 3, 0, RESP_NOTHING, list_replicas},
    {0}};
