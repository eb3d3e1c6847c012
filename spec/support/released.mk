# The releases 0.1.0 to 0.5.0, built from this repository's history: specs run them beside this build.
RELEASED := 02f887f 21ac385f 3f818255 9aa50b23 65fc317e
# The first two were written for Debian 12. These flags let them build with the packages and the compiler of this machine.
RELEASED_FLAGS = CFLAGS='-O0 -g0 -pipe -Wno-implicit-function-declaration' WARN= WERROR= BUILD_NEEDS= LAB=no \
                 LLHTTP_SRC='$(LLHTTP_SRC)' EV_LIBS='$(EV_LIBS) $(LLHTTP_LIBS)'

.PHONY: released

build/released/%/tidelock: | deps
	@echo "BUILD $@"
	@sh spec/support/build_release.sh $* $@ $(MAKE) CC=$(GCC) $(RELEASED_FLAGS)

released: $(RELEASED:%=build/released/%/tidelock)
