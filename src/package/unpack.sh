#!/bin/sh
# package/unpack.sh: prepares the Debian packages in FOLDER for build/unpacked, a prefix with bin, include, lib and share. It needs no root.
#
#   unpack.sh FOLDER 'LINKED_PACKAGE...'
#
# If one of the linked packages is among them, the build gets a bundle (see BUNDLE in needs.mk).
set -eu
folder=$1
linked_packages=$2
files=$folder/files
prefix=$files/usr

# merge FROM TO: moves the contents of a folder into another, if it exists.
merge() {
  [ -d "$1" ] || return 0
  cp -a --remove-destination "$1/." "$2"
  rm -r "$1"
}

mkdir -p "$prefix/lib"
has_libraries=
for archive in "$folder"/*.deb; do
  name=${archive##*/}
  package=${name%%_*}
  dpkg -x "$archive" "$files"
  echo "$package" >> "$prefix/packages"
  case " $linked_packages " in
    *" $package "*) has_libraries=yes ;;
  esac
done

for name in bin etc lib; do merge "$files/$name" "$prefix/$name"; done
for name in lib include; do
  for multiarch in "$prefix/$name"/*-linux-gnu*; do merge "$multiarch" "$prefix/$name"; done
done

# The link of a -dev package leads to a library that was unpacked too, or that the system has. If it dangled, the linker would take
# the static library.
for link in "$prefix"/lib/*.so; do
  [ -L "$link" ] || continue
  library=$(basename "$(readlink "$link")")
  if [ -e "$prefix/lib/$library" ] || [ -e "build/unpacked/lib/$library" ]; then
    ln -sf "$library" "$link"
  else
    ln -sf "$(${CC:-cc} -print-file-name="$library")" "$link"
  fi
done

# The compiler finds the other libraries by the search paths of unpacked_shell.sh, but LuaJIT has a folder of its own.
luajit=$prefix/lib/pkgconfig/luajit.pc
# shellcheck disable=SC2016 # pkg-config expands these
[ ! -e "$luajit" ] || sed -i 's|^prefix=.*|prefix=${pcfiledir}/../..|; s|^libdir=.*|libdir=${prefix}/lib|' "$luajit"

if [ -n "$has_libraries" ]; then
  mkdir -p build/lib
  ln -sfn ../unpacked/lib build/lib/tidelock
fi
[ ! -e build/unpacked/packages ] || cat build/unpacked/packages >> "$prefix/packages"
# From here on, needs.sh completes the work even after an interruption, so that no later run finds a header without its library.
mv -T "$prefix" build/unpacked.new
