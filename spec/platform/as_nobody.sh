#!/bin/sh
# as_nobody.sh ROOT FOLDER COMMAND...: runs COMMAND as the user nobody in ROOT, in FOLDER of this machine, which ROOT sees at the same path.
# Each step replaces this process, so the caller can send signals to COMMAND. The mounts end with it.
exec unshare --mount sh -ec '
  root=$0 folder=$1; shift
  mount -t proc proc "$root/proc"; mount --rbind /dev "$root/dev"; mount -t tmpfs tmpfs "$root/tmp"
  mkdir -p "$root$folder"; mount --bind "$folder" "$root$folder"
  exec chroot --userspec=nobody:nogroup "$root" env -i -C "$folder" HOME=/home/nobody PATH=/usr/local/bin:/usr/bin:/bin \
    ${TIDELOCK_TO:+TIDELOCK_TO="$TIDELOCK_TO"} "$@"' "$@"
