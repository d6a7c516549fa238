/*
 * The pending erasures of keys. docs/internals/storage.md#key-erasure has the design, and
 * docs/internals/disk-format.md has the bytes.
 *
 * An erasure is identified by the index of its command. Each broker *reports* for each topic the
 * index up to which its disk has no erased record. A report lapses when the broker registers again,
 * because its disk may be another one. An erasure ends when every broker has reported it. In a
 * tiered topic, the partition's objects must also have been replaced, and the old ones swept.
 */
#ifndef TOPICFS_METADATA_ERASURE_H
#define TOPICFS_METADATA_ERASURE_H

#include "lib/base/buf.h"
#include "lib/record/erased.h"

struct metadata;
struct metadata_broker;
struct metadata_cmd;
struct metadata_topic;

/* The pending erasures of a topic, and of all topics. */
#define ERASURES_TOPIC_MAX 4096U
#define ERASURES_MAX 65536U

enum erasure_action {
	ERASURE_BEGIN, /* key, partition */
	/* index, version, node, incarnation. The index 0 withdraws the earlier report. It fails
	 * with -ESTALE unless that report has this version, so a delayed one cannot undo a
	 * withdrawal. */
	ERASURE_REPORT,
	ERASURE_REPLACED, /* index, partition: its manifest has no record that was erased by then */
	ERASURE_SWEPT, /* no unreferenced object has a generation below `index`; for all topics */
};

struct erasure_change {
	enum erasure_action action;
	struct erased_key key; /* without its index */
	uint64_t index, version;
};

struct metadata_erasure {
	struct erased_key key;
	uint32_t partition;
	uint64_t generation; /* of tiered storage at ERASURE_REPLACED; 0 before */
	bool is_swept;
};

struct erasure_report {
	uint32_t node;
	uint64_t incarnation, index;
	uint64_t version; /* the index of its command */
};

/* A topic keeps this after its last erasure, because its logs still have gaps. */
struct metadata_erasures {
	struct metadata_erasure *v;	/* owned; by index */
	struct erasure_report *reports; /* owned; none unless an erasure is pending */
	uint32_t cnt, report_cnt;
};

/* The number of pending erasures in all topics. */
uint32_t metadata_erasure_cnt(const struct metadata *md);
/* The broker's report on a topic that has `erasures`. Its index is 0 if it has none that counts. */
struct erasure_report metadata_erasure_report(const struct metadata_topic *t,
					      const struct metadata_broker *b);
/* Whether the topic's erasures up to this index wait for the broker. */
bool metadata_erasure_awaits(const struct metadata *md, const struct metadata_topic *t,
			     const struct metadata_broker *b, uint64_t index);
/* The index up to which all brokers have reported the topic's erasures. */
uint64_t metadata_erased_everywhere(const struct metadata *md, const struct metadata_topic *t);
/* Whether ERASURE_SWEPT with this generation would change anything. */
bool metadata_erasure_awaits_sweep(const struct metadata *md, uint64_t generation);

void erasure_change_encode(const struct metadata_cmd *cmd, struct buf *out);
/* Fails with -EPROTONOSUPPORT for an unknown action. */
MUST_CHECK int erasure_change_decode(struct cursor *c, struct metadata_cmd *cmd);

#endif
