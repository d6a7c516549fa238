# How the test programs are linked.

include $(patsubst %,tests/%/module.mk,lib/fixtures sim fault fuzz mount golden schemas bench arm64)

unit_tests = $(addprefix tests/unit/$(1)/,$($(1)_TESTS))
unit_TESTS := $(foreach f,$(FOLDERS),$(call unit_tests,$(f)))
all_SRC := $(product_SRC) $(testlib_SRC) $(other_SRC)
all_TESTS := $(unit_TESTS) $(sim_TESTS) $(fault_TESTS) $(fuzz_TESTS)
TESTLIB := $(B)/tests/lib.a
$(TESTLIB): $(call obj,$(testlib_SRC))

# Each test file is a program. It is linked with its own folder and those that the folder uses.
define test_rule
$(call bin,$(2)): $(B)/%: $(B)/%.o $(TESTLIB) $(call archives,$(1))
	$$(call link,$(1)) -lcmocka
endef
$(foreach f,$(FOLDERS),$(if $($(f)_TESTS),$(eval $(call test_rule,$(f),$(call unit_tests,$(f))))))
$(eval $(call test_rule,daemon, \
	$(filter-out $(world_TESTS) $(memory_TESTS) $(rule_scripts),$(sim_TESTS) $(fault_TESTS)) \
	tests/sim/rules/main.c))
RULES := $(B)/tests/sim/rules/main
$(RULES): $(rule_scripts:%.c=$(B)/%.named.o)
$(RULES): private LDFLAGS += '-Wl,--export-dynamic-symbol=main_of_*'
$(rule_scripts:%.c=$(B)/%.named.o): %.named.o: %.o
	$(TOOL_PREFIX)objcopy --redefine-sym main=main_of_$(*F) $< $@
$(call bin,$(rule_scripts)): $(RULES)
	ln -sf $(notdir $(RULES)) $@
$(call bin,$(cluster_TESTS)) $(RULES): $(call obj,tests/sim/lib/simmount.c $(simcluster_SRC))
$(call bin,$(simprograms_TESTS)) $(RULES): $(call obj,$(simprograms_SRC))
$(call bin,$(simprograms_TESTS)) $(RULES): private LDFLAGS += $(addprefix -Wl$(comma)--wrap=, \
	log_event wire_newest wire_since wire_find_link metadata_cmd_decode stopwatch_ticks)
$(B)/tests/sim/model_plog: $(call obj,$(model_SRC))
$(B)/tests/sim/model_groups: $(call obj,$(simgroup_SRC))
$(B)/tests/sim/model_replica: $(call obj,$(replica_SRC))
$(B)/tests/sim/mixed/mixed: $(call obj,$(mixed_SRC))
$(B)/tests/sim/mirrors/mirrors: $(call obj,$(simmirrors_SRC)) \
		$(call archives,programs/mirror/source)
# The model object store validates keys as the real client does.
$(B)/tests/unit/replication/test_part_tier: $(B)/shared/bucket.a

pool_TESTS := $(unit_TESTS) $(sim_TESTS) $(fault_TESTS) tests/sim/rules/main.c
pool_WRAPS := malloc calloc aligned_alloc realloc reallocarray free
ifneq ($(findstring address,$(SAN)),)
$(call bin,$(pool_TESTS)): private LDFLAGS += $(addprefix -Wl$(comma)--wrap=,$(pool_WRAPS))
$(call bin,$(pool_TESTS)): $(call obj,$(pool_SRC))
endif

# The same archives, but their allocations can fail (tests/sim/lib/simmemory.h).
ALLOCATES := malloc calloc realloc reallocarray aligned_alloc strdup strndup
world_archives = $(patsubst %,$(B)/world/%.a,$(needs))
$(B)/world/%.a: $(B)/%.a
	@mkdir -p "$(@D)"
	$(TOOL_PREFIX)objcopy $(foreach f,$(ALLOCATES),--redefine-sym $(f)=simmemory_$(f)) $< $@

$(call bin,$(world_TESTS)): $(call obj,$(simsweep_SRC))
$(call bin,$(world_TESTS)): private LDFLAGS += -Wl,--wrap=stopwatch_ticks
$(call bin,$(world_TESTS) tests/mount/simulated.c): $(B)/%: $(B)/%.o \
		$(call obj,$(simworld_SRC)) $(TESTLIB) $(call world_archives,daemon)
	$(call link,daemon) -lcmocka
$(call bin,$(memory_TESTS)): $(B)/%: $(B)/%.o $(B)/tests/sim/lib/simmemory.o \
		$(call world_archives,daemon/coordinators/core)
	$(call link,daemon/coordinators/core) -lcmocka

# The programs in tests/mount look for the broker's child programs next to themselves.
mount_CHILDREN := $(addprefix $(B)/tests/mount/,topicfs-bucket topicfs-mirror)
$(call bin,$(mount_SRC)): | $(mount_CHILDREN)
$(mount_CHILDREN): $(B)/tests/mount/%: $(B)/%
	@mkdir -p "$(@D)"
	ln -sf ../../$* $@

# Brokers that trace their disk calls, simulate the next version, hold their syncs, and abort.
$(B)/tests/mount/traced: private LDFLAGS += -Wl,--wrap=io_disk_open,--wrap=store_tick
$(B)/tests/mount/newer: private LDFLAGS += -Wl,--wrap=wire_newest,--wrap=wire_since
$(B)/tests/mount/gated: private LDFLAGS += $(addprefix -Wl$(comma)--wrap=, \
	store_open round_turn round_tick fsync fdatasync sync_file_range fallocate64 mkdirat \
	part_append pread64 disk_submit disk_wait disk_boot_id)
$(B)/tests/mount/aborting: private LDFLAGS += $(addprefix -Wl$(comma)--wrap=, \
	group_offset_put part_append render_record segment_write)
$(addprefix $(B)/tests/mount/,traced newer gated aborting): $(B)/%: $(B)/programs/cli/main.o \
		$(B)/%.o $(TESTLIB) $(call archives,programs/cli)
	$(call link,programs/cli)

$(call bin,$(fuzz_TESTS)): $(B)/%: $(B)/%.o $(call obj,$(fuzz_SRC)) $(TESTLIB) \
		$(call archives,$(fuzz_USES))
	$(call link,$(fuzz_USES))

$(B)/tests/golden/make_golden $(B)/tests/bench/fill $(B)/tests/bench/metadata \
		$(B)/tests/mount/bucket_tool $(B)/tests/mount/settings_page: \
		%: %.o $(call archives,daemon)
	$(call link,daemon)
$(B)/tests/schemas/suite $(B)/tests/schemas/convert: %: %.o $(call archives,lib/schema)
	$(call link,lib/schema) -lcmocka
$(B)/tests/bench/ref $(B)/tests/mount/hosts/drive: %: %.o
	$(CC) $(LDFLAGS) -o $@ $^ -lfuse3
$(B)/tests/bench/client: $(B)/tests/bench/client.o $(B)/tests/bench/client_wake.o \
		$(B)/tests/bench/client_group.o $(B)/tests/bench/client_web.o
	$(CC) $(LDFLAGS) -o $@ $^ -lpthread
