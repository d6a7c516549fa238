/*
 * Permission checks for the mount and for file operations on the socket.
 *
 * The kernel's own checks (default_permissions) would reject a user whom an ACL allows, so the
 * broker makes them instead, in the kernel's order and with its errnos. If the mount has that
 * option after all (fs.kernel_checks), only the deny rules and acl_effective() remain to be
 * applied.
 *
 * Requests that another mount forwards have passed these checks on that mount. They are repeated if
 * that mount is restricted by its certificate.
 */
#ifndef TOPICFS_FUSEFS_PERMISSION_H
#define TOPICFS_FUSEFS_PERMISSION_H

#include "fusefs/fs.h"
#include "lib/base/acl.h"

/* Checks a request about the node w. Returns false if it has rejected the request. */
bool permission_admits(struct fs_req *req, const struct where *w);
/* Whether the caller may read the records of a topic's directory. It rejects nothing. */
bool permission_may_read_records(struct fs_req *req, const struct where *dir);
/* Replies to ACCESS. */
void permission_access(struct fs_req *req, const struct where *w);

/* Notes on a new handle who opens it, and whether an allow rule permits that. */
void permission_on_open(struct fs_req *req, struct handle *h);

/* Whether the rules have changed since the open file was last checked. */
static inline bool permission_is_due(const struct fs *fs, const struct handle *h)
{
	return h->access_generation != fs->access_generation;
}

/* Checks an open file again if that is due. Fails with -EACCES and why if a rule now denies the
 * access, or if the allow rule that it depended on is gone. chmod has no such effect. */
MUST_CHECK int permission_recheck(struct fs_req *req, struct handle *h, struct be_why *why);

/* ---- recheck.c ---- */

/* Whether the mode gives others a bit in `want` that allow.everyone.if.no.acl.found=false or
 * `logins private` takes away from the caller. A check by the kernel or an earlier check by a
 * broker may have relied on that bit. */
bool permission_ignores_bit(const struct fs *fs, const struct be_caller *c,
			    const struct acl_object *on, unsigned want);
/* permission_recheck() for a read that has waited for records. */
MUST_CHECK int permission_recheck_waiting(struct fs_req *req, struct handle *h, struct be_why *why);
/* The common part of both. */
MUST_CHECK int permission_recheck_on(struct fs_req *req, struct handle *h,
				     const struct acl_object *on, enum acl_op op,
				     struct be_why *why);

/* ---- target.c ---- */

/* A file or directory as the ACLs see it. */
struct target {
	struct acl_object on; /* has the file's own mode; `on.name` may point to `name` */
	enum acl_op read, write, search; /* the operations that MAY_READ and so on stand for */
	bool is_dir;
	char name[NODE_NAME_MAX + 1];
};

void target_of(struct fs *fs, const struct where *w, struct target *ret);
/* The type of resource that mkdir creates in a directory, or ACL_NONE. */
enum acl_resource target_type_in(enum node_kind dir);
/* The resource with that name in topics/, groups/, schemas/ or transactions/, if it is known. */
bool target_find(struct fs *fs, enum node_kind dir, const char *name, struct target *ret);

#endif
