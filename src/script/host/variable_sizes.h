/* script/host/variable_sizes.h - names a large variable in the errors of a call that uses it. Private to script/. */
#ifndef SCRIPT_HOST_VARIABLE_SIZES_H
#define SCRIPT_HOST_VARIABLE_SIZES_H

#include <stddef.h>

struct state_member;
struct vm;

/* The call reads or writes a variable of this size. From runtime 6 on, a large one sets budget.advice. Charges nothing. */
void variable_note_size(struct vm *vm, const struct state_member *variable, size_t bytes);

#endif
