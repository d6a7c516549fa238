/* The header of a Kafka request that is forwarded to the transaction coordinator, and of its
 * response (daemon/kafka/forward.h). */
#ifndef TOPICFS_DAEMON_HOST_FORWARDED_H
#define TOPICFS_DAEMON_HOST_FORWARDED_H

#include <stdint.h>

struct id_scope;

enum forwarded_kind {
	FORWARDED_REQUEST,
	FORWARDED_RESPONSE,
	FORWARDED_ELSEWHERE, /* the receiver is not the coordinator */
	FORWARDED_OUTDATED,  /* the transactional id has changed since the request's moment */
	FORWARDED_MALFORMED,
	FORWARDED_HOLD,	  /* no Kafka request: see daemon/coordinators/groups/offsets/hold_message.h
			   */
	FORWARDED_SURVEY, /* nor are these: see daemon/mirrors/survey.h */
	FORWARDED_SURVEYED,
	FORWARDED_OFFSETS, /* see daemon/mirrors/group_offsets.h */
	FORWARDED_OFFSETS_STORED,
	FORWARDED_ASK_HEALTH, /* see daemon/broker/broker_health.c */
	FORWARDED_HEALTH,
	FORWARDED_UNFINISHED,	 /* see daemon/coordinators/groups/letters/coordinator_retain.c */
	FORWARDED_HORIZON,	 /* see daemon/broker/horizon.h */
	FORWARDED_ASK_CONSUMERS, /* see daemon/coordinators/groups/letters/redrive_audience.c */
	FORWARDED_CONSUMERS,
	FORWARDED_KIND_CNT,
};

struct forwarded {
	enum forwarded_kind kind;
	uint64_t id; /* echoed in the response */
	/* A struct txn_moment: the coordinator's current one, or the last that the sender knew. */
	int32_t epoch;
	int64_t offset;
	/* Requests only: the user. `groups` are borrowed little-endian u32 values. */
	uint32_t uid, gid, group_cnt;
	const uint8_t *groups;
	uint16_t umask;
	bool is_restricted; /* not sent; the receiver has found that the sender is a restricted
			       mount */
	const struct id_scope *scope; /* not sent; the users of that mount, or NULL */
};

#endif
