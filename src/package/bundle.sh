#!/bin/sh
# package/bundle.sh: installs in FOLDER the libraries that BINARY loads from build/unpacked, and names them, also in FOLDER/bundled.
#
#   bundle.sh BINARY FOLDER
set -eu
binary=$1
folder=$2
unpacked=build/unpacked/lib

# The console loads libedit when it needs it, so ldd does not list that one.
libedit=
[ ! -e $unpacked/libedit.so.2 ] || libedit=libedit.so.2
loaded=$(ldd "$binary" ${libedit:+"$unpacked/$libedit"})

bundled=
for library in $libedit $(echo "$loaded" | awk '$2 == "=>" { print $1 }' | sort -u); do
  [ -e "$unpacked/$library" ] || continue
  install -D -m 644 "$unpacked/$library" "$folder/$library"
  echo "$library" >> "$folder/bundled"
  bundled="$bundled $library"
done

[ -z "$bundled" ] || echo "These libraries in $folder get no security updates from the system:$bundled"
[ ! -d build/unpacked/share/zoneinfo ] || echo 'Time zones were not installed. Services that use them need the package tzdata, or TZDIR.'
echo 'This build uses unpacked packages, so libtidelock was not installed. sudo make install uses those of the system, and includes it.'
