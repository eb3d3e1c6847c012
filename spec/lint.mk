# Format and lint. spec/tidy_spec.lua runs tidy-lua and tidy-c.

.PHONY: tidy tidy-lua tidy-c fmt

# In plain Lua it takes twice as long.
LUACHECK = luajit -joff $$(command -v luacheck)

# The last line drops checks that the compiler's warnings repeat, or that concern only assert() and C++.
TIDY_CHECKS := -*,clang-diagnostic-*,bugprone-*,performance-*,portability-*,-performance-no-int-to-ptr,-bugprone-easily-swappable-parameters,-bugprone-reserved-identifier,$\
  -bugprone-narrowing-conversions,-bugprone-branch-clone,-bugprone-assignment-in-if-condition,-bugprone-not-null-terminated-result,$\
  -bugprone-implicit-widening-of-multiplication-result,-bugprone-sizeof-expression,-bugprone-misplaced-widening-cast,$\
  -bugprone-dangling-handle,-bugprone-sizeof-container,-bugprone-multi-level-implicit-pointer-conversion,$\
  -bugprone-inc-dec-in-conditions,-bugprone-casting-through-void,$\
  -bugprone-suspicious-semicolon,-bugprone-multiple-statement-macro,-bugprone-assert-side-effect,-bugprone-unused-return-value

# `make test` lints the files that differ from this commit, at which `make tidy` passed. It moves at each release.
LINTED := 1e2a450c
changed = $(if $(LINT_CHANGES),$(filter $(shell git diff --name-only $(LINTED); git ls-files -o --exclude-standard),$(1)),$(1))
lua_in  = $(call changed,$(shell find $(1) -name '*.lua' ! -path 'examples/spec/*' | sort))

tidy: ## check layers, purity, format, lint and types
	@$(MAKE) -s spec SPEC='$(wildcard spec/*_spec.lua) spec/mutants/rows_spec.lua'

tidy-lua: $(call provide,busted lint)
	@echo $(call lua_in,src/package src/tools/lab lua examples) | xargs -r $(LUACHECK) -q --no-color --std luajit --max-line-length 144
	@echo $(call lua_in,spec) $(call changed,$(wildcard examples/spec/*.lua)) \
	  | xargs -r $(LUACHECK) -q --no-color --std luajit+busted --max-line-length 144

tidy-c: $(call provide,busted lint)
	@echo $(call changed,$(SRC)) | GLIBC_TUNABLES=glibc.malloc.hugetlb=1 xargs -r -P 2 -n 50 sh -c 'clang-tidy --quiet --checks=$(TIDY_CHECKS) \
	  --warnings-as-errors=* "$$@" -- $(filter-out -Werror $(GCC_TUNING) -DTIDELOCK_VERSION=%,$(CFLAGS_ALL)) \
	  -Wno-enum-float-conversion -DTIDELOCK_VERSION=\"\" 2>/dev/null' sh

fmt: $(call provide,busted lint) ## format the C sources
	@find src -name '*.[ch]' | xargs clang-format -i
