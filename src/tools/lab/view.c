/* tools/lab/view.c - a stepper as JSON, for the page. See tools/lab/lab.h. */
#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "tools/sim/cores/stepper_private.h"
#include "tools/lab/fields.h"
#include "tools/lab/lab.h"

static struct buffer view;

__attribute__((format(printf, 1, 2))) static void put(const char *format, ...)
{
    char text[128];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    CHECK(size >= 0 && (size_t)size < sizeof text);
    buffer_append(&view, text, (size_t)size);
}

/* Every value is followed by a comma. The end of a list or an object takes the last one back. */
static void end(char bracket)
{
    if (view.data[view.size - 1] == ',')
        view.size--;
    put("%c,", bracket);
}

static void put_number(const char *name, uint64_t value)
{
    put("\"%s\":%llu,", name, (unsigned long long)value);
}

static void put_flag(const char *name, bool value)
{
    put("\"%s\":%s,", name, value ? "true" : "false");
}

static void put_ids(const char *name, const node_id *ids, size_t count)
{
    put("\"%s\":[", name);
    for (size_t i = 0; i < count; i++)
        put("%llu,", (unsigned long long)ids[i]);
    end(']');
}

/* Writes a log as `last`, and `runs`: [first index, term] for each term. `terms` is by index. */
static void put_log(const raft_term *terms, raft_index last)
{
    put_number("last", last);
    put("\"runs\":[");
    for (raft_index index = 1; index <= last; index++)
        if (index == 1 || terms[index] != terms[index - 1])
            put("[%llu,%llu],", (unsigned long long)index, (unsigned long long)terms[index]);
    end(']');
}

static void put_running(const struct stepper *stepper, node_id id)
{
    const struct core_node *node = stepper_node(stepper, id);
    struct raft_status status;
    struct raft_configuration members;
    raft_get_status(node->raft, &status);
    raft_get_configuration(node->raft, &members);
    put("\"role\":\"%s\",", raft_role_name(status.role));
    put_number("term", status.current_term);
    put_number("voted", status.voted_for);
    put_number("leader", status.leader);
    put_number("commit", status.commit_index);
    put_number("durable", status.durable_index);
    put_number("base", node->base);
    put_log(node->terms, node->last);
    if (stepper_wake_in(stepper, id) != UINT64_MAX)
        put_number("wakeIn", stepper_wake_in(stepper, id));
    put_ids("voters", members.voters, members.voters_count);
    put_ids("oldVoters", members.old_voters, members.old_voters_count);
    put_ids("learners", members.learners, members.learners_count);
    put("\"peers\":[");
    for (size_t i = 0; i < status.peers_count; i++) {
        put("{");
        put_number("id", status.peers[i].id);
        put_number("next", status.peers[i].next_index);
        put_number("match", status.peers[i].match_index);
        end('}');
    }
    end(']');
}

/* A node that is down is what its disk holds. */
static void put_node(const struct stepper *stepper, node_id id)
{
    const struct actor *at = &stepper->actors[id - 1];
    put("{");
    put_number("id", id);
    if (at->core.raft != NULL) {
        put_running(stepper, id);
    } else {
        put("\"role\":\"down\",");
        put_number("term", at->core.disk_term);
        put_number("voted", at->core.disk_vote);
        put_number("base", at->core.disk_base);
        put_log(at->core.disk_terms, at->core.disk_last);
    }
    put_number("waiting", at->writes_count);
    put_number("offered", at->offer.index != 0 ? at->offer_from : 0);
    put_flag("diskHeld", at->disk_held);
    put_flag("entriesHeld", at->entries_held);
    put_flag("parked", at->standing != RAFT_ABLE);
    put("\"cut\":[");
    for (node_id to = 1; to <= stepper->options.nodes; to++)
        if (stepper->cut[id][to])
            put("%llu,", (unsigned long long)to);
    end(']');
    end('}');
}

static void put_message(const struct stepper_message *one, size_t place)
{
    const struct lab_kind *kind = lab_kind_of(&one->message);
    put("{\"type\":\"%s\",", kind->name);
    put_number("place", place + 1);
    for (const struct lab_field *field = kind->fields; field->name != NULL; field++) {
        if (field->size == sizeof(bool))
            put_flag(field->name, lab_field_get(field, &one->message) != 0);
        else
            put_number(field->name, lab_field_get(field, &one->message));
    }
    if (kind->type == RAFT_APPEND_ENTRIES) {
        const struct raft_append_entries *append = &one->message.append_entries;
        size_t run = 0;
        put("\"entries\":[");
        for (raft_index index = append->prev_log_index + 1; index <= append->last_index; index++) {
            while (run + 1 < one->runs_count && one->runs[run + 1].first <= index)
                run++;
            put("%llu,", (unsigned long long)one->runs[run].term);
        }
        end(']');
    }
    end('}');
}

const char *lab_view(const struct stepper *stepper, uint32_t most)
{
    const uint32_t nodes = stepper->options.nodes;
    buffer_clear(&view);
    put("{\"nodes\":[");
    for (node_id id = 1; id <= nodes; id++)
        put_node(stepper, id);
    end(']');
    put("\"committed\":{");
    put_log(core_checks_committed_terms(stepper->checks), stepper_committed(stepper));
    end('}');
    put("\"messages\":[");
    for (node_id from = 1; from <= nodes; from++)
        for (node_id to = 1; to <= nodes; to++)
            for (uint32_t place = 0; place < stepper_count(stepper, from, to) && place < most; place++)
                put_message(stepper_message(stepper, from, to, place), place);
    end(']');
    end('}');
    view.data[view.size - 1] = 0;
    return (const char *)view.data;
}

const uint32_t *lab_counts(const struct stepper *stepper)
{
    static uint32_t counts[(CORE_NODES_MAX + 1) * (CORE_NODES_MAX + 1)];
    for (node_id from = 0; from <= CORE_NODES_MAX; from++)
        for (node_id to = 0; to <= CORE_NODES_MAX; to++)
            counts[from * (CORE_NODES_MAX + 1) + to] = stepper_count(stepper, from, to);
    return counts;
}
