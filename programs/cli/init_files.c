#include "programs/cli/init_files.h"

#include "daemon/process/paths.h"
#include "lib/base/hex.h"
#include "lib/base/word_parse.h"
#include "lib/net/cert.h"
#include "lib/net/digest.h"
#include "shared/client/secret_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* The authorities are separate, because a certificate of the first one can act as any user. */
#define CLUSTER_AUTHORITY INIT_ADMIN "/cluster-certs"
#define GATEWAY_AUTHORITY INIT_ADMIN "/gateway-certs"
#define PASSWORD_FILE INIT_ADMIN "/password"
#define PASSWORD_BYTES 16U
#define NAME_LEN 32

struct writer {
	const struct init_plan *plan;
	struct buf text; /* of the next file */
	char *message;
};

static int fail(struct writer *w, const char *path, int err)
{
	return sentence_fail(w->message, err, "%s: %s", path, strerror(-err));
}

/* Writes and empties w->text. */
static int write_text(struct writer *w, const char *path, int flags, mode_t mode)
{
	int fd = open(path, O_WRONLY | O_CLOEXEC | flags, mode);
	int r = fd < 0 ? -errno : buf_err(&w->text);
	ssize_t len = r ? 0 : write(fd, w->text.data, w->text.len);

	if (!r && len != (ssize_t)w->text.len)
		r = len < 0 ? -errno : -ENOSPC;
	/* This also syncs the files that were written before. */
	if (!r && flags & O_APPEND && syncfs(fd))
		r = -errno;
	if (fd >= 0 && close(fd) && !r)
		r = -errno;
	buf_reset(&w->text);
	return r ? fail(w, path, r) : 0;
}

static int create(struct writer *w, const char *dir, const char *name, mode_t mode)
{
	char path[3 * NAME_LEN];

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return write_text(w, path, O_CREAT | O_EXCL, mode);
}

static int copy_authority(struct writer *w, const char *from, const char *dir)
{
	int r = secret_file_read(from, &w->text);

	return r ? fail(w, from, r) : create(w, dir, "ca.pem", 0644);
}

/* ---- The administrator's directory ---- */

static void put_path_variable(struct buf *out, const char *name, const char *cwd, const char *file)
{
	buf_printf(out, "export %s='", name);
	for (; *cwd; cwd++)
		buf_put(out, *cwd == '\'' ? "'\\''" : cwd, *cwd == '\'' ? 4 : 1);
	buf_printf(out, "/%s'\n", file);
}

static void put_new_urls(struct buf *out, const struct init_plan *plan)
{
	for (unsigned i = plan->old_cnt; i < plan->cnt; i++)
		buf_printf(out, "%shttps://%s:%u", i ? "," : "", plan->brokers[i].host,
			   INIT_HTTP_PORT + plan->brokers[i].place);
	buf_put_str(out, "'\n");
}

static int extend_environment(struct writer *w)
{
	buf_put_str(&w->text, "\nexport TOPICFS_URL=\"$TOPICFS_URL\"'");
	put_new_urls(&w->text, w->plan);
	return write_text(w, INIT_ADMIN "/env", O_APPEND, 0);
}

static int write_environment(struct writer *w)
{
	char cwd[PATH_MAX];

	if (!getcwd(cwd, sizeof(cwd)))
		return fail(w, "the current directory", -errno);
	buf_put_str(&w->text, "# After `. " INIT_ADMIN "/env`, topicfs commands log in as the "
			      "administrator.\nexport TOPICFS_URL='");
	put_new_urls(&w->text, w->plan);
	put_path_variable(&w->text, "TOPICFS_CA_FILE", cwd, INIT_ADMIN "/ca.pem");
	buf_put_str(&w->text, "export TOPICFS_USER=root\n");
	put_path_variable(&w->text, "TOPICFS_PASSWORD_FILE", cwd, PASSWORD_FILE);
	return create(w, INIT_ADMIN, "env", 0644);
}

static int write_password(struct writer *w)
{
	uint8_t random[PASSWORD_BYTES];
	char password[2 * PASSWORD_BYTES + 1];

	if (!digest_random(sizeof(random), random))
		return sentence_fail(w->message, -EIO, "cannot generate a password");
	hex_put(random, sizeof(random), password);
	buf_printf(&w->text, "%s\n", password);
	return write_text(w, PASSWORD_FILE, O_CREAT | O_EXCL, 0600);
}

static int write_admin(struct writer *w)
{
	int r = cert_make_authority(CLUSTER_AUTHORITY, w->message);

	r = r ?: cert_make_authority(GATEWAY_AUTHORITY, w->message);
	r = r ?: copy_authority(w, GATEWAY_AUTHORITY "/ca.pem", INIT_ADMIN);
	r = r ?: write_password(w);
	return r ?: write_environment(w);
}

/* ---- A broker's directory ---- */

static void put_entry(struct buf *out, const struct init_broker *b, const char *end)
{
	buf_printf(out, "%u@%s:%u%s", b->node, b->host, b->port, end);
}

static int write_options(struct writer *w, const struct init_broker *b, const char *dir)
{
	/* A gateway listens on an address, and a name may have another one on its own host. */
	const char *local = b->has_name ? "[::]" : b->host;
	const struct init_plan *plan = w->plan;

	buf_printf(&w->text,
		   "# The options of this broker, one per line. Paths are relative to this "
		   "directory.\n"
		   "# To apply a change, restart the broker. `topicfs broker --help` lists all "
		   "options.\n"
		   "--data data\n--mount mnt\n\n--node %u\n--listen %s:%u\n--cluster ",
		   b->node, b->host, b->port);
	/* A broker admits those that it lists, so added brokers must not list each other. */
	for (unsigned i = 0; i < (plan->mode == INIT_ADD ? plan->old_cnt : plan->cnt - 1); i++)
		put_entry(&w->text, &plan->brokers[i], ",");
	put_entry(&w->text, plan->mode == INIT_ADD ? b : &plan->brokers[plan->cnt - 1], "\n");
	buf_printf(&w->text, "--certs certs\n\n--http %s:%u\n--kafka %s:%u\n--advertise %s:%u\n",
		   local, INIT_HTTP_PORT + b->place, local, INIT_KAFKA_PORT + b->place, b->host,
		   INIT_KAFKA_PORT + b->place);
	buf_put_str(&w->text,
		    "--tls-cert gateway.pem\n--tls-key gateway.key\n--users\n--tokens tokens\n");
	return create(w, dir, "options", 0644);
}

static int write_settings(struct writer *w, const char *dir)
{
	buf_put_str(
		&w->text,
		"# The settings of this broker, one NAME=VALUE per line. Give all brokers the "
		"same file.\n"
		"# To apply a change, run `topicfs reload` on the mount or the data directory.\n"
		"# `topicfs broker --help` lists all settings.\n"
		"\n"
		"# A local account gets only what it owns, or what its group or an ACL "
		"grants.\n"
		"allow.everyone.if.no.acl.found=false\n");
	return create(w, dir, "broker.conf", 0644);
}

/* Returns the only word in the file, or an empty one. */
static struct word only_word(const struct buf *file)
{
	struct word w;

	if (!file->len)
		return word_of("");
	w = word_trim(word_skip_bom(word_of_buf(file)), WORD_SPACES);
	for (size_t i = 0; i < w.len; i++)
		if ((uint8_t)w.text[i] <= ' ')
			return word_of("");
	return w;
}

/* A token file needs no step after the cluster's start, and works without a quorum. It reveals
 * nothing that the broker's key in the same directory does not already grant. */
static int write_tokens(struct writer *w, const char *dir)
{
	struct buf file = { 0 };
	int r = secret_file_read(PASSWORD_FILE, &file);
	struct word password = only_word(&file);

	buf_printf(&w->text,
		   "# The administrator's login, as `PASSWORD USER`. A change applies within a "
		   "second.\n"
		   "# Other users belong in the mount's cluster/users.\n%.*s root\n",
		   (int)password.len, password.text);
	buf_erase(&file);
	if (!r && !password.len)
		return sentence_refuse(w->message, PASSWORD_FILE ": expected one word");
	return r ? fail(w, PASSWORD_FILE, r) : create(w, dir, "tokens", 0600);
}

static int issue(struct writer *w, const struct init_broker *b, const char *authority,
		 const char *dir, const char *name)
{
	struct word host = word_trim(word_of(b->host), "[]");
	char id[2 * NAME_LEN + ADDRESS_NAME_MAX];

	snprintf(id, sizeof(id), "%s@%.*s%s", name, (int)host.len, host.text,
		 word_is(host, "127.0.0.1") ? ",localhost" : "");
	return cert_issue(
		&(struct cert_request){
			.authority = authority, .dir = dir, .id = id, .days = CERT_DAYS_DEFAULT },
		w->message);
}

static int write_broker(struct writer *w, const struct init_broker *b)
{
	const bool renews = w->plan->mode == INIT_RENEW;
	char id[NAME_LEN], dir[NAME_LEN], certs[2 * NAME_LEN];
	int r;

	snprintf(id, sizeof(id), "%u", b->node);
	snprintf(dir, sizeof(dir), "%s%u", renews ? INIT_RENEWED "/" : "", b->node);
	snprintf(certs, sizeof(certs), "%s/certs", dir);
	r = (renews && mkdir(dir, 0700)) || mkdir(certs, 0700) ? fail(w, certs, -errno) : 0;
	r = r ?: issue(w, b, CLUSTER_AUTHORITY, certs, id);
	r = r ?: issue(w, b, GATEWAY_AUTHORITY, dir, "gateway");
	if (renews)
		return r;
	r = r ?: copy_authority(w, CLUSTER_AUTHORITY "/ca.pem", certs);
	r = r ?: write_tokens(w, dir);
	r = r ?: write_settings(w, dir);
	/* This file is the last, so a broker cannot start from an incomplete directory. */
	return r ?: write_options(w, b, dir);
}

/* ---- All directories ---- */

static int write_all(struct writer *w)
{
	const struct init_plan *plan = w->plan;
	int r = plan->old_cnt ? 0 : write_admin(w);

	for (unsigned i = 0; !r && i < plan->cnt; i++)
		r = plan->brokers[i].is_chosen ? write_broker(w, &plan->brokers[i]) : 0;
	if (plan->mode >= INIT_REPLACE)
		return r;
	if (!r && plan->old_cnt)
		r = extend_environment(w);
	/* An editor may have left the last line without a newline. */
	buf_put_str(&w->text, plan->old_cnt ? "\n" : "# The brokers that `topicfs init` knows.\n");
	for (unsigned i = plan->old_cnt; i < plan->cnt; i++)
		put_entry(&w->text, &plan->brokers[i], "\n");
	return r ?: write_text(w, INIT_LIST, O_CREAT | O_APPEND, 0644);
}

int init_write(const struct init_plan *plan, char ret_message[SENTENCE_MAX])
{
	static const char *const remedies[] = {
		[INIT_NEW] =
			"use an empty directory for a new cluster, or --add for another broker",
		[INIT_ADD] = "move it away, or list its broker in " INIT_LIST,
		[INIT_REPLACE] = "move it away",
		[INIT_RENEW] = "delete it once its files are installed",
	};
	struct writer w = { .plan = plan, .message = ret_message };
	char names[1 + BROKERS_MAX][NAME_LEN] = { INIT_ADMIN };
	unsigned cnt = !plan->old_cnt, made = 0;
	int r;

	if (plan->mode == INIT_RENEW)
		snprintf(names[cnt++], NAME_LEN, INIT_RENEWED);
	for (unsigned i = 0; plan->mode != INIT_RENEW && i < plan->cnt; i++)
		if (plan->brokers[i].is_chosen)
			snprintf(names[cnt++], NAME_LEN, "%u", plan->brokers[i].node);
	while (made < cnt && !mkdir(names[made], 0700))
		made++;
	if (made == cnt)
		r = write_all(&w);
	else if (errno != EEXIST)
		r = fail(&w, names[made], -errno);
	else
		r = sentence_fail(ret_message, -EEXIST, "./%s exists, and is never overwritten; %s",
				  names[made], remedies[plan->mode]);
	while (r && made--)
		if (paths_remove(names[made]))
			fprintf(stderr, "topicfs init: cannot remove the incomplete ./%s: %s\n",
				names[made], strerror(errno));
	buf_erase(&w.text);
	return r;
}
