# Builds for other platforms, and their specs. They compile everything again, so `make test-more` leaves them out.
## Other platforms, and releases

.PHONY: test-posix test-portable portable-objects arm64 test-arm64 debian test-debian test-next-debian test-luajit test-dist test-fresh \
        test-last-release test-recipe release-check

POSIX_SPECS := spec/unit/storage_spec.lua spec/unit/snapshot_file_spec.lua spec/unit/memory_spec.lua spec/fault

test-posix: test-deps ## build with the POSIX fallbacks only (PLATFORM=posix), and run the demo and the storage specs
	@$(MAKE) --no-print-directory PLATFORM=posix demo
	@$(MAKE) --no-print-directory PLATFORM=posix spec SPEC='$(POSIX_SPECS)'

ZIG              ?= zig
PORTABLE_TARGETS ?= x86_64-linux-musl aarch64-macos x86_64-macos

# The libraries' headers are this machine's. zig must see only those, and not the C library's beside them.
PORTABLE_HEADERS = ev.h histedit.h libaio.h llhttp.h gmp.h mpfr.h msgpack openssl wslay xxhash.h zstd.h zstd_errors.h

# zig's clang is older than 22, but knows C23, so it goes without the check of the compiler.
# -mcrc32: zig disables that feature by name, so that the target attribute in src/base/checksum.c does not enable it.
test-portable: deps $(BYTECODE) ## compile all sources for musl and macOS, without linking; needs zig, which conda-forge has (ZIG=its path)
	@command -v $(ZIG) > /dev/null || { echo "zig is missing: install it, for example from conda-forge, or set ZIG=its path"; exit 2; }
	@rm -rf build/portable/include && mkdir -p build/portable/include
	@for dir in /usr/include /usr/include/$$(uname -m)-linux-gnu build/unpacked/include; do for name in $(PORTABLE_HEADERS); do \
	  [ ! -e $$dir/$$name ] || cp -Rp $$dir/$$name build/portable/include; done; done
	@for target in $(PORTABLE_TARGETS); do $(MAKE) --no-print-directory -j$$(nproc) BUILD=build/portable/$$target LAB=no WERROR=-Werror \
	  CC="$(ZIG) cc -target $$target $$(echo $$target | sed -n 's/^x86_64.*/-mcrc32/p')" COMPILER_STAMP= HARDENING= \
	  OPT_release='-O0 -g0 -fno-sanitize=undefined' CPPFLAGS='-isystem build/portable/include' portable-objects || exit 1; done

portable-objects: $(OBJ)

SYSROOT        := $(CURDIR)/build/arm64/sysroot
# clang takes its start files and libgcc from the package of Debian's own gcc.
ARM64_PACKAGES  = libc6-dev '^libgcc-[0-9]+-dev$$' libmsgpack-dev $(filter lib%-dev,$(filter-out $(MSGPACK_PACKAGE),$(subst :, ,$(BUILD_NEEDS)))) \
                  $(if $(LLHTTP_SRC),,libllhttp-dev)

build/.arm64-deps: spec/platform/platform.mk | deps
	$(call need,clang-22:clang-22 ld.lld-22:lld-22 qemu-aarch64:qemu-user)

build/arm64/.sysroot: | build/.arm64-deps
	@sh spec/platform/sysroot.sh $(SYSROOT) $(ARM64_PACKAGES) && touch $@

# The bytecode and the probe of LuaJIT's layout come from this machine's LuaJIT, which has the version of the sysroot's.
arm64: build/arm64/.sysroot $(BYTECODE) ## cross-build build/arm64/tidelock, with Debian's arm64 libraries in build/arm64/sysroot
	@QEMU_LD_PREFIX=$(SYSROOT) PKG_CONFIG_SYSROOT_DIR=$(SYSROOT) \
	  PKG_CONFIG_LIBDIR=$(SYSROOT)/usr/lib/aarch64-linux-gnu/pkgconfig $(MAKE) --no-print-directory \
	  BUILD=build/arm64 LAB=no CC='$(CLANG) --target=aarch64-linux-gnu --sysroot=$(SYSROOT)' LDFLAGS=-fuse-ld=lld \
	  LUAJIT_LIBDIR=$(SYSROOT)/usr/lib/aarch64-linux-gnu build/arm64/.luajit-accepted

test-arm64: test-deps all arm64 ## an arm64 node under qemu-user and two x86-64 nodes must compute the same
	@QEMU_LD_PREFIX=$(SYSROOT) $(RUN_SPEC) spec/platform/arm64.lua

OTHER_DEBIAN := $(if $(shell grep -s =bookworm /etc/os-release),trixie,bookworm)
DEBIAN_ROOT  ?= build/debian/root

build/.debian-deps: | deps $(if $(filter test-debian test-next-debian,$(MAKECMDGOALS)),test-deps)
	$(call need,/usr/sbin/debootstrap:debootstrap patchelf:patchelf)

debian: build/.debian-deps ## as root, build build/debian/tidelock on the other Debian: 13 on 12, 12 on 13 (DEBIAN_ROOT=an existing root)
	@sh spec/platform/debian.sh $(DEBIAN_ROOT) $(OTHER_DEBIAN) build/debian

test-debian: test-deps all debian ## Debian 12 and 13: replays, a mixed cluster, a rolling upgrade
	@$(RUN_SPEC) spec/platform/debian.lua

# They compare this build with the one that TIDELOCK_OTHER names.
OTHER_BUILD_SPECS := spec/live/random_language_spec.lua spec/platform/debian.lua spec/platform/generated.lua
NEXT_DEBIAN_ROOT  ?= build/next-debian/root

test-next-debian: test-deps all build/.debian-deps ## as root, a build on Debian testing against this one (NEXT_DEBIAN_ROOT=an existing root)
	@sh spec/platform/debian.sh $(NEXT_DEBIAN_ROOT) forky build/next-debian
	@TIDELOCK_OTHER=build/next-debian/tidelock $(RUN_SPEC) $(OTHER_BUILD_SPECS)

OTHER_LUAJIT := $(CURDIR)/build/other-luajit

test-luajit: test-deps all ## build with another LuaJIT (LUAJIT_SOURCE=FOLDER): replays, generated programs, a mixed cluster
	@sh spec/platform/luajit.sh '$(LUAJIT_SOURCE)' $(OTHER_LUAJIT)
	@LUA_PATH=";;$$(luajit -e 'print(package.path)')" LUA_CPATH="$$(luajit -e 'print(package.cpath)')" \
	  PATH=$(OTHER_LUAJIT)/bin:$$PATH LD_LIBRARY_PATH=$(OTHER_LUAJIT)/lib PKG_CONFIG_PATH=$(OTHER_LUAJIT)/lib/pkgconfig \
	  $(MAKE) --no-print-directory -C $(OTHER_LUAJIT)/tree LAB=no spec \
	  SPEC='spec/live/released_data_spec.lua spec/live/released_programs_spec.lua spec/lua/dialect_spec.lua'
	@TIDELOCK_OTHER=$(OTHER_LUAJIT)/tree/build/release/tidelock $(RUN_SPEC) $(OTHER_BUILD_SPECS)

DIST_ROOTS ?= build/dist-roots

test-dist: test-deps all build/.debian-deps ## as root, try the packages of `make dist` on minimal Debian 12 and 13 (DIST_ROOTS=FOLDER)
	@test $(OTHER_DEBIAN) = trixie || { echo "a release built here needs a newer glibc than Debian 12 has: run this on Debian 12"; exit 2; }
	@$(MAKE) --no-print-directory dist
	@for suite in bookworm trixie; do sh spec/platform/bootstrap.sh $(DIST_ROOTS)/$$suite $$suite python3-venv \
	  && sh spec/platform/toolchain.sh $(DIST_ROOTS)/$$suite node || exit; done
	@DIST_ROOTS=$(abspath $(DIST_ROOTS)) $(RUN_SPEC) spec/platform/dist.lua

SUITE ?= trixie
WHO   := root

test-fresh: build/.debian-deps ## as root, the demo and the tests on a minimal Debian (SUITE=bookworm|trixie|forky, WHO=root|user|nobody|container|nginx, FRESH_ROOT=an existing root)
	@sh spec/platform/fresh.sh '$(SUITE)' '$(WHO)' '$(FRESH_ROOT)'

test-recipe: ## build by the manual's recipe for conda-forge, and run the demo; needs micromamba
	@sh spec/platform/recipe.sh

test-last-release: test-deps ## the last release's own specs of the public interface, against HEAD (FILES="SPEC ...": only those)
	@sh spec/support/npm/install.sh > /dev/null
	@bash spec/platform/last_release.sh $(RELEASED) $(FILES)

release-check: ## the long tests of a release, in stages that resume (STAGES="NAME ...": only those; STAGES=list)
	@sh spec/support/release_check.sh $(STAGES)
