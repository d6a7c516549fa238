/*
 * Links and their mirrors on a broker. docs/internals/mirrors.md has the reasons.
 *
 * The metadata decides which topics are mirrors (raft/metadata/links/metadata_link.h). A
 * partition's leader pulls its records. The controller is the *steward* of every link: it follows
 * the source's topics, group offsets and schemas, and carries out commands. Both reach the source
 * through the link's topicfs-mirror process on their own broker.
 */
#ifndef TOPICFS_DAEMON_MIRRORS_H
#define TOPICFS_DAEMON_MIRRORS_H

#include "daemon/core/forwarded.h"
#include "daemon/core/host.h"
#include "shared/backend/backend_links.h"

/* Starts topicfs-mirror, and moves the bytes of its socket without blocking. */
struct mirror_transport {
	void *ctx;
	int (*open)(void *ctx, const char *link, void **ret, char ret_message[SENTENCE_MAX]);
	/* Ends the process. */
	void (*close)(void *ctx, void *process);
	/* These return a length or a negative errno: -EAGAIN, or -EPIPE if the process has ended.
	 */
	int64_t (*send)(void *process, const void *data, size_t len);
	int64_t (*receive)(void *process, void *data, size_t len);
};

struct cert_list;
struct mirrors;

/* Returns NULL if out of memory. */
struct mirrors *mirrors_new(struct host *host);
/* Accepts NULL. The topics must still exist, and mirrors_stop() must have ended the links. */
void mirrors_free(struct mirrors *all);
/* No link does any work before this call. The transport is borrowed. */
void mirrors_start(struct mirrors *all, const struct mirror_transport *transport);
/* Ends the processes and fails the waiting requests, because the broker is shutting down. */
void mirrors_stop(struct mirrors *all);
/* Does what is due. Call it in each round. Returns the number of messages that it has handled. */
unsigned mirrors_step(struct mirrors *all);
/* False while the input of the processes has to wait for the disk. */
bool mirrors_want_input(const struct mirrors *all);

/* Applies a topic's metadata. */
void mirrors_on_topic(struct mirrors *all, struct be_topic *t, const struct metadata_topic *mt);
/* Call this before the topic's logs are closed. */
void mirrors_on_deleted(struct mirrors *all, struct be_topic *t);
/* A link command has taken effect, or a snapshot has replaced the metadata. */
void mirrors_on_applied(struct mirrors *all);
/* Handles FORWARDED_SURVEY and FORWARDED_SURVEYED. */
void mirrors_on_survey(struct mirrors *all, uint32_t node, const struct forwarded *head,
		       const void *data, size_t len);
/* Handles FORWARDED_OFFSETS and FORWARDED_OFFSETS_STORED. */
void mirrors_on_offsets(struct mirrors *all, uint32_t node, const struct forwarded *head,
			const void *data, size_t len);
/* Appends the rows of PEER_COMMITS, which asks all brokers. Returns -EINPROGRESS or -ENOMEM. */
MUST_CHECK int mirrors_list_commits(struct mirrors *all, struct buf *out, struct completion *token);
/* Fails with -EROFS if a link may be about to create a mirror of that name. */
MUST_CHECK int mirrors_check_name(struct mirrors *all, const char *name, struct be_why *why);

/* Calls `visit` with the certificates of each link. Only a link that this broker runs has any. */
void mirrors_list_certs(const struct mirrors *all,
			void (*visit)(void *ctx, const char *link, const struct cert_list *list),
			void *ctx);

void mirrors_metrics(struct mirrors *all, struct buf *out);
struct health;
void mirrors_health(struct mirrors *all, struct health *h);
/* A user who may describe this object may read the links. */
struct acl_object mirrors_link_object(const struct host *host);

#endif
