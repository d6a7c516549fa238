/*
 * The metadata log: commands (raft/metadata/metadata_cmd.h) are records of the partition
 * __cluster_metadata-0, in the same segment store as all others; the record's offset + 1 is the
 * Raft index and the batch's leader epoch the term. A change is appended, made stable, applied, and
 * then answered, in this order. Snapshots stand beside the segments as INDEX-TERM.checkpoint
 * (Kafka's names). The newest two stay, with the log behind the older one.
 */
#ifndef TOPICFS_DAEMON_METALOG_H
#define TOPICFS_DAEMON_METALOG_H

#include "lib/base/completion.h"
#include "raft/metadata/metadata.h"
#include "store/store.h"

#define METALOG_TOPIC "__cluster_metadata"
/* Kafka's id of that topic: 00000000-0000-0000-0000-000000000001. */
extern const uint8_t metalog_topic_id[16];

struct metalog;
struct quorum_options;

/* Called for each command that was applied after metalog_open() returned. token: that of
 * metalog_propose(); NULL in a cluster, which answers by itself when all brokers have applied it.
 */
typedef void metalog_applied_fn(void *ctx, const struct metadata_result *res,
				struct completion *token);

/* Called with each encoded command before it is applied, and so before metalog_applied_fn. */
typedef void metalog_applying_fn(void *ctx, const void *cmd, size_t len);

/* Opens the log, loads the newest snapshot that holds, replays what follows. Blocking. sentence
 * (room: SENTENCE_MAX) says why it failed; where it did not, what damage an older snapshot has made
 * up for, or "". */
MUST_CHECK int metalog_open(struct store *s, metalog_applied_fn *fn, void *ctx,
			    struct metalog **ret, char *sentence);
/* The same in a cluster, which says itself what of the log counts (quorum.h). */
MUST_CHECK int metalog_open_quorum(struct store *s, metalog_applied_fn *fn, void *ctx,
				   const struct quorum_options *quorum, int64_t mono_ms,
				   struct metalog **ret, char *sentence);
/* Sets that function. It gets the context of metalog_open(). */
void metalog_watch(struct metalog *m, metalog_applying_fn *fn);
/* Takes NULL. */
void metalog_free(struct metalog *m);
struct metadata *metalog_state(struct metalog *m);
/* Takes ownership of md, and makes it the state of a bucket mount, whose log stays empty. */
void metalog_replace(struct metalog *m, struct metadata *md);
/* The term of new commands: above that of every command before. */
uint64_t metalog_term(const struct metalog *m);
/* On a standalone broker: gives new commands a term above that of the applied ones. */
void metalog_raise_term(struct metalog *m);
/*
 * Checks and appends a command. -EINPROGRESS: fn is called with token when it is stable and
 * applied. 0 never; other errnos: refused, with a sentence; nothing is stored.
 */
MUST_CHECK int metalog_propose(struct metalog *m, const struct metadata_cmd *cmd, int64_t now_ms,
			       struct completion *token, char *sentence);
/* Whether the log, or a snapshot received since startup, records that the topic was deleted. The
 * topic must not be in the state. This may block to read the log. */
bool metalog_is_deleted(struct metalog *m, const uint8_t topic_id[16]);
/* Whether a topic for which metalog_is_deleted() is true is known to have had this name. */
bool metalog_had_name(const struct metalog *m, const uint8_t topic_id[16], const char *name);
/* Commands that wait to be stable. */
bool metalog_is_idle(const struct metalog *m);

#endif
