# Recipes and specs pass paths to the shell unquoted, also to `rm -rf`. So a path that the shell would split or expand is refused here,
# before any recipe runs. Building and packaging use relative paths, and also work in a folder with a space.

SPECIALS := ' " ` \ $$ * ? [ { ( ) < > | & ;
is_unsafe = $(strip $(word 2,x$(1)x) $(foreach special,$(SPECIALS),$(findstring $(special),$(1))))
for_goals = $(if $(filter $(1),$(MAKECMDGOALS)),$(2))

# $(call check_path,NAME,PATH[,ADVICE])
check_path = $(if $(call is_unsafe,$(2)),$(error $(1) "$(2)" has a space or one of $(SPECIALS), which \
  `make $(or $(MAKECMDGOALS),all)` cannot handle. $(or $(3),Set $(1) to a path without them; a symbolic link will do)))
check_folder = $(if $($(1)),$(call check_path,$(1),$($(1))),$(error $(1) is empty. Name a folder, or leave $(1) unset))

# These goals begin by deleting their folder.
REPLACED := $(call for_goals,site dist,SITE) $(call for_goals,dist,DIST) $(call for_goals,deb,DEB)
from_source = $(subst ^$(CURDIR)/,,^$(or $(realpath $(1)),$(abspath $(1))))
is_outside  = $(filter-out $(call from_source,build)/% $(call from_source,$(BUILD))/%,$(call from_source,$(1)))
is_foreign  = $(and $(1),$(call is_outside,$(1)),$(shell ls -A $(1)))
$(foreach name,BUILD $(if $(MACOS),,$(REPLACED) $(call for_goals,wheel dist,WHEEL)),$(call check_folder,$(name)))
$(foreach name,$(REPLACED),$(if $(call is_foreign,$(wildcard $($(name)))),$(error $(name) "$($(name))" has files outside build/, and \
  make would delete them. Remove them yourself, or name a new folder)))

# The shell does not split at a space that the user has escaped.
ifneq (,$(filter-out install-deps,$(filter install% uninstall%,$(MAKECMDGOALS))))
$(foreach name,DESTDIR PREFIX LIBDIR INCLUDEDIR,$(call check_path,$(name),$(subst \ ,_,$($(name)))))
endif

# The goals are read from the parts, so that a new one is covered too.
SPEC_PARTS := $(filter spec/%,$(MAKE_PARTS))
SPEC_GOALS := $(if $(SPEC_PARTS),build/arm64/.sysroot $(shell sed -n 's/^\([a-z][a-z0-9 -]*\):.*/\1/p' $(SPEC_PARTS)))
ifneq (,$(filter $(SPEC_GOALS),$(MAKECMDGOALS)))
# Specs also put these paths into PATH, and into the options of the linker and the sanitizers.
SPECIALS += , :
$(call check_path,The folder,$(CURDIR),Move the source to a path without them)
$(foreach name,$(call for_goals,%debian,DEBIAN_ROOT NEXT_DEBIAN_ROOT) $(call for_goals,test-dist,DIST_ROOTS),$(call check_folder,$(name)))
$(call check_path,TMPDIR,$(value TMPDIR),Set TMPDIR to a path without them)
# If mktemp fails, the path of a spec's folder is empty, and what should be inside it is in the root directory.
$(if $(shell test -w '$(or $(TMPDIR),/tmp)/.' || echo no),$(error TMPDIR "$(or $(TMPDIR),/tmp)" is not a writable folder. Set TMPDIR to one))
endif
