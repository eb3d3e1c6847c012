/* storage/log/last_frame.h - judges an invalid frame that no later write proves. Private to storage/.
 *
 * If a crash has torn it, nobody has acknowledged it, and it must go: else a cluster could not start after a power
 * failure. If it was written and has rotted since, it may have been acknowledged, and must not go.
 *
 * A disk writes a sector whole or not at all. So a torn frame differs from the intended one only in sectors that still
 * hold what they held before: zeros in a new file, anything in a reused one. A write that stops within a sector and
 * leaves zeros from there on counts as torn, too. The rules, in this order:
 *
 * 1. One wrong byte in the header, and one in each record, is put right. The checksum says where it is; the salt, or
 *    the chain, proves the result. The frame is then the one that was to be written, so its past does not matter.
 * 2. A header or record that is wrong although all its sectors were written is damage. The first sector was written
 *    if it has the segment's salt, which no older bytes have, or a record that follows the chain. In a new file, any
 *    sector was that is not all zeros.
 * 3. All else counts as torn, because a crash can leave the same bytes.
 *
 * A second append may have been out beside the frame. Its header names the write before both as the last synced one, so it
 * does not show that the frame was ever whole. It was not acknowledged before the frame, and goes with a torn one.
 *
 * Only frames with records are judged. A mark promises nothing. A cut is acknowledged with the records after it, a reset
 * is made again from its snapshot, and the header of the next segment shows that a next frame is missing.
 */
#ifndef STORAGE_LOG_LAST_FRAME_H
#define STORAGE_LOG_LAST_FRAME_H

#include "storage/log/log.h"

enum last_frame_verdict { LAST_FRAME_TORN, LAST_FRAME_REPAIRED, LAST_FRAME_DAMAGED };

struct last_frame {
    const struct segment *segment;
    uint64_t number;    /* the write number that it must have */
    uint64_t chain;     /* of the entry before it */
    struct slice bytes; /* from its place to the end of the file, in whole blocks */
};

/* With REPAIRED, *repaired is the frame's *space bytes as they were to be written, aligned; the caller frees them. */
enum last_frame_verdict last_frame_judge(const struct last_frame *last, uint8_t **repaired, size_t *space);

/* Returns the offset in `bytes` of the header of an append that began while this frame was out; 0: there is none. */
size_t last_frame_find_second(const struct last_frame *last);

/* True if a frame with records was written to this place, and its header is damaged. */
bool last_frame_lost_its_header(const struct last_frame *last);

/* True if a frame of any type was written to `block` with this salt, and its header is damaged. Then no frame before it
 * is the last one. */
bool last_frame_is_damaged_header(const uint8_t block[DISK_BLOCK_BYTES], uint64_t salt);

#endif
