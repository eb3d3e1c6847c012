/* library/process.h - prepares the library for the program's forks and its exit. */
#ifndef LIBRARY_PROCESS_H
#define LIBRARY_PROCESS_H

#include "library/handle.h"

/* Call it before any use of Lua or OpenSSL. Returns NULL, or why no node can run in this process. */
const char *process_prepare(void);

/* The node of a listed handle is stopped before OpenSSL cleans up. */
void process_add(struct tidelock *handle);
void process_remove(struct tidelock *handle);

/* True once the exit stops the nodes. Exit handlers may use a node, so that happens late, when static objects may already be
 * destroyed. From then on, a node must not call the program. Its disk is left as after a crash. */
bool process_program_is_gone(void);

/* Calls `log`, until the exit ends that. An exit handler that uses a node gets its log again, by process_note_use. */
void process_log(const struct tidelock *handle, int level, const char *line);
void process_note_use(void);

#endif
