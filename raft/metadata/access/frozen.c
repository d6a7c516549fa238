#include "raft/metadata/access/frozen.h"

#include "lib/base/fund.h"
#include "raft/metadata/access/acls_impl.h"

#include <errno.h>
#include <stdio.h>

static struct acl_frozen *frozen_new(const void *grants, size_t len)
{
	struct acl_frozen *f = fund_calloc(1, sizeof(*f) + len);

	f->len = (uint16_t)len;
	memcpy(f->grants, grants, len);
	return f;
}

struct draft {
	uint8_t grants[FROZEN_LEN_MAX];
	size_t len;
	uint32_t mask;
};

/* Returns true if the grant does not fit. */
static bool add_grant(void *ctx, const char *principal, uint32_t bits)
{
	size_t len = strlen(principal) + 1;
	struct draft *d = ctx;

	if (!(bits & d->mask))
		return false;
	if (d->len + 4 + len > FROZEN_LEN_MAX)
		return true;
	le32_store(d->grants + d->len, bits & d->mask);
	memcpy(d->grants + d->len + 4, principal, len);
	d->len += 4 + len;
	return false;
}

struct acl_frozen *acls_freeze(const struct access *a, enum acl_resource type, const char *name)
{
	struct draft d = { .mask = UINT32_MAX };

	if (!acls_find_grant(a, ACL_NEW(type, name), add_grant, &d))
		return frozen_new(d.grants, d.len);
	d = (struct draft){ .mask = DENY_BITS };
	if (acls_find_grant(a, ACL_NEW(type, name), add_grant, &d)) {
		d.len = 0;
		add_grant(&d, "User:*", 1U << (DENY_SHIFT + ACL_ALL));
	}
	return frozen_new(d.grants, d.len);
}

struct comparison {
	const struct access *a;
	struct acl_rule *rule;
};

static bool is_lost(void *ctx, const char *principal, uint32_t bits)
{
	const struct comparison *c = ctx;
	/* A rule about creation protects the name, and not the records. */
	uint32_t ops = bits >> DENY_SHIFT & ~(1U << ACL_CREATE);
	uint32_t kept = ops ? acls_denied_ops(c->a, c->rule->type, c->rule->name, principal) : 0;

	if (!(ops & ~kept) || kept & (1U << ACL_ALL | 1U << ACL_DESCRIBE))
		return false;
	c->rule->op = (enum acl_op)__builtin_ctz(ops & ~kept);
	snprintf(c->rule->principal, sizeof(c->rule->principal), "%s", principal);
	return true;
}

bool acls_find_lost_denial(const struct access *a, const struct acl_object *on, const char *name,
			   struct acl_rule *ret)
{
	*ret = (struct acl_rule){ .is_deny = true, .type = on->type };
	snprintf(ret->name, sizeof(ret->name), "%s", name);
	return acls_find_grant(a, on, is_lost, &(struct comparison){ a, ret });
}

void frozen_encode(const struct acl_frozen *f, struct buf *out)
{
	buf_put_le16(out, f ? f->len : UINT16_MAX);
	if (f)
		buf_put(out, f->grants, f->len);
}

static bool are_grants(const uint8_t *data, size_t len)
{
	const uint32_t ops = (1U << ACL_OP_END) - (1U << ACL_ALL);

	for (size_t pos = 0; pos < len; pos += 4 + strlen((const char *)data + pos + 4) + 1)
		if (len - pos <= 4 || le32_load(data + pos) & ~(ops | ops << DENY_SHIFT) ||
		    !memchr(data + pos + 4, 0, len - pos - 4) ||
		    !strchr((const char *)data + pos + 4, ':'))
			return false;
	return true;
}

struct acl_frozen *frozen_decode(struct cursor *c)
{
	uint16_t len = cur_get_le16(c);
	const uint8_t *grants;

	if (len == UINT16_MAX)
		return NULL;
	grants = cur_get(c, len);
	if (grants && len <= FROZEN_LEN_MAX && are_grants(grants, len))
		return frozen_new(grants, len);
	c->err = -EBADMSG;
	return NULL;
}
