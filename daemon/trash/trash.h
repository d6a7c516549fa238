/* The broker's side of the trash: permissions, commands and eviction. */
#ifndef TOPICFS_DAEMON_BROKER_TRASH_H
#define TOPICFS_DAEMON_BROKER_TRASH_H

#include "daemon/core/health.h"
#include "daemon/core/host.h"
#include "daemon/trash/erasure.h"
#include "daemon/trash/trash_plan.h"
#include "shared/backend/backend_topics.h"

struct trash {
	struct host *host;
	struct timer timer;
	struct list purges; /* the writes of `purge all` that are in progress */
	struct erasure erasure;
	struct trash_plan plan;
	int64_t plan_due_ms;
	bool knows_sizes;
	uint64_t free_bytes;	/* at the last plan */
	bool has_sample;	/* no files have been removed since then */
	unsigned unsettled_cnt; /* the consecutive plans that have waited for removals */
	/* The eviction in flight, if `path` is not empty. */
	struct completion evicted;
	char path[TRASH_KEY_LEN + 16];
	uint32_t uid;
	uint64_t eviction_cnt; /* the early ones */
	/* The last early purge that has lost records or offsets, if loss_reason is set. */
	const char *loss_reason;
	int64_t loss_us;
};

void trash_init(struct trash *t, struct host *host);
void trash_fini(struct trash *t);
/* Call it when the metadata of the trash may have changed. */
void trash_wake(struct trash *t);
/* The settings may have changed. Do not call this for the outdated ones of a replay. */
void trash_on_settings(struct trash *t);
void trash_on_applied(struct trash *t, const struct metadata_result *res);
/* Call it before the files of a topic are removed. */
void trash_on_removed(struct trash *t, const struct be_topic *topic);
void trash_health(const struct trash *t, struct health *h);
/* Turns a command that deletes a topic or group into one that moves it to the trash, if it should.
 */
void trash_prepare(const struct host *host, struct metadata_cmd *cmd);
/* Whether a write to cluster/control is `purge` or `restore`, and its execution. */
bool trash_is_command(struct word text);
MUST_CHECK int trash_control(struct trash *t, const struct be_caller *c, struct word text,
			     struct completion *token, struct be_why *why);
void trash_metrics(const struct trash *t, struct buf *out);

#endif
