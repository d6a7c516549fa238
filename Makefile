# topicfs. `make help` lists the targets.
#
# Each folder's module.mk lists its sources; they are never globbed. mk/folders.mk explains them.
# Every path is relative, so the tree may be in a directory with spaces in its name.

MAKEFLAGS += --no-builtin-rules
comma := ,
B := build$(if $(COV),-coverage)$(if $(SAN),-$(subst $(comma),-,$(SAN)))
CC := gcc
CFLAGS := -std=gnu17 -O2 -g -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes \
	-Wno-unused-parameter -fno-strict-aliasing $(if $(CI),-Werror)
CPPFLAGS := -I. -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -DFUSE_USE_VERSION=314
LDFLAGS :=
ifneq ($(SAN),)
# With -O2 gcc takes four times as long over the checks, which are an eighth faster then. With -Og
# it takes variables for uninitialised that are not.
CFLAGS += -fsanitize=$(SAN) -fno-omit-frame-pointer -Og -g1
# clang alone minds that an empty buffer's NULL + 0 is taken; the fuzzers' inputs lie behind that.
CFLAGS += $(if $(findstring fuzzer,$(SAN)),-fno-sanitize=pointer-overflow, \
	-Wno-maybe-uninitialized)
LDFLAGS += $(if $(filter fuzzer-no-link,$(subst $(comma), ,$(SAN))),-fsanitize=fuzzer) \
	-fsanitize=$(SAN)
endif
ifneq ($(COV),)
CFLAGS += --coverage -O0
LDFLAGS += --coverage
endif

MODULES := base record store io net raft metadata groups schema replication fusefs daemon gateway
include $(MODULES:%=%/module.mk) mk/folders.mk

# A failed recipe leaves no half-written target.
.DELETE_ON_ERROR:

.PHONY: all
all: $(B)/topicfs-http $(B)/topicfs-kafka
all: $(B)/topicfs ## build build/topicfs (SAN=address,undefined or SAN=thread: in build-...)

$(B)/%.o: %.c $(B)/flags
	@mkdir -p "$(@D)"
	$(CC) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

$(FOLDERS:%=$(B)/%.a) $(B)/tests/lib.a:
	@rm -f $@
	ar rcs $@ $^
$(foreach f,$(FOLDERS),$(eval $(B)/$(f).a: $(call obj,$(call sources,$(f)))))

$(B)/topicfs: $(B)/daemon/main.o $(call archives,daemon)
	$(call link,daemon)
$(B)/topicfs-http: $(B)/gateway/http/main.o $(call archives,gateway/http)
	$(call link,gateway/http)
$(B)/topicfs-kafka: $(B)/gateway/kafka/main.o $(call archives,gateway/kafka)
	$(call link,gateway/kafka)
$(B)/gateway/http/asset.o: $(http_ASSETS:%=gateway/http/%)

# Other flags (CI=true, another compiler) build everything again.
flags := $(CC) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS)
$(B)/flags: always
	@mkdir -p $(B)
	@printf '%s\n' '$(flags)' | cmp -s - $@ || printf '%s\n' '$(flags)' >$@

.PHONY: always
always:

# ---- Running ----

.PHONY: setup
setup: ## install the Debian packages that building and running need
	@tools/setup build

.PHONY: run
run: setup ## build, then a broker in the foreground: data in ./data, mounted on ./mnt
	@$(MAKE) --no-print-directory -s all
	@tools/run $(B)/topicfs mnt data

.PHONY: cluster
cluster: setup ## three brokers on this machine: ./mnt/1, ./mnt/2, ./mnt/3; [PORT=9311] and up
	@$(MAKE) --no-print-directory -s all
	@tools/cluster $(B)/topicfs mnt data-cluster

.PHONY: demo
demo: setup ## a guided tour on this machine's own package log
	@tools/need examples/demo 'there is no tour to play'
	@$(MAKE) --no-print-directory -s all
	@TOPICFS=$(B)/topicfs examples/demo

include mk/test.mk mk/install.mk

.PHONY: clean
clean: ## removes what was built; never ./data, and nothing through a mount
	rm -rf --one-file-system build build-* topicfs_*.deb

.PHONY: help
help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-12s %s\n", $$1, $$2 }' \
		Makefile mk/test.mk mk/install.mk

-include $(patsubst %.c,$(B)/%.d,$(all_SRC) $(all_TESTS))
-include $(patsubst %.c,$(B)/%.analyzed.d,$(all_SRC))
