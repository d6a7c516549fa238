/* The settings of a topic that concern its logs, in milliseconds and bytes. -1 is no limit. */
#ifndef TOPICFS_STORE_PLOG_CONFIG_H
#define TOPICFS_STORE_PLOG_CONFIG_H

#include <stdint.h>

struct plog_config {
	int64_t segment_bytes, segment_ms;
	int64_t retention_ms, retention_bytes;
	int64_t kept_until_ms; /* retention_ms deletes nothing before this time; 0: none */
	/* If set, returns the first offset that retention_ms must not delete now. */
	int64_t (*retained_from)(void *ctx, const uint8_t topic_id[16], uint32_t partition);
	void *ctx;
	uint32_t index_interval_bytes;
	bool log_append_time; /* message.timestamp.type */
	/* cleanup.policy: of each key the newest record stays (compact), and retention removes
	 * nothing unless the policy is compact,delete (expires). */
	bool compact, expires;
	bool is_users;	    /* not of an internal topic, so it can be quarantined */
	bool drops_keyless; /* what has no key goes; else it stays */
	/* Tombstones stay for so long after they were cleaned first. */
	int64_t delete_retention_ms;
	bool packs; /* closed segments are compressed, at that level: see pack.h */
	int pack_level;
	/* When a log is cleaned, see clean.h; the ratio of a million. */
	int64_t min_dirty_ratio, min_clean_lag_ms, max_clean_lag_ms;
	/* Compaction stops at plog.uploaded_end, so that the backup gets every tombstone. */
	bool awaits_upload;
	/* Other brokers can repair the log, so an unknown header version is treated as corruption.
	 */
	bool is_in_cluster;
	bool sets_has_batches;	/* in new headers; see struct segment_head */
	bool may_spool;		/* false for the metadata log */
	bool key_index;		/* key.index */
	bool shows_synced;	/* readers see only synced records, so recovery syncs them all */
	uint32_t partition_cnt; /* of the topic, for plog.has_misplaced_key; 0: unknown */
};

#endif
