#!/bin/sh
# package/dist.sh: makes the portable release of an installed tree: an archive, an npm package and a wheel.
# It also packs the website, which offers that archive and one of the source.
#
#   sh src/package/dist.sh FOLDER VERSION LAB FILE...      at the top of the source, on Debian
#
# FOLDER/tree has what `make install` put there. LAB is the folder with the lab's core and lessons.
# Each FILE belongs to a Debian package whose code or data is compiled into the binary.
# All three packages hold bin/, lib/ and share/ side by side, so the binary finds its libraries without a launcher.
set -eu

out=$(realpath "$1") version=$2 lab=$3
shift 3
tree=$out/tree machine=$(uname -m)
binary=$tree/bin/tidelock libraries=$tree/lib/tidelock doc=$tree/share/doc/tidelock
summary='A Raft node whose replicated service is a Lua module: the tidelock command for Linux'
export LC_ALL=C SOURCE_DATE_EPOCH="${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || date +%s)}"
umask 022

fail() { echo "$1" >&2; exit 2; }

case $machine in
  x86_64) cpu=x64 ;;
  aarch64) cpu=arm64 ;;
  *) fail "there is no portable release for $machine; use make install" ;;
esac

# credit FILE USE: copies the licence of the Debian package that has FILE, and prints its row of the table in README.md
credit() {
  file=$(realpath -e "$1")
  owner=$(dpkg -S "$file" 2> /dev/null || dpkg -S "${file#/usr}" 2> /dev/null) \
    || fail "the licence of $file is unknown, because no Debian package has that file; build with Debian's libraries"
  package=${owner%%:*}
  cp "/usr/share/doc/$package/copyright" "$doc/licenses/$package"
  dpkg-query -W -f "| $2 | licenses/$package | \${source:Package}=\${source:Version} |\n" "${owner%%: *}"
}

# linked FILE...: prints the shared libraries that the files need, except those of glibc and libgcc_s, which every glibc system has
linked() {
  ldd "$@" | awk '$2 == "=>" && $1 !~ /^lib(c|m|dl|rt|pthread|gcc_s)\.so/ { print $3 }' | sort -u
}

rm -rf "$tree/include" "$tree/lib"
mkdir -p "$libraries" "$doc/licenses"
cp LICENSE "$doc"
# Unlike RUNPATH, RPATH also applies to the libraries' own dependencies, so they are shipped unmodified.
# It is set first, because a compiler from outside Debian may have set one that leads to its own libraries.
strip --strip-unneeded --remove-section=.comment "$binary"
patchelf --force-rpath --set-rpath '$ORIGIN/../lib/tidelock' "$binary"
# The console loads libedit when it needs it, so ldd does not list that one.
libedit=$(${CC:-cc} -print-file-name=libedit.so.2)
for library in "$libedit" $(linked "$binary" "$libedit"); do
  install -m 644 "$library" "$libraries"
  credit "$library" "lib/tidelock/${library##*/}"
done > "$out/credits"
for file; do credit "$file" bin/tidelock; done >> "$out/credits"
# Debian's copyright files refer to these texts instead of quoting them. The LGPL 3 is a supplement to the GPL 3.
for name in GPL-3 $(grep -oh 'common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]' "$doc"/licenses/* | cut -d / -f 2 | sort -u); do
  install -D -m 644 -t "$doc/licenses/common-licenses" "/usr/share/common-licenses/$name"
done

glibc=$(objdump -p "$binary" "$libraries"/* | sed -n 's/.* GLIBC_\(2\.[0-9]*\).*/\1/p' | sort -V | tail -n 1)

sed "s/@VERSION@/$version/; s/@MACHINE@/$machine/; s/@GLIBC@/$glibc/" src/package/dist_readme.md | cat - "$out/credits" > "$doc/README.md"

# pack FOLDER NAME: makes NAME.tar.gz, which unpacks into NAME
pack() {
  tar -C "$out" -czf "$out/$2.tar.gz" --sort=name --owner=0 --group=0 --mtime="@$SOURCE_DATE_EPOCH" --transform "s,^$1,$2," "$1"
}

release=tidelock-$version-linux-$machine
pack tree "$release"
/usr/bin/python3 -B src/package/site/build.py "$binary" "$lab" "$out/site" "$out/$release.tar.gz"
cp "$out/site/tidelock-$version-source.tar.gz" "$out"
pack site "tidelock-$version-site"

cp -r "$tree" "$out/npm"
cp "$doc/README.md" "$out/npm"
cat > "$out/npm/package.json" << END
{
  "name": "tidelock-linux-$cpu",
  "version": "$version",
  "description": "$summary",
  "license": "SEE LICENSE IN README.md",
  "bin": { "tidelock": "bin/tidelock" },
  "os": ["linux"],
  "cpu": ["$cpu"],
  "libc": ["glibc"]
}
END
(cd "$out/npm" && npm pack --silent --pack-destination .. > /dev/null)

# An installer puts scripts/ into the environment's bin/, and the contents of data/ beside that.
wheel=$out/wheel/tidelock_bin-$version
mkdir -p "$wheel.data/data" "$wheel.dist-info"
cp -r "$tree/bin" "$wheel.data/scripts"
cp -r "$tree/lib" "$tree/share" "$wheel.data/data"
cat - "$doc/README.md" > "$wheel.dist-info/METADATA" << END
Metadata-Version: 2.1
Name: tidelock-bin
Version: $version
Summary: $summary
Description-Content-Type: text/markdown

END
cat > "$wheel.dist-info/WHEEL" << END
Wheel-Version: 1.0
Generator: tidelock
Root-Is-Purelib: false
Tag: py3-none-manylinux_$(echo "$glibc" | tr . _)_$machine
END
/usr/bin/python3 -m wheel pack --dest-dir "$out" "$out/wheel" > /dev/null

rm -r "$tree" "$out/site" "$out/npm" "$out/wheel" "$out/credits"
(cd "$out" && sha256sum tidelock* > SHA256SUMS)
echo "made for glibc $glibc or later:"
ls "$out"/tidelock*
