/* storage/log/last_frame.c - see storage/log/last_frame.h. */
#include "storage/log/last_frame.h"

#include <string.h>

#include "base/checksum.h"
#include "base/memory.h"

enum { SECTOR_BYTES = 512, CRC_BYTES = 4 };
enum { SALT_AT = 8, FRAME_BYTES_AT = 32 };                /* in a frame's header */
enum { SIZE_AT = 4, KIND_AT = 40, PAYLOAD_SIZE_AT = 44 }; /* in a record */

static uint32_t load32(const uint8_t *at)
{
    uint32_t value = 0;
    memcpy(&value, at, sizeof value);
    return value;
}

/* --- one wrong byte ----------------------------------------------------------------------------------------------- */

/* Undoes what a byte of zeros does to the register of CRC-32C. */
static uint32_t crc_step_back(uint32_t crc)
{
    for (int bit = 0; bit < 8; bit++)
        crc = crc >> 31 != 0 ? (crc ^ UINT32_C(0x82f63b78)) << 1 | 1 : crc << 1;
    return crc;
}

/* True if a header or record is the intended one. `proof` is its salt, or the chain before it. */
typedef bool is_proven(const uint8_t *at, size_t size, uint64_t proof);

static bool try_byte(uint8_t *at, size_t size, size_t place, uint32_t wrong, is_proven *proven, uint64_t proof)
{
    if (wrong == 0 || wrong > UINT8_MAX)
        return false;
    at[place] ^= (uint8_t)wrong;
    if (proven(at, size, proof))
        return true;
    at[place] ^= (uint8_t)wrong;
    return false;
}

/* Puts one byte right, in bytes that begin with the crc of the rest. A crc is linear: the difference of the two crcs is
 * that of the wrong bits, moved on by the bytes after them. Returns false, and changes nothing, if no byte will do. */
static bool repair(uint8_t *at, size_t size, is_proven *proven, uint64_t proof)
{
    uint32_t difference = load32(at) ^ crc32c(0, at + CRC_BYTES, size - CRC_BYTES);
    for (size_t place = 0; place < CRC_BYTES; place++) /* the stored crc may be what is wrong */
        if (try_byte(at, size, place, difference >> 8 * place, proven, proof))
            return true;
    for (size_t place = size; place-- > CRC_BYTES;) {
        difference = crc_step_back(difference);
        if (try_byte(at, size, place, difference, proven, proof))
            return true;
    }
    return false;
}

static bool is_header(const uint8_t *at, size_t size, uint64_t salt)
{
    struct frame frame;
    (void)size;
    return frame_decode(at, &frame) && frame.salt == salt;
}

static bool is_record(const uint8_t *at, size_t size, uint64_t chain)
{
    struct entry entry;
    return entry_decode(slice_make(at, size), &entry) == STATUS_OK &&
           entry_chain(slice_make(at, entry.size), chain) == entry.chain;
}

/* A record says its size twice, and either may be what is wrong. `room`: bytes up to the end of the frame. */
static bool repair_record(uint8_t *at, size_t room, uint64_t chain)
{
    if (room < ENTRY_HEADER_BYTES)
        return false;
    const size_t sizes[] = {load32(at + SIZE_AT), entry_size(load32(at + PAYLOAD_SIZE_AT))};
    for (size_t i = 0; i < (sizes[0] == sizes[1] ? 1u : 2u); i++)
        if (sizes[i] >= ENTRY_HEADER_BYTES && sizes[i] <= room && repair(at, sizes[i], is_record, chain))
            return true;
    return false;
}

/* --- torn or damaged ---------------------------------------------------------------------------------------------- */

bool last_frame_is_damaged_header(const uint8_t block[DISK_BLOCK_BYTES], uint64_t salt)
{
    struct frame frame;
    size_t wrong = 0;
    for (size_t i = 0; i < sizeof salt; i++)
        wrong += block[SALT_AT + i] != (uint8_t)(salt >> 8 * i);
    return wrong <= 1 && !frame_decode(block, &frame);
}

bool last_frame_lost_its_header(const struct last_frame *last)
{
    struct frame frame;
    const uint8_t *records = last->bytes.data + FRAME_HEADER_BYTES;
    if (last_frame_is_damaged_header(last->bytes.data, last->segment->salt))
        return !log_is_zeros(records, SECTOR_BYTES - FRAME_HEADER_BYTES);
    return !frame_decode(last->bytes.data, &frame) &&
           is_record(records, last->bytes.size - FRAME_HEADER_BYTES, last->chain);
}

/* True if the block begins as the header of a second append does, and its write has stopped within that. */
static bool is_stopped_second(const struct last_frame *last, const uint8_t *block)
{
    const struct frame second = {
        .type = FRAME_ENTRIES, .salt = last->segment->salt, .number = last->number + 1, .synced = last->number - 1};
    uint8_t known[FRAME_HEADER_BYTES]; /* from its crc to FRAME_BYTES_AT */
    frame_encode(known, &second);
    size_t same = CRC_BYTES;
    while (same < FRAME_BYTES_AT && block[same] == known[same])
        same++;
    const size_t stop = same < FRAME_BYTES_AT ? same : FRAME_HEADER_BYTES;
    return last_frame_is_damaged_header(block, second.salt) && log_is_zeros(block + stop, SECTOR_BYTES - stop);
}

static bool is_second(const struct last_frame *last, size_t at)
{
    struct frame frame;
    if (at + DISK_BLOCK_BYTES > last->bytes.size)
        return false;
    if (!frame_decode(last->bytes.data + at, &frame))
        return is_stopped_second(last, last->bytes.data + at);
    return frame.salt == last->segment->salt && frame_began_beside(&frame, last->number);
}

size_t last_frame_find_second(const struct last_frame *last)
{
    struct frame first;
    if (last->segment->packed)
        return 0;
    if (frame_decode(last->bytes.data, &first) && frame_follows(last->segment, &first, last->number - 1))
        return is_second(last, (size_t)frame_space(first.bytes)) ? (size_t)frame_space(first.bytes) : 0;
    for (size_t at = DISK_BLOCK_BYTES; at <= STORAGE_APPEND_BYTES_MAX; at += DISK_BLOCK_BYTES)
        if (is_second(last, at))
            return at;
    return 0;
}

/* True if a crash can have left the invalid record at `at` of a frame with `size` bytes. */
static bool may_be_torn(const uint8_t *bytes, size_t size, size_t at, bool reused)
{
    struct entry entry;
    size_t end = at + ENTRY_HEADER_BYTES; /* the fault is before it */
    if (end > size)
        return true;
    size_t stop = end - 1; /* a write that stopped, and has left this fault, did so here or before */
    if (entry_peek(slice_make(bytes + at, size - at), &entry) == STATUS_OK) {
        end += entry.payload.size;
        /* The loss of the last byte alone would have been repaired. */
        stop = entry.payload.size == 0 ? at + KIND_AT : end - 2;
    }
    if (log_is_zeros(bytes + stop, size - stop))
        return true;
    for (size_t sector = at - at % SECTOR_BYTES; sector < end; sector += SECTOR_BYTES)
        if (sector > 0 && (reused || log_is_zeros(bytes + sector, SECTOR_BYTES)))
            return true;
    return false;
}

/* Repairs the records in `bytes`, a copy of the frame, as far as it can. */
static enum last_frame_verdict judge_records(const struct last_frame *last, const struct frame *frame,
                                             uint8_t *bytes)
{
    struct entry entry;
    uint64_t chain = last->chain;
    size_t at = FRAME_HEADER_BYTES;
    for (uint32_t i = 0; i < frame->count; i++, at += entry.size) {
        const struct slice rest = slice_make(bytes + at, frame->bytes - at);
        if (!is_record(rest.data, rest.size, chain) && !repair_record(bytes + at, rest.size, chain))
            return may_be_torn(bytes, frame->bytes, at, last->segment->reused) ? LAST_FRAME_TORN
                                                                               : LAST_FRAME_DAMAGED;
        if (entry_peek(rest, &entry) != STATUS_OK || entry.index != frame->first + i)
            return LAST_FRAME_DAMAGED;
        chain = entry.chain;
    }
    return at == frame->bytes ? LAST_FRAME_REPAIRED : LAST_FRAME_DAMAGED;
}

enum last_frame_verdict last_frame_judge(const struct last_frame *last, uint8_t **repaired, size_t *space)
{
    uint8_t header[FRAME_HEADER_BYTES];
    struct frame frame;
    memcpy(header, last->bytes.data, sizeof header);
    if (last_frame_lost_its_header(last) && !repair(header, sizeof header, is_header, last->segment->salt))
        return LAST_FRAME_DAMAGED;
    if (!frame_decode(header, &frame) || frame.salt != last->segment->salt || frame.number != last->number ||
        frame.type != FRAME_ENTRIES || !frame_makes_sense(&frame) || frame_space(frame.bytes) > last->bytes.size)
        return LAST_FRAME_TORN;
    *space = (size_t)frame_space(frame.bytes);
    uint8_t *bytes = mem_alloc_aligned(DISK_BLOCK_BYTES, *space);
    memcpy(bytes, last->bytes.data, *space);
    memcpy(bytes, header, sizeof header);
    enum last_frame_verdict verdict = judge_records(last, &frame, bytes);
    if (verdict == LAST_FRAME_REPAIRED && memcmp(bytes, last->bytes.data, *space) == 0)
        verdict = LAST_FRAME_DAMAGED; /* the caller has found it invalid */
    if (verdict == LAST_FRAME_REPAIRED)
        *repaired = bytes;
    else
        mem_free(bytes);
    return verdict;
}
