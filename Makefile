# topicfs. `make help` lists the targets.
#
# Each folder's module.mk lists its sources, as packaging/mk/folders.mk explains.
# Every path is relative, so the tree may be in a directory with spaces in its name.

MAKEFLAGS += --no-builtin-rules
.DEFAULT_GOAL := all
comma := ,
include packaging/mk/cross.mk
B := build$(CROSS:%=-%)$(if $(COV),-coverage)$(if $(SAN),-$(subst $(comma),-,$(SAN))$(SAN_OPT))
CC := $(if $(CROSS),$(CROSS_CC),gcc)
CFLAGS := -std=gnu23 -O2 -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes \
	-Wno-unused-parameter -fno-strict-aliasing
# Backtraces need only line numbers. DEBUG=1 adds the variables, and a third to the compile time.
CFLAGS += $(if $(DEBUG),-g,-g1)
# gcc decides which warnings the source must avoid, and clang has more.
CFLAGS += $(if $(CROSS),-Wno-missing-field-initializers -Wno-string-plus-int)
# All brokers of a cluster must get the same results from the same input. arm64 would otherwise have
# an unsigned char, and would round a multiplication and an addition only once.
ifeq ($(filter x86_64,$(if $(CROSS),$(firstword $(subst -, ,$(TOOL_PREFIX))),$(shell uname -m))),)
CFLAGS += -fsigned-char -ffp-contract=off
endif
CPPFLAGS := -I. -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -DFUSE_USE_VERSION=314
LDFLAGS :=
ifneq ($(SAN),)
# Sanitized builds take four times as long with -O2 and run only an eighth faster. With -Og, gcc
# gives false warnings about uninitialized variables. SAN_OPT=-O0 replaces -Og.
CFLAGS += -fsanitize=$(SAN) -fno-omit-frame-pointer $(or $(SAN_OPT),-Og)
# Only clang reports NULL + 0 on an empty buffer, which would stop the fuzzers early.
CFLAGS += $(if $(findstring fuzzer,$(SAN)),-fno-sanitize=pointer-overflow, \
	-Wno-maybe-uninitialized)
LDFLAGS += $(if $(filter fuzzer-no-link,$(subst $(comma), ,$(SAN))),-fsanitize=fuzzer) \
	-fsanitize=$(SAN)
endif
ifneq ($(COV),)
CFLAGS += --coverage -O0
LDFLAGS += --coverage
endif

MODULES := $(addprefix lib/,base record protocol quota schema disk io net) store store/tier \
	raft/core raft/metadata raft/metalog replication shared fusefs daemon/coordinators/core \
	daemon/coordinators daemon programs programs/bucket programs/mirror
include $(MODULES:%=%/module.mk) packaging/mk/folders.mk

# A failed recipe leaves no half-written target.
.DELETE_ON_ERROR:

.PHONY: all
all: $(B)/topicfs-http $(B)/topicfs-kafka $(B)/topicfs-bucket $(B)/topicfs-mirror
all: $(B)/topicfs ## build the binaries; SAN=address,undefined or SAN=thread uses build-*/

# With PROGRESS=1, prints each source with the number of objects that the current flags have built.
progress = @echo "[$$(find $(MODULES:%=$(B)/%) -name '*.o' -newer $(B)/flags \
	2>/dev/null | sort -u | wc -l)/$(words $(product_SRC))] $<"
# The tests install ccache, through which all clones share their objects. gcc may be a script that
# starts the real compiler, so its version identifies it.
CCACHE := $(shell command -v ccache)
export CCACHE_NOHASHDIR := 1
export CCACHE_COMPILERCHECK := string:$(shell $(CC) --version 2>/dev/null | head -n1)
compile = $(CCACHE) $(CC) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<
# In CI, a warning is an error. -Werror would give CI its own objects, and ccache repeats warnings.
compile_strictly = said=$$($(compile) 2>&1) && case $$said in *warning:*) false; esac || \
	{ printf '%s\n' "$$said" >&2; exit 1; }
$(B)/%.o: %.c $(B)/flags
	@mkdir -p "$(@D)"
	$(if $(PROGRESS),$(progress))
	$(if $(CI),$(compile_strictly),$(compile))
# Tests spell their 16-byte IDs as text.
$(B)/tests/%.o: private CFLAGS += -Wno-unterminated-string-initialization

# An archive without objects must also wait until the cross tools are installed.
$(FOLDERS:%=$(B)/%.a) $(B)/tests/lib.a: | $(B)/flags
	@rm -f $@
	$(TOOL_PREFIX)ar rcs $@ $^
$(foreach f,$(FOLDERS),$(eval $(B)/$(f).a: $(call obj,$(call sources,$(f)))))

$(B)/topicfs: $(B)/programs/cli/main.o $(call archives,programs/cli)
	$(call link,programs/cli)
$(B)/topicfs-http: $(B)/programs/http/main.o $(call archives,programs/http)
	$(call link,programs/http)
$(B)/topicfs-kafka: $(B)/programs/kafka/main.o $(call archives,programs/kafka)
	$(call link,programs/kafka)
$(B)/topicfs-bucket: $(B)/programs/bucket/server/main.o $(call archives,programs/bucket/server)
	$(call link,programs/bucket/server)
$(B)/topicfs-mirror: $(B)/programs/mirror/server/main.o $(call archives,programs/mirror/server)
	$(call link,programs/mirror/server)
# The archive's launcher has no C library, and therefore no sanitizer or coverage either.
$(B)/launcher: lib/io/launcher.c lib/io/bundle_layout.h $(B)/flags
	$(CC) $(CPPFLAGS) $(filter -std=% -W%,$(CFLAGS)) -O2 -ffreestanding -fno-stack-protector \
		-fno-pie -nostdlib -static -s -o $@ $<
$(B)/programs/http/asset.o: $(http_ASSETS:%=programs/http/%)

# Changing the flags (DEBUG=1, another compiler) or the sysroot rebuilds everything.
flags := $(CC) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS)
$(B)/flags: always $(SYSROOT:%=%/unpacked)
	@mkdir -p $(B)
	@$(if $(filter %/unpacked,$?),rm -f $@)
	@printf '%s\n' '$(flags)' | cmp -s - $@ || printf '%s\n' '$(flags)' >$@

commit := $(shell [ -e .git ] && git rev-parse --verify --quiet --short=8 HEAD 2>/dev/null)
$(B)/commit: always
	@mkdir -p $(B)
	@echo '$(commit)' | cmp -s - $@ || echo '$(commit)' >$@
$(B)/daemon/config/version.o: $(B)/commit
$(B)/daemon/config/version.o: private CPPFLAGS += $(if $(commit),-DTOPICFS_COMMIT='"$(commit)"')

.PHONY: always
always:

# ---- Running ----

# Options for a make that shows its progress, and uses all cores unless the caller has chosen -j.
BUILD = --no-print-directory -s PROGRESS=1 $(if $(filter -j%,$(MAKEFLAGS)),,-j$$(nproc))

.PHONY: setup
setup: ## install the packages needed to build and run
	@packaging/tools/setup build

.PHONY: run
run: setup ## build and run a broker in the foreground, on ./mnt with data in ./data
	@$(MAKE) $(BUILD) all
	@packaging/tools/run $(B)/topicfs mnt data

.PHONY: cluster
cluster: setup ## run three brokers on ./mnt/1 to ./mnt/3; [PORT=9311] is the first port
	@$(MAKE) $(BUILD) all
	@packaging/tools/cluster $(B)/topicfs mnt data-cluster

.PHONY: demo
demo: setup ## play a guided tour that uses this machine's package log
	@packaging/tools/need examples/demo 'the demo is missing'
	@$(MAKE) $(BUILD) all
	@TOPICFS=$(B)/topicfs examples/demo

# Debian's Python has the packages, even if another one comes first in PATH.
.PHONY: site
site: ## build the manual as a website with offline search, in build/site
	@packaging/tools/setup site
	@$(firstword $(wildcard /usr/bin/python3) python3) -B -m mkdocs build
	@echo 'topicfs: open build/site/index.html in a browser'

include packaging/mk/test.mk packaging/mk/install.mk

.PHONY: clean
clean: ## remove build output; keeps ./data and never descends into a mount
	rm -rf --one-file-system build build-* topicfs_*.deb

.PHONY: help
help: ## show this list
	@awk -F ':.*## ' '/^[a-z0-9_.-]+:.*## / { printf "make %-12s %s\n", $$1, $$2 }' \
		Makefile packaging/mk/test.mk packaging/mk/install.mk

-include $(patsubst %.c,$(B)/%.d,$(all_SRC) $(all_TESTS))
-include $(patsubst %.c,$(B)/%.analyzed.d,$(all_SRC))
