/* storage/log/log_format.c - the names of segments, and the bytes of their headers and frames. See storage/log/log.h. */
#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "storage/log/log.h"

enum { SEGMENT_MAGIC = 0x32474553, SEGMENT_CRC_BYTES = 72, FLAG_REUSED = 1, FLAG_PACKED = 2 };

void segment_name(char name[DISK_NAME_MAX], uint64_t number)
{
    snprintf(name, DISK_NAME_MAX, "log-%08llx", (unsigned long long)number);
}

static void put(uint8_t *at, const void *value, size_t size)
{
    memcpy(at, value, size);
}

void segment_encode(uint8_t block[DISK_BLOCK_BYTES], const struct segment *segment)
{
    memset(block, 0, DISK_BLOCK_BYTES);
    uint32_t magic = SEGMENT_MAGIC;
    put(block + 4, &magic, 4);
    put(block + 8, &segment->number, 8);
    put(block + 16, &segment->salt, 8);
    put(block + 24, &segment->bytes, 8);
    put(block + 32, &segment->before, 8);
    put(block + 40, &segment->base.index, 8);
    put(block + 48, &segment->base.term, 8);
    put(block + 56, &segment->base.chain, 8);
    block[64] = (uint8_t)((segment->reused ? FLAG_REUSED : 0) | (segment->packed ? FLAG_PACKED : 0));
    uint32_t crc = crc32c(0, block + 4, SEGMENT_CRC_BYTES - 4);
    put(block, &crc, 4);
}

bool segment_decode(const uint8_t *at, struct segment *segment)
{
    uint32_t crc = 0;
    uint32_t magic = 0;
    memcpy(&crc, at, 4);
    memcpy(&magic, at + 4, 4);
    if (magic != SEGMENT_MAGIC || crc != crc32c(0, at + 4, SEGMENT_CRC_BYTES - 4))
        return false;
    memcpy(&segment->number, at + 8, 8);
    memcpy(&segment->salt, at + 16, 8);
    memcpy(&segment->bytes, at + 24, 8);
    segment->bytes -= segment->bytes % DISK_BLOCK_BYTES; /* the log reads and writes only whole blocks */
    memcpy(&segment->before, at + 32, 8);
    memcpy(&segment->base.index, at + 40, 8);
    memcpy(&segment->base.term, at + 48, 8);
    memcpy(&segment->base.chain, at + 56, 8);
    segment->reused = (at[64] & FLAG_REUSED) != 0;
    segment->packed = (at[64] & FLAG_PACKED) != 0;
    return true;
}

void frame_encode(uint8_t header[FRAME_HEADER_BYTES], const struct frame *frame)
{
    put(header + 4, &frame->type, 4);
    put(header + 8, &frame->salt, 8);
    put(header + 16, &frame->number, 8);
    put(header + 24, &frame->synced, 8);
    put(header + 32, &frame->bytes, 4);
    put(header + 36, &frame->count, 4);
    put(header + 40, &frame->first, 8);
    put(header + 48, &frame->last, 8);
    put(header + 56, &frame->last_term, 8);
    put(header + 64, &frame->last_chain, 8);
    uint32_t crc = crc32c(0, header + 4, FRAME_HEADER_BYTES - 4);
    put(header, &crc, 4);
}

bool frame_decode(const uint8_t *at, struct frame *frame)
{
    uint32_t crc = 0;
    memcpy(&crc, at, 4);
    if (crc != crc32c(0, at + 4, FRAME_HEADER_BYTES - 4))
        return false;
    memcpy(&frame->type, at + 4, 4);
    memcpy(&frame->salt, at + 8, 8);
    memcpy(&frame->number, at + 16, 8);
    memcpy(&frame->synced, at + 24, 8);
    memcpy(&frame->bytes, at + 32, 4);
    memcpy(&frame->count, at + 36, 4);
    memcpy(&frame->first, at + 40, 8);
    memcpy(&frame->last, at + 48, 8);
    memcpy(&frame->last_term, at + 56, 8);
    memcpy(&frame->last_chain, at + 64, 8);
    return frame->type >= FRAME_ENTRIES && frame->type <= FRAME_RESET && frame->bytes >= FRAME_HEADER_BYTES;
}

uint64_t frame_space(uint64_t bytes)
{
    return (bytes + DISK_BLOCK_BYTES - 1) / DISK_BLOCK_BYTES * DISK_BLOCK_BYTES;
}

bool frame_makes_sense(const struct frame *frame)
{
    return frame->last <= RAFT_NUMBER_MAX && frame->last_term <= RAFT_NUMBER_MAX &&
           (frame->type != FRAME_ENTRIES
                ? frame->count == 0
                : frame->count > 0 && frame->first > 0 && frame->last - frame->first == (uint64_t)frame->count - 1);
}

bool frame_began_beside(const struct frame *frame, uint64_t number)
{
    return frame->type == FRAME_ENTRIES && frame->number == number + 1 && frame->synced == number - 1;
}

bool frame_follows(const struct segment *segment, const struct frame *frame, uint64_t number)
{
    if (frame->salt != segment->salt)
        return false;
    if (!segment->packed)
        return frame->number == number + 1;
    return frame->number > number && frame->synced == number;
}

bool log_is_zeros(const uint8_t *at, size_t size)
{
    return size == 0 || (at[0] == 0 && memcmp(at, at + 1, size - 1) == 0); /* each byte equals the one before it */
}
