#!/usr/bin/env bash
# spec/bench/peers/baseline.sh: another build of tidelock, for run.sh: make bench-peers PEERS="tidelock baseline" BASELINE=PROGRAM
PROGRAM=${BASELINE:?set it to the program to compare with} TB=${TB:-18300} exec bash "$(dirname "$0")/tidelock.sh"
