/*
 * The broker's topics, as the mount uses them. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_TOPICS_H
#define TOPICFS_FUSEFS_BACKEND_TOPICS_H

#include "fusefs/backend.h"

struct topic_backend {
	void *ctx;

	/* Topics by name, serial, and in name order after a name ("" for the first). NULL: none. */
	struct be_topic *(*find)(void *ctx, const char *name);
	struct be_topic *(*by_serial)(void *ctx, uint64_t serial);
	struct be_topic *(*next)(void *ctx, const char *after);
	/* Gives a ref back; the last one of a deleted topic frees it. */
	void (*unref)(void *ctx, struct be_topic *t);

	/* Changes of the metadata. 0 done, -EINPROGRESS, or an errno with why. */
	int (*create)(void *ctx, const char *name, const struct be_caller *c, uint32_t mode,
		      struct completion *token, struct be_why *why);
	int (*delete)(void *ctx, struct be_topic *t, const struct be_caller *c,
		      struct completion *token, struct be_why *why);
	int (*config)(void *ctx, struct be_topic *t, const struct be_caller *c, const char *text,
		      size_t len, struct completion *token, struct be_why *why);
	int (*perm)(void *ctx, struct be_topic *t, const struct be_caller *c,
		    const struct be_perm *perm, struct completion *token, struct be_why *why);
};

#endif
