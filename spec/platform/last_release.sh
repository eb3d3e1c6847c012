#!/usr/bin/env bash
# last_release.sh COMMIT [FILE...]: runs that release's own specs of the public interface, or only these files, against HEAD.
# It fails unless the cases that fail are exactly those of spec/platform/differences.txt. See spec/README.md.
set -euo pipefail
export LC_ALL=C
release=$1 here=$PWD results=$PWD/build/last-release/results tree=$PWD/build/last-release/tree
shift
LIST=spec/platform/differences.txt
# Specs that use these helpers or modules depend on internals, which may change.
INTERNALS="spec\.support\.(core|snapshot|replicas|residue|vm_internals|random_log)|require ?\(?'(tools|cli|internal)\."

# Some specs run make, so they need a whole tree. It is kept, and the next run compiles only what has changed.
check_out_tree() {
  local head
  head=$(git rev-parse HEAD)
  [ -d "$tree" ] || git clone --quiet --shared --no-checkout . "$tree"
  cd "$tree"
  git checkout --quiet --force --detach "$head"
  mkdir -p build "$here/build/npm"
  ln -sfn "$here/build/npm" build
}

build_tree() {
  unset MAKEFLAGS MAKELEVEL MAKEOVERRIDES
  ${MAKE:-make} -s all > ../build.log 2>&1 || { tail -n 20 ../build.log; exit 2; }
}

# core.lua stays, because it reads the headers of this build.
use_released_specs() {
  git ls-tree -r --name-only "$release" spec examples | grep -E '^(examples|spec/(cli|live|lua|fixtures))/|^spec/support/[^/]*\.(lua|c)$' |
    grep -vx spec/support/core.lua | xargs git checkout --quiet "$release" --
}

# The specs run the examples of the release's manual. It goes to spec/help, because make would embed a changed lua/help in the binary.
use_released_manual() {
  git read-tree --prefix=spec/help/ -u "$release:lua/help"
  # A spec compares the README's figures with the page of benchmarks, so both must be of one version.
  git ls-tree --name-only "$release" README.md spec/bench/README.md | xargs git checkout --quiet "$release" --
  # These two specs read no page: they expect the path in make's messages, and in a repository of their own.
  git grep -l lua/help -- README.md 'spec/*.lua' 'spec/*.mjs' ':!spec/cli/build_needs_spec.lua' ':!spec/cli/last_release_spec.lua' |
    xargs sed -i 's|lua/help|spec/help|g'
}

# Earlier releases are not built. The release's specs skip the cases that run them if the commits in their released.mk do not exist.
skip_earlier_releases() {
  [ -e spec/support/needs.lua ] || return 0
  git show "$release:spec/support/released.mk" | sed -E '/^RELEASES :=/s/:[0-9a-f]+/:absent/g' > build/released.mk
  sed -i "s|read 'spec/support/released.mk'|read 'build/released.mk'|" spec/support/needs.lua
}

# A spec cannot use the programs of a group that it does not declare, and the release's specs know only the release's groups.
use_released_groups() {
  [ -e spec/support/needs.lua ] || return 0
  git show "$release:src/package/needs.mk" > build/released-needs.mk
  sed -i "s|read 'src/package/needs.mk'|read 'build/released-needs.mk'|" spec/support/needs.lua
}

public_specs() {
  git ls-tree -r --name-only "$release" spec/cli | grep '_spec\.lua$'
  git grep -LE "$INTERNALS" "$release" -- 'spec/live/*_spec.lua' 'spec/lua/*_spec.lua' | cut -d: -f2
}

# Prints "FILE: CASE" for each case that fails. A file that does not reach its end counts as one more.
run_file() {
  local log=$results/${1//\//.}.log filters
  mapfile -t filters < <(sed -n "s|^$1: ||p" "$results/hanging" | sed 's/[[:punct:]]/%&/g; s/.*/--filter-out=^&$/')
  SEEDS_SHARE=0.1 SPEC_SKIP_LONG=1 TIDELOCK_JOBS=1 TIDELOCK_BUILD=build/adapted timeout 1800 luajit -joff "$(command -v busted)" \
    --lpath='./?.lua;./lua/?.lua' --helper=spec/support/helper.lua -o TAP "${filters[@]}" "$1" > "$log" 2>&1 < /dev/null
  sed -n "s|^not ok [0-9]* - |$1: |p" "$log"
  grep -aq '^1\.\.[1-9]' "$log" || echo "$1: (the file died, or has no cases)"
}

# Prints the cases of the list. Each group of cases must be followed by its reason, which is indented.
listed_cases() {
  awk '/^$/ && unexplained { exit }
    /^(#|$)/ { next }
    /^ / { unexplained = ""; next }
    { print; unexplained = $0 }
    END { if (unexplained) { print FILENAME " gives no reason for " unexplained > "/dev/stderr"; exit 2 } }' "$LIST"
}

rm -rf "$results"
mkdir -p "$results"
listed_cases | sort -u > "$results/cases"
sed '/^hangs: /d' "$results/cases" > "$results/listed"
sed -n 's/^hangs: //p' "$results/cases" > "$results/hanging"
check_out_tree
use_released_specs
use_released_manual
skip_earlier_releases
use_released_groups
bash "$here/spec/platform/adapter.sh"
build_tree
if [ $# = 0 ]; then
  public_specs > "$results/files"
  cp "$results/listed" "$results/expected"
else
  printf '%s\n' "$@" > "$results/files"
  grep -Ff "$results/files" "$results/listed" > "$results/expected" || true
fi
export results
export -f run_file
xargs -P "$(($(nproc) + 1))" -n 1 bash -c 'run_file "$1"' - < "$results/files" | sort -u > "$results/failed"

cd "$results"
comm -23 failed expected | sed 's/^/fails without a reason: /' > report
comm -13 failed expected | sed 's/^/no longer fails: /' >> report
cat report
passed=$(cat ./*.log | grep -av '^ok [0-9]* - # SKIP' | grep -ac '^ok ' || true)
echo "$(wc -l < files) files of $release: $passed cases passed, $(wc -l < failed) failed, $(wc -l < expected) are listed; logs in $results"
[ ! -s report ] || { echo "fix each new failure, or state its reason in $LIST; remove what no longer fails"; exit 1; }
