/* A group as the broker stores it: reads its reports and sends it changes (protocol/group_file.h).
 */
#ifndef TOPICFS_KAFKA_STORED_H
#define TOPICFS_KAFKA_STORED_H

#include "gateway/kafka/call.h"
#include "protocol/group_file.h"

/* A group in a request. */
struct group_ref {
	struct word id;
	char name[TOPIC_TEXT_LEN]; /* in the mount; empty if the ID is invalid */
};

struct stored {
	struct report report; /* borrows from text */
	struct buf text;
};

#define MEMBER_ID_LEN 300

void in_group(struct call *q, struct group_ref *ret);
/* Generates a unique member ID. A failure is in q->in.err. */
void member_id_make(struct call *q, char ret[MEMBER_ID_LEN]);

/* Reads GROUP_FILE_MEMBERS or GROUP_FILE_OFFSETS. Returns ERROR_NONE, GROUP_ID_NOT_FOUND,
 * GROUP_AUTHORIZATION_FAILED or COORDINATOR_NOT_AVAILABLE. After an error, the report is empty. */
int stored_read(const struct call *q, const char *group, const char *file, struct stored *ret);
void stored_fini(struct stored *s);
/* Like mount_mkdir() for a group, but a bucket mount's EROFS becomes EPERM, so that clients do not
 * retry. */
bool stored_create(const struct mount *m, const char *group, struct refusal *r);
/* Applies one change. A commit creates a missing group. Returns 0 or a positive errno, and ENOENT
 * only if the group is not available. */
int stored_change(const struct call *q, const struct group_ref *g, const struct buf *change);
/* Returns Kafka's error if the client may not delete the group's offsets. It tries an empty
 * deletion, and leaves any other failure to the real one. */
int stored_authorize_deletion(const struct call *q, const char *group);
/* Returns the error for a topic whose offsets cannot be deleted. As in Kafka, a client that may not
 * read the topic gets TOPIC_AUTHORIZATION_FAILED instead of `error`. */
int stored_deletion_error(const struct call *q, struct word topic, int error);
/* Records the kind of group that a member has joined. A failure affects only how the group is
 * listed and described, and the next member tries again. */
void stored_label(const struct call *q, const struct group_ref *g, bool is_consumer,
		  struct word protocol_type);
/* Whether the members use group.protocol=consumer, or the last ones did. */
bool stored_is_consumer(const struct call *q, const char *group, const struct report *r);
/* Looks ahead, past cnt group IDs, at the field IncludeAuthorizedOperations. */
bool stored_wants_operations(const struct call *q, int32_t cnt);
/* The value of the field AuthorizedOperations. */
int32_t stored_operations(const struct call *q, const char *group, bool is_wanted);

#endif
