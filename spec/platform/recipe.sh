#!/bin/sh
# recipe.sh: runs the recipe for conda-forge in lua/help/building.md on a copy of the working tree, and then the demo.
set -eu
command -v micromamba > /dev/null || { echo "micromamba is missing: install it from conda-forge, and put it on the PATH"; exit 2; }
home=$PWD/build/recipe
rm -rf "$home"
mkdir -p "$home/tree"
git ls-files -z | tar --null -T - -c | tar -x -C "$home/tree"
awk '/^```/ { code = !code; next }
     /^#/ && !code { section = $0 }
     code && section == "## Build with the libraries of conda-forge"' lua/help/building.md > "$home/commands"
cd "$home/tree"
unset MAKEFLAGS MAKELEVEL MAKEOVERRIDES MODE
HOME=$home INSTALL=no LAB=no sh -ex "$home/commands"

# This machine may have a library that the recipe lacks. Only the C library may come from it.
ldd build/release/tidelock > "$home/libraries"
if grep '=>' "$home/libraries" | grep -vF "=> $home/" | grep -vE 'lib(c|m|dl|rt|pthread)\.so|ld-linux'; then
  echo "the binary needs these libraries, which the recipe does not install"
  exit 1
fi
build/release/tidelock demo failover < /dev/null

# conda-forge's OpenSSL is newer than Debian's, with which all other specs run.
prefix=$home/tidelock-libraries
$CC -std=gnu23 -Isrc -I"$prefix/include" -o build/cleanup spec/platform/cleanup.c src/base/openssl_exit.c \
  -L"$prefix/lib" -Wl,-rpath,"$prefix/lib" -lcrypto
build/cleanup || { echo "nodes would not stop before this OpenSSL cleans up"; exit 1; }
echo "the recipe works, with $("$prefix/bin/openssl" version)"
