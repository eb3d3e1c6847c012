/* spec/support/sim/builtin.h - the simulator's own workload: clients of spec/fixtures/builtin_service.lua, and the answers
 * that each got.
 *
 * Keys are registers or counters; each command carries a number of its own. In the end the numbers that the state holds
 * are compared with what clients were told.
 */
#ifndef SPEC_SUPPORT_SIM_BUILTIN_H
#define SPEC_SUPPORT_SIM_BUILTIN_H

#include "tools/sim/swarm/swarm.h"

struct builtin;

struct builtin *builtin_new(uint64_t seed);
void builtin_free(struct builtin *builtin);

/* For struct swarm_options; valid as long as the built-in service. */
struct workload builtin_workload(struct builtin *builtin);

/* The service as a MessagePack list of one bundle, appended. */
void builtin_bundles(struct buffer *out);

#endif
