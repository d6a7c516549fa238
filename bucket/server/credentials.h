/*
 * Finds the credentials for S3. The first of these sources that is set wins:
 *
 *   1. AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN
 *   2. the keys of the profile in the shared credentials file, or else in the config file
 *   3. the profile's credential_process
 *
 * The files are small, so they are read for each request and a change takes effect at once. The
 * output of a credential_process is cached until shortly before it expires.
 */
#ifndef TOPICFS_BUCKET_CREDENTIALS_H
#define TOPICFS_BUCKET_CREDENTIALS_H

#include "bucket/core/profile.h"
#include "bucket/server/job.h"

#include <limits.h>
#include <pthread.h>

#define CREDENTIALS_SOURCE_LEN 200

struct credentials {
	const char *profile;
	char paths[2][PATH_MAX]; /* the credentials file and the config file */
	int64_t timeout_ms;
	/* The last output of a credential_process, guarded by lock. */
	pthread_mutex_t lock;
	char command[PROFILE_VALUE_LEN];
	struct access_keys cached;
	int64_t refresh_ms; /* wall clock */
};

void credentials_init(struct credentials *c, int64_t timeout_ms);
/* Looks up another setting of the profile, such as its region. Returns whether it is set. */
bool credentials_setting(const struct credentials *c, const char *name,
			 char ret[PROFILE_VALUE_LEN]);
/* Returns the keys and their source. Fails with -EACCES and a message in the job. */
MUST_CHECK int credentials_get(struct credentials *c, struct job *j, struct access_keys *ret,
			       char ret_source[CREDENTIALS_SOURCE_LEN]);
/* The server has rejected the keys, so the credential_process must run again. */
void credentials_expire(struct credentials *c);
/* Returns the value of an environment variable, or NULL if it is unset or empty. */
const char *credentials_variable(const char *name);

#endif
