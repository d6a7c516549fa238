fuzz_TESTS := $(addprefix tests/fuzz/, batch.c broker_config.c checkpoint.c copy.c debt.c \
	files.c filter.c frame.c group_config.c group_label.c group_record.c headers.c index.c \
	journal.c json.c json_text.c kafka_call.c loan.c message.c metadata_cmd.c \
	metadata_snapshot.c name.c plog.c producer.c queue.c record_wire.c request.c rfc3339.c \
	acls.c bucket.c compressed.c id_scope.c roster.c schema.c schema_convert.c \
	schema_text.c segment_head.c sequences.c stream.c texts.c tier.c \
	quotas.c topic_config.c transaction_record.c unpack.c users.c view.c wire.c \
	wire_compressed.c mirror_core.c mirror_source.c policy.c health.c report.c key_file.c \
	websocket.c event_id.c fs_wire.c spool.c key_times.c redrive.c)
# Individual decoders, listed here because building their whole folders with clang is slow.
fuzz_SRC := daemon/config/config.c daemon/cluster/wire.c shared/backend/view.c \
	programs/http/message.c programs/http/filter/filter_match.c \
	programs/http/filter/filter_parse.c programs/http/consume/event_id.c \
	programs/http/consume/offsets.c fusefs/write/schema_text.c lib/net/frame.c \
	daemon/coordinators/producers/producer.c daemon/coordinators/producers/producer_start.c \
	fusefs/groups/stream_name.c daemon/coordinators/groups/offsets/hold_message.c \
	daemon/access/user_text.c replication/keys/part_key_wire.c \
	replication/append/part_payload.c daemon/cluster/wire_compressed.c fusefs/fs_wire.c \
	fusefs/forward/guest_scope.c daemon/core/health_list.c \
	daemon/coordinators/transactions/transactions_sequence.c \
	daemon/coordinators/transactions/transactions_stage_record.c replication/keys/key_times.c
fuzz_USES := programs/mirror/source programs/bucket/aws programs/kafka raft/metadata lib/schema \
	daemon/coordinators/core store
