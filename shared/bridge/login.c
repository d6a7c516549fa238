/* Builds the Authorization header and reads the certificates, from options, variables and files. */
#include "lib/record/base64.h"
#include "shared/bridge/bridge_impl.h"

#include "lib/base/word_parse.h"
#include "shared/client/mux.h"
#include "shared/client/secret_file.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

static const char *variable(const char *name)
{
	const char *value = getenv(name);

	return value && *value ? value : NULL;
}

const char *bridge_urls(const struct bridge_options *o)
{
	return o->urls ?: variable("TOPICFS_URL");
}

static void put_basic(struct buf *out, const char *user, struct word password)
{
	struct buf pair = { 0 };

	buf_printf(&pair, "%s:%.*s", user, (int)password.len, password.text);
	buf_put_str(out, "Basic ");
	if (buf_err(&pair))
		out->err = -ENOMEM;
	else
		base64_put(out, pair.data, pair.len);
	buf_erase(&pair);
}

/* The secret is a password if there is a user. A password may start or end with a space. */
static bool put_header(struct buf *out, const char *user, struct word secret, const char *source,
		       struct refusal *r)
{
	secret = word_trim(word_skip_bom(secret), user ? "\r\n" : WORD_SPACES);
	if (!secret.len)
		return refuse(r, EINVAL, "%s is empty", source);
	for (size_t i = 0; i < secret.len; i++)
		if (iscntrl((uint8_t)secret.text[i]))
			return refuse(r, EINVAL,
				      "%s must be one line of UTF-8 without control characters",
				      source);
	if (user)
		put_basic(out, user, secret);
	else
		buf_printf(out, "Bearer %.*s", (int)secret.len, secret.text);
	if (out->len > MUX_LOGIN_MAX)
		return refuse(r, EINVAL, "%s is longer than a gateway accepts", source);
	return !buf_err(out) || refuse(r, ENOMEM, "out of memory");
}

static bool read_header(struct buf *out, const char *user, const char *path, struct refusal *r)
{
	struct buf text = { 0 };
	int err = secret_file_read(path, &text);
	bool good = err ? refuse(r, EINVAL, "cannot read %s: %s", path, strerror(-err))
			: put_header(out, user, word_of_buf(&text), path, r);

	buf_erase(&text);
	return good;
}

/* Returns TOPICFS_TOKEN if it applies. */
static const char *apply_defaults(struct bridge_options *o)
{
	bool has_user = o->user || o->password_file, has_cert = o->cert_file || o->key_file;
	bool has_none = !has_user && !has_cert && !o->token_file;

	o->ca_file = o->ca_file ?: variable("TOPICFS_CA_FILE");
	if (has_none || has_user) {
		o->user = o->user ?: variable("TOPICFS_USER");
		o->password_file = o->password_file ?: variable("TOPICFS_PASSWORD_FILE");
	}
	if (has_none || has_cert) {
		o->cert_file = o->cert_file ?: variable("TOPICFS_CERT_FILE");
		o->key_file = o->key_file ?: variable("TOPICFS_KEY_FILE");
	}
	if (!has_none)
		return NULL;
	o->token_file = variable("TOPICFS_TOKEN_FILE");
	return variable("TOPICFS_TOKEN");
}

bool bridge_login_init(struct bridge_login *l, const struct bridge_options *o, struct refusal *r)
{
	const char *token, *password = variable("TOPICFS_PASSWORD"), *path;
	struct stat st;

	*l = (struct bridge_login){ .options = *o };
	token = apply_defaults(&l->options);
	o = &l->options;
	if (o->user && (token || o->token_file))
		return refuse(
			r, EINVAL,
			"both a token and a user are set; choose one with --token-file or --user");
	if (o->password_file && !o->user)
		return refuse(r, EINVAL, "a password requires --user or TOPICFS_USER");
	if (o->user && strchr(o->user, ':'))
		return refuse(
			r, EINVAL,
			"a user name cannot contain ':'; pass the password with --password-file");
	if (o->user && !o->password_file && !password)
		return refuse(r, EINVAL, "a user requires --password-file or TOPICFS_PASSWORD");
	if (o->key_file && !o->cert_file)
		return refuse(r, EINVAL, "a key requires --cert-file or TOPICFS_CERT_FILE");
	path = o->user ? o->password_file : o->token_file;
	/* A pipe can be read only once. */
	if (path && !stat(path, &st) && S_ISREG(st.st_mode))
		l->secret_file = path;
	if (path)
		return read_header(&l->authorization, o->user, path, r);
	if (o->user)
		return put_header(&l->authorization, o->user, word_of(password), "TOPICFS_PASSWORD",
				  r);
	return !token || put_header(&l->authorization, NULL, word_of(token), "TOPICFS_TOKEN", r);
}

bool bridge_login_refresh(struct bridge_login *l)
{
	struct buf next = { 0 }, *last = &l->authorization;
	bool has_changed =
		l->secret_file &&
		read_header(&next, l->options.user, l->secret_file, &(struct refusal){ 0 }) &&
		word_compare(word_of_buf(&next), word_of_buf(last));

	buf_erase(has_changed ? last : &next);
	if (has_changed)
		*last = next;
	return has_changed;
}

/* A pipe can be read only once, and opening it again could block. */
static bool read_pem(struct buf *out, const char *path, const struct buf *last, struct refusal *r)
{
	struct stat st;
	int err;

	if (last->len && (stat(path, &st) || !S_ISREG(st.st_mode))) {
		buf_put(out, last->data, last->len);
		err = buf_err(out);
	} else {
		err = secret_file_read(path, out);
	}
	if (err)
		return refuse(r, EINVAL, "cannot read %s: %s", path, strerror(-err));
	return out->len || refuse(r, EINVAL, "%s is empty", path);
}

bool bridge_login_load_pems(struct bridge_login *l, struct refusal *r)
{
	const char *paths[] = { [BRIDGE_CA] = l->options.ca_file,
				[BRIDGE_CERT] = l->options.cert_file,
				[BRIDGE_KEY] = l->options.key_file };
	struct buf next[BRIDGE_PEM_CNT] = { 0 };
	bool good = true, has_changed = false;

	for (size_t i = 0; good && i < BRIDGE_PEM_CNT; i++) {
		if (!paths[i])
			continue;
		good = read_pem(&next[i], paths[i], &l->pems[i], r);
		has_changed |= word_compare(word_of_buf(&next[i]), word_of_buf(&l->pems[i])) != 0;
	}
	for (size_t i = 0; i < BRIDGE_PEM_CNT; i++) {
		buf_erase(good ? &l->pems[i] : &next[i]);
		if (good)
			l->pems[i] = next[i];
	}
	return good && has_changed;
}

void bridge_login_fini(struct bridge_login *l)
{
	buf_erase(&l->authorization);
	for (size_t i = 0; i < BRIDGE_PEM_CNT; i++)
		buf_erase(&l->pems[i]);
}
