/*
 * The broker's topics, as the mount uses them. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_TOPICS_H
#define TOPICFS_FUSEFS_BACKEND_TOPICS_H

#include "daemon/core/backend/backend.h"
#include "lib/base/acl.h"

struct be_group;

struct topic_backend {
	void *ctx;

	/* Find a topic by name or serial, or the next one in name order ("" for the first). Return
	 * NULL if there is none. */
	struct be_topic *(*find)(void *ctx, const char *name);
	struct be_topic *(*by_serial)(void *ctx, uint64_t serial);
	struct be_topic *(*next)(void *ctx, const char *after);
	/* Drops a ref. Dropping the last ref of a deleted topic frees it. */
	void (*unref)(void *ctx, struct be_topic *t);
	/* Whether the upgrade from the releases whose commands omit O_APPEND is finalized. */
	bool (*requires_append)(void *ctx);
	/* The same for the releases whose gateways expect ESTALE after a deletion. */
	bool (*has_deleted_errno)(void *ctx);

	/* Metadata changes. Each returns 0, -EINPROGRESS or an errno with why. */
	int (*create)(void *ctx, const char *name, const struct be_caller *c, uint32_t mode,
		      struct completion *token, struct be_why *why);
	int (*delete)(void *ctx, struct be_topic *t, const struct be_caller *c,
		      struct completion *token, struct be_why *why);
	int (*config)(void *ctx, struct be_topic *t, const struct be_caller *c, const char *text,
		      size_t len, struct completion *token, struct be_why *why);
	int (*perm)(void *ctx, struct be_topic *t, const struct be_caller *c,
		    const struct be_perm *perm, struct completion *token, struct be_why *why);

	/* The name of an entry of the trash, which is a topic or a group. NULL past the end. */
	const char *(*trash_at)(void *ctx, uint32_t idx, struct be_topic **ret_topic,
				struct be_group **ret_group);
	/* The index of an entry. It is past the end if there is no such entry. */
	uint32_t (*trash_find)(void *ctx, const char *entry);
	/* For acl_object.frozen. Borrowed until the metadata changes. */
	const struct acl_frozen *(*frozen)(void *ctx, enum acl_resource type, const uint8_t id[16]);
	int (*restore)(void *ctx, const char *entry, const char *name, const struct be_caller *c,
		       struct completion *token, struct be_why *why);
};

#endif
