/* Gets the temporary keys of a cloud role, through the variables that Amazon's SDKs use. */
#ifndef TOPICFS_BUCKET_ROLES_H
#define TOPICFS_BUCKET_ROLES_H

#include "programs/bucket/server/credentials.h"

/* Each fails with a message in the job: with -EAGAIN if a retry may succeed. */

/* AssumeRoleWithWebIdentity, with the token that is in the file now. */
MUST_CHECK int roles_ask_sts(const struct credentials *c, const char *role, struct job *j,
			     struct access_keys *ret);
/* The endpoint of ECS or EKS Pod Identity. */
MUST_CHECK int roles_ask_container(const struct credentials *c, const char *uri, struct job *j,
				   struct access_keys *ret);
/* IMDSv2. It never falls back to version 1. */
MUST_CHECK int roles_ask_instance(const struct credentials *c, const char *endpoint, struct job *j,
				  struct access_keys *ret);

#endif
