#!/bin/sh
# sysroot.sh DIRECTORY PACKAGE...: unpacks Debian's arm64 packages and their dependencies into DIRECTORY.
# apt runs with a private state, so this needs no root and changes nothing on the machine.
set -eu
root=$1 && shift
state=$root.apt
rm -rf "$root" && mkdir -p "$root" "$state/lists/partial" "$state/archives/partial" && : > "$state/status"
# Read last, this file also removes the machine's hooks, which would clean its own cache.
cat > "$state/apt.conf" <<END
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
#clear APT::Architectures;
APT::Architecture "arm64";
APT::Architectures { "arm64"; };
Dir::State "$state";
Dir::State::status "$state/status";
Dir::Cache "$state";
END
apt-get -qq -c "$state/apt.conf" update
apt-get -qq -c "$state/apt.conf" install --download-only --no-install-recommends --no-remove "$@"
for package in "$state"/archives/*.deb; do dpkg -x "$package" "$root"; done
# An absolute link would lead out of the sysroot.
find "$root" -lname '/*' | while read -r link; do ln -sfn "$root$(readlink "$link")" "$link"; done
rm -rf "$state"
