# libtidelock-test.so: tidelock.test for a plain LuaJIT, from the same objects as the binary. It embeds the Lua that it needs, so
# the two halves always match. package.mk includes this file.

.PHONY: install-test-library uninstall-test-library

TEST_LIBRARY        := libtidelock-test.so.0
TEST_LIBRARY_NATIVE := lua/tools/native.lua lua/tools/native/machine.lua lua/tools/native/diagnostics.lua lua/tools/native/world.lua
TEST_LIBRARY_EMBED  := src/package/test_library.lua lua/tidelock/test.lua lua/tools/packed.lua lua/tools/format/rows.lua lua/internal/utf8.lua \
                       lua/internal/stored_form.lua lua/tools/test/policy_common.lua lua/tools/test/policy_cluster.lua \
                       lua/internal/lua51.lua lua/tidelock/options.lua $(TEST_LIBRARY_NATIVE) $(DECLARATIONS) \
                       lua/internal/header.lua $(filter-out src/web/% $(CLIENT_JS),$(LIBRARY_EMBED))

ifeq ($(MODE),release)
all: $(BUILD)/$(TEST_LIBRARY)
endif

$(BUILD)/$(TEST_LIBRARY): $(filter-out $(BUILD)/embed.o,$(OBJ)) $(TEST_LIBRARY_EMBED)
	$(linking)
	$(Q)$(call embed,$(TEST_LIBRARY_EMBED)) > $(BUILD)/test_library.S
	$(Q){ echo '{ global: tidelock_test_open; tidelock_version;'; grep -oh '\<C\.[a-z][a-z0-9_]*' $(TEST_LIBRARY_NATIVE) | sort -u \
	  | sed 's/^C\.//; s/$$/;/'; echo 'local: *; };'; } > $(BUILD)/test_library.map
	$(Q)$(CC) $(SANITIZE) -pthread -shared -Wl,-soname,$(TEST_LIBRARY),--version-script=$(BUILD)/test_library.map,--gc-sections \
	  -Wl,-Bsymbolic,-z,nodelete $(LDFLAGS_ALL) -o $@ $(filter %.o,$^) $(BUILD)/test_library.S \
	  $(subst $(LUAJIT_LIBS),-L$(LUAJIT_LIBDIR) -lluajit-5.1,$(LIBS))

LIBRARY_INSTALLS += install-test-library
install-test-library: system-libraries $(BUILD)/$(TEST_LIBRARY)
	$(Q)install -D -m 644 $(BUILD)/$(TEST_LIBRARY) $(DESTDIR)$(LIBDIR)/$(TEST_LIBRARY)

uninstall: uninstall-test-library
uninstall-test-library:
	$(Q)rm -f $(DESTDIR)$(LIBDIR)/$(TEST_LIBRARY)
