/* Permission checks for the broker's modules. acls_decide() makes every decision. */
#include "daemon/host/host.h"
#include "metadata/access/acls.h"

#include <unistd.h>

const struct access *host_access(const struct host *host)
{
	return metadata_access(metalog_state(host->meta));
}

enum acl_verdict host_decide(const struct host *host, const struct identity *who,
			     const struct acl_object *on, enum acl_op op, unsigned want)
{
	return acls_decide(host_access(host), who, on, op, want);
}

bool host_allows(const struct host *host, const struct identity *who, const struct acl_object *on,
		 enum acl_op op, unsigned want)
{
	return acl_is_allowed(host_decide(host, who, on, op, want));
}

struct acl_object host_cluster_object(const struct host *host)
{
	return (struct acl_object){ .type = ACL_CLUSTER,
				    .name = ACL_CLUSTER_NAME,
				    .uid = host->fs ? host->fs->uid : geteuid() };
}

bool host_allows_cluster(const struct host *host, const struct identity *who, enum acl_op op)
{
	struct acl_object on = host_cluster_object(host);

	return host_allows(host, who, &on, op, MAY_OWN);
}
