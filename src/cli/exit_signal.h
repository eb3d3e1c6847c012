/* cli/exit_signal.h - makes SIGTERM and SIGINT stop the process while no event loop handles them.
 *
 * Their default action is not enough: the kernel discards such signals for process 1, as which a node runs in a container.
 */
#ifndef CLI_EXIT_SIGNAL_H
#define CLI_EXIT_SIGNAL_H

enum { EXIT_SIGNAL_AS_SHELL = -1 }; /* 128 plus the signal's number, as a shell reports the default action */

/* From now on, both signals exit the process at once with this code. Files are then as after a crash. */
void exit_signal_install(int exit_code);

/* Works like exit_signal_install, and keeps SIGHUP pending until a node's loop can reload its configuration. */
void exit_signal_install_for_node(int exit_code);

#endif
