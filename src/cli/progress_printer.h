/* cli/progress_printer.h - a thread that prints the progress of long work to standard error: on a terminal as one line
 * that changes, otherwise as a new line after one second, and then every five.
 */
#ifndef CLI_PROGRESS_PRINTER_H
#define CLI_PROGRESS_PRINTER_H

#include "machine/snapshot/snapshot.h"

struct progress_printer;

/* `what` ("reading the snapshot") and `progress` are borrowed until progress_printer_stop. */
struct progress_printer *progress_printer_start(const char *what, struct snapshot_progress *progress);

/* Ends the thread and frees the printer. */
void progress_printer_stop(struct progress_printer *progress_printer);

#endif
