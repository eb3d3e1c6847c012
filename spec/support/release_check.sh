#!/bin/sh
# release_check.sh [list | STAGE...]: runs the stages of `make release-check` that have not yet passed at this commit.
set -u
case ${DEBIAN12_ROOT:-}${DEBIAN13_ROOT:-}${DEBIAN14_ROOT:-} in
  *[!A-Za-z0-9/._+@~-]*) echo "the path of a Debian root has a space or a special character: name a symbolic link to it"; exit 2 ;;
esac
# Each stage is a name and the arguments of make. The short ones come first.
TABLE="browser test-page
portable test-portable
recipe test-recipe
arm64 test-arm64
instructions bench-instructions
ageing ageing
overload overload
peaks peaks
moves test-moves
model test-model
damage damage
storms storm
fuzzers fuzz
mutants bugs
seeds new-seeds MODE=checked
packages test-dist
shipping test-shipping
mixed-debians test-debian
last-release test-last-release
full test FULL=1 CHECKERS=required
nginx test-fresh WHO=nginx SUITE=bookworm
rootless test-fresh WHO=nobody SUITE=trixie
debian12 test-fresh WHO=user SUITE=bookworm FRESH_ROOT=${DEBIAN12_ROOT:-}
debian13 test-fresh WHO=container SUITE=trixie FRESH_ROOT=${DEBIAN13_ROOT:-}
debian14 test-fresh WHO=root SUITE=forky FRESH_ROOT=${DEBIAN14_ROOT:-}"
all=$(echo "$TABLE" | cut -d' ' -f1)
commit=$(git rev-parse HEAD) || exit 2
results=build/release-check/$commit
trap 'exit 130' INT TERM
unset MAKEFLAGS MAKELEVEL MAKEOVERRIDES # a stage runs as if it were typed
unset FIRST_SEED MINUTES # the stages run the seeds of this version, for the full time

arguments() { echo "$TABLE" | sed -n "s/^$1 //p"; }
passed() { grep -qs ^passed "$results/$1.result"; }
row() { printf '%-14s %-16s %s\n' "$1" "$(cat "$results/$1.result" 2> /dev/null || echo 'not run')" "make $(arguments "$1")"; }
report() { echo "commit $commit, logs in $results"; for stage in $all; do row "$stage"; done; }

check_tree() {
  [ -z "$(git status --porcelain)" ] && [ "$(git rev-parse HEAD)" = "$commit" ] && return
  echo "the working tree differs from commit $commit: commit or stash the changes, then run this again"; exit 2; }

[ "$*" != list ] || { report; exit; }
[ $# != 0 ] || set -- $all
for stage; do
  echo "$all" | grep -qxF -e "$stage" || { echo "there is no stage $stage; the stages are:" $all; exit 2; }
done
check_tree
mkdir -p "$results"

status=0
for stage; do
  passed "$stage" && continue
  echo "running $stage: $results/$stage.log"
  rm -f "$results/$stage.result"
  began=$(date +%s) outcome=passed
  ${MAKE:-make} $(arguments "$stage") > "$results/$stage.log" 2>&1 < /dev/null || { outcome=FAILED status=1; tail -n 20 "$results/$stage.log"; }
  check_tree
  echo "$outcome $(($(date +%s) - began)) s" > "$results/$stage.result"
done
report
exit $status
