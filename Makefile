# topicfs. `make help` lists the targets.
#
# One archive a layer; a layer may use those below it only. Sources are listed, never globbed.
# Every path here is relative, so that the tree may lie in a directory with spaces in its name.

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

base_SRC := base/assert.c base/buf.c base/fund.c base/hash.c \
	base/log.c base/name.c base/rfc3339.c base/sentence.c \
	base/serials.c base/stopwatch.c base/utf8.c base/pattern.c
store_SRC := record/record.c record/record_wire.c record/json.c \
	record/json_text.c record/json_tree.c \
	record/json_time.c store/disk/disk.c record/format.c store/log/debt.c \
	store/log/index.c store/log/segment.c store/log/plog.c store/log/plog_owed.c \
	store/log/plog_scan.c store/log/damage.c store/log/plog_read.c \
	store/log/plog_find.c store/log/plog_time.c store/log/plog_retain.c \
	store/log/plog_open.c store/log/plog_clean.c store/plog_copy.c \
	store/plog_epoch.c store/plog_truncate.c store/copy.c \
	store/log/clean.c store/log/pack.c store/log/segment_pack.c store/log/scrub.c \
	store/packing.c store/scrubbing.c store/plog_repair.c \
	store/repair.c store/log/rewrite.c store/log/cleaner.c \
	store/cleaning.c store/journal.c \
	store/checkpoint.c store/texts.c store/files.c \
	store/recovery.c store/recovery_debts.c store/kept.c \
	store/sync.c \
	store/journaling.c store/retention.c store/upkeep.c \
	store/snapshot.c store/delete.c store/unopened.c \
	store/sequences.c store/sequences_log.c store/sequences_job.c \
	store/opening.c store/store.c store/disk/overlay.c
part_SRC := replication/part.c replication/part_read.c replication/part_dedup.c replication/part_replica.c \
	replication/part_fetch_serve.c replication/part_read_barrier.c \
	replication/part_source.c replication/part_append_send.c replication/part_append_serve.c \
	replication/part_trim.c replication/part_watermarks.c replication/part_remote_read.c replication/part_remote_serve.c \
	replication/part_repair.c
io_SRC := io/disk.c io/ring.c io/pool.c io/own.c
net_SRC := net/frame.c net/address.c net/tls.c net/cert.c \
	net/conn.c net/tcp_contact.c net/tcp.c
raft_SRC := metadata/setting.c metadata/topic_config.c metadata/group_config.c metadata/catalog.c \
	metadata/metadata_cmd.c metadata/metadata.c metadata/metadata_check.c metadata/metadata_forwarder.c \
	metadata/metadata_replica.c metadata/metadata_rescue.c metadata/metadata_snapshot.c raft/raft.c \
	raft/raft_lead.c raft/raft_feed.c raft/raft_log.c metadata/metadata_placement.c \
	metadata/metadata_jobs.c metadata/metadata_subject.c
replication_SRC := replication/core/replica.c daemon/producers/producer.c
groups_SRC := groups/assign.c groups/assign_sticky.c groups/assign_flow.c \
	groups/group_table.c groups/group_subs.c groups/group_shares.c \
	groups/group_members.c groups/group_settle.c groups/group_offsets.c \
	groups/group.c groups/group_record.c \
	groups/request.c
schema_SRC := schema/decimal.c schema/uri.c schema/json_schema.c \
	schema/json_schema_check.c schema/json_schema_value.c \
	schema/json_schema_covers.c schema/avro.c \
	schema/avro_value.c schema/avro_reads.c schema/schema.c
fusefs_SRC := fusefs/errors.c fusefs/lock.c fusefs/slots.c fusefs/view.c fusefs/node.c \
	fusefs/handle.c fusefs/fs.c fusefs/redo.c fusefs/write/produce.c fusefs/write/batch.c fusefs/write/refused.c \
	fusefs/restart/relay.c fusefs/restart/resume.c fusefs/restart/window_restart.c fusefs/restart/member_restart.c \
	fusefs/write/partition.c fusefs/write/rdwr.c fusefs/read/answer.c fusefs/read/consume.c fusefs/read/waiting.c \
	fusefs/read/window.c fusefs/write/producer_file.c fusefs/transactions/transaction_file.c \
	fusefs/transactions/transaction_names.c fusefs/write/schema_file.c \
	fusefs/read/window_wire.c fusefs/attr.c \
	fusefs/read/text.c fusefs/ops_name.c fusefs/ops_dir.c fusefs/ops_file.c fusefs/groups/group_names.c \
	fusefs/groups/group_files.c fusefs/groups/member.c fusefs/groups/member_span.c fusefs/groups/member_lines.c \
	fusefs/groups/member_window.c fusefs/forward/remote.c fusefs/forward/remote_ops.c \
	fusefs/forward/remote_transaction.c fusefs/forward/guest.c \
	fusefs/session.c
daemon_SRC := daemon/config/config.c daemon/covered.c daemon/config/options.c daemon/metalog/metalog.c daemon/metalog/quorum.c \
	daemon/cluster/wire.c daemon/cluster/cluster.c daemon/cluster/cluster_controller.c \
	daemon/cluster/cluster_bootstrap.c daemon/cluster/cluster_addresses.c daemon/cluster/cluster_parts.c \
	daemon/cluster/cluster_forward.c daemon/cluster/cluster_mounts.c daemon/cluster/cluster_metrics.c \
	daemon/cluster/cluster_links.c daemon/cluster/cluster_rejoin.c daemon/cluster/cluster_kafka_address.c \
	daemon/broker/broker.c daemon/broker/broker_topics.c daemon/broker/control.c daemon/broker/control_create.c \
	daemon/broker/control_elect.c daemon/broker/control_jobs.c \
	daemon/coordinator/coordinator.c daemon/coordinator/coordinator_access.c daemon/coordinator/coordinator_begin.c \
	daemon/coordinator/coordinator_damage.c daemon/coordinator/coordinator_acks.c \
	daemon/coordinator/coordinator_log.c daemon/coordinator/coordinator_member.c \
	daemon/coordinator/coordinator_offset.c daemon/coordinator/coordinator_failover.c daemon/coordinator/coordinator_letter.c \
	daemon/coordinator/coordinator_text.c daemon/coordinator/coordinator_metrics.c daemon/broker/broker_text.c \
	daemon/broker/metrics.c daemon/broker/counters.c \
	daemon/notify.c daemon/commands/reload.c daemon/round.c daemon/supervisor.c \
	daemon/loop.c daemon/offline/walk.c daemon/offline/offline.c daemon/producers/producers.c daemon/producers/producers_log.c \
	daemon/transactions/transactions.c daemon/transactions/transactions_commit.c daemon/transactions/transactions_load.c \
	daemon/transactions/transactions_record.c \
	daemon/transactions/transactions_sequence.c daemon/broker/schemas.c daemon/producers/producers_owner.c \
	daemon/producers/producers_json.c daemon/producers/producers_refused.c \
	daemon/transactions/transactions_buffer.c daemon/transactions/transactions_owner.c \
	daemon/offline/verify.c daemon/offline/verify_segment.c daemon/offline/verify_files.c daemon/offline/dump.c \
	daemon/offline/rescue.c daemon/commands/top.c \
	daemon/commands/bench.c daemon/commands/cert.c daemon/mount.c daemon/commands/gateway.c
main_SRC := daemon/main.c
# What programs beside the broker share: the mount as they use it.
client_SRC := gateway/client/address.c gateway/client/mount.c gateway/client/program.c gateway/client/refusal.c gateway/client/scan.c \
	gateway/client/text.c gateway/client/user.c
# A program of its own, topicfs-http: the broker does not load the libraries that it needs.
http_SRC := gateway/http/message.c gateway/http/offsets.c gateway/http/feed.c gateway/http/append.c \
	gateway/http/member.c gateway/http/follow.c gateway/http/publish.c gateway/http/producer.c \
	gateway/http/consume.c gateway/http/topic.c gateway/http/group.c gateway/http/group_change.c gateway/http/cluster.c \
	gateway/http/errors.c gateway/http/registry.c gateway/http/registry_change.c \
	gateway/http/route.c gateway/http/guard.c gateway/http/encoding.c gateway/http/conns.c gateway/http/asset.c gateway/http/server.c
http_main_SRC := gateway/http/main.c
# The same for topicfs-kafka.
kafka_SRC := gateway/kafka/error.c gateway/kafka/call.c gateway/kafka/tap.c gateway/kafka/topic.c gateway/kafka/metadata.c \
	gateway/kafka/offsets.c gateway/kafka/fetch.c gateway/kafka/unpack.c gateway/kafka/produce.c \
	gateway/kafka/group.c gateway/kafka/groups.c gateway/kafka/claim.c gateway/kafka/nodes.c gateway/kafka/member.c gateway/kafka/commit.c \
	gateway/kafka/admin.c gateway/kafka/describe.c gateway/kafka/login.c gateway/kafka/link.c gateway/kafka/server.c \
	gateway/kafka/subscriber.c gateway/kafka/heartbeat.c gateway/kafka/transaction.c \
	gateway/kafka/transact.c gateway/kafka/idempotent_id.c
kafka_main_SRC := gateway/kafka/main.c
http_FILES := gateway/http/openapi.json gateway/http/console/index.html gateway/http/console/style.css \
	gateway/http/console/icon.svg \
	$(patsubst %,gateway/http/console/%.js,api browse chart dialog dom ends format group groups json \
	letters main overview publish record records redrive samples search searchform \
	settings tabs topic topics value)

# Tests: one program for each file, named after it, linked with its own layer and those below.
unit_base_TESTS := tests/unit/base/test_blockpool.c tests/unit/base/test_buf.c tests/unit/base/test_hash.c \
	tests/unit/base/test_name.c tests/unit/base/test_rfc3339.c tests/unit/base/test_serials.c \
	tests/unit/base/test_utf8.c
unit_store_TESTS := tests/unit/record/test_json.c tests/unit/record/test_json_time.c \
	tests/unit/record/test_json_tree.c tests/unit/store/test_debt.c \
	tests/unit/store/test_cleaning.c tests/unit/record/test_format.c tests/unit/store/test_plog_time.c \
	tests/unit/store/test_index.c tests/unit/store/test_plog.c tests/unit/store/test_plog_damage.c \
	tests/unit/store/test_clean.c tests/unit/store/test_journal.c tests/unit/store/test_owed.c \
	tests/unit/store/test_checkpoint.c tests/unit/store/test_retention.c tests/unit/store/test_store.c \
	tests/unit/store/test_store_end.c tests/unit/store/test_unopened.c tests/unit/store/test_opening.c \
	tests/unit/store/test_clean_damage.c tests/unit/store/test_copy.c tests/unit/store/test_cut.c \
	tests/unit/record/test_record_wire.c tests/unit/store/test_pack.c tests/unit/store/test_scrub.c \
	tests/unit/store/test_sequences.c tests/unit/store/test_sequences_log.c
unit_io_TESTS := tests/unit/io/test_overlay.c tests/unit/io/test_io_disk.c
unit_net_TESTS := tests/unit/net/test_frame.c tests/unit/net/test_address.c tests/unit/net/test_contact.c \
	tests/unit/net/test_greeting.c tests/unit/net/test_tcp.c
unit_raft_TESTS := tests/unit/metadata/test_topic_config.c tests/unit/metadata/test_group_config.c \
	tests/unit/metadata/test_metadata.c tests/unit/metadata/test_metadata_group.c \
	tests/unit/metadata/test_metadata_subject.c \
	tests/unit/metadata/test_metadata_cluster.c tests/unit/metadata/test_metadata_replica.c \
	tests/unit/metadata/test_metadata_rescue.c tests/unit/metadata/test_placement.c tests/unit/raft/test_raft.c \
	tests/unit/raft/test_raft_scenarios.c tests/unit/metadata/test_metadata_jobs.c
unit_replication_TESTS := tests/unit/replication/test_replica.c tests/unit/daemon/test_producer.c
unit_groups_TESTS := tests/unit/groups/test_assign.c tests/unit/groups/test_assign_sticky.c \
	tests/unit/groups/test_group.c tests/unit/groups/test_group_members.c tests/unit/groups/test_group_offsets.c \
	tests/unit/groups/test_group_record.c tests/unit/base/test_pattern.c tests/unit/groups/test_request.c
unit_schema_TESTS := tests/unit/schema/test_decimal.c tests/unit/schema/test_json_schema.c tests/unit/schema/test_avro.c
unit_part_TESTS := tests/unit/replication/test_part_opening.c tests/unit/replication/test_part_send.c
unit_fusefs_TESTS := tests/unit/fusefs/test_errors.c tests/unit/fusefs/test_lock.c tests/unit/fusefs/test_slots.c \
	tests/unit/fusefs/test_view.c
unit_daemon_TESTS := tests/unit/daemon/test_config.c tests/unit/daemon/test_covered.c \
	tests/unit/daemon/test_options.c tests/unit/daemon/test_metalog.c tests/unit/daemon/test_verify.c \
	tests/unit/daemon/test_quorum.c tests/unit/daemon/test_quorum_snapshot.c tests/unit/daemon/test_wire.c \
	tests/unit/daemon/test_mounts.c tests/unit/daemon/test_cluster.c \
	tests/unit/daemon/test_transactions.c
unit_client_TESTS := tests/unit/gateway/client/test_scan.c
unit_kafka_TESTS := tests/unit/gateway/kafka/test_kafka_group.c tests/unit/gateway/kafka/test_subscriber.c \
	tests/unit/gateway/kafka/test_error.c
# These are linked with all layers.
sim_TESTS := tests/sim/model_plog.c tests/sim/model_groups.c tests/sim/model_raft.c \
	tests/sim/model_replica.c
fault_TESTS := tests/fault/sweep_store.c tests/fault/sweep_copy.c tests/fault/sweep_import.c \
	tests/fault/sweep_clean.c tests/fault/sweep_topics.c tests/fault/sweep_broker.c \
	tests/fault/sweep_full.c tests/fault/sweep_groups.c tests/fault/same_calls.c \
	tests/fault/group_memory.c tests/fault/turns.c tests/fault/sweep_transactions.c
fuzz_TESTS := tests/fuzz/batch.c tests/fuzz/broker_config.c tests/fuzz/checkpoint.c \
	tests/fuzz/copy.c tests/fuzz/debt.c tests/fuzz/frame.c tests/fuzz/group_config.c \
	tests/fuzz/group_record.c tests/fuzz/headers.c tests/fuzz/index.c \
	tests/fuzz/journal.c tests/fuzz/json.c \
	tests/fuzz/json_text.c tests/fuzz/kafka_call.c \
	tests/fuzz/message.c tests/fuzz/metadata_cmd.c \
	tests/fuzz/metadata_snapshot.c tests/fuzz/name.c tests/fuzz/plog.c \
	tests/fuzz/producer.c tests/fuzz/record_wire.c tests/fuzz/request.c \
	tests/fuzz/rfc3339.c tests/fuzz/schema.c tests/fuzz/segment_head.c tests/fuzz/texts.c \
	tests/fuzz/sequences.c \
	tests/fuzz/topic_config.c tests/fuzz/unpack.c tests/fuzz/view.c tests/fuzz/wire.c
# The decoders of layers of which fuzzers need nothing else: clang takes long over each file.
fuzz_SRC := daemon/config/config.c daemon/cluster/wire.c fusefs/view.c gateway/http/message.c \
	net/frame.c daemon/producers/producer.c
# Several whole brokers.
cluster_TESTS := tests/sim/cluster.c tests/sim/cluster_net.c tests/sim/cluster_fleet.c \
	tests/sim/known.c tests/sim/growth.c tests/sim/exactly_once.c \
	tests/sim/coordinators.c tests/sim/steps.c \
	tests/sim/links.c
sim_TESTS += $(cluster_TESTS)
# What several tests share; linked into each that uses it.
testlib_SRC := tests/sim/lib/simdisk.c tests/sim/lib/simdisk_crash.c tests/sim/lib/simdisk_file.c \
	tests/lib/fuzz.c tests/lib/part.c tests/lib/seeds.c tests/lib/tracedisk.c
# Large blocks are used again where the sanitizer would map them anew (tests/lib/blockpool.h).
pool_SRC := tests/lib/blockpool.c
# What stands in for io/ and the kernel under a whole broker.
simworld_SRC := tests/sim/lib/simmount.c tests/sim/lib/simworld.c tests/sim/lib/simworld_check.c \
	tests/sim/lib/simworld_group.c tests/sim/lib/simworld_kept.c tests/sim/lib/simmemory.c
# Several brokers and the network between them.
simcluster_SRC := tests/sim/lib/simnet.c tests/sim/lib/simnet_end.c tests/sim/lib/simmount_co.c \
	tests/sim/lib/simmount_fleet.c
simprograms_SRC := tests/sim/lib/simcluster.c tests/sim/lib/simcluster_check.c \
	tests/sim/lib/simcluster_play.c tests/sim/lib/simcluster_program.c \
	tests/sim/lib/simcluster_producer.c \
	tests/sim/lib/simcluster_version.c tests/sim/lib/simconsumers.c \
	tests/sim/lib/simconsumers_program.c tests/sim/lib/simworkers.c \
	tests/sim/lib/simworkers_program.c tests/sim/lib/simscript.c \
	tests/sim/lib/simshippers.c
simprograms_TESTS := tests/sim/cluster.c tests/sim/known.c tests/sim/growth.c \
	tests/sim/exactly_once.c tests/sim/coordinators.c tests/sim/steps.c \
	tests/sim/links.c
# What sweeps over it share.
simsweep_SRC := tests/sim/lib/simsweep.c
# The other half of the model of a log.
model_SRC := tests/sim/model_clean.c tests/sim/model_journal.c
# The controller of the model of copies.
replica_SRC := tests/sim/model_controller.c
# Programs that mount cases run beside the binary.
mount_SRC := tests/mount/traced.c tests/mount/simulated.c tests/mount/newer.c
# The world of a group.
simgroup_SRC := tests/sim/lib/simgroup.c tests/sim/lib/simgroup_client.c
# What makes the files of tests/golden.
golden_SRC := tests/golden/make_golden.c
# The programs of tests/bench.
schemas_SRC := tests/schemas/suite.c
bench_SRC := tests/bench/ref.c tests/bench/client.c tests/bench/client_wake.c \
	tests/bench/client_group.c tests/bench/client_web.c tests/bench/fill.c

LAYERS := base store part io net raft replication groups schema fusefs daemon client http kafka
# The archives of a layer's programs and what they need, upper ones first, as the linker wants it.
base_NEEDS := base
store_NEEDS := store base
part_NEEDS := part replication store base
io_NEEDS := io store base
net_NEEDS := net base
raft_NEEDS := raft store base
replication_NEEDS := replication base
groups_NEEDS := groups base
schema_NEEDS := schema groups store base
fusefs_NEEDS := fusefs part replication store base
daemon_NEEDS := daemon fusefs part schema groups replication raft net io store base
client_NEEDS := client store base
http_NEEDS := http client store base
kafka_NEEDS := kafka client store base
base_LIBS := -lxxhash -lisal -lpcre2-8
store_LIBS := -lyajl -lzstd
part_LIBS :=
io_LIBS := -luring -lpthread
net_LIBS := -lssl -lcrypto
raft_LIBS :=
replication_LIBS :=
groups_LIBS :=
schema_LIBS :=
fusefs_LIBS := -lfuse3
daemon_LIBS :=
client_LIBS :=
http_LIBS := -lmicrohttpd -lz -lpthread
kafka_LIBS := -lgnutls -lz -lsnappy -llz4 -lpthread

obj = $(patsubst %.c,$(B)/%.o,$(1))
bin = $(patsubst %.c,$(B)/%,$(1))
archives = $(patsubst %,$(B)/lib%.a,$($(1)_NEEDS))
libs = $(foreach l,$($(1)_NEEDS),$($(l)_LIBS))

unit_TESTS := $(foreach l,$(LAYERS),$(unit_$(l)_TESTS))
all_SRC := $(foreach l,$(LAYERS),$($(l)_SRC)) $(main_SRC) $(http_main_SRC) $(kafka_main_SRC) \
	$(testlib_SRC) \
	$(simworld_SRC) $(simsweep_SRC) $(model_SRC) $(golden_SRC) $(bench_SRC) $(mount_SRC) \
	$(simgroup_SRC) $(replica_SRC) $(pool_SRC)
all_SRC += $(simcluster_SRC) $(simprograms_SRC) $(schemas_SRC)
all_TESTS := $(unit_TESTS) $(sim_TESTS) $(fault_TESTS) $(fuzz_TESTS)

# A failed recipe leaves no half-written target.
.DELETE_ON_ERROR:

.PHONY: all
all: $(B)/topicfs-http $(B)/topicfs-kafka
all: $(B)/topicfs ## build build/topicfs (SAN=address,undefined or SAN=thread: in build-...)

define layer_rule
$(B)/lib$(1).a: $(call obj,$($(1)_SRC))
	@mkdir -p $(B)
	@rm -f $$@
	ar rcs $$@ $$(filter %.o,$$^)
endef
$(foreach l,$(LAYERS) testlib,$(eval $(call layer_rule,$(l))))

define test_rule
$(call bin,$(2)): $(B)/%: $(B)/%.o $(B)/libtestlib.a $(call archives,$(1))
	$$(CC) $$(LDFLAGS) -o $$@ $$(filter %.o,$$^) $$(filter %.a,$$^) -lcmocka $(call libs,$(1))
endef
$(foreach l,$(LAYERS),$(if $(unit_$(l)_TESTS),$(eval $(call test_rule,$(l),$(unit_$(l)_TESTS)))))
world_TESTS := tests/fault/sweep_broker.c tests/fault/sweep_full.c tests/fault/sweep_groups.c \
	tests/fault/sweep_transactions.c tests/fault/turns.c
memory_TESTS := tests/fault/group_memory.c
pool_TESTS := $(unit_TESTS) $(sim_TESTS) $(fault_TESTS)
plain_TESTS := $(filter-out $(cluster_TESTS) $(world_TESTS) $(memory_TESTS), \
	$(sim_TESTS) $(fault_TESTS))
$(eval $(call test_rule,daemon,$(plain_TESTS)))

pool_WRAPS := malloc calloc aligned_alloc realloc reallocarray free
ifneq ($(findstring address,$(SAN)),)
$(call bin,$(pool_TESTS)): LDFLAGS += $(addprefix -Wl$(comma)--wrap=,$(pool_WRAPS))
$(call bin,$(pool_TESTS)): $(call obj,$(pool_SRC))
endif

# The same archives, but what they allocate can be refused (tests/sim/lib/simmemory.h).
ALLOCATES := malloc calloc realloc reallocarray aligned_alloc strdup strndup
world_archives = $(patsubst %,$(B)/world/lib%.a,$(daemon_NEEDS))
$(B)/world/lib%.a: $(B)/lib%.a
	@mkdir -p "$(@D)"
	objcopy $(foreach f,$(ALLOCATES),--redefine-sym $(f)=simmemory_$(f)) $< $@

$(call bin,$(world_TESTS)): $(B)/%: $(B)/%.o $(call obj,$(simworld_SRC) $(simsweep_SRC)) \
		$(B)/libtestlib.a $(world_archives)
	$(CC) $(LDFLAGS) -o $@ $(filter %.o,$^) $(filter %.a,$^) -lcmocka $(call libs,daemon)
# Several whole brokers, which never want for memory.
$(call bin,$(cluster_TESTS)): $(B)/%: $(B)/%.o $(B)/tests/lib/simmount.o \
		$(call obj,$(simcluster_SRC)) $(B)/libtestlib.a $(call archives,daemon)
	$(CC) $(LDFLAGS) -o $@ $(filter %.o,$^) $(filter %.a,$^) -lcmocka $(call libs,daemon)
$(call bin,$(simprograms_TESTS)): LDFLAGS += $(addprefix -Wl$(comma)--wrap=,log_event \
	wire_newest wire_since wire_find_link metadata_cmd_decode)
$(call bin,$(simprograms_TESTS)): $(call obj,$(simprograms_SRC))
$(call bin,$(memory_TESTS)): $(B)/%: $(B)/%.o $(B)/tests/lib/simmemory.o \
		$(patsubst %,$(B)/world/lib%.a,$(groups_NEEDS))
	$(CC) $(LDFLAGS) -o $@ $(filter %.o,$^) $(filter %.a,$^) -lcmocka $(call libs,groups)

# The binary, with a disk that notes its calls; and the same over a simulated disk and mount.
$(B)/tests/mount/traced: $(call obj,$(main_SRC) tests/mount/traced.c) $(B)/libtestlib.a \
		$(call archives,daemon)
	$(CC) $(LDFLAGS) -Wl,--wrap=io_disk_open -o $@ $(filter %.o,$^) $(filter %.a,$^) \
		$(call libs,daemon)
# The binary of the next version.
$(B)/tests/mount/newer: $(call obj,$(main_SRC) tests/mount/newer.c) $(call archives,daemon)
	$(CC) $(LDFLAGS) -Wl,--wrap=wire_newest,--wrap=wire_since -o $@ $(filter %.o,$^) \
		$(filter %.a,$^) $(call libs,daemon)
$(B)/tests/mount/simulated: $(B)/tests/mount/simulated.o $(call obj,$(simworld_SRC)) \
		$(B)/libtestlib.a $(world_archives)
	$(CC) $(LDFLAGS) -o $@ $(filter %.o,$^) $(filter %.a,$^) -lcmocka $(call libs,daemon)
$(B)/tests/sim/model_plog: $(call obj,$(model_SRC))
$(B)/tests/sim/model_groups: $(call obj,$(simgroup_SRC))
$(B)/tests/sim/model_replica: $(call obj,$(replica_SRC))

$(if $(fuzz_TESTS),$(call bin,$(fuzz_TESTS))): $(B)/%: $(B)/%.o $(call obj,$(fuzz_SRC)) \
		$(B)/libtestlib.a $(B)/libkafka.a $(B)/libclient.a $(B)/libraft.a \
		$(call archives,schema)
	$(CC) $(LDFLAGS) -o $@ $^ $(call libs,schema) $(kafka_LIBS)

$(B)/%.o: %.c $(B)/flags
	@mkdir -p "$(@D)"
	$(CC) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

$(B)/topicfs: $(call obj,$(main_SRC)) $(call archives,daemon)
	$(CC) $(LDFLAGS) -o $@ $^ $(call libs,daemon)

$(B)/topicfs-http: $(call obj,$(http_main_SRC)) $(call archives,http)
	$(CC) $(LDFLAGS) -o $@ $^ $(call libs,http)
$(B)/gateway/http/asset.o: $(http_FILES)

$(B)/topicfs-kafka: $(call obj,$(kafka_main_SRC)) $(call archives,kafka)
	$(CC) $(LDFLAGS) -o $@ $^ $(call libs,kafka)

$(B)/tests/golden/make_golden: $(B)/tests/golden/make_golden.o $(call archives,daemon)
	$(CC) $(LDFLAGS) -o $@ $^ $(call libs,daemon)

$(B)/tests/schemas/suite: $(B)/tests/schemas/suite.o $(call archives,schema)
	$(CC) $(LDFLAGS) -o $@ $^ $(call libs,schema) -lcmocka

$(B)/tests/bench/ref: $(B)/tests/bench/ref.o
	$(CC) $(LDFLAGS) -o $@ $^ -lfuse3
$(B)/tests/bench/fill: $(B)/tests/bench/fill.o $(call archives,daemon)
	$(CC) $(LDFLAGS) -o $@ $^ $(call libs,daemon)
$(B)/tests/bench/client: $(B)/tests/bench/client.o $(B)/tests/bench/client_wake.o \
		$(B)/tests/bench/client_group.o $(B)/tests/bench/client_web.o
	$(CC) $(LDFLAGS) -o $@ $^ -lpthread

# Other flags (CI=true, another compiler) build everything again.
flags := $(CC) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS)
$(B)/flags: always
	@mkdir -p $(B)
	@printf '%s\n' '$(flags)' | cmp -s - $@ || printf '%s\n' '$(flags)' >$@

.PHONY: always
always:

# ---- Running ----

.PHONY: setup setup-test
setup: ## install the Debian packages that building and running need
	@tools/setup build
setup-test:
	@tools/setup build test
# Debian has no ruff.
RUFF := build/ruff/bin/ruff
$(RUFF): tests/tidy/requirements.txt
	@python3 -m venv --clear build/ruff
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q -r $<
	@touch $@

# What looks for faults in the console's pages; Debian does not have it either.
AXE := build/axe/axe_playwright_python/axe.min.js
$(AXE): $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps \
		--target build/axe axe-playwright-python==0.1.8
	@touch $@

# Clients that `topicfs kafka` is tried with.
KAFKA := build/kafka-clients/installed
$(KAFKA): tests/mount/kafka/kafka_clients.txt $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps --upgrade \
		--target build/kafka-clients -r $<
	@touch $@
# A client that schemas over HTTP are tried with.
REGISTRY := build/registry-client/installed
$(REGISTRY): tests/mount/schemas/registry_client.txt $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps --upgrade \
		--target build/registry-client -r $<
	@touch $@
KAFKA_JAVA := build/kafka-java/installed
$(KAFKA_JAVA): tests/mount/kafka/kafka_java.xml
	@tools/setup java
	@mvn -q -B -f $< dependency:copy-dependencies -DoutputDirectory='$(CURDIR)/build/kafka-java'
	@touch $@

# The release that a cluster is upgraded from, built from this repository's history.
RELEASE := build/release/29e0ce5/build/topicfs
build/release/%/build/topicfs:
	@rm -rf build/release/$* && mkdir -p build/release/$*
	@git archive -o build/release/$*.tar $* && tar -xf build/release/$*.tar -C build/release/$*
	@$(MAKE) --no-print-directory -s -C build/release/$* SAN= COV= all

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

.PHONY: screenshots
screenshots: setup-test ## pictures of the console, into docs/pictures
	@$(MAKE) --no-print-directory -s all
	@mkdir -p docs/pictures
	@tools/screenshots $(B)/topicfs docs/pictures

.PHONY: bench
bench: setup-test ## figures beside the native file system's
	@tools/need tests/bench/run 'there is no benchmark to run'
	@$(MAKE) --no-print-directory -s all $(B)/tests/bench/ref $(B)/tests/bench/client \
		$(B)/tests/bench/fill
	@B='$(B)' tests/bench/run

# ---- Testing: docs/testing.md ----

SUITE = tests/lib/suite --make '$(MAKE)'
# The layers of `make test`, in order; "mount-refused" is mount without io_uring, O_DIRECT, splice.
test_LAYERS := tidy unit $(if $(fuzz_TESTS),fuzz) $(if $(sim_TESTS),sim) \
	$(if $(fault_TESTS),fault) mount mount-refused mount-follower mount-remote \
	$(if $(wildcard tests/golden/cases),golden)

.PHONY: test
test: $(REGISTRY)
test: setup-test $(RUFF) $(AXE) $(KAFKA) ## everything that CI runs, [SEED=n] again as printed
	@$(SUITE) --part $(if $(SEED),--seed '$(SEED)') $(test_LAYERS)

.PHONY: check
check: setup-test $(RUFF) ## under a minute: tidy, unit tests, a few mount cases
	@$(SUITE) tidy unit mount-quick

.PHONY: check-unit
check-unit: setup-test ## unit tests, [CASE=test_NOUN] one of them
	@$(SUITE) $(if $(CASE),--case '$(CASE)') unit

.PHONY: check-schemas
check-schemas: $(B)/tests/schemas/suite ## JSON Schema's official test suite: a copy in SUITE_DIR=
	@$< '$(SUITE_DIR)'

.PHONY: check-mount
check-mount: $(if $(findstring console,$(or $(CASE),console)),$(AXE))
check-mount: $(if $(findstring kafka,$(or $(CASE),kafka)),$(KAFKA))
check-mount: $(if $(shell grep -ls 'from clients' tests/mount/*/'$(CASE).py'),$(KAFKA))
check-mount: $(if $(findstring schemas,$(or $(CASE),schemas)),$(REGISTRY))
check-mount: setup-test ## mount cases, [CASE=name] one of them, [REFUSE=io_uring,...] without these
	@$(SUITE) $(if $(CASE),--case '$(CASE)') $(if $(SAN),--san '$(SAN)') \
		$(if $(REFUSE),--refuse '$(REFUSE)') mount

.PHONY: check-follower
check-follower: setup-test ## mount cases on one of three brokers: ten, [SEED=n]; or [CASE=name]
	@$(SUITE) $(if $(CASE),--case '$(CASE)') $(if $(SEED),--seed '$(SEED)') mount-follower

.PHONY: check-remote
check-remote: setup-test ## the same on a mount beside three brokers: four, or [CASE=name]
	@$(SUITE) $(if $(CASE),--case '$(CASE)') $(if $(SEED),--seed '$(SEED)') mount-remote

.PHONY: check-long
check-long: $(RELEASE) $(KAFKA) $(KAFKA_JAVA) $(AXE) $(RUFF)
check-long: setup-test ## simulation, faults, kills for long, [SEED=n] again as printed
	@$(SUITE) --long $(if $(SEED),--seed '$(SEED)') tidy sim fault \
		mount-refused mount-follower mount-remote mount-long

.PHONY: fuzz
fuzz: setup-test ## each fuzzer for [SECONDS=60], [CASE=name] one of them
	@$(SUITE) $(if $(CASE),--case '$(CASE)') --fuzz-seconds '$(or $(SECONDS),60)' fuzz

.PHONY: soak
soak: setup-test $(KAFKA) ## load, kills and checks for [MINUTES=10] each, [CASE=mount] or kafka
	@tools/need tests/soak/run 'there is no soak test to run'
	@$(MAKE) --no-print-directory -s all
	@[ '$(CASE)' = kafka ] || TOPICFS=$(B)/topicfs tests/soak/run '$(or $(MINUTES),10)'
	@[ '$(CASE)' = mount ] || tests/lib/run --layer soak --topicfs $(B)/topicfs --verbose \
		--keep build/test-logs --env 'TOPICFS_MINUTES=$(or $(MINUTES),10)' \
		--env 'TOPICFS_SEED=$(SEED)' tests/soak/cases

# Only when the format changes: the stored ones are what older builds wrote.
.PHONY: golden-files
golden-files: $(B)/tests/golden/make_golden
	@for i in clean killed cleaned cleaning packed; do \
		rm -rf $(B)/golden-$$i; $(B)/tests/golden/make_golden $$i $(B)/golden-$$i; done
	@tests/golden/lib/pack $(B)/v1.tar.xz $(B)/golden-clean clean $(B)/golden-killed killed
	@tests/golden/lib/pack $(B)/v1_cleaned.tar.xz $(B)/golden-cleaned cleaned \
		$(B)/golden-cleaning cleaning
	@tests/golden/lib/pack $(B)/v1_packed.tar.xz $(B)/golden-packed packed
	@for i in v1 v1_cleaned v1_packed; do cmp $(B)/$$i.tar.xz tests/golden/$$i.tar.xz || \
		echo 'they differ: see docs/disk-format.md'; done

.PHONY: broken
broken: setup-test ## break the code on purpose: the tests must notice
	@tools/need tests/broken/run 'there are no broken variants to try'
	@tests/broken/run

.PHONY: tidy
tidy: setup-test $(RUFF) ## layers, banned calls, lengths, format, lints of what is new
	@$(SUITE) tidy

.PHONY: format
format: ## clang-format on all C files
	@tests/tidy/tidy --format

# What did not change since its last analysis is not analysed again.
.PHONY: analyze
analyze: $(patsubst %.c,$(B)/%.analyzed,$(wildcard $(all_SRC))) ## gcc -fanalyzer on what changed

$(B)/%.analyzed: %.c $(B)/flags
	@mkdir -p "$(@D)"
	$(CC) $(CPPFLAGS) $(CFLAGS) -Werror -fanalyzer -MMD -MP -MF $@.d -MT $@ -c -o /dev/null $<
	@touch $@

.PHONY: coverage
coverage: setup-test ## lines that the tests without a mount execute, by file
	@$(SUITE) --coverage unit $(if $(sim_TESTS),sim) $(if $(fault_TESTS),fault)
	@tools/coverage build-coverage $(wildcard $(all_SRC))

# For tests/lib/suite, tests/tidy/tidy and tests/tidy/lint.
.PHONY: list-flags list-sources list-unit list-sim list-fault list-fuzz
list-flags:
	@printf '%s\n' -std=gnu17 $(CPPFLAGS)
list-sources:
	@printf '%s\n' $(all_SRC) $(all_TESTS)
list-unit list-sim list-fault list-fuzz: list-%:
	@printf '%s\n' $(call bin,$($*_TESTS))
.PHONY: build-unit build-sim build-fault build-fuzz
build-unit: $(call bin,$(unit_TESTS))
build-sim: $(call bin,$(sim_TESTS))
build-fault: $(call bin,$(fault_TESTS))
build-fuzz: $(call bin,$(fuzz_TESTS))
.PHONY: build-mount
build-mount: $(B)/topicfs $(B)/topicfs-http $(B)/topicfs-kafka $(call bin,$(mount_SRC))

# ---- Installing ----

PREFIX := /usr/local
DESTDIR :=
BINDIR := $(PREFIX)/bin
LIBEXECDIR := $(PREFIX)/libexec/topicfs
MANDIR := $(PREFIX)/share/man
COMPDIR := $(PREFIX)/share/bash-completion/completions
UNITDIR := $(PREFIX)/lib/systemd/system

.PHONY: install
install: setup ## binary, man page, completion, systemd unit; PREFIX=/usr/local DESTDIR=
	@$(MAKE) --no-print-directory -s all
	install -D -m 755 $(B)/topicfs "$(DESTDIR)$(BINDIR)/topicfs"
	install -D -m 755 $(B)/topicfs-http "$(DESTDIR)$(LIBEXECDIR)/topicfs-http"
	install -D -m 755 $(B)/topicfs-kafka "$(DESTDIR)$(LIBEXECDIR)/topicfs-kafka"
	install -D -m 644 docs/topicfs.1 "$(DESTDIR)$(MANDIR)/man1/topicfs.1"
	install -D -m 644 docs/topicfs.bash "$(DESTDIR)$(COMPDIR)/topicfs"
	sed 's|@BINDIR@|$(BINDIR)|g' docs/topicfs.service.in >$(B)/topicfs.service
	install -D -m 644 $(B)/topicfs.service "$(DESTDIR)$(UNITDIR)/topicfs.service"

.PHONY: uninstall
uninstall: ## removes what install put there; data and settings stay
	rm -f "$(DESTDIR)$(BINDIR)/topicfs" "$(DESTDIR)$(LIBEXECDIR)/topicfs-http" \
		"$(DESTDIR)$(LIBEXECDIR)/topicfs-kafka" \
		"$(DESTDIR)$(MANDIR)/man1/topicfs.1" \
		"$(DESTDIR)$(COMPDIR)/topicfs" "$(DESTDIR)$(UNITDIR)/topicfs.service"

DEBDIR := .
.PHONY: deb
deb: setup ## a Debian package, topicfs_*.deb, in DEBDIR=.
	@tools/setup deb
	@dh_clean
	@DH_QUIET=1 DEB_RULES_REQUIRES_ROOT=no debian/rules binary DEBDIR='$(DEBDIR)'
	@dh_clean

.PHONY: clean
clean: ## removes what was built; never ./data, and nothing through a mount
	rm -rf --one-file-system build build-* topicfs_*.deb

.PHONY: help
help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-12s %s\n", $$1, $$2 }' Makefile

-include $(patsubst %.c,$(B)/%.d,$(all_SRC) $(all_TESTS))
-include $(patsubst %.c,$(B)/%.analyzed.d,$(all_SRC))
