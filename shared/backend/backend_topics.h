/*
 * The broker's topics, as the mount uses them. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_TOPICS_H
#define TOPICFS_FUSEFS_BACKEND_TOPICS_H

#include "lib/base/acl.h"
#include "shared/backend/backend.h"

/* Find a topic by name or serial, or the next one in name order ("" for the first). Return NULL if
 * there is none. */
struct be_topic *host_topic_find(struct host *host, const char *name);
struct be_topic *host_topic_by_serial(struct host *host, uint64_t serial);
struct be_topic *host_topic_next(struct host *host, const char *after);
/* Drops a ref. Dropping the last ref of a deleted topic frees it. */
void host_topic_unref(struct host *host, struct be_topic *t);

/* Metadata changes. Each returns 0, -EINPROGRESS or an errno with why. */
int be_topic_create(struct host *host, const char *name, const struct be_caller *c, uint32_t mode,
		    struct completion *token, struct be_why *why);
int be_topic_delete(struct host *host, struct be_topic *t, const struct be_caller *c,
		    struct completion *token, struct be_why *why);
int be_topic_config(struct host *host, struct be_topic *t, const struct be_caller *c,
		    const char *text, size_t len, struct completion *token, struct be_why *why);
int be_topic_perm(struct host *host, struct be_topic *t, const struct be_caller *c,
		  const struct be_perm *perm, struct completion *token, struct be_why *why);

/* The name of an entry of the trash, which is a topic or a group. NULL past the end. */
const char *be_trash_at(struct host *host, uint32_t idx, struct be_topic **ret_topic,
			struct be_group **ret_group);
/* The index of an entry. It is past the end if there is no such entry. */
uint32_t be_trash_find(struct host *host, const char *entry);
/* For acl_object.frozen. Borrowed until the metadata changes. */
const struct acl_frozen *be_trash_frozen(struct host *host, enum acl_resource type,
					 const uint8_t id[16]);
int be_trash_restore(struct host *host, const char *entry, const char *name,
		     const struct be_caller *c, struct completion *token, struct be_why *why);

#endif
