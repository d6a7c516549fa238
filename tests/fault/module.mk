fault_TESTS := $(addprefix tests/fault/, sweep_store.c sweep_copy.c sweep_import.c sweep_clean.c \
	sweep_topics.c sweep_broker.c sweep_full.c sweep_groups.c same_calls.c group_memory.c \
	turns.c sweep_kafka_transactions.c sweep_transactions.c)
# These run a whole broker, whose allocations can fail.
world_TESTS := $(addprefix tests/fault/, sweep_broker.c sweep_full.c sweep_groups.c \
	sweep_kafka_transactions.c sweep_transactions.c turns.c)
memory_TESTS := tests/fault/group_memory.c
