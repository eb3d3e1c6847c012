#!/bin/sh
# toolchain.sh ROOT TOOL...: gives the Debian in ROOT a compiler or Node.js, in the ways that make's error messages advise.
# The compiler's command goes into ROOT/etc/cc. Debian 12 and 13 get no gcc of their own, so nothing can fall back on an old one.
#
#   gcc    GCC 16: that of Debian testing, or else that of conda-forge
#   clang  Debian's clang 22
#   node   Node.js 26 of conda-forge
set -eu
root=$(realpath "$1")
shift
suite=$(sed -n 's/^VERSION_CODENAME=//p' "$root/etc/os-release")

from_apt() {
  chroot "$root" apt-get -qq update
  DEBIAN_FRONTEND=noninteractive chroot "$root" apt-get -qq install --no-install-recommends --no-remove "$1" > /dev/null
}

# from_conda FOLDER PACKAGE
from_conda() {
  command -v micromamba > /dev/null || { echo "micromamba is missing: install it from conda-forge, and put it on the PATH"; exit 2; }
  [ -d "$root$1/bin" ] || micromamba create -q -y -p "$root$1" --relocate-prefix "$1" -c conda-forge "$2"
}

for tool; do
  case $tool:$suite in
    gcc:bookworm | gcc:trixie)
      from_conda /opt/gcc16 gcc_impl_linux-64=16
      echo '/opt/gcc16/bin/x86_64-conda-linux-gnu-gcc --sysroot=/' > "$root/etc/cc" ;;
    gcc:*)
      from_apt g++ # clang takes the newest GCC, and warns if that has no headers for C++
      echo gcc > "$root/etc/cc" ;;
    clang:*)
      from_apt clang-22
      echo clang-22 > "$root/etc/cc" ;;
    node:*)
      from_conda /opt/node26 nodejs=26
      ln -sf /opt/node26/bin/node /opt/node26/bin/npm /opt/node26/bin/npx "$root/usr/local/bin" ;;
    *) echo "$tool is not known: write gcc, clang or node"; exit 2 ;;
  esac
done
