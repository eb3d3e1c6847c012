# shellcheck shell=sh disable=SC2086,SC2154
# package/apt.sh: the part of needs.sh for Debian. needs.sh sets $missing and $names, and then reads this file.
#
# With root or a sudo that needs no password, apt installs the packages. It never removes one. A package that apt cannot install,
# for lack of rights or because of a conflict, is unpacked in build/unpacked with its dependencies, if it is in $UNPACKABLE.
# Those in $SOURCE_PACKAGES are always unpacked, and without dependencies. Lists are unquoted, so that each package is an argument.

LOG=build/packages.log
DOWNLOADS=build/download
LOCK_SECONDS=600

# has_word WORD 'WORD...'
has_word() {
  case " $2 " in
    *" $1 "*) return 0 ;;
  esac
  return 1
}

# simulate PACKAGE...: sets $plan to what apt says about installing them, and fails if it refuses.
simulate() {
  plan=$(LC_ALL=C apt-get --simulate install --no-install-recommends --no-remove "$@" 2>&1)
}

# simulate_on STATUS_FILE PACKAGE...: the same for a system that has the packages in that file of dpkg. Removals are allowed.
# The empty name keeps apt from saving that system in its cache.
simulate_on() {
  status_file=$1
  shift
  plan=$(LC_ALL=C apt-get --simulate install --no-install-recommends --ignore-hold -o Dir::State::status="$status_file" \
    -o Dir::Cache::pkgcache= "$@" 2>&1)
}

# conflicts PACKAGE...: succeeds if apt refuses them because of installed packages, which it would have to remove, or which are on hold
# or broken. Each version of apt words that differently, so the test is that it accepts them on an empty system.
conflicts() {
  ! simulate "$@" && (simulate_on /dev/null "$@")
}

# refusal: prints the part of $plan that says why apt refuses.
refusal() {
  echo "$plan" | awk '/remove is disabled/ { next } /^[^ ]/ { listed = /^E: |REMOVED|unmet dependencies/ } listed && /^( |E: )/'
}

# report_conflict PACKAGE...: prints the packages that stand in the way of $plan.
report_conflict() {
  echo "apt cannot install $*, because that would remove or break these packages:"
  refusal
}

# announce VERB PATTERN: prints the packages that match in $plan. Its line for an upgrade is "Inst NAME [OLD] (NEW)", and otherwise lacks OLD.
announce() {
  changed=$(echo "$plan" | awk -v pattern="$2" '$1 == "Inst" && $3 ~ pattern { printf " %s", $2 }')
  [ -z "$changed" ] || echo "apt will $1:$changed"
}

# offered 'A|B': prints the first of these packages that apt can install, or else one that conflicts with installed packages.
# If there is none, it prints apt's reason and fails.
offered() {
  conflicting=
  for package in $(echo "$1" | tr '|' ' '); do
    simulate $package && echo $package && return
    if conflicts $package; then conflicting=${conflicting:-$package}; fi
  done
  [ -n "$conflicting" ] || { refusal; return 1; }
  echo "$conflicting"
}

# apt_failed VERB
apt_failed() {
  give_up "apt-get $1 failed; $LOG ends with:" "$(tail -n 5 $LOG)"
}

# not_offered LINE...: gives up. If apt has no current lists, that is the cause to name.
not_offered() {
  case $lists in
    failed) apt_failed update ;;
    unknown) give_up "$@" 'If the lists of apt are old, run sudo apt-get update, and make again.' ;;
  esac
  give_up "$@"
}

# install_advice PACKAGE...
install_advice() {
  echo "Install them: sudo apt-get install -y --no-install-recommends --no-remove $*"
}

# A package may restart a server, which must not inherit the environment of build/unpacked.
run_apt() {
  $sudo env -u LD_LIBRARY_PATH -u TZDIR -u OPENSSL_CONF LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get "$@" >> $LOG 2>&1
}

# Only root can renew the lists of the system, which may be old or empty, so other users get lists of their own.
use_own_lists() {
  mkdir -p $DOWNLOADS/lists/partial
  printf '%s "%s";\n' ${APT_CONFIG:+'#include' "$APT_CONFIG"} Dir::State::Lists "$PWD/$DOWNLOADS/lists" Dir::Cache "$PWD/$DOWNLOADS" \
    Acquire::Languages none > $DOWNLOADS/apt.conf
  export APT_CONFIG="$PWD/$DOWNLOADS/apt.conf"
}

# with_dependencies PACKAGE...: prints NAME=VERSION of all that apt would install or upgrade for them. The upgrades matter, because
# Debian's headers need exactly their own version of a library. Packages of other architectures have a colon in their names.
# If apt refuses, this prints its reason and fails.
with_dependencies() {
  # apt plans nothing while any installed package is broken. Unpacking changes none of them, so apt need not see what they require.
  eval "$(apt-config shell status Dir::State::status/f)"
  awk '/^[^ \t]|^$/ { hidden = /^(Pre-Depends|Depends|Conflicts|Breaks):/ } !hidden' "$status" > $DOWNLOADS/status
  simulate_on "$PWD/$DOWNLOADS/status" "$@" || { refusal; return 1; }
  echo "$plan" | sed -n 's/^Inst \([^ :]*\) [^(]*(\([^ ]*\).*/\1=\2/p'
}

# unpack PACKAGE...
unpack() {
  echo "unpacking in build/unpacked: $(echo "$*" | sed 's/=[^ ]*//g')"
  (cd $DOWNLOADS && apt-get download "$@") >> $LOG 2>&1 || apt_failed download
  sh src/package/unpack.sh $DOWNLOADS "$LINKED_PACKAGES" || give_up 'Their packages could not be unpacked.'
  adopt_unpacked
}

install_packages() {
  announce install '^[(]'
  announce upgrade '^[[]'
  # Debian starts a server when it installs one, but the specs run their own. A unit that exists already belongs to the user.
  new_units=
  for package in nginx haproxy redis-server prometheus; do
    if has_word $package "$*" && ! systemctl cat $package > /dev/null 2>&1; then new_units="$new_units $package"; fi
  done
  # dpkg would ask about a changed configuration file, but its question goes to the log.
  set -- install -y --no-install-recommends --no-remove -o Dpkg::Options::=--force-confold "$@"
  if ! run_apt "$@"; then
    tail -n 5 $LOG | grep -q 'Could not get lock' || apt_failed install
    echo "another program is installing packages; waiting up to $LOCK_SECONDS seconds for it"
    run_apt "$@" -o DPkg::Lock::Timeout=$LOCK_SECONDS || apt_failed install
  fi
  for unit in $new_units; do $sudo systemctl disable --now $unit >> $LOG 2>&1; done
}

sudo=
has_root=yes
if [ "$INSTALL" != no ] && [ "$(id -u)" != 0 ]; then
  if sudo -n true 2> /dev/null; then sudo='sudo -n'; else has_root=; fi
fi

lists=unknown
if [ "$INSTALL" != no ]; then
  trap 'rm -rf $DOWNLOADS' EXIT
  rm -rf $DOWNLOADS
  mkdir $DOWNLOADS || exit 2
  echo "fetching$names" | tee $LOG
  [ -n "$has_root" ] || use_own_lists
  # One dead source fails the update, although the others may offer all that is missing.
  lists=current
  run_apt update -o APT::Update::Error-Mode=any || lists=failed
fi

wanted=
sources=
for choices in $missing; do
  case $choices in
    *'|'*) package=$(offered $choices) || not_offered "apt offers none of $choices." "$package" ;;
    *) package=$choices ;;
  esac
  if has_word $package "$SOURCE_PACKAGES"; then sources="$sources $package"; else wanted="$wanted $package"; fi
done

# is_blocked PACKAGE: succeeds if apt cannot install it here. One simulation usually shows that no package has a conflict.
is_blocked() {
  [ -n "$has_root" ] || return 0
  [ -n "$has_conflict" ] && conflicts "$1" && report_conflict "$1"
}

has_conflict=
if [ -n "$has_root" ] && conflicts $wanted; then has_conflict=yes; fi
to_install=
to_unpack=
for package in $wanted; do
  if has_word $package "$UNPACKABLE" && is_blocked $package; then
    to_unpack="$to_unpack $package"
  else
    to_install="$to_install $package"
  fi
done

if [ -n "$to_install" ] && conflicts $to_install; then
  give_up "$(report_conflict $to_install)" ${CONFLICT_ADVICE:+"$CONFLICT_ADVICE"} \
    'make never removes a package, and changes none that is on hold. Remove or release them yourself, or provide what is missing in another way.'
fi
if [ "$INSTALL" = no ]; then
  give_up ${to_unpack:+"Without INSTALL=no, make unpacks$to_unpack in build/unpacked, which needs no root and changes no package."} \
    "$([ -z "$to_install$sources" ] || install_advice $to_install $sources)"
fi

if [ -n "$to_install" ]; then
  [ -n "$has_root" ] || give_up "This target needs installed packages, and make has no root." "$(install_advice $wanted)"
  simulate $to_install || not_offered "$plan"
  install_packages $to_install
fi
# The system has taken the place of all that was unpacked. Other targets check again for what they need.
[ -z "$REPLACE_UNPACKED" ] || rm -rf build/unpacked build/lib build/.needs.* build/.*-deps

archives=
if [ -n "$to_unpack" ]; then
  # The specs need the interpreter that matches the library, even if the system has the one of nginx.
  interpreter=$(has_word libluajit-5.1-dev "$to_unpack" && echo luajit)
  archives=$(with_dependencies $to_unpack $interpreter) || not_offered "apt cannot provide all of these:$to_unpack" "$archives"
  if echo "$archives" | grep -qE '^libc6(-dev)?='; then
    give_up 'Their packages need a newer C library than this system has, or its headers, and make never unpacks those.' \
      "$(install_advice $wanted)"
  fi
fi
[ -z "$archives$sources" ] || unpack $archives $sources
