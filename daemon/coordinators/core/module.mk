# The state machines of a consumer group and of a queue, and the assignors.
FOLDERS += daemon/coordinators/core
PURE += daemon/coordinators/core
daemon/coordinators/core_SRC := assign.c assign_flow.c assign_sticky.c group.c group_managed.c \
	group_members.c group_offsets.c group_record.c group_settle.c group_shares.c group_subs.c \
	queue.c queue_chunks.c queue_keys.c queue_record.c queue_request.c redrive_marks.c \
	redrive_record.c request.c
daemon/coordinators/core_TESTS := test_assign.c test_assign_sticky.c test_group.c \
	test_group_members.c test_group_offsets.c test_group_record.c test_queue.c \
	test_redrive_marks.c test_request.c
daemon/coordinators/core_CHECKS := group_shares model_groups model_queue queue_poison \
	resumed_members

# The members of a group that are Kafka clients.
FOLDERS += daemon/coordinators/core/kafka
PURE += daemon/coordinators/core/kafka
daemon/coordinators/core/kafka_SRC := roster.c roster_classic.c roster_consumer.c roster_core.c \
	roster_lists.c roster_record.c roster_step.c
daemon/coordinators/core/kafka_USES := daemon/coordinators/core lib/protocol
daemon/coordinators/core/kafka_TESTS := test_roster.c
daemon/coordinators/core/kafka_CHECKS := kafka_members members rude
