# The Debian packages that building and testing need. needs.sh explains the lists, and installs what is missing.
# Each of BUILD_NEEDS also has a row in its table for other systems.
## Dependencies

.PHONY: test-deps install-deps system-libraries

MSGPACK_PACKAGE := libmsgpack-c-dev|libmsgpack-dev
BUILD_NEEDS := $(firstword $(PKG_CONFIG)):pkg-config luajit.pc:LuaJIT:libluajit-5.1-dev msgpack.h:msgpack-c:$(MSGPACK_PACKAGE) \
               ev.h:libev:libev-dev libxxhash.pc:xxHash:libxxhash-dev libzstd.pc:zstd:libzstd-dev libcrypto.pc:OpenSSL:libssl-dev \
               wslay/wslay.h:wslay:libwslay-dev llhttp.h:llhttp:libllhttp-dev|node-llhttp histedit.h:libedit:libedit-dev \
               mpfr.h:MPFR:libmpfr-dev zoneinfo:tzdata $(if $(filter linux,$(SYSTEM)),libaio.h:libaio:libaio-dev)
CLANG_LIBS  := /usr/lib/llvm-22/lib/clang/22/lib
LAB_LIBS    := /usr/lib/wasm32-wasi/libc.a:wasi-libc $(CLANG_LIBS)/wasi/libclang_rt.builtins-wasm32.a:libclang-rt-22-dev-wasm32
LAB_NEEDS   := clang-22:clang-22 wasm-ld-22:lld-22 $(LAB_LIBS)
debian_python = $(foreach name,$(1),/usr/lib/python3/dist-packages/$(name):python3-$(name))
WHEEL_NEEDS := $(call debian_python,build setuptools wheel)
SITE_NEEDS  := /usr/bin/python3:python3 /usr/lib/python3/dist-packages/markdown_it:python3-markdown-it $(call debian_python,pygments) \
               /usr/share/javascript/lunr/lunr.js:libjs-lunr

# The groups that a spec can name in its line "-- Needs:". Every spec gets `busted`. spec/support/needs.lua reads these lines too.
NEEDS_busted := luajit:luajit busted:lua-busted
NEEDS_lint   := luacheck:lua-check clang-format-22:clang-format-22 clang-tidy-22:clang-tidy-22 shellcheck:shellcheck
NEEDS_utilities := curl:curl pgrep:procps openssl:openssl redis-cli:redis-tools
NEEDS_tools  := strace:strace zip:zip /usr/sbin/ip:iproute2 /usr/share/i18n/charmaps:locales \
                groff:groff-base dpkg-shlibdeps:dpkg-dev systemd-sysusers:systemd-standalone-sysusers \
                hiredis/hiredis.h:libhiredis-dev zlib.h:zlib1g-dev lua5.1:lua5.1 lua5.4:lua5.4 /usr/share/lua/5.4/socket.lua:lua-socket \
                /usr/share/lua/5.4/ssl.lua:lua-sec faketime:faketime patchelf:patchelf $(LAB_NEEDS)
NEEDS_python := /usr/bin/python3:python3 flake8:flake8 mypy:mypy $(WHEEL_NEEDS) $(SITE_NEEDS) \
                $(call debian_python,pip websockets anyio uvloop jwt cryptography msgpack redis pynvim)
NEEDS_node   := node:Node.js
NEEDS_npm    := npm:Node.js
NEEDS_model  := rumur:rumur
NEEDS_nginx  := /usr/sbin/nginx:nginx
NEEDS_haproxy := /usr/sbin/haproxy:haproxy
NEEDS_redis-server := redis-server:redis-server
NEEDS_promtool := promtool:promtool|prometheus
NEEDS_btrfs  := /usr/sbin/mkfs.btrfs:btrfs-progs
NEEDS_other-luas := lua5.2:lua5.2 lua5.3:lua5.3
# `make test` installs the first groups, `make test-more` also the second, and FULL=1 also the last.
BASIC_GROUPS := busted utilities
MORE_GROUPS := lint tools python node npm model
TEST_GROUPS := $(BASIC_GROUPS) $(MORE_GROUPS)
FULL_GROUPS := nginx haproxy redis-server promtool btrfs other-luas

# These packages also work from build/unpacked, so `make`, `make demo` and `make test` need no root.
UNPACKABLE = $(subst |, ,$(subst :, ,$(BUILD_NEEDS) $(NEEDS_busted) $(NEEDS_utilities)))
# The build uses only C files of these two. Installing them would bring Node and Boost.
build/.build-deps: SOURCE_PACKAGES := node-llhttp libmsgpack-dev
LINKED_PACKAGES = $(filter-out libmsgpack%,$(filter %-dev,$(UNPACKABLE)))

# Every recipe and $(shell) finds what is in build/unpacked. The folder can appear while make runs, which $(wildcard) would not notice.
GIVEN_SHELL := $(SHELL)
override SHELL = $(if $(realpath build/unpacked),/bin/sh src/package/unpacked_shell.sh )$(GIVEN_SHELL)

# This link exists if the build uses unpacked libraries. Its binaries then look for them in ../lib/tidelock, as those of the portable
# release do, so they need no change when they are installed. Unlike RUNPATH, RPATH also applies to the libraries' own dependencies.
BUNDLE := build/lib/tidelock
BUNDLE_RPATH  := -Wl,--disable-new-dtags,-rpath,'$$ORIGIN/../lib/tidelock'
BUNDLE_LDFLAGS = $(if $(realpath $(BUNDLE)),$(BUNDLE_RPATH))

# libtidelock and the packages are for other programs and machines, so these goals build with the libraries of the system only.
system-libraries: deps
ifneq (,$(filter system-libraries install-library install-test-library deb dist,$(MAKECMDGOALS)))
build/.build-deps: UNPACKABLE :=
build/.build-deps: CONFLICT_ADVICE := make cannot install or package libtidelock with unpacked libraries. To install only the command, \
  run make install PREFIX=~/.local without root. See "Conflicting packages" in lua/help/installing.md
ifneq (,$(realpath $(BUNDLE)))
build/.build-deps: REPLACE_UNPACKED := yes
build/.build-deps: FORCE
endif
endif

# $(call need,LIST) is the recipe of a stamp, which makes the check free from then on.
NEED_SETTINGS = $(foreach name,INSTALL PKG_CONFIG UNPACKABLE SOURCE_PACKAGES LINKED_PACKAGES REPLACE_UNPACKED CONFLICT_ADVICE,$(name)='$($(name))')
need = $(Q)$(NEED_SETTINGS) MANAGER='$(notdir $(MANAGER_PATH))' /bin/sh src/package/needs.sh '$(1)' \
  $(CC) $(EV_CFLAGS) $(LLHTTP_CFLAGS) $(CPPFLAGS) $(CFLAGS) $$($(call search_flags,--cflags-only-I)) $(BREW_CFLAGS) && touch $@

# $(call provide,GROUPS) is a target that installs those groups, with one call of apt-get.
provide = build/.needs.$(subst $() ,+,$(sort $(1)))
TEST_STAMP := $(call provide,$(TEST_GROUPS) $(if $(or $(FULL),$(filter test-last-release,$(MAKECMDGOALS))),$(FULL_GROUPS)))

# With one of these variables, `make test` includes `make test-more`.
WHOLE_SUITE := $(if $(SPEC),,$(FULL)$(CHECKERS))

# These goals build the lab. Its packages wait for theirs, so that two apt-get never run at the same time.
TESTING := $(filter $(if $(WHOLE_SUITE),test) $(if $(SPEC),,test-more) bugs soak storm orders test-deps install-deps,$(MAKECMDGOALS))

build/.build-deps: Makefile src/package/needs.mk
	$(call need,$(BUILD_NEEDS))

build/.needs.%: Makefile src/package/needs.mk | build/.build-deps
	$(call need,$(foreach group,$(subst +, ,$*),$(or $(NEEDS_$(group)),$(error a line "-- Needs:" names "$(group)"; \
	  write some of these, with spaces between them: $(TEST_GROUPS) $(FULL_GROUPS) $(VERSIONS)))))

test-deps: $(TEST_STAMP)
install-deps: deps test-deps ## install the Debian packages that building and `make test-more` need (FULL=1: also the servers, btrfs-progs, and Lua 5.2 and 5.3)
