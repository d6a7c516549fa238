#include "shared/bucket/settings.h"

#include "shared/bucket/message.h"

#include <ctype.h>
#include <stdio.h>

#define FILE_SCHEME "file://"
#define S3_SCHEME "s3://"
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
#define REGION_MAX 63
#define NO_CREDENTIALS                                                                             \
	"must not contain credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead"

/* Returns the rest of the text, or NULL if it does not start with the prefix. */
static const char *skip(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

static const char *check_url(const char *value)
{
	const char *path = skip(value, FILE_SCHEME), *name = skip(value, S3_SCHEME), *prefix;
	size_t len;

	if (path)
		return *path == '/' ? NULL : "needs an absolute path, as in file:///mnt/archive";
	if (skip(value, "http"))
		return "must be s3://BUCKET/PREFIX; put the server's address into "
		       "remote.storage.endpoint";
	if (!name)
		return "must be s3://BUCKET/PREFIX or file:///DIRECTORY";
	len = strspn(name, NAME_CHARS);
	prefix = name + len + (name[len] == '/');
	if (name[len] != '/' && strchr(name, '@'))
		return NO_CREDENTIALS;
	if (!len || len > BUCKET_NAME_MAX || *name == '.' || (name[len] && name[len] != '/'))
		return "has an invalid bucket name; a host and port belong in "
		       "remote.storage.endpoint";
	if (strchr(prefix, '?'))
		return "takes no parameters; use the other remote.storage settings";
	if (strlen(prefix) >= BUCKET_PREFIX_MAX)
		return "has a prefix of more than 255 bytes";
	if (*prefix && !bucket_path_is_valid(prefix, strlen(prefix) - (strrchr(name, '/')[1] == 0)))
		return "has a prefix with an empty, '.' or '..' component";
	return NULL;
}

static const char *check_endpoint(const char *value)
{
	const char *host = skip(value, "https://");
	size_t len;

	if (!host)
		host = skip(value, "http://");
	if (strchr(value, '@'))
		return NO_CREDENTIALS;
	len = host ? strspn(host, NAME_CHARS ":[]") : 0;
	if (!len || (host[len] && strcmp(host + len, "/") != 0))
		return "must be https://HOST[:PORT] or http://HOST[:PORT], without a path";
	return NULL;
}

static const char *check_region(const char *value)
{
	size_t len = strspn(value, NAME_CHARS);

	return value[len] || len > REGION_MAX ? "must be a name such as us-east-1" : NULL;
}

static const char *check_boolean(const char *value)
{
	return !strcmp(value, "true") || !strcmp(value, "false") ? NULL : "must be true or false";
}

static const char *check_sse(const char *value)
{
	if (!strcmp(value, "AES256") || !strcmp(value, "aws:kms") || !strcmp(value, "aws:kms:dsse"))
		return NULL;
	return "must be AES256, aws:kms or aws:kms:dsse";
}

static const char *check_sse_key(const char *value)
{
	return value[strspn(value, NAME_CHARS ":/")] ? "must be a key's ID, alias or ARN" : NULL;
}

#define FIELD(f) offsetof(struct bucket_settings, f)

const struct bucket_setting bucket_setting_table[BUCKET_SETTING_CNT] = {
	{ BUCKET_URL_SETTING, "a URL",
	  "object store for tiered storage: s3://BUCKET/PREFIX or file:///DIRECTORY", FIELD(url),
	  check_url },
	{ "remote.storage.endpoint", "a URL", "S3 server; if unset, AWS_ENDPOINT_URL or Amazon S3",
	  FIELD(endpoint), check_endpoint },
	{ "remote.storage.region", "a name",
	  "region of the bucket; if unset, AWS_REGION or us-east-1", FIELD(region), check_region },
	{ "remote.storage.path.style", "false, true",
	  "put the bucket into the path, not the host name; if unset, true with an endpoint",
	  FIELD(path_style), check_boolean },
	{ "remote.storage.ca.file", "a path",
	  "CA certificates of the S3 server; if unset, AWS_CA_BUNDLE or the system's",
	  FIELD(ca_file), NULL },
	{ "remote.storage.sse", "AES256, aws:kms, aws:kms:dsse",
	  "server-side encryption of new objects; if unset, the bucket's default", FIELD(sse),
	  check_sse },
	{ "remote.storage.sse.kms.key.id", "a key ID or ARN",
	  "KMS key for that encryption; implies aws:kms", FIELD(sse_key), check_sse_key },
	{ "remote.storage.instance.metadata", "false, true",
	  "use the role of the EC2 instance if there are no other credentials",
	  FIELD(instance_metadata), check_boolean },
};

const struct bucket_setting *bucket_setting_find(const char *name, size_t len)
{
	for (unsigned i = 0; i < BUCKET_SETTING_CNT; i++) {
		const struct bucket_setting *s = &bucket_setting_table[i];

		if (strlen(s->name) == len && !memcmp(s->name, name, len))
			return s;
	}
	return NULL;
}

int bucket_setting_set(const struct bucket_setting *s, struct bucket_settings *all,
		       const char *value, size_t len, char ret_sentence[SENTENCE_MAX])
{
	char text[BUCKET_TEXT_MAX + 1] = "";
	const char *why;

	if (len > BUCKET_TEXT_MAX)
		return sentence_refuse(ret_sentence, "%s exceeds %d bytes", s->name,
				       BUCKET_TEXT_MAX);
	if (!bucket_text_is_printable(value, len))
		return sentence_refuse(ret_sentence, "%s must be UTF-8 without control characters",
				       s->name);
	memcpy(text, value, len);
	/* As part of a prefix or a path, these would silently select another store. */
	if (strstr(text, " #") || (len && text[len - 1] == '\\'))
		return sentence_refuse(
			ret_sentence,
			"%s has a comment or a final backslash; a comment needs its own "
			"line",
			s->name);
	for (size_t i = 0; s->check == check_boolean && i < len; i++)
		text[i] = (char)tolower((unsigned char)text[i]);
	why = len && s->check ? s->check(text) : NULL;
	if (why)
		return sentence_refuse(ret_sentence, "%s %s", s->name, why);
	memcpy((char *)all + s->field, text, sizeof(text));
	return 0;
}

const char *bucket_url_directory(const char *url)
{
	return skip(url, FILE_SCHEME);
}

void bucket_url_split(const char *url, char ret_name[BUCKET_NAME_MAX + 1],
		      char ret_prefix[BUCKET_PREFIX_MAX + 1])
{
	const char *name = skip(url, S3_SCHEME), *prefix;
	size_t len;

	PRE(name);
	len = strcspn(name, "/");
	prefix = name + len + (name[len] == '/');
	snprintf(ret_name, BUCKET_NAME_MAX + 1, "%.*s", (int)len, name);
	snprintf(ret_prefix, BUCKET_PREFIX_MAX + 1, "%s%s", prefix,
		 *prefix && prefix[strlen(prefix) - 1] != '/' ? "/" : "");
}
