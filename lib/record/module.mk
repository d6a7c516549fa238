# Records and their encodings: on disk, as JSON and as Kafka batches.
FOLDERS += lib/record
PURE += lib/record
lib/record_SRC := base64.c codec.c compressed.c format.c framing.c json.c json_scan.c json_text.c \
	json_time.c json_tree.c json_write.c key_path.c record.c record_wire.c scram_text.c \
	deliver_at.c erased.c letter.c
lib/record_LIBS := -lz -lsnappy -llz4 -lzstd -lcrypto
lib/record_TESTS := test_format.c test_json.c test_json_time.c test_json_tree.c test_record_wire.c \
	test_codec.c test_framing.c test_base64.c test_json_scan.c
lib/record_CHECKS := produce_json produce_batch kafka_stored test_copy
