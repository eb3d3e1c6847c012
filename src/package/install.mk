# Installs the binary and the files that go with it. The parts of the libraries add theirs to install and uninstall.
## Installing

.PHONY: manual install install-command uninstall

# Every binary tests its LuaJIT briefly when it starts. The release also runs the table of programs, which would be slow in the other modes.
# A binary that fails gets another name, so that nobody starts it by mistake. The shell's 126 means that this machine cannot execute it.
LUAJIT_CHECK := $(if $(filter release,$(MODE)),src/package/luajit_check/check.lua,-e '')

all: $(BUILD)/.luajit-accepted
$(BUILD)/.luajit-accepted: $(BUILD)/tidelock $(wildcard src/package/luajit_check/*)
	$(call progress,[$(TOTAL)/$(TOTAL)] CHECK,CHECK $<)
	$(Q)$< run $(LUAJIT_CHECK) < /dev/null; case $$? in \
	  0) ;; \
	  126) echo "This is a cross build, so its LuaJIT is not checked. On the target, run: tidelock run src/package/luajit_check/check.lua" ;; \
	  *) mv $< $<.refused; echo "The binary failed this check, and is now $<.refused"; exit 1 ;; \
	esac
	$(Q)touch $@

# Files that only editors read.
TYPES := types base64 cron csv hash json
SHARE  = $(DESTDIR)$(PREFIX)/share
ZSH_FUNCTIONS := zsh/site-functions

# The manual, from what the binary says about itself.
MANUAL = $(BUILD)/man

$(MANUAL)/tidelock.1: $(BUILD)/tidelock src/package/manual.lua
	$(Q)rm -rf $(MANUAL) && mkdir -p $(MANUAL)
	$(Q)$(BUILD)/tidelock run src/package/manual.lua $(MANUAL)

manual: $(MANUAL)/tidelock.1 ## make the manual pages, build/release/man

# The libraries that a build without root brings with it. bundle.sh lists them, because the folder may have files of the user too.
BUNDLE_DIR = $(DESTDIR)$(PREFIX)/lib/tidelock
REMOVE_BUNDLE = test ! -f $(BUNDLE_DIR)/bundled || (cd $(BUNDLE_DIR) && rm -f $$(cat bundled) bundled)

# Root installs packages in place of what was unpacked. Whatever happens, it returns what it has built to the owner of the source.
# The libraries need a second make, because only the first finds out whether the build has a bundle. `make -n` runs this recipe too.
IS_ROOT    = $(filter 0,$(shell id -u))
IS_DRY_RUN = $(findstring n,$(firstword -$(MAKEFLAGS)))
RETURN_BUILD = find build -path "$$(realpath -m --relative-to=. $(or $(DESTDIR),$(PREFIX),/))" -prune \
  -o -user 0 -exec chown -h --reference=. {} + 2> /dev/null || :
install: | $(filter $(BUILD_GOALS) test,$(MAKECMDGOALS)) ## install the binary, libtidelock, manual pages, completion and examples: PREFIX=/usr/local DESTDIR=
	+$(Q)$(if $(IS_ROOT),$(if $(IS_DRY_RUN),,trap '$(RETURN_BUILD)' EXIT; trap 'exit 130' HUP INT TERM;)) \
	  $(MAKE) --no-print-directory $(if $(IS_ROOT),system-libraries) install-command \
	  $(if $(LIBRARY_INSTALLS),&& { test -e $(BUNDLE) || $(MAKE) --no-print-directory $(LIBRARY_INSTALLS); })

install-command: all manual
	$(Q)$(REMOVE_BUNDLE)
	$(Q)test ! -e $(BUNDLE) || sh src/package/bundle.sh $(BUILD)/tidelock $(BUNDLE_DIR)
	$(Q)install -D -m 755 $(BUILD)/tidelock $(DESTDIR)$(PREFIX)/bin/tidelock
	$(Q)for f in $$(find examples -type f) $(addprefix lua/tidelock/,$(TYPES:=.lua)); do \
	  install -D -m $$(test -x $$f && echo 755 || echo 644) $$f $(DESTDIR)$(PREFIX)/share/tidelock/$$f; done
	$(Q)for f in $(MANUAL)/*; do install -D -m 644 $$f $(SHARE)/man/man$${f##*.}/$${f##*/}; done
	$(Q)install -D -m 644 src/package/tidelock.bash $(SHARE)/bash-completion/completions/tidelock
	$(Q)install -D -m 644 src/package/tidelock.zsh $(SHARE)/$(ZSH_FUNCTIONS)/_tidelock
	$(Q)install -D -m 644 src/package/tidelock.fish $(SHARE)/fish/vendor_completions.d/tidelock.fish
	@echo "installed $(DESTDIR)$(PREFIX)/bin/tidelock"

uninstall: ## take out what install put in
	$(Q)rm -rf $(DESTDIR)$(PREFIX)/bin/tidelock $(SHARE)/tidelock $(SHARE)/man/man1/tidelock.1 $(SHARE)/man/man7/tidelock-*.7 \
	  $(SHARE)/bash-completion/completions/tidelock $(SHARE)/$(ZSH_FUNCTIONS)/_tidelock $(SHARE)/fish/vendor_completions.d/tidelock.fish
	$(Q)$(REMOVE_BUNDLE)
	$(Q)rmdir $(BUNDLE_DIR) 2> /dev/null || :
