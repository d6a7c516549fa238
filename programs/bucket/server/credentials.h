/*
 * Finds the credentials for S3. The first of these sources that is set wins:
 *
 *   1. AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN
 *   2. the keys of the profile in the shared credentials file, or else in the config file
 *   3. the profile's credential_process
 *   4. a role (roles.h): a web identity, the container's endpoint, or the instance's if it is
 * enabled
 *
 * The files are small, so they are read for each request and a change takes effect at once. The
 * keys of the last two sources are cached until shortly before they expire.
 */
#ifndef TOPICFS_BUCKET_CREDENTIALS_H
#define TOPICFS_BUCKET_CREDENTIALS_H

#include "programs/bucket/aws/profile.h"
#include "programs/bucket/server/job.h"
#include "shared/bucket/settings.h"

#include <limits.h>
#include <pthread.h>

#define CREDENTIALS_SOURCE_LEN 200

struct credentials {
	const struct bucket_settings *settings; /* borrowed */
	const char *profile;
	char paths[2][PATH_MAX]; /* the credentials file and the config file */
	int64_t timeout_ms;
	/* The last temporary keys, and the command, role or endpoint that gave them. */
	pthread_mutex_t lock;
	char issuer[PROFILE_VALUE_LEN];
	struct access_keys cached;
	int64_t refresh_ms; /* wall clock */
};

void credentials_init(struct credentials *c, const struct bucket_settings *settings);
/* Appends a small file. Returns 0 or a negative errno. */
MUST_CHECK int credentials_read_file(const struct credentials *c, const char *path,
				     struct buf *text);
/* Looks up another setting of the profile, such as its region. Returns whether it is set. */
bool credentials_setting(const struct credentials *c, const char *name,
			 char ret[PROFILE_VALUE_LEN]);
/* Gets the endpoint for S3 from the profile's `services` section. Fails with -ENOENT if there is
 * none, and with another error if the profile names a section that cannot be used. */
MUST_CHECK int credentials_s3_endpoint(const struct credentials *c, char ret[PROFILE_VALUE_LEN]);
/* Returns the keys and their source. Fails with a message in the job, usually with -EACCES, and
 * with -EAGAIN if a retry may succeed. */
MUST_CHECK int credentials_get(struct credentials *c, struct job *j, struct access_keys *ret,
			       char ret_source[CREDENTIALS_SOURCE_LEN]);
/* The server has rejected the keys, so temporary ones must be renewed. */
void credentials_expire(struct credentials *c);
/* Returns the value of an environment variable, or NULL if it is unset or empty. */
const char *credentials_variable(const char *name);

#endif
