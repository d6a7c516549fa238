/* Asks the broker for topic IDs, so that they match its Metadata responses. */
#ifndef TOPICFS_KAFKA_TOPIC_ID_H
#define TOPICFS_KAFKA_TOPIC_ID_H

#include "programs/kafka/call.h"

#define TOPIC_ID_LEN 16U

bool topic_id_is_zero(const uint8_t id[TOPIC_ID_LEN]);

/* Sends a request frame to the broker as the client's user, and repeats it if the connection ends.
 * Blocks. Returns the response, which the caller frees, or NULL. */
struct frame *broker_ask(const struct client *c, const struct buf *request);

/* ---- Sets of topics, which are arrays of struct topic_ref in a buffer ---- */

struct topic_ref {
	char name[TOPIC_TEXT_LEN]; /* empty if unknown */
	uint8_t id[TOPIC_ID_LEN];  /* zeros if unknown */
	int32_t partition_cnt;	   /* 0 if unknown */
	bool is_denied;		   /* the user may not read the topic */
};

enum topic_order { TOPIC_BY_NAME, TOPIC_BY_ID };

/* name must be valid or empty. id may be NULL. */
void topic_refs_add(struct buf *refs, struct word name, const uint8_t *id);
size_t topic_refs_cnt(const struct buf *refs);
/* Sorts the set, and asks the broker for the other field of each topic. Blocks. Returns false if
 * the broker cannot be asked. */
MUST_CHECK bool topic_refs_resolve(const struct client *c, struct buf *refs, enum topic_order by);
/* These search a set that is sorted by that field, and return NULL if the topic is not in it. */
struct topic_ref *topic_refs_find(const struct buf *refs, struct word name);
struct topic_ref *topic_refs_find_id(const struct buf *refs, const uint8_t id[TOPIC_ID_LEN]);

#endif
