#!/bin/sh
# package/deb.sh: makes a Debian package of an installed tree.
#
#   sh src/package/deb.sh ROOT VERSION MAINTAINER OUT      ROOT has what `make install PREFIX=/usr DESTDIR=ROOT` put there
set -e

root=$1 version=$2 maintainer=$3 out=$4
here=$(dirname "$0")
doc=$root/usr/share/doc/tidelock
umask 022
: "${SOURCE_DATE_EPOCH:=$(git log -1 --format=%ct 2> /dev/null || date +%s)}"
export SOURCE_DATE_EPOCH

strip --strip-unneeded --remove-section=.comment "$root/usr/bin/tidelock"
install -D -m 644 "$here/tidelock.service" "$root/lib/systemd/system/tidelock.service"
install -D -m 644 "$here/sysusers.conf" "$root/usr/lib/sysusers.d/tidelock.conf"
install -D -m 644 "$here/node.lua" "$root/usr/share/tidelock/node.lua"
mkdir -p "$root/etc/tidelock"

mkdir -p "$doc" "$root/DEBIAN"
{
  echo "Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/"
  echo "Upstream-Name: tidelock"
  echo
  echo "Files: *"
  sed -n 's/^Copyright (c) /Copyright: /p' LICENSE
  echo "License: MIT"
  sed -e '1,/^Copyright/d' -e '/./,$!d' -e 's/^$/./' -e 's/^/ /' LICENSE
} > "$doc/copyright"
{
  printf 'tidelock (%s) unstable; urgency=medium\n\n  * Version %s.\n\n' "$version" "$version"
  printf ' -- %s  %s\n' "$maintainer" "$(date -u -R -d "@$SOURCE_DATE_EPOCH")"
} > "$doc/changelog"
gzip -9n "$doc/changelog" "$root"/usr/share/man/man?/*

# dpkg-shlibdeps reads the name of the package beside the files that it looks at.
mkdir -p "$root/../debian"
printf 'Source: tidelock\n\nPackage: tidelock\nArchitecture: any\n' > "$root/../debian/control"
needs=$(cd "$root/.." && dpkg-shlibdeps -O -e"$(basename "$root")/usr/bin/tidelock" | sed -n 's/^shlibs:Depends=//p')

# The console loads libedit when it needs it, so dpkg-shlibdeps does not see that one.
cat > "$root/DEBIAN/control" << END
Package: tidelock
Version: $version
Architecture: $(dpkg --print-architecture)
Maintainer: $maintainer
Installed-Size: $(du -sk --exclude=DEBIAN "$root" | cut -f 1)
Depends: $needs, libedit2, systemd | systemd-standalone-sysusers | systemd-sysusers
Section: database
Priority: optional
Description: Raft node whose replicated service is a Lua module
 A service is a module of commands over ordered maps. tidelock runs them in the
 same order on every node, and keeps the nodes identical through crashes,
 partitions and lost disks. Clients speak HTTP, the protocol of Redis or
 MessagePack-RPC.
END
install -m 755 "$here/debian/postinst" "$here/debian/prerm" "$here/debian/postrm" "$root/DEBIAN/"
(cd "$root" && find . -type f ! -path './DEBIAN/*' -printf '%P\n' | LC_ALL=C sort | xargs -d '\n' md5sum) > "$root/DEBIAN/md5sums"
dpkg-deb --root-owner-group -Zxz --build "$root" "$out" > /dev/null
echo "made $out"
