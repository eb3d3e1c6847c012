#!/usr/bin/env bash
# spec/bench/peers/tidelock.sh: three nodes on 127.0.0.1, for run.sh (PARTS=serve), restart.sh (restarts) and failover.sh (around).
# DOOR: how the client calls them: rpc, resp, websocket or http. KEY=1: a cluster with a key, so all connections are encrypted, also between
# the nodes, and the client shows a token.
. "$(dirname "$0")/lib.sh"
# Two copies of one binary can differ by 4 % of the CPU time, so no two clusters share one.
TIDELOCK=$DATA/tidelock; cp --reflink=never "$PROGRAM" "$TIDELOCK" || exit 1
TB=${TB:-17400}; HB=100; EL=1000; declare -A NODE
# A released baseline cannot load the present example, and both builds must run the same service.
MACHINE=$HERE/../../fixtures/0.4.0/examples/kv.lua; [ "${PARTS:-serve}" = around ] && MACHINE=$HERE/tally.lua
port() { echo $((TB + $1)); }
if [ "${PEER:-}" = baseline ]; then machines 2; else machines 1; fi
at() { echo "$(host "$1"):$((TB + $1))"; }
TO=$(at 1),$(at 2),$(at 3); SECRET=(${APART:+--insecure})
claim $((TB + 1)) $((TB + 2)) $((TB + 3))
if [ -n "${KEY:-}" ]; then
  export TIDELOCK_CLUSTER_KEY=$DATA/cluster.key
  "$TIDELOCK" key new "$TIDELOCK_CLUSTER_KEY" &> /dev/null && "$TIDELOCK" key cert "$TIDELOCK_CLUSTER_KEY" > "$DATA/cluster.crt" || exit 1
  SECRET=(--key "$TIDELOCK_CLUSTER_KEY"); fi
for i in 1 2 3; do TRUST=$(sh "$HERE/../../support/founder.sh" "$TIDELOCK" "$DATA/n$i${APART:+/data}") || exit 1; done
[ ${#SECRET[@]} != 0 ] || SECRET=(${TRUST:+"$TRUST"})
start() { # start NODE
  $(on "$1") "$TIDELOCK" start --id "$1" --data "$DATA/n$1${APART:+/data}" --listen "$(at "$1")" --cluster "1=$(at 1),2=$(at 2),3=$(at 3)" \
    --machine "$MACHINE" --heartbeat $HB --election $EL "${SECRET[@]}" >> "$DATA/t$1.log" 2>&1 &
  NODE[$1]=$!; PIDS+=($!); disown $!; }
settled() { "$TIDELOCK" status --wait --timeout 20000 --to "$TO" > /dev/null && return
  "$TIDELOCK" status --to "$TO" >&2; tail -n 5 "$DATA"/t?.log >&2; return 1; }
leader() { "$TIDELOCK" status --to "$TO" | awk '$3 == "leader" {print $1}'; }
transfer() { echo "exec $TIDELOCK transfer $2 --to $(at "$1")"; }
# key and how many times it was put, as node NODE has them, 1,000 at a time
rows() { local page from=$2
  while page=$("$TIDELOCK" query tally.list "$from" "$3" --read stale --to "$(at "$1")"); [ -n "$page" ]; do
    echo "$page"; from=$(tail -n 1 <<< "$page" | cut -d' ' -f1)+; done; }
for i in 1 2 3; do start $i; done
if [ "${PARTS:-serve}" = around ]; then
  LOAD=(-p rpc -a tally.set -P $((TB + 1)),$((TB + 2)),$((TB + 3))); settled && around; exit 1; fi
DOOR=${DOOR:-rpc}
awake() { settled || return; LOAD=(-p "$DOOR" -P $((TB + $(leader))))
  [ "$DOOR" = resp ] && LOAD+=(-a 'KV.SET {k} {v}')
  [ -n "${KEY:-}" ] && LOAD+=(-T "$DATA/cluster.crt" -u "$DATA/token")
  return 0; }
if [ "${PARTS:-serve}" = restarts ]; then
  READ=(-p rpc -a kv.get -v 0 -e "$LAST_VALUE"); FOLLOWER_READ=("${READ[@]}"); restarts "${PEER:-tidelock}"; fi
awake || exit 1
[ -z "${KEY:-}" ] || "$TIDELOCK" token add bench --role kv=write --to "$TO" > "$DATA/token" || exit 1
serve
