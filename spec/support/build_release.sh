#!/bin/sh
# build_release.sh COMMIT BINARY MAKE [VARIABLE=VALUE...]: builds the binary of a commit from this repository's history.
set -eu
commit=$1 binary=$2 folder=${2%/*}
shift 2
git cat-file -e "$commit" 2> /dev/null || { echo "this clone lacks commit $commit, which specs of upgrades build: git fetch --unshallow"; exit 1; }
rm -rf "$folder"
mkdir -p "$folder/source"
git archive "$commit" | tar -x -C "$folder/source"
env -u MAKEFLAGS -u MAKELEVEL -u MAKEOVERRIDES -u MODE "$@" -j2 -C "$folder/source" build/release/tidelock > "$folder.log" 2>&1 \
  || { tail -n 20 "$folder.log"; exit 1; }
mv "$folder/source/build/release/tidelock" "$binary"
rm -rf "$folder/source"
