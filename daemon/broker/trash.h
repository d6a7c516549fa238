/* The broker's side of the trash: permissions, commands and eviction. */
#ifndef TOPICFS_DAEMON_BROKER_TRASH_H
#define TOPICFS_DAEMON_BROKER_TRASH_H

#include "daemon/host/host.h"
#include "fusefs/backend_topics.h"

struct trash {
	struct host *host;
	struct timer timer;
	struct list purges; /* the writes of `purge all` that are in progress */
	/* The eviction in flight, if `message` is not empty. */
	struct completion evicted;
	char path[TRASH_KEY_LEN + 16], message[SENTENCE_MAX];
	uint32_t uid;
	bool is_early;
	uint64_t eviction_cnt; /* the early ones */
};

void trash_init(struct trash *t, struct host *host);
void trash_fini(struct trash *t);
/* Call it when the metadata of the trash may have changed. */
void trash_wake(struct trash *t);
void trash_on_applied(struct trash *t, const struct metadata_result *res);
/* Turns a command that deletes a topic or group into one that moves it to the trash, if it should.
 * Returns false if only an unfinalized upgrade prevents that. */
bool trash_prepare(const struct host *host, struct metadata_cmd *cmd);
/* Whether a write to cluster/control is `purge` or `restore`, and its execution. */
bool trash_is_command(struct word text);
MUST_CHECK int trash_control(struct trash *t, const struct be_caller *c, struct word text,
			     struct completion *token, struct be_why *why);
void trash_metrics(const struct trash *t, struct buf *out);
void trash_backend(struct topic_backend *ret);

#endif
