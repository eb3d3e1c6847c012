#!/bin/sh
# bootstrap.sh ROOT SUITE PACKAGES: installs a minimal Debian with PACKAGES (A,B,...) in ROOT, unless ROOT already holds that Debian.
set -eu
root=$1 suite=$2 packages=$3
[ "$(id -u)" = 0 ] || { echo "another Debian needs root, for debootstrap and mount"; exit 2; }

# debootstrap removes its own folder when it has succeeded.
if [ ! -e "$root/etc/debian_version" ] || [ -d "$root/debootstrap" ]; then
  echo "BOOTSTRAP $root"
  mkdir -p "$root"
  # debootstrap has no script for a Debian much newer than itself, but the one for sid serves them all. '' is the default mirror.
  debootstrap --variant=minbase --include="$packages" "$suite" "$root" '' sid > "$root.log" 2>&1 || { tail "$root.log"; exit 1; }
fi
grep -q "=$suite" "$root/etc/os-release" || { echo "$root is not Debian $suite"; exit 2; }

# Debian 12 has clang 22 only in its security archive, which an installer enables, but debootstrap does not.
sed -n 's|/debian/* bookworm |/debian-security bookworm-security |p' "$root/etc/apt/sources.list" > "$root/etc/apt/sources.list.d/security.list"

# The root shares this machine's network, so it needs the same names and local certificate authorities, and must start no servers.
cp --parents --dereference --recursive /etc/hosts /etc/resolv.conf $(ls -d /usr/local/share/ca-certificates 2> /dev/null) "$root"
printf '#!/bin/sh\nexit 101\n' > "$root/usr/sbin/policy-rc.d"
chmod +x "$root/usr/sbin/policy-rc.d"
