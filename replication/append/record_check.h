/*
 * The checks of a record's content, which every way of producing shares.
 */
#ifndef TOPICFS_REPLICATION_RECORD_CHECK_H
#define TOPICFS_REPLICATION_RECORD_CHECK_H

#include "replication/part.h"

#include <errno.h>

/* The most records in one write or batch. Each line takes at least its newline. */
#define BATCH_RECORD_CNT_MAX (2 * MIB)

/* Fails with -EMSGSIZE or -EINVAL if the topic does not accept the record. is_loose_time is as in
 * struct json_record. */
MUST_CHECK int batch_check_record(const struct be_topic *t, const struct record *r,
				  bool is_loose_time, int64_t now_ms, struct be_why *why);
/* The two halves of batch_check_record(): the size, and the key, timestamp and schema. */
MUST_CHECK int batch_check_size(const struct record *r, uint32_t max, struct be_why *why);
MUST_CHECK int batch_check_content(const struct be_topic *t, const struct record *r,
				   bool is_loose_time, int64_t now_ms, struct be_why *why);
/* With LogAppendTime the broker replaces the timestamp, so any value is accepted. */
MUST_CHECK int batch_check_time(const struct be_topic *t, int64_t now, int64_t ts, bool is_loose,
				struct be_why *why);
/* A tombstone has no value to validate. */
MUST_CHECK int batch_check_value(const struct be_topic *t, const struct record *r,
				 struct be_why *why);
/* For records without a key. Fails with -EINVAL if the topic is compacted. */
MUST_CHECK int produce_check_keyless(const struct be_topic *t, struct be_why *why);

/* Whether the data has caused the error, so that it can never be stored as it is. */
static inline bool produce_is_for_bytes(int err)
{
	return err == -EINVAL || err == -EMSGSIZE || err == -EBADMSG;
}

#endif
