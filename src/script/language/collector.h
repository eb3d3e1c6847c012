/* script/language/collector.h - postpones garbage collection until a long entry has ended.
 *
 * Nothing that a call allocates outlives it. During the call, the collector would mark those objects again and again,
 * and free few of them. Afterwards it marks only the modules. No result and no cost depends on when it runs.
 */
#ifndef SCRIPT_LANGUAGE_COLLECTOR_H
#define SCRIPT_LANGUAGE_COLLECTOR_H

struct vm;

/* For the budget's hook. Once an entry has run for a while, the collector waits until the heap has 16 MiB, or a
 * sixteenth of its bound if that is less. */
void collector_postpone(struct vm *vm);

/* Does the work that was postponed. Call it when an entry ends with vm->postponed_at set. Raises nothing. */
void collector_catch_up(struct vm *vm);

#endif
