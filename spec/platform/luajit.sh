#!/bin/sh
# luajit.sh SOURCE FOLDER: installs the LuaJIT of SOURCE in FOLDER, and builds FOLDER/tree/build/release/tidelock with it.
# The tree is a copy, because build/ holds LuaJIT's bytecode and flags.
set -eu
[ -f "$1/src/lj_parse.c" ] || { echo "LUAJIT_SOURCE must name a folder with LuaJIT's source" >&2; exit 2; }
rm -rf "$2"
mkdir -p "$2/tree/build"
cp -R "$1" "$2/source"
make -s -C "$2/source" clean
make -s -C "$2/source" -j"$(nproc)" install PREFIX="$2" > "$2/install.log"
git ls-files -z | tar --null -T - -c | tar -x -C "$2/tree"
PKG_CONFIG_PATH="$2/lib/pkgconfig" make -s -C "$2/tree" -j"$(nproc)" LAB=no > "$2/build.log"
