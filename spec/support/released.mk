# The previous release, built from this repository's history: specs run it beside this build. spec/support/needs.lua reads the next line too.
RELEASES := 0.11.0:d2ce2776
VERSIONS := $(firstword $(subst :, ,$(RELEASES)))
RELEASED := $(lastword $(subst :, ,$(RELEASES)))
HAS_HISTORY = $(shell git cat-file -t $(RELEASED) 2> /dev/null)
# $(call released_binary,NEEDS) is the release's binary if NEEDS names its version. Without the history, needs.lua skips its cases.
released_binary = $(if $(and $(filter $(VERSIONS),$(1)),$(HAS_HISTORY)),build/released/$(RELEASED)/tidelock)
# The release builds quickly, and with the packages that this build has found.
RELEASED_FLAGS = CFLAGS='-O0 -g0 -pipe' WARN= WERROR= BUILD_NEEDS= LAB=no BUILD=build/release LLHTTP='$(abspath $(LLHTTP))'

.PHONY: released

build/released/%/tidelock: | deps
	@echo "BUILD $@"
	@sh spec/support/build_release.sh $* $@ $(MAKE) $(RELEASED_FLAGS)

released: build/released/$(RELEASED)/tidelock
