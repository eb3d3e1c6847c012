#!/usr/bin/env bash
# spec/bench/peers/itself.sh: a second cluster of the same tidelock, for run.sh. Its ratio to the first is the noise of the benchmark.
TB=$((${TB:-17400} + 1000)) exec bash "$(dirname "$0")/tidelock.sh"
