#!/usr/bin/env bash
# spec/bench/dev_start.sh TIDELOCK: the time from the start of `tidelock dev` to the answer to a first write, in ms.
# The write is sent once dev has printed its addresses, so that it cannot reach another cluster on the default ports.
set -eu
log=$(mktemp)
trap 'rm -f "$log"' EXIT
for _ in $(seq "${RUNS:-11}"); do
  : > "$log"
  began=$(date +%s%N)
  timeout 20 "$1" dev examples/kv.lua >> "$log" 2>&1 < /dev/null &
  until address=$(grep -oP -m1 'TIDELOCK_TO=\K[0-9.:,]+' "$log"); do kill -0 $!; sleep 0.005; done
  "$1" call kv.set colour teal --to "$address" > /dev/null
  echo $((($(date +%s%N) - began) / 1000000))
  kill $!
  wait $! || true
done | sort -n | awk '{ ms[NR] = $1 } END { if (!NR) exit 1; print NR " runs: median " ms[int((NR + 1) / 2)] " ms (" ms[1] " to " ms[NR] ")" }'
