# The deliberate bugs of spec/mutants/README.md. run.lua compiles and links with the commands that it gets here.

.PHONY: bugs run-mutants

bugs: test-deps ## break the source by one mutant at a time: the tests must catch each (ONLY="NAME ...")
	@$(MAKE) --no-print-directory -j$$(nproc) MODE=checked run-mutants

run-mutants: export RUN_BUSTED   = $(BUSTED)
run-mutants: export OBJECTS      = $(BUILD)
run-mutants: export COMPILE      = $(CC) $(CFLAGS_ALL)
run-mutants: export LINK_BINARY  = $(CC) -pthread $(LD_EXPORTS) $(LDFLAGS_ALL) $(OBJ) $(LIBS)
run-mutants: export LINK_LIBRARY = $(CC) -pthread -shared -Wl,-Bsymbolic,--no-undefined $(LDFLAGS_ALL) $(CORE_OBJ) $(SPEC_OBJ) $(subst $(LUAJIT_LIBS),-L$(LUAJIT_LIBDIR) -lluajit-5.1,$(LIBS))
run-mutants: $(OBJ) $(SPEC_OBJ) $(BUILD)/native.exports
	@LUA_PATH='./?.lua;;' luajit spec/mutants/run.lua $(ONLY)
