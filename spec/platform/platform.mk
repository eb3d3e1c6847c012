# Builds for other platforms, and their specs. They compile everything again, so `make test` leaves them out.
.PHONY: test-posix arm64 test-arm64

POSIX_SPECS := spec/unit/storage_spec.lua spec/unit/snapshot_file_spec.lua spec/unit/memory_spec.lua spec/fault

test-posix: test-deps ## build with the POSIX fallbacks only (PLATFORM=posix), and run the demo and the storage specs
	@$(MAKE) --no-print-directory PLATFORM=posix demo
	@$(MAKE) --no-print-directory PLATFORM=posix spec SPEC='$(POSIX_SPECS)'

SYSROOT        := $(CURDIR)/build/arm64/sysroot
ARM64_PACKAGES := libc6-dev $(filter lib%-dev,$(subst :, ,$(BUILD_NEEDS)))

build/.arm64-deps: | deps
	$(call need,aarch64-linux-gnu-gcc:gcc-aarch64-linux-gnu /usr/aarch64-linux-gnu/include/stdio.h:libc6-dev-arm64-cross qemu-aarch64:qemu-user)

build/arm64/.sysroot: | build/.arm64-deps
	@sh spec/platform/sysroot.sh $(SYSROOT) $(ARM64_PACKAGES) && touch $@

# The bytecode and the probe of LuaJIT's layout come from this machine's LuaJIT, which has the version of the sysroot's.
arm64: build/arm64/.sysroot $(BYTECODE) ## cross-build build/arm64/tidelock, with Debian's arm64 libraries in build/arm64/sysroot
	@PKG_CONFIG_SYSROOT_DIR=$(SYSROOT) PKG_CONFIG_LIBDIR=$(SYSROOT)/usr/lib/aarch64-linux-gnu/pkgconfig $(MAKE) --no-print-directory \
	  BUILD=build/arm64 LAB=no CC='aarch64-linux-gnu-gcc --sysroot=$(SYSROOT)' LUAJIT_LIBDIR=$(SYSROOT)/usr/lib/aarch64-linux-gnu \
	  build/arm64/tidelock

test-arm64: test-deps all arm64 ## an arm64 node under qemu-user and two x86-64 nodes must compute the same
	@QEMU_LD_PREFIX=$(SYSROOT) $(RUN_SPEC) spec/platform/arm64.lua
