# The tables of Unicode are part of the source: an old log gives the same state, whatever a machine has installed.
## Generated sources

.PHONY: unicode

UNICODE := /usr/share/unicode

build/.unicode-deps: | deps
	$(call need,$(UNICODE)/UnicodeData.txt:unicode-data luajit:luajit)

unicode: build/.unicode-deps ## regenerate the tables of Unicode in src/base from Debian's unicode-data: only for a new runtime number
	@luajit src/base/unicode_tables.lua $(UNICODE) > build/unicode_tables.h && mv build/unicode_tables.h src/base/
	@luajit src/base/unicode_tables.lua $(UNICODE) marks > build/unicode_marks.h && mv build/unicode_marks.h src/base/
