#!/usr/bin/env bash
# spec/bench/peers/restart.sh: tidelock beside its peers at rest: memory and CPU, with a million rows; and how long a restart takes.
#
#   make bench-restart      REPS=3 restarts of each kind, TMPDIR: the disk
#     PEERS="tidelock etcd redis" also baseline with BASELINE=PROGRAM
#     ENTRIES=1000000 VALUE=64    rows, and bytes of each value; values of another size are random text
#     REST=7                      seconds for which a peer has done next to nothing before the first kill
#     IDLE=5                      seconds in which the CPU at rest is measured
#
# One peer runs after the other, alone. `restarts` in lib.sh says what each goes through. The figures go to restart.jsonl beside the
# programs, then restart.lua prints them.
export TMPDIR=${TMPDIR:-$BIN} ENTRIES=${ENTRIES:-1000000} VALUE=${VALUE:-64} REST=${REST:-7} IDLE=${IDLE:-5} REPS=${REPS:-3}
. "$(dirname "$0")/turns.sh"
PEERS=${PEERS:-tidelock etcd redis}
results restart.jsonl restart.txt

begin
say "$ENTRIES writes, each of a new 16-byte key with $VALUE bytes: $((ENTRIES * (16 + VALUE) / 1000000)) MB; $REPS restart(s) of each kind;" \
  "a rest of $REST s before the first; CPU measured for $IDLE s; election time-out 1000 ms"
for p in $PEERS; do echo "$p" >&2; sync
  PARTS=restarts bash "$HERE/$p.sh" >> "$RESULTS" & PIDS=($!)
  wait $! || { echo "$p: the run failed" >&2; exit 1; }
  PIDS=(); others >> "$DATA/later"; done
report restart.lua
