# The tests; spec/README.md explains them.
## Tests

.PHONY: test spec golden types

BUSTED = luajit -joff $$(command -v busted) --lpath='./?.lua;./lua/?.lua' --helper=spec/support/helper.lua

ifdef SPEC
test: spec
else
test: test-deps ## everything that must pass before a change lands (SPEC=file: that file alone, in this MODE)
	@WERROR=-Werror GCC='$(GCC)' CLANG='$(CLANG)' MAKE='$(MAKE)' bash spec/support/suite.sh
endif

# The sanitizer's library must come before luajit's own allocator calls; LuaJIT's heap is not for its leak finder.
ifneq (,$(findstring address,$(SANITIZE)))
SPEC_ENV = ASAN_OPTIONS=detect_leaks=0 UBSAN_OPTIONS=print_stacktrace=1 \
           LD_PRELOAD=$(shell $(CC) -print-file-name=libasan.so)
endif
RUN_SPEC = TIDELOCK_BUILD=$(BUILD) CC='$(CC)' $(SPEC_ENV) $(BUSTED)

spec: test-deps core $(if $(findstring live,$(SPEC))$(findstring cli,$(SPEC))$(findstring scenario,$(SPEC))$(findstring script,$(SPEC))$(findstring tidy,$(SPEC)),all) $(if $(findstring live,$(SPEC)),released) ## run specs: make spec SPEC=spec/unit/x_spec.lua [MODE=asan]
	@$(RUN_SPEC) $(or $(SPEC),spec/unit)

golden: test-deps all ## rewrite the expected transcripts of spec/scenario; review the diff
	@GOLDEN=rewrite $(RUN_SPEC) spec/scenario

types: test-deps all ## rewrite the editor types, lua/tidelock/types.lua, from the tables of ctx and maps
	@GOLDEN=rewrite $(RUN_SPEC) spec/cli/api_table_spec.lua
