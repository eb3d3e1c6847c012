/* replica/shared/answers.c - answers to the node that has forwarded a request. */
#include "replica/shared/shared.h"

#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "replica/replica_private.h"

enum {
    KEPT_BYTES_MAX =
        16 * 1024 * 1024, /* or half of MEMORY_OUTPUT; beyond it an answer is lost: its client waits in vain */
    CLOCKS_MS = 60000     /* a tenth of the longest time-out: the other node's clock may be as much slower */
};

bool answers_settle(const struct pending *request, uint64_t index, struct slice error)
{
    struct slice code;
    struct slice message;
    struct slice data;
    if (request->is_query)
        return false; /* its index is of the state that was asked, and not of an entry */
    if (index == 0 || error_unpack(error, &code, &message, &data) != STATUS_OK)
        return false;
    /* SESSION_EXPIRED and BUSY are not kept as the answer: an earlier attempt may have run, or may still run. */
    return !slice_equal(code, slice_text("SESSION_EXPIRED")) && !slice_equal(code, slice_text("BUSY"));
}

void answers_pack_lost(struct slice error, struct buffer *out)
{
    char text[600];
    struct slice code = {0};
    struct slice message = {0};
    struct slice data;
    CHECK(error_unpack(error, &code, &message, &data) == STATUS_OK);
    snprintf(text, sizeof text, "an attempt was lost, and the next one ended %.*s (%.*s): the outcome is unknown",
             (int)(code.size < 64 ? code.size : 64), (const char *)code.data,
             (int)(message.size < 300 ? message.size : 300), (const char *)message.data);
    const size_t start = out->size;
    error_pack(out, ERROR_LOST, text);
    const struct slice mark =
        pack_field_of(error, "public"); /* it applies to the quoted message too (wire/user.h) */
    if (mark.size > 0)
        pack_put_packed((struct pack_fields){.out = out, .start = start}, "public", mark);
}

static bool send_answer(struct replica *replica, node_id to, const struct message_forwarded *answer)
{
    const struct message message = {.type = MESSAGE_FORWARDED, .forwarded = *answer};
    return link_send_message(replica, to, &message, NULL, 0);
}

/* Notes that an answer was dropped whose client waits until then, in vain. */
static void note_dropped(struct replica *replica, uint64_t until)
{
    if (replica->answers.lost_until < until + CLOCKS_MS)
        replica->answers.lost_until = until + CLOCKS_MS;
}

/* Requests come on the link that the other node has made; answers go on this node's own link, which may be younger.
 * Right after a restart no answer can be sent yet, so it is kept for as long as its client waits. */
static void keep_answer(struct replica *replica, const struct pending *request,
                        const struct message_forwarded *answer)
{
    struct kept_answers *answers = &replica->answers;
    const size_t bytes = sizeof *answers->list + answer->value.size;
    if (answers->bytes + bytes > KEPT_BYTES_MAX || answers->bytes > memory_share(MEMORY_OUTPUT) / 2) {
        note_dropped(replica, request->deadline);
        return;
    }
    MEM_RESERVE(answers->list, answers->capacity, answers->count + 1);
    struct kept_answer *kept = &answers->list[answers->count++];
    *kept = (struct kept_answer){.to = request->origin, .until = request->deadline, .answer = *answer};
    buffer_append(&kept->value, answer->value.data, answer->value.size);
    answers->bytes += bytes;
}

void answers_turn(struct replica *replica)
{
    struct kept_answers *answers = &replica->answers;
    size_t left = 0;
    for (size_t i = 0; i < answers->count; i++) {
        struct kept_answer *kept = &answers->list[i];
        kept->answer.value = buffer_slice(&kept->value);
        if (replica->now.boot_ms < kept->until && !send_answer(replica, kept->to, &kept->answer)) {
            answers->list[left++] = *kept;
            continue;
        }
        if (replica->now.boot_ms >= kept->until)
            note_dropped(replica, kept->until);
        answers->bytes -= sizeof *kept + kept->value.size;
        buffer_close(&kept->value);
    }
    answers->count = left;
}

bool answers_all_sent(struct replica *replica, const struct link *link)
{
    const struct peer *peer = replica_peer(replica, link->peer);
    if (!replica->shutdown.ended || peer == NULL ||
        peer->contact.out != link) /* answers go on that link before this message */
        return false;
    for (size_t i = 0; i < replica->answers.count; i++)
        if (replica->answers.list[i].to == link->peer)
            return false;
    return replica->now.boot_ms >= replica->answers.lost_until;
}

void answers_free(struct replica *replica)
{
    for (size_t i = 0; i < replica->answers.count; i++)
        buffer_close(&replica->answers.list[i].value);
    mem_free(replica->answers.list);
}

/* The answers of a batch may be larger together than a frame. The error then says that the batch was executed. */
void answers_send(struct replica *replica, const struct pending *request, bool ok, bool definite, uint64_t index,
                  struct slice value)
{
    struct buffer error = {0};
    if (value.size > MESSAGE_VALUE_MAX) {
        definite = !ok || request->is_query;
        ok = false;
        error_pack(&error, ERROR_TOO_LARGE,
                   request->is_query ? "the answer is larger than 9 MB: ask for less at a time"
                                     : "it was done, but its answer is larger than 9 MB: ask for less at a time");
        value = buffer_slice(&error);
    }
    const struct message_forwarded answer = {.id = request->client,
                                             .ok = ok,
                                             .definite = definite,
                                             .index = index,
                                             .value = value,
                                             .cost = request->usage.cost};
    if (!send_answer(replica, request->origin, &answer))
        keep_answer(replica, request, &answer);
    buffer_close(&error);
}

void answers_check_invariants(const struct replica *replica)
{
    const struct kept_answers *answers = &replica->answers;
    size_t bytes = answers->count * sizeof *answers->list;
    for (size_t i = 0; i < answers->count; i++)
        bytes += answers->list[i].value.size;
    CHECK_EQ(answers->bytes, bytes);
}
