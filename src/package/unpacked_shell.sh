#!/bin/sh
# package/unpacked_shell.sh: starts the shell of make while build/unpacked exists. Compilers, specs and the builds of releases then
# find what is unpacked there before what the system has.
#
#   unpacked_shell.sh SHELL ARGUMENT...
prefix=$PWD/build/unpacked

export PATH="$prefix/bin:$PATH"
export C_INCLUDE_PATH="$prefix/include${C_INCLUDE_PATH:+:$C_INCLUDE_PATH}"
export LIBRARY_PATH="$prefix/lib${LIBRARY_PATH:+:$LIBRARY_PATH}"
export LD_LIBRARY_PATH="$prefix/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
export PKG_CONFIG_PATH="$prefix/lib/pkgconfig${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}"

for modules in "$prefix"/share/luajit* "$prefix/share/lua/5.1"; do
  [ ! -d "$modules" ] || export LUA_PATH="$modules/?.lua;$modules/?/init.lua;${LUA_PATH:-;}"
done
[ ! -d "$prefix/lib/lua" ] || export LUA_CPATH="$prefix/lib/lua/5.1/?.so;${LUA_CPATH:-;}"
[ ! -d "$prefix/share/zoneinfo" ] || export TZDIR="${TZDIR:-$prefix/share/zoneinfo}"
[ ! -e "$prefix/etc/ssl/openssl.cnf" ] || export OPENSSL_CONF="${OPENSSL_CONF:-$prefix/etc/ssl/openssl.cnf}"

exec "$@"
