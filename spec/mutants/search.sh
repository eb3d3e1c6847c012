#!/bin/sh
# spec/mutants/search.sh SECONDS CONTROL SEED [WORKLOAD]: looks for a seed that fails on $TIDELOCK_BUILD and passes on the build CONTROL.
# Any change of timing alters what a seed does, so SEED is only the first to try. Exits with the status of the failing seed, or with 0.
seconds=$1 control=$2 named=$3 workload=$4

run_on() { TIDELOCK_BUILD=$1 timeout --foreground "$seconds" luajit spec/mutants/seed.lua "$seed" "$workload"; }

for seed in "$named" $(seq 1 200 | grep -vx "$named"); do
  run_on "$TIDELOCK_BUILD" && continue
  status=$?
  [ "$seed" = "$named" ] && exit $status # The runner has checked this one on CONTROL.
  if ! run_on "$control"; then
    echo "seed $seed fails without the mutant"
    exit 2
  fi
  echo "found by seed $seed"
  exit $status
done
