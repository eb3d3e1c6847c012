#!/bin/sh
# fresh.sh SUITE WHO [ROOT]: runs fresh_tests.sh for HEAD on a minimal Debian.
# Without ROOT it bootstraps a new one, because packages from an earlier run would hide a missing dependency.
set -eu
suite=$1 who=$2 root=${3:-}
case $suite in
  '' | *[!a-z]*) echo "SUITE=$suite is not a codename of Debian: write bookworm, trixie or forky"; exit 2 ;;
esac
case $who in
  root | user | nobody | container | nginx) ;;
  *) echo "WHO=$who is not known: write root, user, nobody, container or nginx"; exit 2 ;;
esac
[ -n "$root" ] || { root=build/fresh/$suite; rm -rf --one-file-system "$root"; }
root=$(realpath -m "$root")
sh spec/platform/bootstrap.sh "$root" "$suite" git,make,libc6-dev
# Only `make test-more` needs Node.js and GCC.
case $who in
  nginx) sh spec/platform/toolchain.sh "$root" clang ;;
  nobody) sh spec/platform/toolchain.sh "$root" gcc ;;
  *) sh spec/platform/toolchain.sh "$root" gcc node ;;
esac

rm -rf "$root/fresh"
# The copy must hold all its objects, because a repository that this one borrows from is not visible in the root.
git clone --quiet --no-hardlinks --dissociate . "$root/fresh/origin"

# Node.js ignores the authorities of the system.
cp /etc/ssl/certs/ca-certificates.crt "$root/fresh"

# Linux refuses user namespaces after chroot, but not after pivot_root, and many specs need them. All mounts and processes end with
# the namespaces.
exec unshare --mount --pid --fork --kill-child env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin sh -ec '
  mount --bind "$0" "$0"; cd "$0"
  mount -t proc proc proc; mount --rbind /dev dev; mount --rbind /sys sys
  pivot_root . mnt; umount --lazy /mnt
  sh /fresh/origin/spec/platform/fresh_tests.sh "$1"; exit' "$root" "$who"
