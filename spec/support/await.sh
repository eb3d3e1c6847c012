#!/bin/sh
# await.sh COMMAND...: repeats a command until it succeeds. It is P:wait of processes.lua for shell scripts, and gives up as late.
ends=$(($(date +%s) + 60))
until "$@" > /dev/null 2>&1; do
  [ "$(date +%s)" -le $ends ] || { echo "not in time: $*" >&2; exit 1; }
  sleep 0.05
done
