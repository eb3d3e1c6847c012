/* storage/log/packing.h - takes the padding out of sealed segments.
 *
 * A write fills whole blocks, so a log of single small commands is mostly padding. A sealed segment whose frames of
 * entries would fill at most a quarter of it is packed (storage/log/log.h has the format). Each of these is a step or several,
 * and writes of the log run between steps:
 *
 * 1. Read the segment, check it as a start would, and write the merged frames to the file "log-packing".
 * 2. Sync that file.
 * 3. Read it back from the disk, with the same checks.
 * 4. Exchange the two names, and sync the directory. Where the file system cannot do that, rename.
 * 5. Make the large file a free file of the log, or remove it.
 *
 * So the segment's name always has a whole file, and "log-packing" is never needed: a start removes it. Only the log
 * thread calls these functions.
 */
#ifndef STORAGE_LOG_PACKING_H
#define STORAGE_LOG_PACKING_H

#include "storage/storage.h"

#define PACKING_FILE "log-packing"

/* True if a segment is being packed, or is worth it. */
bool storage_wants_packing(const struct storage *storage);

/* Does one step, which reads at most tail_step_bytes or one frame. Packing begins only if it leaves `leave` bytes of the volume
 * free, beside the log's next segment. *more: this segment needs another step.
 *
 * Returns OK, also if nothing is to do. Otherwise storage_why has a sentence, and the log goes on as it was:
 *   CORRUPT, NOT_FOUND  the segment is damaged, or missing
 *   NO_SPACE            there is no room; a later call tries this segment again
 *   IO                  any other failure
 * After all but NO_SPACE, the segment stays as it is until the next start. */
enum status storage_packing_step(struct storage *storage, uint64_t leave, bool *more) MUST_USE;

#endif
