/* replica/restore/restore_private.h - what restoring a file and recovering a directory share. Private to
 * replica/restore*.c. */
#ifndef REPLICA_RESTORE_RESTORE_PRIVATE_H
#define REPLICA_RESTORE_RESTORE_PRIVATE_H

#include "replica/restore/restore.h"

/* Appends a text to a sentence. */
void restore_say(struct buffer *why, const char *text);

/* Appends what the disk says, if it failed; returns `status`. */
enum status restore_io(struct disk *disk, enum status status, struct buffer *why);

/* Drops the tokens that `choices` names. INVALID: a name is unknown, or the choices leave open what becomes of a token. */
enum status restore_review_tokens(struct machine *machine, const struct restore_choices *choices,
                                  struct buffer *why) MUST_USE;

/* Makes the machine one before a new cluster, `step` entries further, and writes it as SNAPSHOT_NEW; tells in the
 * report. */
enum status restore_write(struct machine *machine, const struct restore_choices *choices, struct disk *disk,
                          uint64_t step, struct snapshot_progress *progress, struct restore_report *report,
                          struct buffer *why) MUST_USE;

#endif
