/*
 * The checks of a record's content, which every way of producing shares.
 */
#ifndef TOPICFS_FUSEFS_RECORD_CHECK_H
#define TOPICFS_FUSEFS_RECORD_CHECK_H

#include "fusefs/backend.h"

#include <errno.h>

/* Fails with -EMSGSIZE or -EINVAL if the topic does not accept the record. is_loose_time is as in
 * struct json_record. */
MUST_CHECK int batch_check_record(const struct be_topic *t, const struct record *r,
				  bool is_loose_time, int64_t now_ms, struct be_why *why);
/* For records without a key. Fails with -EINVAL if the topic is compacted. */
MUST_CHECK int produce_check_keyless(const struct be_topic *t, struct be_why *why);

/* Whether the data has caused the error, so that it can never be stored as it is. */
static inline bool produce_is_for_bytes(int err)
{
	return err == -EINVAL || err == -EMSGSIZE || err == -EBADMSG;
}

#endif
