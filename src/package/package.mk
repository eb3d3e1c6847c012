# Packages for others: the website, the portable release, a Debian package, source rocks, and the clients for JavaScript and Python.
# The top Makefile includes this file.
## Packages

.PHONY: site dist deb rock npm wheel

include src/package/test_library.mk

# Profile-guided optimization, with gcc. PGO=use is a build that has learned from a run of train.lua on a build with PGO=generate.
# The packages use it, unless TUNED=no. Link-time optimization would save only 1 % more instructions, and needs minutes for each link.
TUNED   ?= $(if $(IS_CLANG),no,yes)
PACKAGED = $(if $(filter yes,$(TUNED)),PGO=use) $(if $(filter -j%,$(MAKEFLAGS)),,-j$$(nproc))
PROFILE := build/profile
# Both builds must give an object the same auxiliary name, because it identifies the object's counts and its static functions.
PGO_NAME = -dumpdir $(PROFILE)/ -dumpbase $(subst /,-,$*)

ifeq ($(PGO),generate)
$(filter-out %/embed.o,$(OBJ)): CFLAGS_ALL += -fprofile-generate $(PGO_NAME)
LIBS += -lgcov
else ifeq ($(PGO),use)
$(filter-out %/embed.o,$(OBJ)): CFLAGS_ALL += -fprofile-use -fprofile-partial-training -fprofile-correction -Wno-missing-profile $(PGO_NAME)
$(filter-out %/embed.o,$(OBJ)): $(PROFILE)/trained
endif

$(PROFILE)/trained: $(if $(PGO),$(shell find src -name '*.[ch]')) src/package/train.lua Makefile | deps
	@$(MAKE) -s --no-print-directory PGO=generate LAB=no $(BUILD:-use=-generate)/tidelock
	@echo "TRAIN $(PROFILE)"
	@rm -rf $(PROFILE) && mkdir -p $(PROFILE) && $(BUILD:-use=-generate)/tidelock run src/package/train.lua && touch $@

SITE = build/site

build/.site-deps: | build/.lab-deps
	$(call need,$(SITE_NEEDS))

site: $(BUILD)/tidelock $(LAB_WEB)/lab.wasm $(LAB_WEB)/lessons.json build/.site-deps ## make the website, with the manual, the demos and the lab, in build/site
	@rm -rf $(SITE)
	@/usr/bin/python3 -B src/package/site/build.py $< $(LAB_WEB) $(SITE)
	@echo "made $(SITE); to see it: python3 -m http.server -b 127.0.0.1 -d $(SITE)"

DIST = build/dist
# One file of each Debian package whose code or data is compiled into the binary or the lab. The release includes their licences.
COMPILED_IN = $(LUAJIT_LIBDIR)/libluajit-5.1.a /usr/include/msgpack.h /usr/include/xxhash.h $(if $(LLHTTP_SRC),$(DEBIAN_LLHTTP)/llhttp.c) \
  $(UNICODE)/UnicodeData.txt /usr/lib/wasm32-wasi/libc.a $$($(CLANG) --target=wasm32-wasi -Wno-deprecated -print-libgcc-file-name)

# dist.sh asks dpkg for the licences, so it also needs the two packages that the build only unpacks.
build/.dist-deps: src/package/package.mk | system-libraries
	$(call need,patchelf:patchelf strip:binutils $(NEEDS_npm) $(call debian_python,wheel) $(UNICODE)/UnicodeData.txt:unicode-data \
	  /usr/include/msgpack.h:$(MSGPACK_PACKAGE) $(if $(LLHTTP_SRC),$(DEBIAN_LLHTTP)/llhttp.c:node-llhttp))

dist: build/.dist-deps build/.site-deps npm wheel rock ## make the portable release for Linux, with the lab, the clients' packages, the source and the website, in build/dist
	@rm -rf $(DIST)
	@$(MAKE) -s --no-print-directory $(PACKAGED) install LAB=yes PREFIX= DESTDIR=$(DIST)/tree
	@cp build/npm-package/tidelock-$(VERSION).tgz $(WHEEL)/tidelock-*.whl build/rock/tidelock-client-$(VERSION)-*.rock $(DIST)
	@sh src/package/dist.sh $(DIST) $(VERSION) $(LAB_WEB) $(COMPILED_IN)

# The maintainer of a package that is given to others: DEB_MAINTAINER='Name <address>'.
DEB_MAINTAINER ?= The tidelock developers <tidelock@packages.invalid>
DEB = $(BUILD)/deb

build/.deb-deps: src/package/package.mk | system-libraries $(if $(LAB_FILES),build/.lab-deps)
	$(call need,dpkg-shlibdeps:dpkg-dev strip:binutils patchelf:patchelf)

deb: build/.deb-deps ## make Debian packages of the node, with a systemd unit, and of libtidelock: build/release/deb
	@rm -rf $(DEB)
	@$(MAKE) -s --no-print-directory $(PACKAGED) install LAB=$(LAB) PREFIX=/usr DESTDIR=$(DEB)/tidelock ZSH_FUNCTIONS=zsh/vendor-completions \
	  LIBDIR=/usr/lib/$$(dpkg-architecture -qDEB_HOST_MULTIARCH) > /dev/null
	@sh src/package/deb.sh $(DEB) $(VERSION) '$(DEB_MAINTAINER)' $(if $(LLHTTP_SRC),,libllhttp-dev)

build/.rock-deps:
	$(call need,zip:zip)

rock: build/.rock-deps ## make source rocks of the node and of the client for plain Lua, build/rock
	@sh src/package/rock.sh $(VERSION) build/rock

build/.npm-deps: src/package/package.mk
	$(call need,$(NEEDS_npm))

npm: build/.npm-deps ## pack the JavaScript client for npm, build/npm-package
	@sh src/package/npm.sh $(VERSION) build/npm-package

WHEEL = build/wheel
WHEEL_SOURCE = $(WHEEL)/tidelock-wheel-source

build/.wheel-deps:
	$(call need,$(WHEEL_NEEDS))

# setuptools writes into the source directory, so it gets a copy.
wheel: build/.wheel-deps ## make a wheel of the Python client, build/wheel
	@rm -rf $(WHEEL_SOURCE) $(WHEEL)/tidelock-*.whl && mkdir -p $(WHEEL)
	@cp -r src/package/python $(WHEEL_SOURCE) && cp LICENSE $(WHEEL_SOURCE)
	@sed -i 's/^version = .*/version = "$(VERSION)"/' $(WHEEL_SOURCE)/pyproject.toml
	@/usr/bin/python3 -m build --wheel --no-isolation --skip-dependency-check --outdir $(WHEEL) $(WHEEL_SOURCE) > $(WHEEL)/log 2>&1 \
	  || { cat $(WHEEL)/log; exit 2; }
	@ls $(WHEEL)/tidelock-*.whl
