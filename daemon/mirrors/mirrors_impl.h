/* The state that the files of daemon/mirrors share. */
#ifndef TOPICFS_DAEMON_MIRRORS_IMPL_H
#define TOPICFS_DAEMON_MIRRORS_IMPL_H

#include "daemon/mirrors/channel.h"
#include "daemon/mirrors/mirrors.h"
#include "lib/base/time/backoff.h"
#include "shared/mirror/link_settings.h"
#include "shared/mirror/name_filter.h"

/* The states of a partition in `status`. */
enum mirror_status {
	STATUS_MIRRORING,
	STATUS_WAITING,
	STATUS_PAUSED,
	STATUS_RETRYING,
	STATUS_OFFLINE,
	STATUS_DIVERGED,
	STATUS_OVERTAKEN,
	STATUS_DELETED,
	STATUS_RECREATED,
	STATUS_UNUSABLE,
	STATUS_CONFLICT,
	STATUS_PROMOTING,
	STATUS_PROMOTED,
	STATUS_FAILED_OVER,
	STATUS_SPLIT,
	STATUS_DEMOTING,
	STATUS_CNT,
};

/* Whether the partition copies nothing until an operator acts. */
static inline bool status_is_stopped(enum mirror_status s)
{
	return s >= STATUS_DIVERGED && s <= STATUS_CONFLICT;
}

/* The partitions of one link that this broker leads; see pull.h. */
struct pulls {
	struct buf slots;      /* struct pull pointers, or NULL */
	struct buf free_slots; /* u32 */
	struct buf nodes;      /* struct source_node */
	struct buf marks;      /* to be proposed at the end of the step */
	struct list pending, unacknowledged, troubled, untrimmed;
	uint32_t serial, copying_cnt;
	int64_t pending_ms, chores_ms, marks_ms, trim_ms; /* monotonic; when that work is due */
	uint64_t record_cnt, byte_cnt;
	bool wants_term; /* a standalone broker needs a new leader epoch */
};

/* A link, as this broker runs it. */
struct link {
	struct list entry;
	struct mirrors *all;
	char name[TOPIC_NAME_MAX + 1];
	uint64_t serial, version;
	char *text;		       /* owned; the settings borrow from it */
	struct link_settings settings; /* the defaults if they are invalid */
	char invalid[SENTENCE_MAX];    /* why they are, or "" */
	struct name_filter topics, topics_exclude, groups, groups_exclude, follows_start, subjects;
	struct channel channel;
	struct pulls pulls;
	struct steward *steward; /* owned; NULL unless this broker is the controller */
	char told[SENTENCE_MAX]; /* the failure that was reported last */
	bool has_demoting;
	unsigned broker_cnt; /* the brokers that share byte.rate */
	/* The last request for offsets that this broker has accepted as a coordinator. */
	int32_t offsets_term;
	uint64_t offsets_id;
};

enum pull_mode { MODE_COPY, MODE_PAUSE, MODE_RELEASE, MODE_DEMOTE };

/* A topic that is or was a mirror. */
struct mirror_topic {
	struct list entry;
	struct be_topic *topic;
	struct link *link;   /* NULL while it has no pulls */
	struct pull **pulls; /* owned; NULL for the partitions that this broker does not pull */
	uint32_t pull_cnt;
	uint64_t version, link_version; /* of the metadata that the pulls have seen */
	enum pull_mode mode;
	bool follows_start;
};

struct mirrors {
	struct host *host;
	const struct mirror_transport *transport; /* NULL before the start and after the stop */
	struct list links, topics;
	struct list surveys;	    /* that wait for other brokers */
	struct list requests;	    /* reads and commands of the mount */
	struct list group_requests; /* that wait for a coordinator */
	struct list proposals;	    /* whose owner has ended */
	uint64_t generation;	    /* of the metadata that the links and pulls reflect */
	uint64_t message_id;
	bool is_outdated, is_held;
	/* For decoding a batch. */
	struct buf headers, records;
};

/* Makes mirrors_step() run again by that time. */
static inline void mirrors_wake_at(const struct mirrors *all, int64_t due_ms)
{
	timers_wake_at(&all->host->timers, due_ms);
}

/* The link's metadata. Never NULL during mirrors_step(). */
static inline const struct metadata_link *link_metadata(const struct link *l)
{
	return metadata_find_link_serial(host_metadata(l->all->host), l->serial);
}

static inline struct link *mirrors_find_link(const struct mirrors *all, uint64_t serial)
{
	LIST_FOREACH(pos, &all->links) {
		struct link *l = LIST_ENTRY(pos, struct link, entry);

		if (l->serial == serial)
			return l;
	}
	return NULL;
}

/* link.c */
/* Returns NULL if out of memory. */
struct link *link_new(struct mirrors *all, const struct metadata_link *ml);
/* The link must have no pulls and no steward. */
void link_free(struct link *l);
/* Adopts changed settings. */
void link_refresh(struct link *l, const struct metadata_link *ml);
/* Reports a problem in the log and in `errors`. */
void link_tell(const struct link *l, int err, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Proposes a change of the link. Returns like host_propose(). */
MUST_CHECK int link_propose(struct host *host, const struct metadata_link *ml,
			    const struct link_change *change, const struct be_caller *c,
			    struct completion *token, struct be_why *why);
/* Proposes marks in commands of a bounded size. With a token, it counts them in *cnt. */
MUST_CHECK int link_propose_marks(struct link *l, const struct buf *marks, struct completion *token,
				  unsigned *cnt, struct be_why *why);
const char *status_name(enum mirror_status s);
/* The pending step of a partition whose topic is being demoted or saved. */
const char *demotion_reason(const struct metadata_mirror *m, uint32_t partition);
/* The newest version of a CLOSING topic of the link, or 0 if there is none. */
uint64_t link_closing_version(const struct link *l);

#endif
