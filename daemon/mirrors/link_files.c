/* The table through which the mount uses links. */
#include "daemon/mirrors/link_request.h"

#include "lib/base/anonymous.h"
#include "lib/base/revision.h"
#include "raft/metadata/setting_start.h"
#include "shared/backend/backend_lines.h"

#include <errno.h>
#include <stdio.h>

static bool describe(const struct metadata_link *ml, struct be_link *ret)
{
	if (ml)
		*ret = (struct be_link){ ml->name, ml->serial, ml->created_ms, ml->changed_ms };
	return ml;
}

bool be_link_find(struct host *host, const char *name, struct be_link *ret)
{
	return describe(metadata_find_link(host_metadata(host), name), ret);
}

bool be_link_by_serial(struct host *host, uint64_t serial, struct be_link *ret)
{
	return describe(metadata_find_link_serial(host_metadata(host), serial), ret);
}

bool be_link_at(struct host *host, uint32_t idx, struct be_link *ret)
{
	return describe(metadata_link_at(host_metadata(host), idx), ret);
}

static int reject_removed(struct be_why *why)
{
	return why_fail(why, -ESTALE, "the link no longer exists");
}

int be_link_create(struct host *host, const char *name, const struct be_caller *c,
		   struct completion *token, struct be_why *why)
{
	const struct link_change change = { .action = LINK_CREATE };
	struct metadata_link ml = { 0 };

	if (strlen(name) > TOPIC_NAME_MAX)
		return why_fail(why, -ENAMETOOLONG, "a link name is limited to %d characters",
				TOPIC_NAME_MAX);
	snprintf(ml.name, sizeof(ml.name), "%s", name);
	return link_propose(host, &ml, &change, c, token, why);
}

int be_link_remove(struct host *host, uint64_t serial, const struct be_caller *c,
		   struct completion *token, struct be_why *why)
{
	const struct metadata_link *ml = metadata_find_link_serial(host_metadata(host), serial);
	const struct link_change change = { .action = LINK_DELETE };
	struct mirrors *all = host->mirrors;
	struct link_request *q;
	int r;

	if (!ml)
		return reject_removed(why);
	q = request_new(all, serial, NULL);
	if (!q)
		return -ENOMEM;
	memcpy(q->removed, ml->name, sizeof(q->removed));
	q->uid = c->uid;
	/* Only the controller knows of split partitions. It gets the survey before the command. */
	survey_start(all, &q->survey, serial, SURVEY_ROWS);
	host_wake(all->host);
	r = link_propose(all->host, ml, &change, c, token, why);
	if (r != -EINPROGRESS)
		request_free(q);
	return r;
}

static bool sends_file(const struct link_settings *s)
{
	return s->text[LINK_SASL_PASSWORD_FILE].len || s->text[LINK_TOKEN_FILE].len ||
	       s->text[LINK_REGISTRY_USER_INFO_FILE].len;
}

/* Whether the setting decides who receives those files, or how well they are protected. */
static bool directs_files(enum link_setting i)
{
	return i == LINK_BOOTSTRAP_SERVERS ||
	       (i >= LINK_SECURITY_PROTOCOL && i <= LINK_REGISTRY_CA);
}

/* A link sends the content of its files to an address that its administrator chooses. */
static int check_paths(const struct host *host, const struct be_caller *c, struct word text,
		       const struct link_settings *old, const struct link_settings *s,
		       char ret_message[SENTENCE_MAX])
{
	bool is_anonymous = is_anonymous_write(text);
	/* A key is not sent, but it would log in at any server that the client chooses. */
	bool has_secret = sends_file(s) || (is_anonymous && s->text[LINK_SSL_KEY].len);

	if ((!c->uid || c->uid == host_cluster_object(host).uid) && !is_anonymous)
		return 0;
	for (unsigned i = 0; i < LINK_SETTING_CNT; i++) {
		bool is_path = link_setting_is_path(i) && s->text[i].len;

		if (!(is_path || (has_secret && directs_files(i))) ||
		    (link_setting_table[i].type == SETTING_TEXT
			     ? !word_compare(s->text[i], old->text[i])
			     : s->num[i] == old->num[i]))
			continue;
		return sentence_fail(
			ret_message, -EACCES,
			"only root and the broker's user can set %s%s, and not through a "
			"gateway without logins",
			link_setting_table[i].name,
			is_path ? "" : " while the link has a file with credentials");
	}
	return 0;
}

static int configure(struct mirrors *all, const struct metadata_link *ml, const struct be_caller *c,
		     struct word text, struct completion *token, struct be_why *why)
{
	struct link_change change = { .action = LINK_CONFIGURE, .id = ml->version };
	char message[SENTENCE_MAX] = "out of memory";
	struct link_settings old, s;
	const uint64_t revision = revision_take(&text);
	struct buf stored = { 0 };
	int r;

	/* The command fails if the link's version changes before it is applied. */
	if (revision && revision != metadata_applied_index(host_metadata(all->host)))
		return sentence_fail(why->text, -ESTALE, REVISION_STALE_TEXT);
	link_settings_init(&old);
	r = link_settings_apply(&old, word_of(ml->settings), message);
	s = old;
	r = r ?: link_settings_apply(&s, text, message);
	r = r ?: check_paths(all->host, c, text, &old, &s, message);
	link_settings_print(&s, false, &stored);
	if (!r && stored.len > LINK_SETTINGS_MAX)
		r = sentence_refuse(message, "a link's settings are limited to %u bytes",
				    LINK_SETTINGS_MAX);
	r = r ?: buf_err(&stored);
	change.text = (struct word){ stored.len ? (const char *)stored.data : "", stored.len };
	if (r)
		snprintf(why->text, sizeof(why->text), "%s", message);
	else if (!word_is(change.text, ml->settings))
		r = link_propose(all->host, ml, &change, c, token, why);
	buf_fini(&stored);
	return r;
}

static int try_line(void *ctx, struct word line, char ret_message[SENTENCE_MAX])
{
	struct link_settings s;

	link_settings_init(&s);
	return link_settings_apply(&s, line, ret_message);
}

int be_link_config_check_start(struct word start, struct be_why *why)
{
	struct line_grammar g = { .parse = try_line };
	struct setting_line l;
	size_t pos = 0;

	/* No list of words could complete every address, URL and pattern. */
	while (setting_next_line(start.text, start.len, &pos, &l, why->text) > 0) {
		int i = setting_find(link_setting_table, LINK_SETTING_CNT, l.name, l.name_len);

		if (pos == start.len && i >= 0 && link_setting_table[i].type == SETTING_TEXT)
			start.len = (size_t)(l.name + l.name_len - start.text);
	}
	setting_start_add(&g, link_setting_table, LINK_SETTING_CNT);
	setting_start_add(&g, topic_settings, TOPIC_SETTING_CNT);
	buf_put_str(&g.words, "topic.acks=");
	return line_start_check(&g, start, why->text);
}

int be_link_write(struct host *host, uint64_t serial, enum be_link_file file,
		  const struct be_caller *c, struct word text, struct completion *token,
		  struct be_why *why)
{
	const struct metadata_link *ml = metadata_find_link_serial(host_metadata(host), serial);

	PRE(file == BE_LINK_CONFIG || file == BE_LINK_CONTROL);
	if (!ml)
		return reject_removed(why);
	return file == BE_LINK_CONFIG ? configure(host->mirrors, ml, c, text, token, why)
				      : link_control(host->mirrors, ml, c, text, token, why);
}

static void put_config(const struct metadata_link *ml, struct buf *out)
{
	char message[SENTENCE_MAX];
	struct link_settings s;

	link_settings_init(&s);
	if (link_settings_apply(&s, word_of(ml->settings), message))
		buf_put_str(out, ml->settings);
	else
		link_settings_print(&s, true, out);
}

int be_link_read(struct host *host, uint64_t serial, enum be_link_file file, struct buf *out,
		 struct completion *token, struct be_why *why)
{
	struct mirrors *all = host->mirrors;
	const struct metadata_link *ml =
		metadata_find_link_serial(host_metadata(all->host), serial);
	struct link_request *q;

	if (!ml)
		return reject_removed(why);
	if (file == BE_LINK_CONFIG)
		put_config(ml, out);
	if (file == BE_LINK_CONTROL)
		link_put_commands(out);
	if (file == BE_LINK_CONFIG || file == BE_LINK_CONTROL)
		return buf_err(out);
	q = request_new(all, serial, token);
	if (!q)
		return -ENOMEM;
	q->file = file;
	q->out = out;
	survey_start(all, &q->survey, serial, file == BE_LINK_STATUS ? SURVEY_ROWS : SURVEY_REPORT);
	host_wake(all->host);
	return -EINPROGRESS;
}
