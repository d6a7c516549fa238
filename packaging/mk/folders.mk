# Functions over the table of source folders. A module.mk adds each folder F to FOLDERS, and sets:
#
#   F_SRC     its sources, which become the archive $(B)/F.a; they may be in subfolders of F
#   F_USES    what it may include besides itself and lib/base: a folder's whole tree, or a header
#   F_LIBS    the libraries that it links
#   F_TESTS   its unit tests, in tests/unit/F
#   F_CHECKS  the other tests that `make check` runs for it, the most important first; * is allowed
#
# A folder in PURE makes no system calls and reads no clock. tests/tidy/tidy checks USES and PURE.

obj = $(patsubst %.c,$(B)/%.o,$(1))
bin = $(patsubst %.c,$(B)/%,$(1))
sources = $(addprefix $(1)/,$($(1)_SRC))
subfolders = $(filter $(1) $(addsuffix /%,$(1)),$(FOLDERS))

# The folder in FOLDERS that a file or a subfolder belongs to.
parent = $(patsubst %/,%,$(dir $(1)))
owner = $(or $(filter $(1),$(FOLDERS)),$(if $(findstring /,$(1)),$(call owner,$(parent))))

uses = $(foreach u,$(sort $(foreach f,$(1),$($(f)_USES))), \
	$(if $(filter %.h,$(u)),$(call owner,$(u)),$(call subfolders,$(u))))
closure = $(if $(filter-out $(1),$(uses)),$(call closure,$(sort $(1) $(uses))),$(1))
# Every folder that a program needs if it uses these folders.
needs = $(call closure,$(sort $(call subfolders,lib/base $(1))))
archives = $(patsubst %,$(B)/%.a,$(needs))

# Test programs are large and many, and mold links them several times as fast. The released programs
# are linked alike on every machine.
linker = $(if $(CROSS),,$(if $(SAN)$(filter $(B)/tests/%,$@),-fuse-ld=mold -Wl$(comma)--no-fork))
# The recipe that links a rule's prerequisites with the libraries of these folders.
link = $(CC) $(LDFLAGS) $(linker) -o $@ $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) \
	-Wl,--end-group $(foreach f,$(needs),$($(f)_LIBS))

product_SRC := $(foreach f,$(FOLDERS),$(call sources,$(f))) programs/cli/main.c \
	programs/http/main.c programs/kafka/main.c programs/bucket/server/main.c \
	programs/mirror/server/main.c lib/io/launcher.c

# For tests/tidy/tidy: one line per folder, with "pure" or "-", and what the folder may include.
.PHONY: list-folders
list-folders:
	@printf '%s\n' \
		$(foreach f,$(FOLDERS),'$(f) $(if $(filter $(f),$(PURE)),pure,-) $($(f)_USES)')

# For tests/lib/runner/affected.py.
.PHONY: list-checks
list-checks:
	@printf '%s\n' $(foreach f,$(FOLDERS),'$(f) $($(f)_CHECKS)')
