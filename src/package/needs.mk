# The Debian packages that building and testing need. needs.sh explains the lists, and installs what is missing.
# Each of BUILD_NEEDS also has a row in its table for other systems.
## Dependencies

.PHONY: test-deps install-deps no-unpacked-luajit

BUILD_NEEDS := $(firstword $(PKG_CONFIG)):pkg-config luajit.pc:LuaJIT:libluajit-5.1-dev msgpack.h:msgpack-c:libmsgpack-dev \
               ev.h:libev:libev-dev libxxhash.pc:xxHash:libxxhash-dev libzstd.pc:zstd:libzstd-dev libcrypto.pc:OpenSSL:libssl-dev \
               wslay/wslay.h:wslay:libwslay-dev llhttp.h:llhttp:libllhttp-dev|node-llhttp histedit.h:libedit:libedit-dev \
               mpfr.h:MPFR:libmpfr-dev $(or $(TZDIR),/usr/share/zoneinfo)/UTC:tzdata $(if $(filter linux,$(SYSTEM)),libaio.h:libaio:libaio-dev)
LAB_NEEDS   := clang:clang wasm-ld:lld /usr/lib/wasm32-wasi/libc.a:wasi-libc libclang_rt.builtins-wasm32.a:libclang-rt-dev-wasm32
debian_python = $(foreach name,$(1),/usr/lib/python3/dist-packages/$(name):python3-$(name))
WHEEL_NEEDS := $(call debian_python,build setuptools wheel)
SITE_NEEDS  := /usr/bin/python3:python3 /usr/lib/python3/dist-packages/markdown_it:python3-markdown-it $(call debian_python,pygments) \
               /usr/share/javascript/lunr/lunr.js:libjs-lunr

# The groups that a spec can name in its line "-- Needs:". Every spec gets `busted`. spec/support/needs.lua reads these lines too.
NEEDS_busted := luajit:luajit busted:lua-busted gcc:gcc nm:binutils
NEEDS_lint   := luacheck:lua-check clang-format:clang-format clang-tidy:clang-tidy shellcheck:shellcheck
NEEDS_utilities := curl:curl pgrep:procps openssl:openssl redis-cli:redis-tools /etc/ssl/certs/ca-certificates.crt:ca-certificates
NEEDS_tools  := strace:strace zip:zip /usr/sbin/ip:iproute2 /usr/share/i18n/charmaps:locales \
                groff:groff-base dpkg-shlibdeps:dpkg-dev systemd-sysusers:systemd-standalone-sysusers \
                hiredis/hiredis.h:libhiredis-dev zlib.h:zlib1g-dev lua5.1:lua5.1 lua5.4:lua5.4 /usr/share/lua/5.4/socket.lua:lua-socket \
                libclang_rt.asan-x86_64.a:libclang-rt-dev $(LAB_NEEDS)
NEEDS_python := /usr/bin/python3:python3 flake8:flake8 mypy:mypy $(WHEEL_NEEDS) $(SITE_NEEDS) \
                $(call debian_python,pip websockets anyio uvloop jwt cryptography msgpack redis pynvim)
NEEDS_node   := node:nodejs
NEEDS_npm    := npm:npm
NEEDS_model  := rumur:rumur
NEEDS_nginx  := /usr/sbin/nginx:nginx
NEEDS_haproxy := /usr/sbin/haproxy:haproxy
NEEDS_redis-server := redis-server:redis-server
NEEDS_promtool := promtool:promtool|prometheus
NEEDS_btrfs  := /usr/sbin/mkfs.btrfs:btrfs-progs
# `make test` installs the first groups, `make test-more` also the second, and FULL=1 also the last.
BASIC_GROUPS := busted utilities
MORE_GROUPS := lint tools python node npm model
TEST_GROUPS := $(BASIC_GROUPS) $(MORE_GROUPS)
FULL_GROUPS := nginx haproxy redis-server promtool btrfs

# If needs.sh has unpacked LuaJIT, all recipes find it before the system's, and so do the specs and the builds of releases. The
# variables are expanded for each recipe, because the folder can appear while make runs. $(wildcard) would not notice that.
unpacked_first = $(if $(realpath build/unpacked),$(CURDIR)/build/unpacked/$(1)$(if $(2),:))$(2)
# A value from the environment is not expanded, because it may contain $ORIGIN. To add a folder to PATH, extend OUTER_PATH.
outer = $(if $(filter environment,$(origin $(1))),$(value $(1)),$($(1)))
OUTER_PATH            := $(call outer,PATH)
OUTER_LD_LIBRARY_PATH := $(call outer,LD_LIBRARY_PATH)
OUTER_PKG_CONFIG_PATH := $(call outer,PKG_CONFIG_PATH)
override PATH            = $(call unpacked_first,bin,$(OUTER_PATH))
override LD_LIBRARY_PATH = $(call unpacked_first,lib,$(OUTER_LD_LIBRARY_PATH))
override PKG_CONFIG_PATH = $(call unpacked_first,lib/pkgconfig,$(OUTER_PKG_CONFIG_PATH))
export PATH LD_LIBRARY_PATH PKG_CONFIG_PATH

# $(call need,LIST) is the recipe of a stamp, which makes the check free from then on.
need = @INSTALL='$(INSTALL)' PKG_CONFIG='$(PKG_CONFIG)' MANAGER='$(notdir $(MANAGER_PATH))' $(SHELL) src/package/needs.sh '$(1)' \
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

# Every target that installs or packages a library depends on this one.
no-unpacked-luajit: deps
	@test ! -e $(UNPACKED_PC) || { printf '%s\n' \
	  'make cannot install or package libtidelock, because this build uses the LuaJIT in build/unpacked.' \
	  'Outside this folder, the library would load the conflicting LuaJIT of the system instead.' \
	  'The binary contains its LuaJIT, so you can copy it: sudo install $(BUILD)/tidelock /usr/local/bin' \
	  'If the conflicting packages are gone, run make clean first. See "Conflicting packages" in lua/help/installing.md'; exit 2; }

test-deps: $(TEST_STAMP)
install-deps: deps test-deps ## install the Debian packages that building and `make test-more` need (FULL=1: also the servers and btrfs-progs)
