# Cross-builds. ARCH=arm64 or ARCH=amd64 on the command line selects the architecture. If it is not
# this machine's, clang builds into build-ARCH, with the libraries in a sysroot. Debian 12's cross
# GCC is too old for C23, so only its linker and runtime are used.

ARCH :=
ARCHES := amd64 arm64
triplet_amd64 := x86_64-linux-gnu
triplet_arm64 := aarch64-linux-gnu
ifneq ($(if $(ARCH),$(words $(ARCH)) $(if $(triplet_$(ARCH)),known),1 known),1 known)
$(error ARCH must be one of: $(ARCHES))
endif

NATIVE := $(shell dpkg --print-architecture 2>/dev/null)
# These are empty in a native build.
CROSS := $(filter-out $(NATIVE),$(ARCH))
TOOL_PREFIX := $(CROSS:%=$(triplet_$(ARCH))-)
SYSROOT := $(CROSS:%=build/sysroot-%)
CROSS_CC := clang-22 --target=$(triplet_$(ARCH)) --sysroot=$(SYSROOT) --gcc-toolchain=/usr

build/sysroot-%/unpacked: packaging/tools/sysroot packaging/debian/control
	@packaging/tools/setup cross-$*
	@packaging/tools/sysroot $* $(@D)
	@touch $@
