# Packages for others: the portable release, a Debian package, source rocks, and the clients for JavaScript and Python.
# The top Makefile includes this file.

.PHONY: dist deb rock npm wheel

include src/package/test_library.mk

DIST = build/dist
# One file of each Debian package whose code or data is compiled into the binary or the lab. The release includes their licences.
COMPILED_IN = $(LUAJIT_LIBDIR)/libluajit-5.1.a /usr/include/msgpack.h /usr/include/xxhash.h $(if $(LLHTTP_SRC),$(LLHTTP)/llhttp.c) \
  $(UNICODE)/UnicodeData.txt /usr/lib/wasm32-wasi/libc.a $$($(CLANG) --target=wasm32-wasi -print-libgcc-file-name)

build/.dist-deps: | deps
	$(call need,patchelf:patchelf strip:binutils npm:npm $(call debian_python,wheel) $(UNICODE)/UnicodeData.txt:unicode-data)

dist: build/.dist-deps ## make the portable release for Linux, with the lab: an archive, an npm package and a wheel in build/dist
	@rm -rf $(DIST)
	@$(MAKE) -s --no-print-directory $(if $(filter -j%,$(MAKEFLAGS)),,-j$$(nproc)) install LAB=yes PREFIX= DESTDIR=$(DIST)/tree
	@CC='$(CC)' sh src/package/dist.sh $(DIST) $(VERSION) $(COMPILED_IN)

# The maintainer of a package that is given to others: DEB_MAINTAINER='Name <address>'.
DEB_MAINTAINER ?= The tidelock developers <tidelock@packages.invalid>
DEB = $(BUILD)/deb

build/.deb-deps: | deps $(if $(LAB_FILES),build/.lab-deps)
	$(call need,dpkg-shlibdeps:dpkg-dev strip:binutils)

deb: all manual build/.deb-deps ## make Debian packages of the node, with a systemd unit, and of libtidelock: build/release/deb
	@rm -rf $(DEB)
	@$(MAKE) -s --no-print-directory install PREFIX=/usr DESTDIR=$(DEB)/tidelock ZSH_FUNCTIONS=zsh/vendor-completions \
	  LIBDIR=/usr/lib/$$(dpkg-architecture -qDEB_HOST_MULTIARCH) > /dev/null
	@sh src/package/deb.sh $(DEB) $(VERSION) '$(DEB_MAINTAINER)' $(if $(LLHTTP_SRC),,libllhttp-dev)

build/.rock-deps:
	$(call need,zip:zip)

rock: build/.rock-deps ## make source rocks of the node and of the client for plain Lua, build/rock
	@sh src/package/rock.sh $(VERSION) build/rock

build/.npm-deps:
	$(call need,npm:npm)

npm: build/.npm-deps ## pack the JavaScript client for npm, build/npm-package
	@sh src/package/npm.sh $(VERSION) build/npm-package

WHEEL = build/wheel

build/.wheel-deps:
	$(call need,$(WHEEL_NEEDS))

# setuptools writes into the source directory, so it gets a copy.
wheel: build/.wheel-deps ## make a wheel of the Python client, build/wheel
	@rm -rf $(WHEEL)/source $(WHEEL)/tidelock-*.whl && mkdir -p $(WHEEL) && cp -r src/package/python $(WHEEL)/source && cp LICENSE $(WHEEL)/source
	@sed -i 's/^version = .*/version = "$(VERSION)"/' $(WHEEL)/source/pyproject.toml
	@/usr/bin/python3 -m build --wheel --no-isolation --skip-dependency-check --outdir $(WHEEL) $(WHEEL)/source > $(WHEEL)/log 2>&1 \
	  || { cat $(WHEEL)/log; exit 2; }
	@ls $(WHEEL)/tidelock-*.whl
