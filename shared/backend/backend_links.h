/*
 * Links, as the mount uses them. backend.h has the calling conventions, and
 * docs/reference/mirrors.md the contents of the files.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_LINKS_H
#define TOPICFS_FUSEFS_BACKEND_LINKS_H

#include "lib/base/word.h"
#include "shared/backend/backend.h"

struct be_link {
	const char *name; /* borrowed until the next change */
	uint64_t serial;  /* unique, and the same on every broker */
	int64_t created_ms, changed_ms;
};

enum be_link_file { BE_LINK_CONFIG, BE_LINK_CONTROL, BE_LINK_REPORT, BE_LINK_STATUS };

/* The mount checks permissions on the cluster: Describe to list links and read their files, and
 * Alter for the rest. A call for a link that no longer exists fails with -ESTALE. */
/* Find a link by name, serial or index in name order. Return false if there is none. */
bool be_link_find(struct host *host, const char *name, struct be_link *ret);
bool be_link_by_serial(struct host *host, uint64_t serial, struct be_link *ret);
bool be_link_at(struct host *host, uint32_t idx, struct be_link *ret);
/* These return 0, -EINPROGRESS or an errno with why. */
int be_link_create(struct host *host, const char *name, const struct be_caller *c,
		   struct completion *token, struct be_why *why);
int be_link_remove(struct host *host, uint64_t serial, const struct be_caller *c,
		   struct completion *token, struct be_why *why);
/* One write to config or control. The text is copied. A command can take minutes, and continues if
 * its writer is interrupted. */
int be_link_write(struct host *host, uint64_t serial, enum be_link_file file,
		  const struct be_caller *c, struct word text, struct completion *token,
		  struct be_why *why);
/* Appends a file's content. After -EINPROGRESS, `out` must stay valid until the token is completed,
 * which takes about a second at most. */
int be_link_read(struct host *host, uint64_t serial, enum be_link_file file, struct buf *out,
		 struct completion *token, struct be_why *why);

#endif
