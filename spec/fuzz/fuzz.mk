# Each reader of bytes from outside (spec/fuzz), by libFuzzer, from honest inputs that the project's own encoders make.

.PHONY: fuzz

build/.fuzz-deps: | test-deps
	$(call need,$(CLANG_LIBS)/linux/libclang_rt.fuzzer-$(shell uname -m).a:libclang-rt-22-dev)

fuzz: build/.fuzz-deps ## change what comes from outside, SECONDS=60 for each reader (ONLY="json frame"): what breaks one is kept
	@$(MAKE) --no-print-directory MODE=release all
	@$(MAKE) --no-print-directory CC='$(CLANG)' MODE=fuzz build/fuzz/readers
	@ONLY='$(ONLY)' bash spec/fuzz/run.sh build/fuzz/readers $(or $(SECONDS),60)

$(BUILD)/readers: $(wildcard spec/fuzz/*.c spec/fuzz/*.h) $(OBJ)
	@echo "LINK $@"
	$(Q)$(CC) $(CFLAGS_ALL) -DLIBFUZZER -Ispec/fuzz -fsanitize=fuzzer -o $@ $(filter %.c,$^) $(CORE_OBJ) $(LIBS)
