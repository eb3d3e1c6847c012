# Installs the binary and the files that go with it. The parts of the libraries add theirs to install and uninstall.
## Installing

.PHONY: manual install uninstall

# Every binary tests its LuaJIT briefly when it starts. The release also runs the table of programs, which would be slow in the other modes.
# A binary that fails gets another name, so that nobody starts it by mistake. The shell's 126 means that this machine cannot execute it.
LUAJIT_CHECK := $(if $(filter release,$(MODE)),src/package/luajit_check/check.lua,-e '')

all: $(BUILD)/.luajit-accepted
$(BUILD)/.luajit-accepted: $(BUILD)/tidelock $(wildcard src/package/luajit_check/*)
	@echo "CHECK $<"
	@$< run $(LUAJIT_CHECK) < /dev/null; case $$? in \
	  0) ;; \
	  126) echo "This is a cross build, so its LuaJIT is not checked. On the target, run: tidelock run src/package/luajit_check/check.lua" ;; \
	  *) mv $< $<.refused; echo "The binary failed this check, and is now $<.refused"; exit 1 ;; \
	esac
	@touch $@

# Files that only editors read.
TYPES := types base64 csv hash json
SHARE  = $(DESTDIR)$(PREFIX)/share
ZSH_FUNCTIONS := zsh/site-functions

# The manual, from what the binary says about itself.
MANUAL = $(BUILD)/man

$(MANUAL)/tidelock.1: $(BUILD)/tidelock src/package/manual.lua
	@rm -rf $(MANUAL) && mkdir -p $(MANUAL)
	@$(BUILD)/tidelock run src/package/manual.lua $(MANUAL)

manual: $(MANUAL)/tidelock.1 ## make the manual pages, build/release/man

install: no-unpacked-luajit all manual ## install the binary, manual pages, completion, the examples, types for editors: PREFIX=/usr/local DESTDIR=
	@install -D -m 755 $(BUILD)/tidelock $(DESTDIR)$(PREFIX)/bin/tidelock
	@for f in $$(find examples -type f) $(addprefix lua/tidelock/,$(TYPES:=.lua)); do \
	  install -D -m $$(test -x $$f && echo 755 || echo 644) $$f $(DESTDIR)$(PREFIX)/share/tidelock/$$f; done
	@for f in $(MANUAL)/*; do install -D -m 644 $$f $(SHARE)/man/man$${f##*.}/$${f##*/}; done
	@install -D -m 644 src/package/tidelock.bash $(SHARE)/bash-completion/completions/tidelock
	@install -D -m 644 src/package/tidelock.zsh $(SHARE)/$(ZSH_FUNCTIONS)/_tidelock
	@install -D -m 644 src/package/tidelock.fish $(SHARE)/fish/vendor_completions.d/tidelock.fish
	@echo "installed $(DESTDIR)$(PREFIX)/bin/tidelock"

uninstall: ## take out what install put in
	@rm -rf $(DESTDIR)$(PREFIX)/bin/tidelock $(SHARE)/tidelock $(SHARE)/man/man1/tidelock.1 $(SHARE)/man/man7/tidelock-*.7 \
	  $(SHARE)/bash-completion/completions/tidelock $(SHARE)/$(ZSH_FUNCTIONS)/_tidelock $(SHARE)/fish/vendor_completions.d/tidelock.fish
