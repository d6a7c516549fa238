/* Checks an open file again after the users or the ACLs have changed. */
#include "fusefs/permission/permission.h"

#include "shared/backend/backend_access.h"

int permission_recheck_on(struct fs_req *req, struct handle *h, const struct acl_object *on,
			  enum acl_op op, struct be_why *why)
{
	unsigned want = !h->is_allowed_by_rule ? 0 : h->can_write ? MAY_WRITE : MAY_READ;
	struct fs *fs = req->fs;
	enum acl_verdict v;
	struct be_caller c;

	fs_caller(req, &c);
	if (permission_ignores_bit(fs, &c, on, h->can_write ? MAY_WRITE : MAY_READ))
		want = h->can_write ? MAY_WRITE : MAY_READ;
	/* The descriptor was passed to another user, whose groups are not those of the opener. */
	if (c.uid != h->uid)
		c = (struct be_caller){ .uid = h->uid, .gid = IDENTITY_GROUPS_UNKNOWN };
	/* The mount that has forwarded a request checks its own handle. */
	v = h->is_guests ? ACL_ALLOWED_BY_MODE : host_decide_caller(fs->host, &c, on, op, want);
	if (!acl_is_allowed(v)) {
		host_explain(fs->host, h->uid, on, op, want, v, why);
		return -EACCES;
	}
	h->access_generation = fs->access_generation;
	return 0;
}

bool permission_ignores_bit(const struct fs *fs, const struct be_caller *c,
			    const struct acl_object *on, unsigned want)
{
	return (on->mode ^ acl_effective(*on, true).mode) & want &&
	       (host_ignores_others(fs->host) || host_confines_caller(fs->host, c));
}

int permission_recheck_waiting(struct fs_req *req, struct handle *h, struct be_why *why)
{
	if (!permission_is_due(req->fs, h))
		return 0;
	if (h->group)
		return permission_recheck_on(req, h, ACL_OBJECT(ACL_GROUP, h->group), ACL_READ,
					     why);
	if (!h->topic)
		return 0;
	return permission_recheck_on(req, h, ACL_OBJECT(ACL_TOPIC, h->topic),
				     h->can_write ? ACL_WRITE : ACL_READ, why);
}
