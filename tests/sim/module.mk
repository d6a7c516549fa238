# Models of single modules.
sim_TESTS := $(addprefix tests/sim/, model_plog.c model_groups.c model_raft.c model_replica.c \
	queue/model_queue.c model_commit.c)
# Scripts that each check one rule. They are linked as one program; see rules/main.c.
rule_scripts := $(addprefix tests/sim/rules/, tier_rules.c queue_rules.c transaction_rules.c \
	sequence_rules.c fsync_rules.c commit_rules.c visibility_rules.c pause_rules.c \
	epoch_rules.c skip_rules.c replica_rules.c flush_rules.c trim_rules.c survivor_rules.c \
	expiry_rules.c group_rules.c repair_rules.c address_rules.c key_ttl_rules.c \
	key_erasure_rules.c redrive_rules.c quorum_rules.c probation_rules.c)
# Several whole brokers with simulated programs. A new simulation usually belongs here.
simprograms_TESTS := $(addprefix tests/sim/, cluster.c known.c growth.c exactly_once.c \
	coordinators.c producer_shards.c steps.c links.c idle.c transaction_shards.c clocks.c \
	repair.c conditional.c keys.c key_listing.c erasure.c founding.c letters.c streaming.c \
	access/audit.c groups/lost_input.c groups/resumed_members.c kafka/members.c \
	kafka/mutations.c kafka/rude.c kafka/shares.c mirrors/mirrors.c mixed/mixed.c \
	queue/queue_workers.c tier/lost_objects.c tier/take_over.c tier/tiered.c)
# Several whole brokers.
cluster_TESTS := $(simprograms_TESTS) tests/sim/cluster_net.c tests/sim/cluster_fleet.c
sim_TESTS += $(cluster_TESTS) $(rule_scripts)
other_SRC += tests/sim/rules/main.c

# The simulated disk.
testlib_SRC += $(addprefix tests/sim/lib/, simdisk.c simdisk_crash.c simdisk_file.c)
# The model object store.
testlib_SRC += tests/sim/tier/simbucket.c
# Replaces lib/io/ and the kernel under a whole broker.
simworld_SRC := $(addprefix tests/sim/lib/, simmount.c simworld.c simworld_check.c \
	simworld_group.c simworld_kept.c simmemory.c)
# Several brokers and the network between them.
simcluster_SRC := $(addprefix tests/sim/lib/, simnet.c simnet_end.c simmount_co.c \
	simmount_fleet.c) tests/sim/tier/simbucket_fleet.c
simprograms_SRC := $(addprefix tests/sim/lib/, simcluster.c simcluster_check.c simcluster_ends.c \
	simcluster_play.c simcluster_program.c simcluster_producer.c simcluster_version.c \
	simconsumers.c simconsumers_program.c simworkers.c simworkers_program.c simscript.c \
	simshippers.c simdamage.c simerasure.c)
# Random faults, the workers of a queue, and the checks of tiered storage.
simprograms_SRC += $(addprefix tests/sim/, faults/simfaults.c queue/simqueue.c tier/simtier.c)
# Kafka clients.
simprograms_SRC += $(addprefix tests/sim/kafka/, simkafka.c simsocket.c simtransact.c \
	simtransact_client.c)
simprograms_SRC += tests/sim/kafka/simmembers.c tests/sim/rules/simrules.c
# Two clusters with a link.
simmirrors_SRC := $(addprefix tests/sim/mirrors/, child.c clients.c faults.c gateway.c ledger.c \
	regions.c)
other_SRC += $(simmirrors_SRC)
# Shared by the fault-injection tests of a whole broker.
simsweep_SRC := tests/sim/lib/simsweep.c
# The environment of a group, the rest of the log model, and the controller of the replica model.
simgroup_SRC := $(addprefix tests/sim/lib/, simgroup.c simgroup_client.c)
model_SRC := $(addprefix tests/sim/, model_clean.c model_journal.c model_keys.c)
replica_SRC := tests/sim/model_controller.c
mixed_SRC := $(addprefix tests/sim/mixed/, ledger.c readers.c replicas.c tenants.c trash.c \
	writers.c)
other_SRC += $(simworld_SRC) $(simcluster_SRC) $(simprograms_SRC) $(simsweep_SRC) \
	$(simgroup_SRC) $(model_SRC) $(replica_SRC) $(mixed_SRC)
