#!/bin/sh
# fresh_tests.sh WHO: runs inside the root of fresh.sh. It runs the README's two commands on a copy of /fresh/origin, and then
# `make test-more` with the history.
#
#   root       root, in a full clone
#   user       a user with sudo, in a source archive
#   container  root with the rights that Docker leaves it, in a shallow clone; `make test-more` has all rights
set -eu
ORIGIN=/fresh/origin
TREE=/fresh/tidelock
DOCKER_CAPABILITIES=+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+net_raw,+sys_chroot,+mknod
DOCKER_CAPABILITIES=$DOCKER_CAPABILITIES,+audit_write,+setfcap
mkdir $TREE
cd $TREE

as_user() { setpriv --reuid=tester --regid=tester --init-groups --reset-env "$@"; }

# Linux refuses user namespaces after chroot, as Docker's filter of system calls does.
in_container() {
  unshare --mount sh -c 'mount --rbind / /mnt && exec chroot /mnt "$@"' sh \
    setpriv --bounding-set="-all,$DOCKER_CAPABILITIES" env -C $TREE "$@"
}

case $1 in
  root)
    git clone --quiet $ORIGIN .
    make demo
    make test
    make test-more
    ;;
  user)
    apt-get -qq update
    DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends sudo > /dev/null
    id tester > /dev/null 2>&1 || useradd --create-home tester
    echo 'tester ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/tester
    git -C $ORIGIN archive HEAD | tar -x
    chown -R tester: /fresh
    as_user make demo
    as_user make test
    as_user cp -R $ORIGIN/.git .
    as_user git checkout --quiet src/cli/commit # `git archive` has filled it in
    as_user make test-more
    ;;
  container)
    git clone --quiet --depth 1 file://$ORIGIN .
    in_container make demo
    in_container make test
    git fetch --quiet --unshallow
    make test-more
    ;;
esac
