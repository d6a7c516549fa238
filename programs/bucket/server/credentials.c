#include "programs/bucket/server/credentials.h"

#include "lib/base/clock.h"
#include "lib/io/transfer.h"
#include "programs/bucket/server/roles.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <wordexp.h>

#define TEXT_MAX (1024UL * 1024)
/* Keys are renewed this long before they expire, or halfway through a shorter lifetime. */
#define REFRESH_MS (5 * 60 * 1000LL)
#define PROCESS_MIN_MS 5000
#define ECS_ENDPOINT "http://169.254.170.2"
#define INSTANCE_ENDPOINT "http://169.254.169.254"

const char *credentials_variable(const char *name)
{
	const char *value = getenv(name);

	return value && *value ? value : NULL;
}

void credentials_init(struct credentials *c, const struct bucket_settings *settings)
{
	static const char *const variables[] = { "AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE" };
	static const char *const defaults[] = { "~/.aws/credentials", "~/.aws/config" };
	const char *home = credentials_variable("HOME");
	const struct passwd *user = home ? NULL : getpwuid(geteuid());

	*c = (struct credentials){ .settings = settings,
				   .profile = credentials_variable("AWS_PROFILE"),
				   .timeout_ms = MAX(settings->timeout_ms, PROCESS_MIN_MS),
				   .lock = PTHREAD_MUTEX_INITIALIZER };
	if (!c->profile)
		c->profile = "default";
	if (!home)
		home = user ? user->pw_dir : "";
	for (unsigned i = 0; i < ARRAY_CNT(c->paths); i++) {
		const char *path = credentials_variable(variables[i]);
		bool is_in_home;

		if (!path)
			path = defaults[i];
		is_in_home = !strncmp(path, "~/", 2);
		snprintf(c->paths[i], PATH_MAX, "%s%s", is_in_home ? home : "", path + is_in_home);
	}
}

int credentials_read_file(const struct credentials *c, const char *path, struct buf *text)
{
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC), r;

	if (fd < 0)
		return -errno;
	r = transfer_read_all(fd, TEXT_MAX, clock_read_ms(CLOCK_MONOTONIC) + c->timeout_ms, text);
	close(fd);
	return r;
}

/* A missing file counts as empty. */
static int read_file(const struct credentials *c, unsigned idx, struct buf *text)
{
	int r = credentials_read_file(c, c->paths[idx], text);

	return r == -ENOENT ? 0 : r;
}

bool credentials_setting(const struct credentials *c, const char *name, char ret[PROFILE_VALUE_LEN])
{
	bool is_set = false;

	for (unsigned i = 0; i < ARRAY_CNT(c->paths) && !is_set; i++) {
		struct buf text = { 0 };

		is_set = !read_file(c, i, &text) && !profile_find(&text, c->profile, name, ret);
		buf_fini(&text);
	}
	return is_set;
}

int credentials_s3_endpoint(const struct credentials *c, char ret[PROFILE_VALUE_LEN])
{
	char services[PROFILE_VALUE_LEN];
	int r = credentials_setting(c, "services", services) ? -ESRCH : -ENOENT;

	for (unsigned i = 0; i < ARRAY_CNT(c->paths) && r == -ESRCH; i++) {
		struct buf text = { 0 };

		if (!read_file(c, i, &text))
			r = profile_find_s3_endpoint(&text, services, ret);
		buf_fini(&text);
	}
	return r;
}

/* ---- credential_process ---- */

/* The messages name only the program, because its arguments may be secret. */
static int ask_process(const struct credentials *c, const char *command, struct job *j,
		       struct access_keys *ret)
{
	struct buf out = { 0 };
	const char *why;
	wordexp_t words = { 0 };
	int status = 0, r;

	if (wordexp(command, &words, WRDE_NOCMD) || !words.we_wordc) {
		wordfree(&words);
		return job_fail(j, -EACCES,
				"credential_process has unbalanced quotes or shell syntax; it must "
				"be a program and its arguments");
	}
	/* The program's standard error could contain secrets, so it is not logged. */
	r = transfer_run(words.we_wordv, false, TEXT_MAX,
			 clock_read_ms(CLOCK_MONOTONIC) + c->timeout_ms, &out, &status);
	why = r ? strerror(-r) : profile_decode_process(&out, ret);
	if (!r && status)
		r = job_fail(j, -EACCES, "credential_process %s %s %d; run it to see its message",
			     words.we_wordv[0],
			     WIFEXITED(status) ? "exited with status" : "was killed by signal",
			     WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
	else if (why)
		r = job_fail(j, -EACCES, "credential_process %s: %s", words.we_wordv[0], why);
	buf_fini(&out);
	wordfree(&words);
	return r;
}

/* ---- Temporary keys ---- */

typedef int ask_fn(const struct credentials *c, const char *issuer, struct job *j,
		   struct access_keys *ret);

static int from_issuer(struct credentials *c, ask_fn *ask, const char *issuer, struct job *j,
		       struct access_keys *ret)
{
	int64_t now_ms = time(NULL) * 1000LL;
	bool is_cached;
	int r = 0;

	pthread_mutex_lock(&c->lock);
	is_cached = !strcmp(issuer, c->issuer) && now_ms < c->cached.expires_ms;
	if (!is_cached || now_ms >= c->refresh_ms) {
		r = ask(c, issuer, j, ret);
		if (!r) {
			c->cached = *ret;
			snprintf(c->issuer, sizeof(c->issuer), "%s", issuer);
		}
		/* If a renewal fails, the old keys serve until they expire. */
		if (!r || is_cached) {
			int64_t left_ms = c->cached.expires_ms - now_ms;

			c->refresh_ms = c->cached.expires_ms - MIN(left_ms / 2, REFRESH_MS);
			r = 0;
		}
	}
	if (!r)
		*ret = c->cached;
	pthread_mutex_unlock(&c->lock);
	return r;
}

void credentials_expire(struct credentials *c)
{
	pthread_mutex_lock(&c->lock);
	c->refresh_ms = 0;
	pthread_mutex_unlock(&c->lock);
}

/* ---- The sources ---- */

static bool from_environment(struct access_keys *ret)
{
	const char *id = getenv("AWS_ACCESS_KEY_ID"), *secret = getenv("AWS_SECRET_ACCESS_KEY");
	const char *token = getenv("AWS_SESSION_TOKEN");

	snprintf(ret->id, sizeof(ret->id), "%s", id ? id : "");
	snprintf(ret->secret, sizeof(ret->secret), "%s", secret ? secret : "");
	snprintf(ret->token, sizeof(ret->token), "%s", token ? token : "");
	/* A secret that was made from a file often ends with that file's line ending. */
	ret->id[strcspn(ret->id, "\r\n")] = 0;
	ret->secret[strcspn(ret->secret, "\r\n")] = 0;
	ret->token[strcspn(ret->token, "\r\n")] = 0;
	return *ret->id || *ret->secret;
}

/* Leaves the keys empty if the file has none for the profile. */
static int from_file(const struct credentials *c, unsigned idx, struct job *j,
		     struct access_keys *ret)
{
	const char *const names[] = { "aws_access_key_id", "aws_secret_access_key",
				      "aws_session_token" };
	char *const values[] = { ret->id, ret->secret, ret->token };
	struct buf text = { 0 };
	int r = read_file(c, idx, &text);

	for (size_t i = 0; i < ARRAY_CNT(names) && (!r || r == -ENOENT); i++) {
		*values[i] = 0;
		r = profile_find(&text, c->profile, names[i], values[i]);
	}
	buf_fini(&text);
	if (!r || r == -ENOENT)
		return 0;
	return job_fail(j, -EACCES, "cannot read %s: %s", c->paths[idx],
			r == -EILSEQ   ? "the file contains a NUL byte; use UTF-8"
			: r == -ERANGE ? "a value is too long"
				       : strerror(-r));
}

static int from_role(struct credentials *c, struct job *j, struct access_keys *ret,
		     char ret_source[CREDENTIALS_SOURCE_LEN])
{
	const char *relative = credentials_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
	const char *full = credentials_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
	const char *role = credentials_variable("AWS_ROLE_ARN");
	char uri[PROFILE_VALUE_LEN];

	if (role) {
		snprintf(ret_source, CREDENTIALS_SOURCE_LEN, "the role %.180s", role);
		return from_issuer(c, roles_ask_sts, role, j, ret);
	}
	if (relative || full) {
		snprintf(uri, sizeof(uri), "%s%s", relative ? ECS_ENDPOINT : "", relative ?: full);
		snprintf(ret_source, CREDENTIALS_SOURCE_LEN, "the container's role");
		return from_issuer(c, roles_ask_container, uri, j, ret);
	}
	snprintf(ret_source, CREDENTIALS_SOURCE_LEN, "the instance's role");
	if (!strcmp(c->settings->instance_metadata, "true"))
		return from_issuer(c, roles_ask_instance,
				   credentials_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT")
					   ?: INSTANCE_ENDPOINT,
				   j, ret);
	return job_fail(j, -EACCES,
			"no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, add keys "
			"or a credential_process to the profile %s in %s, or use a role",
			c->profile, c->paths[0]);
}

int credentials_get(struct credentials *c, struct job *j, struct access_keys *ret,
		    char ret_source[CREDENTIALS_SOURCE_LEN])
{
	bool is_found = from_environment(ret);
	char value[PROFILE_VALUE_LEN];
	const char *why;

	snprintf(ret_source, CREDENTIALS_SOURCE_LEN, "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
	if (!is_found && credentials_setting(c, "role_arn", value))
		return job_fail(
			j, -EACCES,
			"the profile %s has role_arn, which is not supported; use a profile "
			"whose credential_process assumes the role",
			c->profile);
	for (unsigned i = 0; i < ARRAY_CNT(c->paths) && !is_found; i++) {
		if (from_file(c, i, j, ret))
			return -EACCES;
		is_found = *ret->id || *ret->secret;
		snprintf(ret_source, CREDENTIALS_SOURCE_LEN, "the profile %.40s in %.140s",
			 c->profile, c->paths[i]);
	}
	if (is_found) {
		why = profile_check_keys(ret);
		return why ? job_fail(j, -EACCES, "%s: %s", ret_source, why) : 0;
	}
	snprintf(ret_source, CREDENTIALS_SOURCE_LEN, "the credential_process of the profile %.40s",
		 c->profile);
	if (credentials_setting(c, "credential_process", value))
		return from_issuer(c, ask_process, value, j, ret);
	return from_role(c, j, ret, ret_source);
}
