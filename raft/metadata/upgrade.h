/*
 * The cluster's wire version, and the versions of its brokers and client-only mounts.
 *
 * A VERSION command has one struct node_version. With node 0 it raises the cluster's version. With
 * any other node it replaces that node's registration, or with version 0 removes it.
 */
#ifndef TOPICFS_METADATA_UPGRADE_H
#define TOPICFS_METADATA_UPGRADE_H

#include "lib/base/assert.h"
#include "lib/base/buf.h"

/* More than a cluster can have brokers and mounts. */
#define NODE_VERSIONS_MAX 2048U

/* Encoded as u32 node, u64 incarnation, u16 version, u8 is_manual. */
struct node_version {
	uint32_t node;
	union {
		/* A broker's registration is valid only for this run. It is 0 for a mount. */
		uint64_t incarnation;
		/* With node 0: a mask of the dynamic settings (broker_overrides.h) that the
		 * proposer's static configuration names. The step stores no old default over those.
		 */
		uint64_t configured;
	};
	uint16_t version;
	bool is_manual; /* upgrade.finalize=manual */
};

/* Encoded as u16 version, u32 count, registrations. */
struct upgrade_state {
	uint16_t version;	    /* 0 until it is first raised */
	struct node_version *nodes; /* owned; in the order of node IDs */
	uint32_t node_cnt;
};

/* Returns NULL if the node is not registered. */
const struct node_version *upgrade_find(const struct upgrade_state *u, uint32_t node);
void upgrade_apply(struct upgrade_state *u, const struct node_version *v);

void node_version_encode(const struct node_version *v, struct buf *out);
void upgrade_encode(const struct upgrade_state *u, struct buf *out);
/* These return c->err. */
MUST_CHECK int node_version_decode(struct cursor *c, struct node_version *ret);
MUST_CHECK int upgrade_decode(struct cursor *c, struct upgrade_state *ret);

#endif
