/*
 * Group members that use Kafka's newer protocol (KIP-848), in which the broker computes the
 * assignment. Each member is an open `join` file of the mount's group, so these members can share
 * partitions with file system consumers.
 *
 * Each line from `join` is an assignment, and the next read tells the broker that the revoked
 * partitions are released. The next line is therefore read only after the client has reported that
 * it owns nothing outside the last assignment. Until then it may own any partition that it has been
 * assigned since its previous report. If a line both revokes and adds partitions, as for a
 * recreated topic, the client gets the new partitions only after it has released the others.
 *
 * On the broker's socket, `join` ends with the broker process, and the next process does not know
 * the member. The gateway then revokes all partitions of the group's members, which can still
 * commit their offsets. It joins again for them once all have released their partitions.
 */
#ifndef TOPICFS_KAFKA_SUBSCRIBER_H
#define TOPICFS_KAFKA_SUBSCRIBER_H

#include "gateway/kafka/groups/subscription.h"

/* One partition: a 16-byte topic ID, then a 4-byte big-endian partition number. */
#define SHARE_LEN 20U

enum subscriber_state {
	SUBSCRIBER_JOINED,
	SUBSCRIBER_REVOKING, /* `join` has ended, and the client may still own partitions */
	SUBSCRIBER_RELEASED, /* it owns none, and waits for the other members */
};

/* Other threads also read name, the epochs, subscription and pins, and change state and lost_ms,
 * under the table's lock. */
struct subscriber {
	char *group, *id, *instance;   /* owned; instance is NULL unless the member is static */
	char *rack, *client_id, *host; /* owned; rack may be NULL */
	char name[TOPIC_TEXT_LEN];     /* member name on the mount */
	const struct user *user;       /* who opened `join`; no other user may act through it */
	struct mount_file *join;
	struct subscription subscription;
	struct buf request; /* the same as a line for `join` */
	enum subscriber_state state;
	int64_t lost_ms;     /* when SUBSCRIBER_REVOKING began */
	int32_t epoch;	     /* epoch of the last assignment sent, from 1 */
	int32_t first_epoch; /* the first one with the same assignment */
	struct buf shares;   /* that assignment, sorted */
	struct buf owned;    /* partitions that the client may still own */
	/* The last line from `join`, until the client has been assigned all of it. */
	struct buf line;
	struct buf pins; /* the topics that the client may own, with their IDs; see commit.c */
	int64_t seen_ms;
	bool is_busy; /* a thread is using it */
};

struct subscribers;
struct subscribers *subscribers_new(void);
void subscribers_free(struct subscribers *all);
/* Removes members whose sessions have expired, and members whose group now maps to another gateway.
 * Those clients then look up the coordinator again and join there. Producers send
 * their offsets to that gateway too. */
void subscribers_tend(const struct kafka *k);

/* Finds a member and reserves it for this thread until subscriber_put(). Returns NULL with a Kafka
 * error code in *ret_error. */
struct subscriber *subscriber_get(const struct call *q, const char *group, struct word id,
				  int *ret_error);
/* Releases the member. If is_gone is set, the member leaves the group. */
void subscriber_put(struct subscribers *all, struct subscriber *s, bool is_gone);
/* The joining member. Any text but that of id may be NULL. */
struct subscriber_join {
	struct word id, instance, rack;
};

/* Joins the group. Takes the subscription. Returns NULL with a Kafka error code in *ret_error and
 * the reason in *r. */
struct subscriber *subscriber_new(struct call *q, const char *group,
				  const struct subscriber_join *j,
				  struct subscription *subscription, int *ret_error,
				  struct refusal *r);
/* Changes the subscription. Takes the change on success. Returns a Kafka error code. */
int subscriber_ask(const struct client *c, struct subscriber *s, struct subscription *change,
		   struct refusal *r);
/* Removes a member by its instance ID, or if that is null by its member ID. Returns a Kafka error
 * code. */
int subscriber_remove(const struct call *q, const char *group, struct word id,
		      struct word instance);
/* Records the partitions that the client reports as owned at that epoch. */
void subscriber_own(struct subscriber *s, int32_t epoch, struct buf *shares);
/* Reads the next assignment if the client is ready for one, waiting up to wait_ms. Sets *ret_is_new
 * if s->shares was replaced. Returns a Kafka error code. */
int subscriber_step(const struct client *c, struct subscriber *s, int wait_ms, bool *ret_is_new);
/* Gets the member's name on the mount. Returns false if there is no such member. */
bool subscriber_name(struct subscribers *all, const char *group, struct word id,
		     char ret[TOPIC_TEXT_LEN]);
/* Checks that the member may commit offsets, and appends its pins unless ret_pins is NULL. Returns
 * ERROR_UNKNOWN_MEMBER_ID if it is not in this table. */
int subscriber_check(struct subscribers *all, const char *group, struct word id, int32_t epoch,
		     struct buf *ret_pins);
bool subscribers_has_group(struct subscribers *all, const char *group);
/* Writes the fields of ConsumerGroupDescribe up to the regular expression, for the member that has
 * this name on the mount. Returns false if there is no such member. */
bool subscriber_describe(struct call *q, const char *group, struct word name);

#endif
