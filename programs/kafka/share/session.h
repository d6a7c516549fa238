/*
 * Share sessions. A session belongs to one member on one gateway. Any connection of the same user
 * may continue it, but it ends with the connection that opened it. One request at a time holds a
 * session, and a further request ends the wait of a ShareFetch.
 *
 * A session's leases have a random holder name, by which it acknowledges and releases them. Each
 * topic ID has its own name, so that an acknowledgment for a deleted topic cannot match a record of
 * a new topic with the same name.
 */
#ifndef TOPICFS_KAFKA_SESSION_H
#define TOPICFS_KAFKA_SESSION_H

#include "lib/base/list.h"
#include "programs/kafka/topic_id.h"

enum { SESSION_OPENS = 0, SESSION_CLOSES = -1 };

#define SESSION_HOLDER_LEN 48U

struct share_key {
	uint8_t id[TOPIC_ID_LEN];
	int32_t number;
};

struct session_topic {
	struct topic_ref ref; /* the name is empty while the ID is unknown */
	char holder[SESSION_HOLDER_LEN];
	struct mount_file *receive; /* owned; NULL unless the topic is being fetched */
};

struct share_session {
	/* The table's lock guards these. */
	struct list link;
	const struct client *owner; /* only compared */
	bool is_busy;
	/* Constant. */
	char group[TOPIC_TEXT_LEN];
	struct buf member;
	const struct user *user;
	uint32_t uid;		    /* whose share it takes */
	struct shares *descriptors; /* counts wake_fd; NULL until it does */
	struct budget *budget;
	uint64_t random_bits;
	int wake_fd; /* readable while another request waits for the session */
	/* For the request that holds the session. */
	int32_t epoch;	       /* of the next request */
	unsigned turn;	       /* rotates the topic that is read first */
	struct buf partitions; /* struct share_key: those that the client fetches */
	struct buf topics;     /* struct session_topic: all that it has ever named */
	size_t charged;	       /* to the budget, for these two */
	int64_t unlimited_ms;  /* when its user was last found to have no byte rate */
};

/* Finds or opens the session, checks and advances its epoch, and holds it until session_put().
 * Returns a Kafka error code. */
int session_get(const struct call *q, const char *group, struct word member, int32_t epoch,
		struct share_session **ret);
/* If `ends` is set, releases the session's records and frees it. */
void session_put(const struct kafka *k, struct share_session *s, bool ends);

size_t session_topic_cnt(const struct share_session *s);
struct session_topic *session_topic_at(const struct share_session *s, size_t idx);
/* Finds or adds a topic, which may move the others. Returns its index, or -1 if there is no room.
 */
int session_add_topic(struct share_session *s, const uint8_t id[TOPIC_ID_LEN]);
void session_close_topic(struct session_topic *t);

#endif
