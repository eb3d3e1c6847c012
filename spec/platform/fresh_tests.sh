#!/bin/sh
# fresh_tests.sh WHO: runs inside the root of fresh.sh. It runs the README's two commands on a copy of /fresh/origin, and then
# `make test-more` with the history.
#
#   root       root, in a full clone
#   user       a user with sudo, in a source archive
#   container  root with the rights that Docker leaves it, in a shallow clone; `make test-more` has all rights
#   nginx      a user with sudo, in a full clone, on a Debian 12 with nginx's Lua module; no `make test-more`, which installs libtidelock
set -eu
ORIGIN=/fresh/origin
TREE=/fresh/tidelock
DOCKER_CAPABILITIES=+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+net_raw,+sys_chroot,+mknod
DOCKER_CAPABILITIES=$DOCKER_CAPABILITIES,+audit_write,+setfcap
mkdir $TREE
cd $TREE

as_user() { setpriv --reuid=tester --regid=tester --init-groups --reset-env "$@"; }

# add_user [PACKAGE...]: creates the user, and installs sudo and these packages.
add_user() {
  apt-get -qq update
  DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends --no-remove sudo "$@" > /dev/null
  id tester > /dev/null 2>&1 || useradd --create-home tester
  echo 'tester ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/tester
}

installed_packages() { dpkg-query --show --showformat='${db:Status-Status} ${Package}\n' | grep '^installed '; }

fail() {
  echo "$1"
  exit 1
}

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
    add_user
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
  nginx)
    add_user nginx-extras libnginx-mod-http-lua libluajit2-5.1-2
    installed_packages > /fresh/before
    git clone --quiet $ORIGIN .
    chown -R tester: /fresh
    as_user make demo
    [ -d build/unpacked ] || fail "make found no conflict with nginx's LuaJIT, so this run does not test one"
    ! ldd build/release/tidelock | grep luajit || fail 'the binary loads a shared LuaJIT'
    as_user make install DESTDIR=build/refused 2>&1 | grep 'cannot install or package' || fail 'make install did not refuse'
    as_user make test
    installed_packages > /fresh/after
    ! grep -vxFf /fresh/after /fresh/before || fail 'these packages were removed'
    echo "all $(wc -l < /fresh/before) packages are still installed"
    ;;
esac
