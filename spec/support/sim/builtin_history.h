/* spec/support/sim/builtin_history.h - what clients of spec/fixtures/builtin_service.lua did and were told, as a history
 * (tools/history/history.h).
 *
 * Arguments and answers are taken as they went over the wire.
 */
#ifndef SPEC_SUPPORT_SIM_BUILTIN_HISTORY_H
#define SPEC_SUPPORT_SIM_BUILTIN_HISTORY_H

#include "tools/history/history.h"

struct builtin_history;

struct builtin_history *builtin_history_new(void);
void builtin_history_free(struct builtin_history *builtin);

/* A client begins an operation. `args`: the MessagePack list that the command takes: [number, key, values...], get:
 * [key]. checked: its answer will be that of one command of this kind. Returns its number, for builtin_history_end. */
uint32_t builtin_history_begin(struct builtin_history *builtin, uint32_t client, uint64_t at_ms,
                               enum history_kind kind, struct slice args, bool checked);

/* Notes how an operation ended. `value`: the answer, a MessagePack value, which is read if `end` is HISTORY_OK. */
void builtin_history_end(struct builtin_history *builtin, uint32_t number, uint64_t at_ms, enum history_end end,
                         struct slice value);

/* Judges everything, the same everywhere: a bounded number of steps. True: nothing wrong was found (unknown is nothing
 * wrong). False: `why` says what is, with the last events of the shortest prefix that shows it. */
bool builtin_history_fine(struct builtin_history *builtin, char *why, size_t room);

#endif
