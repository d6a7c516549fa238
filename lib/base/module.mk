# Buffers, hashes, lists, logging, names, patterns and limits.
FOLDERS += lib/base
lib/base_SRC := acl.c assert.c buf.c cert_list.c duration.c fund.c hash.c id_scope.c \
	identity.c line_start.c log.c metrics.c name.c pattern.c pattern_ecma.c rfc3339.c \
	sentence.c serials.c stopwatch.c table.c utf8.c
lib/base_LIBS := -lxxhash -lisal -lpcre2-8
lib/base_TESTS := test_blockpool.c test_buf.c test_duration.c test_hash.c test_id_scope.c \
	test_containers.c test_name.c test_pattern.c test_rfc3339.c test_serials.c test_utf8.c
lib/base_CHECKS := produce_programs sweep_broker test_store

# Timers and backoff.
FOLDERS += lib/base/time
PURE += lib/base/time
lib/base/time_SRC := timer.c
lib/base/time_TESTS := test_timer.c
lib/base/time_CHECKS := consume_waits clocks
