/*
 * The keys of a partition's objects:
 *
 *   INCARNATION/topics/TOPIC/TOPIC_ID/PARTITION/START-END-eEPOCH-gGENERATION-RANDOM.data.zst
 *
 * Manifests end in .manifest and .page instead. All keys have the same depth, so none is a
 * directory of another. Offsets have 20 digits, so a listing returns the ranges in order.
 */
#ifndef TOPICFS_TIER_KEY_H
#define TOPICFS_TIER_KEY_H

#include "lib/base/limits.h"
#include "store/tier/bucket.h"
#include "store/tier/extent.h"

/* The partition that an object belongs to. */
struct tier_owner {
	const char *topic; /* borrowed */
	uint8_t topic_id[16];
	uint32_t partition;
};

/* The seed of the partition's checksums. Another partition's object therefore never verifies. */
uint64_t tier_seed(const struct tier_owner *o);

#define TIER_ID_TEXT_LEN 32U
/* An incarnation or a topic id as it appears in keys. */
void tier_id_format(const uint8_t id[16], char ret[TIER_ID_TEXT_LEN + 1]);
/* Accepts exactly that text. */
bool tier_id_parse(const char *text, uint8_t ret[16]);
void tier_key_format(const struct tier_owner *o, const struct tier_name *name,
		     char ret[BUCKET_KEY_MAX + 1]);
/* The common prefix of the keys that an incarnation has written for all topics, for one topic (the
 * partition is ignored), and for one partition. Each ends in a slash. */
void tier_prefix_all(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1]);
void tier_prefix_partition(const uint8_t incarnation[16], const struct tier_owner *o,
			   char ret[BUCKET_KEY_MAX + 1]);

struct tier_key {
	char topic[TOPIC_NAME_MAX + 1];
	uint8_t topic_id[16];
	uint32_t partition;
	struct tier_name name;
};

/* Accepts exactly the keys that tier_key_format() produces. Any other key fails with -EINVAL. It is
 * not a partition's object, and the sweep must leave it alone. */
MUST_CHECK int tier_key_parse(const char *key, struct tier_key *ret);

#endif
