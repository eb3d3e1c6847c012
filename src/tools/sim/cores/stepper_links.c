/* tools/sim/cores/stepper_links.c - the ways of a stepper: the messages between two of its nodes, oldest first. See
 * tools/sim/cores/stepper.h. */
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/sim/cores/stepper_private.h"

struct queue *stepper_way(struct stepper *stepper, node_id from, node_id to)
{
    CHECK(from >= 1 && from <= stepper->options.nodes);
    CHECK(to <= stepper->options.nodes && to != from);
    return &stepper->ways[from][to];
}

void stepper_queue_push(struct queue *queue, const struct stepper_message *message)
{
    MEM_RESERVE(queue->messages, queue->capacity, queue->count + 1);
    queue->messages[queue->count++] = *message;
}

struct stepper_message stepper_queue_pull(struct queue *queue, size_t place)
{
    CHECK(place < queue->count);
    struct stepper_message message = queue->messages[place];
    queue->count--;
    memmove(&queue->messages[place], &queue->messages[place + 1], (queue->count - place) * sizeof *queue->messages);
    return message;
}

uint32_t stepper_count(const struct stepper *stepper, node_id from, node_id to)
{
    return (uint32_t)stepper->ways[from][to].count;
}

const struct stepper_message *stepper_message(const struct stepper *stepper, node_id from, node_id to, size_t place)
{
    const struct queue *queue = &stepper->ways[from][to];
    CHECK(place < queue->count);
    return &queue->messages[place];
}

void stepper_drop(struct stepper *stepper, node_id from, node_id to, size_t place)
{
    struct stepper_message message = stepper_queue_pull(stepper_way(stepper, from, to), place);
    mem_free(message.runs);
}

void stepper_duplicate(struct stepper *stepper, node_id from, node_id to, size_t place)
{
    struct stepper_message copy = *stepper_message(stepper, from, to, place);
    struct raft_run *runs = NULL;
    if (copy.runs_count > 0) {
        runs = mem_alloc(copy.runs_count * sizeof *runs);
        memcpy(runs, copy.runs, copy.runs_count * sizeof *runs);
    }
    copy.runs = runs;
    stepper_queue_push(stepper_way(stepper, from, to), &copy);
}

void stepper_cut(struct stepper *stepper, node_id from, node_id to, bool cut)
{
    while (cut && stepper_count(stepper, from, to) > 0)
        stepper_drop(stepper, from, to, 0);
    CHECK(from <= stepper->options.nodes && to <= stepper->options.nodes);
    stepper->cut[from][to] = cut;
}
