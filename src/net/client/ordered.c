/* net/client/ordered.c - see net/client/ordered.h. */
#include "net/client/ordered.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/memory_budget.h"

/* An empty ring with more places is freed. An idle client's ring is not counted anywhere. */
enum { KEPT_PLACES = 1024, KEPT_PLACES_SCARCE = 32 };

struct ordered_answer {
    struct buffer waiting;
    size_t counted; /* of `waiting`, in ordered->bytes */
    bool complete;
};

static struct ordered_answer *at(const struct ordered *ordered, uint64_t place)
{
    return &ordered->ring[place & (ordered->capacity - 1)];
}

void ordered_close(struct ordered *ordered)
{
    for (uint64_t place = ordered->first; place < ordered->next; place++)
        buffer_close(&at(ordered, place)->waiting);
    mem_free(ordered->ring);
    *ordered = (struct ordered){0};
}

static void grow(struct ordered *ordered)
{
    struct ordered larger = *ordered;
    larger.capacity = ordered->capacity == 0 ? 4 : ordered->capacity * 2;
    larger.ring = mem_zalloc(larger.capacity, sizeof *larger.ring);
    for (uint64_t place = ordered->first; place < ordered->next; place++)
        *at(&larger, place) = *at(ordered, place);
    mem_free(ordered->ring);
    *ordered = larger;
}

uint64_t ordered_begin(struct ordered *ordered)
{
    if (ordered_count(ordered) == ordered->capacity)
        grow(ordered);
    *at(ordered, ordered->next) = (struct ordered_answer){0};
    return ordered->next++;
}

struct buffer *ordered_at(struct ordered *ordered, uint64_t place, struct buffer *output)
{
    CHECK(place >= ordered->first && place < ordered->next);
    if (place == ordered->first)
        return output;
    return &at(ordered, place)->waiting;
}

void ordered_written(struct ordered *ordered, uint64_t place, bool complete, struct buffer *output)
{
    CHECK(place >= ordered->first && place < ordered->next);
    struct ordered_answer *answer = at(ordered, place);
    CHECK(!answer->complete);
    answer->complete = complete;
    ordered->bytes += answer->waiting.size - answer->counted;
    answer->counted = answer->waiting.size;
    while (ordered->first < ordered->next && at(ordered, ordered->first)->complete) {
        ordered->first++;
        if (ordered->first == ordered->next)
            break;
        answer = at(ordered, ordered->first);
        buffer_append(output, answer->waiting.data, answer->waiting.size);
        ordered->bytes -= answer->counted;
        answer->counted = 0;
        buffer_close(&answer->waiting);
    }
    if (ordered->first == ordered->next &&
        ordered->capacity > (memory_is_scarce() ? KEPT_PLACES_SCARCE : KEPT_PLACES)) {
        mem_free(ordered->ring);
        ordered->ring = NULL;
        ordered->capacity = 0;
    }
}

size_t ordered_count(const struct ordered *ordered)
{
    return (size_t)(ordered->next - ordered->first);
}
