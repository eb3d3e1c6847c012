#!/usr/bin/env bash
# spec/bench/peers/run.sh: tidelock beside its peers in one go: same machine, disk, client program and client shape.
#
#   make bench-peers        REPS=5 rounds, SECS=1 a run, OUTSTANDING="steady 1 64 1024 4096", TMPDIR: the disk
#     PEERS="tidelock etcd libraft redis"     also tidelock-tls, resp, websocket, http, and baseline with BASELINE=PROGRAM
#     RATE=2000 STEADY_SECS=10                the run for latency, which OUTSTANDING names as `steady`
#     CONNS=16                                most connections, for all peers; with http the default is one for each request
#
# Each round starts fresh clusters, because a cluster keeps its luck, such as the placement of its files and memory. They are stopped
# while another has its turn. For each number outstanding each has one turn, right after the other; every second round goes backwards.
# So a ratio is made of two runs that are seconds apart. The peer `itself` measures the noise, at the longest distance from tidelock.
# Each script starts its own processes, on 127.0.0.1, and ends exactly those. The figures go to results.jsonl beside the programs,
# then table.lua prints them.
export SECS=${SECS:-1} REPS=${REPS:-5} QUIET=${QUIET:-2} RATE=${RATE:-2000} STEADY_SECS=${STEADY_SECS:-10}
export TMPDIR=${TMPDIR:-$BIN}
. "$(dirname "$0")/turns.sh"
PEERS="${PEERS:-tidelock etcd libraft redis} itself"
# HTTP runs the commands of one connection one after the other.
if [[ $PEERS =~ http ]]; then export CONNS=${CONNS:-4096}; else export CONNS=${CONNS:-16}; fi
OUTSTANDING=${OUTSTANDING:-steady 1 64 1024 4096}
results results.jsonl conditions.txt

turn() { local r # turn ROUND PEER OUTSTANDING
  echo "$3" >&"${ASK[$2]}"; read -r -t $(((${SECS%.*} + ${STEADY_SECS%.*}) * 2 + 120)) r <&"${ANSWER[$2]}" || { echo "$2 is gone" >&2; exit 1; }
  case $r in "{"*) echo "{\"round\":$1,\"peer\":\"$2\",\"outstanding\":${3/steady/null},${r#\{}" | tee -a "$RESULTS" |
    sed 's/.*"peer":"\([a-z-]*\)","outstanding":\([a-z0-9]*\).*"ops_s":\([0-9]*\).*"p50_us":\([0-9]*\).*/\1 \2: \3 a second, p50 \4 us/
      s/null/steady/' >&2;;
    *) echo "$2 at $3: the run failed" >&2;; esac; }

begin
say "64-byte values, 16-byte keys, $REPS round(s) of $SECS s a run (medians), one client thread, at most $CONNS connections," \
  "clients on the same cores"
say "the steady runs send $RATE commands a second for $STEADY_SECS s, on 4 connections"
backwards=; for p in $PEERS; do backwards="$p $backwards"; done
for round in $(seq 1 "$REPS"); do
  order=$PEERS; [ $((round % 2)) = 0 ] && order=$backwards
  for p in $order; do launch "$p" serve; done
  for p in $order; do connect "$p"; done
  for o in $OUTSTANDING; do
    for p in $order; do turn "$round" "$p" "$o"; others >> "$DATA/later"; done; done
  finish; done
report table.lua
