# The tests; spec/README.md explains them.
## Tests

.PHONY: quick test test-more remove-warned spec golden types

BUSTED = luajit -joff $$(command -v busted) --lpath='./?.lua;./lua/?.lua' --helper=spec/support/helper.lua

# $(call suite,GROUPS AND VERSIONS) runs the suite with only those. It starts make, so its recipes begin with +.
suite = CLANG='$(CLANG)' MAKE='$(MAKE)' RELEASED_BINARIES='$(call released_binary,$(1))' \
        SPEC_WITHOUT='$(filter-out $(1),$(TEST_GROUPS) $(FULL_GROUPS) $(VERSIONS))' MORE_NEEDS='$(MORE_NEEDS)' bash spec/support/suite.sh
MORE_NEEDS = $(MORE_GROUPS) $(VERSIONS)
ALL_NEEDS  = $(TEST_GROUPS) $(VERSIONS) $(if $(FULL),$(FULL_GROUPS))

quick: $(call provide,busted) ## the specs that start no real node, with few seeds: under three minutes
	+@FULL= $(call suite,busted) quick

ifdef SPEC
test test-more: spec
else ifneq ($(and $(WHOLE_SUITE),$(filter test,$(MAKECMDGOALS))),)
test-more: test
test: test-deps
	+@WERROR=-Werror $(call suite,$(ALL_NEEDS)) whole
else
# If another goal installs all groups, this one waits for it, because two apt-get cannot run at the same time.
test: $(if $(TESTING),test-deps,$(call provide,$(BASIC_GROUPS))) ## test this build on this machine, in minutes (FULL=1: everything, with proxies and long cases)
	+@$(call suite,$(BASIC_GROUPS)) test

test-more: test-deps | $(filter test,$(MAKECMDGOALS)) ## the rest of what a change must pass: sanitizers, linters, other clients, upgrades, slow files
	+@WERROR=-Werror $(call suite,$(ALL_NEEDS)) more
endif

# Removes what was compiled with warnings, so that the suite compiles it again with -Werror. The lab keeps no warnings.
remove-warned:
	@rm -f $(LAB_WEB)/lab.wasm
	@find build/release build/asan build/checked build/*.warnings -name '*.warnings' -size +0 2> /dev/null | sed 's/\.warnings$$//' | xargs -r rm -f

ifneq ($(and $(TESTING),$(filter 0 no false,$(FULL))),)
$(error FULL=$(FULL) would turn the full suite on: write FULL=1, or leave it out)
endif

# This check precedes the installation of packages.
ifneq ($(filter test test-more,$(TESTING))$(filter lint fmt $(if $(CHECKERS),tidy),$(MAKECMDGOALS)),)
ifeq ($(HAS_HISTORY),)
$(error this target needs git and the history of tidelock. Run it in a full clone that you own, or run `git fetch --unshallow` \
  in a shallow one. A plain `make test` needs no history)
endif
endif

# The specs preload GCC's sanitizers, and read its diagnostics.
ifneq ($(and $(IS_CLANG),$(filter test test-more,$(TESTING))),)
$(error this target needs GCC 16, but CC is $(CC). See "The compiler" in lua/help/installing.md. A plain `make test` also works with clang)
endif

# The sanitizer's library must come before luajit's own allocator calls; LuaJIT's heap is not for its leak finder.
ifneq (,$(findstring address,$(SANITIZE)))
SPEC_ENV = ASAN_OPTIONS=detect_leaks=0 UBSAN_OPTIONS=print_stacktrace=1 \
           LD_PRELOAD=$(shell $(CC) -print-file-name=libasan.so)
endif
RUN_SPEC = TIDELOCK_BUILD=$(BUILD) $(SPEC_ENV) $(BUSTED)

SPECS      = $(or $(SPEC),spec/unit)
SPEC_FILES = $(shell find $(wildcard $(SPECS)) /dev/null -name '*_spec.lua')
SPEC_NEEDS := $(if $(SPEC)$(filter spec,$(MAKECMDGOALS)),$(shell sed -n 's/^-- Needs: //p' /dev/null $(SPEC_FILES) \
                $(wildcard $(addsuffix needs.txt,$(sort $(dir $(SPEC_FILES)))))))

# A second make builds, because the packages that the first installs decide whether the binary has the lab.
spec: $(call provide,busted $(filter-out $(VERSIONS),$(SPEC_NEEDS))) ## run specs: make spec SPEC=spec/unit/x_spec.lua [MODE=asan]
	@$(MAKE) -s $(if $(filter-out spec/unit% spec/paper% spec/lua% spec/fault%,$(SPECS)),all,core) $(call released_binary,$(SPEC_NEEDS))
	@$(RUN_SPEC) $(SPECS)

golden: ## rewrite the expected transcripts of spec/scenario; review the diff
	@GOLDEN=rewrite $(MAKE) -s spec SPEC=spec/scenario

types: ## rewrite the editor types, lua/tidelock/types.lua, from the tables of ctx and maps
	@GOLDEN=rewrite $(MAKE) -s spec SPEC=spec/cli/api_table_spec.lua
