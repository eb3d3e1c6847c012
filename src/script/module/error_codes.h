/* script/module/error_codes.h - finds a service's error codes in its sources, for the types of clients. */
#ifndef SCRIPT_MODULE_ERROR_CODES_H
#define SCRIPT_MODULE_ERROR_CODES_H

#include "base/slice.h"

enum { ERROR_CODES_MAX = 200 };

/* Appends a sorted MessagePack list of the codes in quotes that follow "fail", "need" or "code" on a line of `sources`, or
 * nothing if there are none. A computed code is not found, so no behaviour may depend on the list. */
void error_codes_pack(struct slice sources, struct buffer *out);

#endif
