/*
 * State that follows the leader of an internal topic's partitions.
 *
 * A broker *holds* a tenure while it leads all of the tenure's partitions and has loaded their
 * records. After any election, another broker may have written in between, so the state is unloaded
 * even if this broker leads again. A single broker holds every tenure from its startup.
 */
#ifndef TOPICFS_DAEMON_HOST_TENURE_H
#define TOPICFS_DAEMON_HOST_TENURE_H

#include "daemon/core/host.h"

struct tenure;

struct tenure_ops {
	const char *topic;	   /* NULL: the owner sets tenure.topic */
	const char *object, *role; /* for the log */
	/* The time between an unload and the next load. */
	int64_t pause_ms;
	/* Blocks. After -EAGAIN, remote reads are in flight and the call is repeated. `message` has
	 * SENTENCE_MAX bytes. In a cluster, unload() follows any failure. */
	int (*load)(struct tenure *t, char *message);
	void (*unload)(struct tenure *t);
};

struct tenure {
	struct host *host;
	const struct tenure_ops *ops;
	uint32_t first, stride; /* its partitions are first, first + stride, ... */
	bool syncs_first; /* load() needs the first partition synced on all in-sync replicas */
	int64_t term;	  /* the sum of the leader epochs while it is held, or -1 */
	int64_t load_cnt; /* attempts so far; the state can be loaded twice in one term */
	int64_t began_ms; /* monotonic; the first attempt of the current load */
	struct be_topic *topic; /* NULL: not found yet. An internal topic is never deleted. */

	/* Private. */
	int64_t retry_ms; /* monotonic; no load starts before this time */
	uint64_t since;	  /* parts_since() at began_ms; 0: no load has been attempted */
};

void tenure_init(struct tenure *t, struct host *host, const struct tenure_ops *ops, uint32_t first,
		 uint32_t stride);
/* Call at startup. A single broker loads the state now. */
MUST_CHECK int tenure_open(struct tenure *t, char *message);
/* In a cluster: loads or unloads the state if the leadership has changed. */
void tenure_step(struct tenure *t);
/* Unloads the state, if it is loaded. tenure_step() loads it again if this broker still leads. */
void tenure_resign(struct tenure *t);
/* The broker that holds the tenure, or 0 if there is none at the moment. */
uint32_t tenure_node(const struct tenure *t);

/* The name of its topic, which need not exist yet. */
static inline const char *tenure_topic_name(const struct tenure *t)
{
	return t->topic ? t->topic->name : t->ops->topic;
}

/* Also true during load(), and false during unload(). */
static inline bool tenure_is_held(const struct tenure *t)
{
	return t->term >= 0;
}

#endif
