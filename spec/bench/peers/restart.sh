#!/usr/bin/env bash
# spec/bench/peers/restart.sh: tidelock beside its peers at rest: memory and CPU, empty and with a million rows; and how long a restart takes.
#
#   make bench-restart      ENTRIES=1000000, REPS=3 restarts of each kind, IDLE=10 seconds, PEERS="tidelock etcd", TMPDIR: the disk
#
# One peer runs after the other, alone. `restarts` in lib.sh says what each goes through. The figures go to restart.jsonl beside the
# programs, then restart.lua prints them.
export TMPDIR=${TMPDIR:-$BIN} ENTRIES=${ENTRIES:-1000000} IDLE=${IDLE:-10} REPS=${REPS:-3}
. "$(dirname "$0")/turns.sh"
PEERS=${PEERS:-tidelock etcd libraft redis}
results restart.jsonl restart.txt

begin
say "$ENTRIES writes, each of a new 16-byte key with 64 bytes; $REPS restart(s) of each kind; idle for $IDLE s; election time-out 1000 ms"
for p in $PEERS; do echo "$p" >&2; sync
  PARTS=restarts bash "$HERE/$p.sh" >> "$RESULTS" & PIDS=($!)
  wait $! || { echo "$p: the run failed" >&2; exit 1; }
  PIDS=(); others >> "$DATA/later"; done
report restart.lua
