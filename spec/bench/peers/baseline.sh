#!/usr/bin/env bash
# spec/bench/peers/baseline.sh: another build of tidelock, for run.sh, failover.sh and restart.sh: PEERS="tidelock baseline" BASELINE=PROGRAM
PROGRAM=${BASELINE:?set it to the program to compare with} PEER=baseline TB=$((${TB:-17400} + 900)) exec bash "$(dirname "$0")/tidelock.sh"
