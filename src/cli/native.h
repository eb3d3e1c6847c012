/* cli/native.h - the headers that lua/internal/native.lua declares to LuaJIT's FFI. The Makefile makes text of them,
 * which the binary embeds. */
#ifndef CLI_NATIVE_H
#define CLI_NATIVE_H

#include "base/memory.h"
#include "machine/apply/changes.h"
#include "machine/branch.h"
#include "machine/debugging.h"
#include "machine/membership/membership.h"
#include "machine/pair.h"
#include "machine/rehearsal.h"
#include "machine/snapshot/snapshot.h"
#include "node/node.h"
#include "replica/log/committed.h"
#include "replica/restore/restore.h"
#include "script/language/runtime.h"
#include "script/testing/debugger.h"
#include "script/testing/instrument.h"
#include "sim/cluster/followers.h"
#include "sim/cluster/watchers.h"
#include "sim/cluster/steering.h"
#include "sim/cores/stepper.h"
#include "sim/disk/corrupt_file.h"
#include "sim/disk/sim_disk.h"
#include "sim/swarm/faults.h"
#include "sim/workload/service.h"
#include "wire/pack.h"

#endif
