/* node/crash.h - keeps a node from crashing at the same entry after every start.
 *
 * If a thread faults or aborts while it applies an entry, a signal handler writes the file "crashed-at", and the process dies
 * as it would have. Later starts of the same binary park before that entry. Nothing is written ahead of time, so kill -9 and
 * power loss leave no note. Signal handlers belong to the process, so embedded nodes have none of this.
 */
#ifndef NODE_CRASH_H
#define NODE_CRASH_H

#include "machine/machine.h"

/* Installs the handlers. Call it once, before the node's first thread starts. */
void crash_watch(const char *directory);

/* Runs the body of a thread. After crash_watch, the thread takes fault signals, even if its stack has overflowed. */
void *crash_run_thread(void *(*run)(void *argument), void *argument);

/* Returns this binary's last crash in the watched directory. Its index is 0 if there was none. */
struct machine_crash crash_read(void);

#endif
