#!/bin/sh
# package/compiler.sh: fails with advice unless the compiler is GCC 16, clang 22 or a later one.
#
#   compiler.sh COMPILER [FLAG...]
"$@" -E -x c - > /dev/null 2>&1 << 'END' && exit
#if __GNUC__ < 16 && __clang_major__ < 22
#error
#endif
END

if version=$("$@" --version 2> /dev/null); then found="is $(echo "$version" | { read -r first; echo "$first"; })"; else found='cannot be run'; fi
# shellcheck disable=SC2016 # the user's shell expands these
printf '%s\n' "tidelock needs GCC 16 or clang 22, but the compiler \"$1\" $found." \
  'On Debian 12 or 13, install clang 22, and then run make again:' \
  '    sudo apt-get install --no-remove clang-22' \
  '    export CC=clang-22' \
  'Without root, take GCC 16 from conda-forge:' \
  '    micromamba create -y -p ~/gcc16 -c conda-forge gcc_impl_linux-64=16' \
  '    export CC="$HOME/gcc16/bin/x86_64-conda-linux-gnu-gcc --sysroot=/"' \
  'sudo make install and luarocks install need the argument CC="$CC". See "The compiler" in lua/help/installing.md' >&2
exit 2
