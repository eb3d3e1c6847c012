#!/bin/sh
# fresh_tests.sh WHO: runs inside the root of fresh.sh. It runs the README's two commands on a copy of /fresh/origin, and then
# `make test-more` with the history.
#
#   root       root, in a full clone
#   user       a user with sudo, in a source archive
#   nobody     a user without sudo and with empty lists of apt, in a full clone; then both ways to install, and `make test` as root
#   container  root with the rights that Docker leaves it, in a shallow clone; `make test-more` has all rights
#   nginx      a user with sudo, in a full clone, on a Debian 12 with nginx's Lua module and clang; no `make test-more`
set -eu
ORIGIN=/fresh/origin
TREE=/fresh/tidelock
DOCKER_CAPABILITIES=+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+net_raw,+sys_chroot,+mknod
DOCKER_CAPABILITIES=$DOCKER_CAPABILITIES,+audit_write,+setfcap
CC=$(cat /etc/cc)
export CC NODE_EXTRA_CA_CERTS=/fresh/ca-certificates.crt
mkdir $TREE
cd $TREE

as_user() {
  setpriv --reuid=tester --regid=tester --init-groups --reset-env env CC="$CC" NODE_EXTRA_CA_CERTS=$NODE_EXTRA_CA_CERTS "$@"
}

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

# Lists the files outside the source tree, except temporary ones, with the times of their last changes.
outside_files() { find / -xdev \( -path /fresh -o -path /tmp -o -path /var/tmp \) -prune -o -printf '%p %C@\n' | sort; }

# Prints how many cases passed in the last `make test`, and which were skipped.
cases() {
  cat build/suite.logs/* | grep -aoE '^[0-9]+ success(es)? /' | awk '{ sum += $1 } END { print sum, "passed" }'
  cut -f 2,3 build/suite.skipped | sort
}

# works_without_source PREFIX: runs the demo with the installed command, and checks that no installed file refers to the source.
works_without_source() {
  mv $TREE $TREE.away
  (cd / && as_user "$1/bin/tidelock" demo failover < /dev/null)
  mv $TREE.away $TREE
  find "$1/bin" "$1/lib" -type f -exec "$($CC -print-prog-name=readelf)" -d {} + > /tmp/dynamic 2> /dev/null || grep -q NEEDED /tmp/dynamic
  ! grep -E 'fresh|unpacked' /tmp/dynamic || fail "$1 loads from the source tree"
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
  nobody)
    id tester > /dev/null 2>&1 || useradd --create-home tester
    rm -rf /var/lib/apt/lists/*_*
    git clone --quiet $ORIGIN .
    chown -R tester: /fresh
    outside_files > /fresh/before
    as_user make demo
    as_user make test
    outside_files | diff /fresh/before - || fail 'these files outside the source tree have changed'
    cases > /fresh/cases
    as_user ln -s $TREE/build/release/tidelock /tmp/link
    as_user /tmp/link version

    as_user make install PREFIX=/home/tester/.local | grep 'get no security updates' || fail 'make install named no bundled library'
    works_without_source /home/tester/.local

    installed_packages > /fresh/before
    make install
    installed_packages > /fresh/after
    ! grep -vxFf /fresh/after /fresh/before || fail 'these packages were removed'
    ! grep -E 'nodejs|libboost' /fresh/after || fail 'building has installed these packages'
    [ ! -e /usr/local/lib/tidelock ] || fail 'root has installed bundled libraries'
    ! ldd /usr/local/lib/libtidelock.so | grep 'not found' || fail 'libtidelock lacks these libraries'
    works_without_source /usr/local
    ! find . ! -user tester | grep . || fail 'root has left these files'
    as_user make
    as_user make clean

    chown -R root: . # git refuses the history of another user's clone
    make test
    echo 'the cases without root (<) and as root (>):'
    cases | diff /fresh/cases - || fail 'they differ'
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
    [ -e build/unpacked/bin/luajit ] || fail "make found no conflict with nginx's LuaJIT, so this run does not test one"
    ! ldd build/release/tidelock | grep luajit || fail 'the binary loads a shared LuaJIT'
    as_user sudo make install CC="$CC" DESTDIR=build/refused 2>&1 | grep 'cannot install or package' || fail 'make install did not refuse'
    as_user make install PREFIX=/home/tester/.local
    works_without_source /home/tester/.local
    as_user make test
    installed_packages > /fresh/after
    ! grep -vxFf /fresh/after /fresh/before || fail 'these packages were removed'
    echo "all $(wc -l < /fresh/before) packages are still installed"
    ;;
esac
