#include "daemon/access/access_file.h"
#include "daemon/access/quota_file.h"
#include "lib/base/line_start.h"
#include "lib/base/revision.h"
#include "lib/base/word_parse.h"
#include "shared/backend/backend_lines.h"

#include "lib/base/anonymous.h"
#include "raft/metadata/access/users.h"

#include <errno.h>
#include <stdio.h>

static const struct access_file *const files[ACCESS_TABLE_CNT] = {
	[ACCESS_USERS] = &user_file,
	[ACCESS_ACLS] = &acl_file,
	[ACCESS_QUOTAS] = &quota_file,
};

void access_draft_fini(struct access_draft *d)
{
	for (unsigned i = 0; i < ACCESS_TABLE_CNT; i++)
		buf_fini(&d->changes[i]);
	accounts_fini(&d->accounts);
}

void access_adopt_account(struct access_draft *d, const char *name)
{
	struct user_change c = { .type = USER_ADOPT };
	uint32_t broker_uid = host_cluster_object(d->host).uid;
	int r;

	if (d->is_trial || access_user_name_fault(word_of(name)) ||
	    access_user_find(host_access(d->host), name))
		return;
	r = accounts_find(&d->accounts, name, &c.uid, &c.gid);
	if (r && r != -ENOENT)
		d->changes[ACCESS_USERS].err = r;
	if (r || (d->uid && d->uid != c.uid && (!c.uid || c.uid == broker_uid)))
		return;
	memcpy(c.name, name, strlen(name) + 1);
	user_change_encode(&c, &d->changes[ACCESS_USERS]);
}

int access_propose(const struct access_draft *d, struct completion *token, struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_ACCESS, .actor = metadata_actor_of(d->uid) };
	struct buf sections = { 0 };
	int r;

	for (unsigned i = 0; i < ACCESS_TABLE_CNT; i++)
		access_put_section(&sections, (enum access_table)i, &d->changes[i]);
	r = buf_err(&sections);
	if (!r && sections.len > ACCESS_COMMAND_MAX)
		r = why_fail(why, -EMSGSIZE, "too many changes at once");
	cmd.revision = d->revision;
	cmd.access = sections.data;
	cmd.access_len = (uint32_t)sections.len;
	if (!r && sections.len)
		r = host_propose(d->host, &cmd, token, why);
	buf_fini(&sections);
	return r;
}

static bool is_space(char c)
{
	return c == ' ' || c == '\t' || c == '\r';
}

/* Whether the last character is a space that a backslash makes part of a name. */
static bool ends_in_escaped_space(struct word w)
{
	size_t cnt = 0;

	while (cnt + 1 < w.len && w.text[w.len - 2 - cnt] == '\\')
		cnt++;
	return cnt % 2 && w.text[w.len - 1] == ' ';
}

static struct word trim(struct word w)
{
	for (; w.len && is_space(*w.text); w.len--)
		w.text++;
	while (w.len && is_space(w.text[w.len - 1]) && !ends_in_escaped_space(w))
		w.len--;
	return w;
}

static int parse_line(const struct access_file *f, struct access_draft *d, struct word line,
		      char ret_message[SENTENCE_MAX])
{
	bool is_removal;

	line = trim(word_skip_bom(trim(line)));
	if (!line.len || *line.text == '#')
		return 0;
	if (memchr(line.text, 0, line.len))
		return sentence_refuse(ret_message, "a NUL byte is not allowed; use UTF-8");
	is_removal = word_take_prefix(&line, "remove ") || word_take_prefix(&line, "remove\t");
	return f->parse(d, trim(line), is_removal, ret_message);
}

int be_access_write(struct host *host, unsigned table, uint32_t uid, struct word text,
		    size_t line_no, struct completion *token, struct be_why *why)
{
	struct access_draft d = { .host = host,
				  .uid = uid,
				  .is_anonymous = is_anonymous_write(text) };
	char message[SENTENCE_MAX] = "";
	int r = files[table] ? 0 : -EOPNOTSUPP;

	d.revision = revision_take(&text);
	for (size_t pos = 0; !r && pos < text.len; line_no++) {
		const char *end = memchr(text.text + pos, '\n', text.len - pos);
		size_t len = end ? (size_t)(end - text.text) - pos : text.len - pos;

		r = parse_line(files[table], &d, (struct word){ text.text + pos, len }, message);
		if (r)
			snprintf(why->text, sizeof(why->text), "line %zu: %.*s", line_no,
				 (int)sizeof(why->text) - 30, message);
		pos += len + 1;
	}
	if (!r)
		r = access_propose(&d, token, why);
	access_draft_fini(&d);
	return r;
}

struct trial {
	const struct access_file *file;
	struct access_draft draft;
};

static int try_line(void *ctx, struct word line, char ret_message[SENTENCE_MAX])
{
	struct trial *t = ctx;

	return parse_line(t->file, &t->draft, line, ret_message);
}

int be_access_check_start(struct host *host, unsigned table, struct word start, struct be_why *why)
{
	struct trial t = { files[table], { .host = host, .is_trial = true } };
	struct line_grammar g = { .parse = try_line, .ctx = &t, .endings = t.file->endings };
	int r;

	buf_put_str(&g.words, t.file->words);
	r = line_start_check(&g, start, why->text);
	access_draft_fini(&t.draft);
	return r;
}

void be_access_print(struct host *host, unsigned table, struct buf *out)
{
	if (files[table])
		files[table]->print(host_access(host), out);
}

void be_access_verifiers(struct host *host, bool is_complete, struct buf *out)
{
	access_verifiers_encode(host_access(host), is_complete, out);
}
