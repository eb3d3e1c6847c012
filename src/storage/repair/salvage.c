/* storage/repair/salvage.c - see storage/repair/salvage.h. */
#include "storage/repair/salvage.h"

#include <string.h>

#include "base/memory.h"
#include "storage/log/last_frame.h"

enum { RECORD_ALIGNMENT = 8, SEGMENT_BLOCKS_LEAST = 4 };

static enum status load(struct salvage *salvage, uint64_t number)
{
    if (salvage->loaded == number)
        return STATUS_OK;
    mem_free(salvage->bytes);
    const enum status status =
        segment_read(salvage->disk, number, true, &salvage->bytes, &salvage->size, &salvage->unreadable);
    salvage->loaded = status == STATUS_OK ? number : 0;
    return status;
}

/* --- records ------------------------------------------------------------------------------------------------------ */

/* Moves *at to the next intact record before `to`. Returns false if there is none. */
static bool find_record(const struct salvage *salvage, uint64_t *at, uint64_t to, struct entry *entry)
{
    to = to < salvage->size ? to : salvage->size;
    for (; *at + ENTRY_HEADER_BYTES <= to; *at += RECORD_ALIGNMENT) {
        uint64_t head = 0;
        memcpy(&head, salvage->bytes + *at, sizeof head);
        if (head != 0 && entry_decode(slice_make(salvage->bytes + *at, (size_t)(to - *at)), entry) == STATUS_OK)
            return true;
    }
    return false;
}

static void find_runs(struct salvage *salvage)
{
    struct entry entry;
    struct salvage_run *run = NULL;
    uint64_t chain = 0;
    size_t bytes = 0;
    for (uint64_t at = 0; find_record(salvage, &at, salvage->size, &entry); at += entry.size) {
        if (run == NULL || bytes >= SALVAGE_RUN_BYTES || entry.index != run->last + 1 ||
            entry_chain(slice_make(salvage->bytes + at, entry.size), chain) != entry.chain) {
            MEM_RESERVE(salvage->runs, salvage->runs_capacity, salvage->runs_count + 1);
            run = &salvage->runs[salvage->runs_count++];
            *run = (struct salvage_run){.segment = salvage->loaded, .from = at, .first = entry.index};
            bytes = 0;
        }
        run->to = at + entry.size;
        run->last = run->stood = entry.index;
        run->last_term = entry.term;
        chain = entry.chain;
        bytes += entry.size;
    }
}

enum status salvage_read(struct salvage *salvage, const struct salvage_run *run, raft_index first, raft_index last,
                         struct buffer *records)
{
    struct entry entry;
    const enum status status = load(salvage, run->segment);
    for (uint64_t at = run->from; status == STATUS_OK && find_record(salvage, &at, run->to, &entry);
         at += entry.size)
        if (entry.index >= first && entry.index <= last)
            buffer_append(records, salvage->bytes + at, entry.size);
    return status;
}

/* --- frames ------------------------------------------------------------------------------------------------------- */

/* The log as of one write. */
struct step {
    uint64_t number;
    uint64_t behind; /* the offset of the next frame; 0: this step is not known */
    struct storage_base end;
};

/* The findings in the files so far, which the next one must fit. */
struct survey {
    struct salvage *salvage;
    uint64_t end_number; /* write number after which the log ended with salvage->end */
    bool next;           /* the last file ends with a next frame, for this salt: */
    uint64_t next_salt;
    bool foreign;    /* a file contradicts those before it */
    uint64_t flawed; /* offset of the newest frame, if a record is invalid and `before` is known; else 0 */
    struct storage_base before; /* the last entry before that frame */
    struct step steps[2];       /* before the newest frame of the file, and before the one before it */
};

static void add_flaw(struct salvage *salvage, raft_index index, uint64_t offset)
{
    MEM_RESERVE(salvage->flaws, salvage->flaws_capacity, salvage->flaws_count + 1);
    salvage->flaws[salvage->flaws_count++] =
        (struct salvage_flaw){.index = index, .segment = salvage->loaded, .offset = offset};
}

/* Notes the damaged records of a frame, from the entry `index` at `at` on. Those that lie together get one offset. */
static void add_flaws(struct salvage *salvage, raft_index index, uint64_t at, raft_index last, uint64_t end)
{
    struct entry entry;
    end = end < salvage->size ? end : salvage->size;
    add_flaw(salvage, index++, at);
    while (index <= last && at < end) {
        uint64_t next = at;
        const bool found = find_record(salvage, &next, end, &entry);
        const raft_index intact = found && entry.index <= last ? entry.index : last + 1;
        for (uint64_t room = next - at; index < intact && room >= ENTRY_HEADER_BYTES; room -= ENTRY_HEADER_BYTES)
            add_flaw(salvage, index++, at);
        if (!found)
            return;
        index = intact >= index ? intact + 1 : index;
        at = next + entry.size;
    }
}

/* Notes the configurations among a frame's records, up to the first damaged one. Returns true if there is one. */
static bool see_entries(struct salvage *salvage, uint64_t offset, const struct frame *frame)
{
    struct entry entry;
    uint64_t at = offset + FRAME_HEADER_BYTES;
    for (raft_index index = frame->first; index <= frame->last; index++, at += entry.size) {
        if (at > salvage->size ||
            entry_decode(slice_make(salvage->bytes + at, (size_t)(salvage->size - at)), &entry) != STATUS_OK ||
            entry.index != index) {
            add_flaws(salvage, index, at, frame->last, offset + frame->bytes);
            return true;
        }
        if (entry.kind != ENTRY_CONFIGURATION)
            continue;
        salvage->configuration_index = index;
        buffer_clear(&salvage->configuration);
        buffer_append(&salvage->configuration, entry.payload.data, entry.payload.size);
    }
    return false;
}

static void see_cut(struct salvage *salvage, uint64_t offset, raft_index last)
{
    for (size_t i = 0; i < salvage->runs_count; i++) {
        struct salvage_run *run = &salvage->runs[i];
        if ((run->segment < salvage->loaded || run->from < offset) && run->stood > last)
            run->stood = last;
    }
}

/* True if a frame at `offset` is newer than the write with this number. */
static bool frame_after(const struct salvage *salvage, uint64_t offset, uint64_t number, struct frame *frame)
{
    return offset + DISK_BLOCK_BYTES <= salvage->size && frame_decode(salvage->bytes + offset, frame) &&
           frame->number > number;
}

/* Goes through the frames that have this salt. Returns the offset behind the newest; 0: there is none. */
static uint64_t see_frames(struct survey *survey, uint64_t salt)
{
    struct salvage *salvage = survey->salvage;
    const uint64_t before = salvage->write_number;
    uint64_t behind = 0;
    struct frame frame;
    for (uint64_t offset = 0; offset < salvage->size; offset += DISK_BLOCK_BYTES) {
        if (!frame_after(salvage, offset, before, &frame) || frame.salt != salt)
            continue;
        if (!frame_makes_sense(&frame)) {
            survey->foreign = true;
            continue;
        }
        const bool flawed = frame.type == FRAME_ENTRIES && see_entries(salvage, offset, &frame);
        if (frame.number > salvage->write_number) {
            survey->flawed = flawed && frame.number == survey->end_number + 1 ? offset : 0;
            survey->before = salvage->end;
            survey->steps[1] = survey->steps[0];
            survey->steps[0] =
                (struct step){salvage->write_number, behind > 0 ? behind : DISK_BLOCK_BYTES, salvage->end};
        }
        if (frame.type == FRAME_CUT || frame.type == FRAME_RESET)
            see_cut(salvage, offset, frame.last);
        if (frame.type != FRAME_NEXT && frame.number > survey->end_number) {
            survey->end_number = frame.number;
            salvage->end = (struct storage_base){frame.last, frame.last_term, frame.last_chain};
        }
        if (frame.number <= salvage->write_number)
            continue;
        salvage->write_number = frame.number;
        survey->next = frame.type == FRAME_NEXT;
        survey->next_salt = frame.first;
        behind = offset + frame_space(frame.bytes);
    }
    return behind;
}

/* True if the newest frame is not where it was to be written: the frame before it leaves no room for the writes between
 * them, or is no neighbour while older frames follow. *behind gets the offset behind all frames. */
static bool is_misplaced(const struct salvage *salvage, uint64_t before, uint64_t salt, uint64_t *behind)
{
    struct frame frame;
    uint64_t number = before;
    bool found = false, fits = true, follows = true;
    *behind = DISK_BLOCK_BYTES;
    for (uint64_t offset = 0; offset < salvage->size; offset += DISK_BLOCK_BYTES) {
        if (!frame_after(salvage, offset, before, &frame) || frame.salt != salt || !frame_makes_sense(&frame))
            continue;
        fits &= !found || follows;
        if (frame.number == salvage->write_number) {
            found = true;
            follows = offset == *behind && frame.number == number + 1;
            fits = offset >= *behind &&
                   (number == before || frame.number - number - 1 <= (offset - *behind) / DISK_BLOCK_BYTES);
        }
        number = frame.number;
        *behind = offset + frame_space(frame.bytes);
    }
    return !fits;
}

/* True if the file has a frame that is newer than `number`, with another salt than `salt`. NULL: with any. */
static bool has_other_frames(const struct salvage *salvage, uint64_t number, const uint64_t *salt)
{
    struct frame frame;
    for (uint64_t offset = 0; offset < salvage->size; offset += DISK_BLOCK_BYTES)
        if (frame_after(salvage, offset, number, &frame) && (salt == NULL || frame.salt != *salt))
            return true;
    return false;
}

/* Finds the salt of a file without a header in its first frame. No user's bytes can be in that place. */
static bool guess_salt(const struct salvage *salvage, uint64_t *salt)
{
    struct frame first;
    if (!frame_after(salvage, DISK_BLOCK_BYTES, salvage->write_number, &first))
        return false;
    *salt = first.salt;
    return !has_other_frames(salvage, first.number, salt);
}

/* True if the file looks like one whose header a crash has kept from being written. */
static bool is_blank(const struct salvage *salvage)
{
    return salvage->size >= SEGMENT_BLOCKS_LEAST * DISK_BLOCK_BYTES &&
           log_is_zeros(salvage->bytes, DISK_BLOCK_BYTES) && !unreadable_at(&salvage->unreadable, DISK_BLOCK_BYTES);
}

static struct slice bytes_from(const struct salvage *salvage, uint64_t offset)
{
    return slice_make(salvage->bytes + offset, (size_t)(salvage->size - offset));
}

/* True if a damaged header shows that entries were written at `offset`, or that some frame was written after it. */
static bool has_damaged_header(const struct salvage *salvage, uint64_t offset, const struct segment *segment)
{
    if (offset >= salvage->size)
        return false;
    const struct last_frame last = {
        .segment = segment, .chain = salvage->end.chain, .bytes = bytes_from(salvage, offset)};
    for (uint64_t at = offset + DISK_BLOCK_BYTES; at < salvage->size; at += DISK_BLOCK_BYTES)
        if (last_frame_is_damaged_header(salvage->bytes + at, segment->salt))
            return true;
    return last_frame_lost_its_header(&last);
}

/* A damaged mark at `behind` shows that the frames before it were whole. */
static bool is_proven_whole(const struct salvage *salvage, uint64_t behind, uint64_t salt)
{
    return behind < salvage->size && last_frame_is_damaged_header(salvage->bytes + behind, salt);
}

/* Judges the newest frame, which has an invalid record and ends at `behind`. If damage has reached the end of its
 * padding, it may have gone on over later frames. */
static void judge_newest(const struct survey *survey, const struct segment *segment, uint64_t behind)
{
    struct salvage *salvage = survey->salvage;
    const struct last_frame last = {.segment = segment,
                                    .number = salvage->write_number,
                                    .chain = survey->before.chain,
                                    .bytes = bytes_from(salvage, survey->flawed)};
    uint8_t *repaired = NULL;
    size_t space = 0;
    uint64_t padding = 0;
    const enum last_frame_verdict verdict = last_frame_judge(&last, &repaired, &space);
    mem_free(repaired);
    memcpy(&padding, salvage->bytes + behind - sizeof padding, sizeof padding);
    if (verdict == LAST_FRAME_DAMAGED && padding != 0)
        salvage->end_known = false;
    salvage->may_be_torn = verdict == LAST_FRAME_TORN && !is_proven_whole(salvage, behind, segment->salt);
    salvage->before_torn = survey->before;
}

/* If the newest frame was written beside the one before it, and that is torn, a sound log would cut both. */
static void judge_overlap(const struct survey *survey, const struct segment *segment)
{
    struct salvage *salvage = survey->salvage;
    const struct step *step = &survey->steps[survey->steps[0].number + 1 == salvage->write_number ? 1 : 0];
    if (step->behind == 0 || step->behind >= salvage->size || step->number + 2 != salvage->write_number)
        return;
    const struct last_frame first = {.segment = segment,
                                     .number = step->number + 1,
                                     .chain = step->end.chain,
                                     .bytes = bytes_from(salvage, step->behind)};
    uint8_t *repaired = NULL;
    size_t space = 0;
    if (last_frame_find_second(&first) > 0 && last_frame_judge(&first, &repaired, &space) == LAST_FRAME_TORN) {
        salvage->may_be_torn = true;
        salvage->before_torn = step->end;
    }
    mem_free(repaired);
}

/* Notes that the records of the loaded file from `offset` on are left over. */
static void leave_over(struct salvage *salvage, uint64_t offset)
{
    for (size_t i = salvage->runs_count; i-- > 0 && salvage->runs[i].segment == salvage->loaded;)
        if (salvage->runs[i].from >= offset)
            salvage->runs[i].stood = 0;
}

/* Sees a file that has neither a header nor a frame of its own. If it begins with an old frame, it was reused and never
 * written. Its records may be those of a packed segment, and a later segment may have cut them. */
static void see_unbegun(struct salvage *salvage, bool end_known)
{
    struct frame first;
    salvage->end_known = end_known;
    if (salvage->size >= 2 * DISK_BLOCK_BYTES && frame_decode(salvage->bytes + DISK_BLOCK_BYTES, &first) &&
        first.number <= salvage->write_number)
        leave_over(salvage, 0);
}

/* Finds out where the log ended, if the loaded file is its last one. */
static void see_file(struct survey *survey, bool adjacent)
{
    struct salvage *salvage = survey->salvage;
    const bool announced = adjacent && survey->next;
    const bool ended_before =
        announced ? survey->end_number + 1 == salvage->write_number : adjacent && salvage->end_known;
    struct segment segment = {.reused = true}; /* without a header, that is unknown */
    uint64_t salt = survey->next_salt;
    const bool header = salvage->size >= DISK_BLOCK_BYTES && segment_decode(salvage->bytes, &segment);
    survey->next = salvage->end_known = salvage->may_be_torn = false;
    survey->flawed = 0;
    survey->steps[0] = (struct step){0};
    salvage->guessed = !header && !announced;
    if (header && (segment.number != salvage->loaded || segment.before < salvage->write_number ||
                   (announced && segment.salt != salt) || segment.base.index > RAFT_NUMBER_MAX)) {
        survey->foreign = true;
        return;
    }
    if (header) {
        salt = segment.salt;
        salvage->end = segment.base;
        salvage->write_number = survey->end_number = segment.before;
    } else if (!announced && !guess_salt(salvage, &salt)) {
        see_unbegun(salvage,
                    ended_before && is_blank(salvage) && !has_other_frames(salvage, salvage->write_number, NULL));
        return;
    }
    segment.salt = salt;
    const uint64_t before = salvage->write_number;
    const uint64_t behind = see_frames(survey, salt);
    if (behind == 0 && !header) {
        see_unbegun(salvage,
                    ended_before && is_blank(salvage) && !has_damaged_header(salvage, DISK_BLOCK_BYTES, &segment));
        return;
    }
    /* Zeros before the end of a short file prove nothing: frames may have been lost with the rest. Without a header, the
     * place of the next frame must be there. */
    uint64_t behind_all = 0;
    const bool misplaced = !segment.packed && is_misplaced(salvage, before, salt, &behind_all);
    const uint64_t next_frame = misplaced ? behind_all : behind > 0 ? behind : DISK_BLOCK_BYTES;
    const bool whole = next_frame < salvage->size && (!header || salvage->size >= segment.bytes);
    salvage->end_known = !survey->next && whole;
    if (misplaced || has_damaged_header(salvage, next_frame, &segment) ||
        unreadable_at(&salvage->unreadable, next_frame) || segment.packed)
        salvage->end_known = false;
    if (salvage->end_known && survey->flawed != 0 && behind < salvage->size)
        judge_newest(survey, &segment, behind);
    if (salvage->end_known && behind > 0 && (header || ended_before) && !is_proven_whole(salvage, behind, salt))
        judge_overlap(survey, &segment);
    if (unreadable_first(&salvage->unreadable, survey->steps[1].behind, next_frame) < next_frame)
        salvage->may_be_torn = false; /* the zeros are not those of a torn write */
    leave_over(salvage, next_frame);
}

enum status salvage_open(struct disk *disk, struct salvage *salvage)
{
    struct segment_numbers numbers = {0};
    struct survey survey = {.salvage = salvage};
    *salvage = (struct salvage){.disk = disk};
    enum status status = segment_list(disk, "log-", &numbers);
    for (size_t i = 0; i < numbers.count && status == STATUS_OK; i++) {
        status = load(salvage, numbers.list[i]);
        if (status != STATUS_OK)
            break;
        find_runs(salvage);
        see_file(&survey, i > 0 && numbers.list[i] == salvage->newest + 1);
        salvage->newest = numbers.list[i];
    }
    mem_free(numbers.list);
    /* A first segment without entries was made in place of a log that is gone. */
    if (survey.foreign || (salvage->newest == 1 && salvage->end.index == 0))
        salvage->end_known = false;
    return status;
}

void salvage_close(struct salvage *salvage)
{
    mem_free(salvage->runs);
    mem_free(salvage->flaws);
    mem_free(salvage->bytes);
    mem_free(salvage->unreadable.offsets);
    buffer_close(&salvage->configuration);
    *salvage = (struct salvage){0};
}
