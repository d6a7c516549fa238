/* The settings that say where an object store is. None of them may contain a secret. */
#ifndef TOPICFS_BUCKET_SETTINGS_H
#define TOPICFS_BUCKET_SETTINGS_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"

#define BUCKET_URL_SETTING "remote.storage.url"
#define BUCKET_SETTING_CNT 8
#define BUCKET_TEXT_MAX 511
/* With BUCKET_KEY_MAX, this gives S3's limit of 1,024 bytes. It includes the final slash. */
#define BUCKET_PREFIX_MAX 256
#define BUCKET_NAME_MAX 255

/* An empty text means that the setting is unset. */
struct bucket_settings {
	char url[BUCKET_TEXT_MAX + 1];
	char endpoint[BUCKET_TEXT_MAX + 1];
	char region[BUCKET_TEXT_MAX + 1];
	char path_style[BUCKET_TEXT_MAX + 1]; /* "true" or "false" */
	char ca_file[BUCKET_TEXT_MAX + 1];
	char sse[BUCKET_TEXT_MAX + 1];
	char sse_key[BUCKET_TEXT_MAX + 1];
	char instance_metadata[BUCKET_TEXT_MAX + 1]; /* "true" or "false" */
	int64_t timeout_ms; /* how long a request is retried; request.timeout.ms */
};

struct bucket_setting {
	const char *name, *values, *help;
	size_t field;
	/* Returns why the value is invalid, or NULL. */
	const char *(*check)(const char *value);
};

extern const struct bucket_setting bucket_setting_table[BUCKET_SETTING_CNT];

/* Returns the setting with this name, or NULL. */
const struct bucket_setting *bucket_setting_find(const char *name, size_t len);
/* Fails with -EINVAL and a message. The message does not quote the value, in case someone has put
 * a password into it. */
MUST_CHECK int bucket_setting_set(const struct bucket_setting *s, struct bucket_settings *all,
				  const char *value, size_t len, char ret_sentence[SENTENCE_MAX]);

/* Returns the path of a valid file:// URL, or NULL for an s3:// URL. */
const char *bucket_url_directory(const char *url);
/* Splits a valid s3:// URL. The prefix is empty or ends with a slash. */
void bucket_url_split(const char *url, char ret_name[BUCKET_NAME_MAX + 1],
		      char ret_prefix[BUCKET_PREFIX_MAX + 1]);

#endif
