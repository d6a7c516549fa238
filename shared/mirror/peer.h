/*
 * The rows of QUERY_PEER, with which a link learns what Kafka's protocol does not tell about
 * another topicfs cluster. docs/internals/wire-format.md has the request.
 *
 * The first row of a request has num[0] (an enum peer_op) and key (the sender's cluster ID).
 */
#ifndef TOPICFS_MIRROR_PEER_H
#define TOPICFS_MIRROR_PEER_H

/* Each comment has the fields of the request's other rows, and after the arrow those of the
 * response. All of them can be repeated. */
enum peer_op {
	/* nothing -> a row per topic that the user may describe: name, id, partition (the count),
	 * key (the 16-byte ID of the sender's related topic), text (i64 time of the last change of
	 * its permissions), and in num the owner, group and mode, and an enum peer_relation. The
	 * upper half of the mode is acls_denied_hash(). The first row has no name, and the
	 * receiver's time in num[0]. Release 0.2.0 sends neither. */
	PEER_TOPICS,
	/* id -> a row per partition if the topic is PEER_RELEASED: key as above, partition, and in
	 * num the end of the copy, the sender's and the receiver's epoch of its last offset, and
	 * the time at which it had all tombstones */
	PEER_ENDS,
	/* id, key (the ID of the sender's mirror) -> nothing. It starts the topics' demotion. */
	PEER_DEMOTE,
	/* name -> the same for the groups that the user may describe, with the owner, group and
	 * mode in num */
	PEER_GROUPS,
	/* nothing -> a row per shard of transactions, in order: error if it has not responded, and
	 * in num the end of its log, and the offset of its oldest unfinished commit or INT64_MAX */
	PEER_COMMITS,
};

/* The role of the receiver's topic relative to the sender's cluster. */
enum peer_relation {
	PEER_UNRELATED,
	PEER_CLOSING,  /* it is being demoted, and may still grow */
	PEER_SEALED,   /* it is being demoted, and its ends are final */
	PEER_MIRROR,   /* it is a mirror of the sender's topic */
	PEER_RELEASED, /* it was one, and is writable */
	PEER_RELATION_CNT,
};

#endif
