# The lab: the Raft core as WebAssembly, and its recorded lessons.
# The binary has the lab if its tools are there. `make lab`, `make site`, `make deb` and `make test-more` install them. LAB=no leaves it out.
## The lab

LAB_TOOLS = $(shell ls $(filter /%,$(subst :, ,$(LAB_LIBS))) > /dev/null 2>&1 && command -v $(CLANG) > /dev/null && command -v wasm-ld-22)
LAB       ?= $(if $(or $(TESTING),$(filter lab site deb test-page,$(MAKECMDGOALS)),$(LAB_TOOLS)),yes,no)
LAB_BUILD := build/lab
LAB_WEB   := $(LAB_BUILD)/src/web
LAB_FILES := $(if $(filter yes,$(LAB)),$(LAB_WEB)/lab.wasm $(LAB_WEB)/lessons.json)
LAB_SRC   := $(filter src/raft/% src/tools/sim/cores/% src/tools/lab/%,$(SRC)) \
             $(patsubst %,src/base/%.c,check memory prng slice trace_sink)
LAB_CODE  := $(LAB_SRC) $(wildcard $(patsubst %,src/%/*.h,base raft tools/sim/cores tools/lab))
LESSONS   := $(sort $(wildcard src/tools/lab/tour/*.txt)) $(sort $(wildcard spec/scenario/*.txt))

.PHONY: lab
lab: all ## build the binary with the lab, for `tidelock lab` and the page of a node; installs clang 22 and wasi-libc

$(BUILD)/embed.S: $(LAB_FILES)

build/.lab-deps: src/package/needs.mk | build/.build-deps $(if $(TESTING),$(TEST_STAMP))
	$(call need,$(LAB_NEEDS))

# The page brings log_put, by which a failed CHECK says what it found.
# clang deprecates the name wasm32-wasi, but Debian 12 has its wasi-libc only under that one.
$(LAB_WEB)/lab.wasm: $(LAB_CODE) Makefile src/tools/lab/lab.mk | deps build/.lab-deps
	$(Q)mkdir -p $(@D) && echo log_put > $(LAB_BUILD)/imports
	@echo "WASM $@"
	$(Q)$(CLANG) --target=wasm32-wasi -Wno-deprecated --sysroot=/usr -mexec-model=reactor -std=c23 -D_GNU_SOURCE -DLAB -O1 $(WARN) \
	  -Isrc -fvisibility=default \
	  -Wl,--export-dynamic,--strip-all,--stack-first,-z,stack-size=1048576,--allow-undefined-file=$(LAB_BUILD)/imports -o $@ $(LAB_SRC)

$(LAB_BUILD)/lessons.list: FORCE
	$(Q)mkdir -p $(@D)
	$(Q)echo '$(LESSONS)' | cmp -s - $@ || echo '$(LESSONS)' > $@

# A binary without the lab records the lessons. If a scenario ends that process, the build goes on: the specs need it to show why.
$(LAB_WEB)/lessons.json: $(LESSONS) $(LAB_BUILD)/lessons.list src/tools/lab/lessons.lua $(LAB_CODE) lua/tools/native/stepper.lua \
    $(filter lua/tools/sim/scenario%,$(EMBED)) | $(filter-out $(BUILD)/embed.o,$(OBJ)) $(BUILD)/native.exports $(DECLARATIONS)
	@echo "RECORD $@"
	$(Q)rm -rf $(@D)/lessons && mkdir -p $(@D)/lessons
	$(Q)$(call embed,$(EMBED) $(DECLARATIONS)) > $(BUILD)/recorder.S
	$(Q)$(CC) $(SANITIZE) -pthread $(LD_EXPORTS) $(LDFLAGS_ALL) -o $(BUILD)/recorder $(BUILD)/recorder.S \
	  $(filter %.o,$|) $(LIBS)
	$(Q)ASAN_OPTIONS=detect_leaks=0 $(BUILD)/recorder run src/tools/lab/lessons.lua $(@D) $(LESSONS) \
	  || { echo "the lab has no lessons: recording them failed"; echo '[]' > $@; }
	$(Q)rm $(BUILD)/recorder $(BUILD)/recorder.S
