# The releases, built from this repository's history: specs run them beside this build. spec/support/needs.lua reads the lists too.
RELEASES := 0.1.0:02f887f 0.2.0:21ac385f 0.3.0:3f818255 0.4.0:9aa50b23 0.5.0:65fc317e 0.6.0:1e2a450c 0.7.0:46c15993 0.8.0:f08dbfbd 0.9.0:095ee835 0.10.0:de91ae85 0.11.0:d2ce2776
VERSIONS := $(foreach release,$(RELEASES),$(firstword $(subst :, ,$(release))))
RELEASED := $(filter-out $(VERSIONS),$(subst :, ,$(RELEASES)))
# `make test-more` upgrades from the latest release, and from the last one with an older runtime than that.
RECENT_VERSIONS := 0.9.0 0.11.0
binaries_of = $(foreach version,$(1),$(patsubst $(version):%,build/released/%/tidelock,$(filter $(version):%,$(RELEASES))))
# needs.lua knows which releases cannot run on this machine. Use these two only in recipes, where LuaJIT is installed.
UNUSABLE = $(shell luajit -e "for version in pairs(require('spec.support.needs').UNUSABLE) do print(version) end")
usable_binaries_of = $(call binaries_of,$(filter-out $(UNUSABLE),$(1)))
# The first two were written for Debian 12. These flags let them build with the packages and the compiler of this machine.
RELEASED_FLAGS = CFLAGS='-O0 -g0 -pipe -Wno-implicit-function-declaration' WARN= WERROR= BUILD_NEEDS= LAB=no BUILD=build/release \
                 LLHTTP='$(abspath $(LLHTTP))' LLHTTP_CFLAGS='-I$(abspath $(LLHTTP)/../include/llhttp)' \
                 LLHTTP_SRC='$(LLHTTP_SRC)' EV_LIBS='$(EV_LIBS) $(LLHTTP_LIBS)'

.PHONY: released

build/released/%/tidelock: | deps
	@echo "BUILD $@"
	@sh spec/support/build_release.sh $* $@ $(MAKE) $(RELEASED_FLAGS)

released: $(call binaries_of,$(VERSIONS))
