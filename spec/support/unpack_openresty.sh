#!/bin/sh
# Unpacks Debian's nginx and OpenResty's Lua module for it into build/openresty, once. Several specs may ask at the same time.
# They are not installed, because on Debian 12 that would remove the LuaJIT that tidelock builds with. Unpacking needs no root.
# Exits with 77, and prints the reason, if this machine cannot get the packages.
set -eu
mkdir -p build/openresty
cd build/openresty
exec 9> lock
flock 9
[ ! -d usr ] || exit 0

unavailable() {
  echo "apt cannot download nginx's Lua module: $(tail -n 1 ../download.log)"
  exit 77
}

rm -rf download
mkdir download
cd download
packages='nginx libnginx-mod-http-ndk libnginx-mod-http-lua lua-resty-core lua-resty-lrucache'
# shellcheck disable=SC2086 # one argument for each package
LC_ALL=C apt-cache depends --important $packages > ../download.log 2>&1 || unavailable
# The names of these libraries differ between Debian's releases. The module needs OpenResty's LuaJIT, which sorts last if there are two.
luajit=$(grep -o 'Depends: libluajit.*' ../download.log | cut -d ' ' -f 2 | LC_ALL=C sort | tail -n 1)
pcre=$(grep -o 'Depends: libpcre.*' ../download.log | cut -d ' ' -f 2 | sort -u)
# shellcheck disable=SC2086
apt-get download -o Acquire::Retries=0 -o Acquire::http::Timeout=15 $packages $luajit $pcre > ../download.log 2>&1 || unavailable
for archive in *.deb; do
  dpkg -x "$archive" .
done
mkdir usr/libraries
find . -name 'lib*.so.*' ! -path './usr/libraries/*' -exec mv -t usr/libraries {} +
mv usr ..
cd ..
rm -rf download
