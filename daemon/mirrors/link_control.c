/* Parses a write to a link's control file, and proposes its command. */
#include "daemon/mirrors/link_request.h"

#include "lib/base/line_start.h"
#include "lib/base/name.h"
#include "lib/base/sort.h"
#include "lib/base/word_parse.h"
#include "shared/backend/backend_lines.h"

#include <errno.h>
#include <stdio.h>

#define COMMAND_MAX 65536U
/* Lets a command name the topic `all`. */
#define TOPIC_PREFIX "topics/"

enum arguments { NO_TOPICS, OPTIONAL_TOPICS, TOPICS };

struct link_command {
	const char *name, *usage;
	enum link_action action;
	uint8_t kind; /* an enum link_state or link_job_kind */
	enum arguments arguments;
};

/* clang-format off */
static const struct link_command commands[] = {
	{ "check", "", LINK_BEGIN, JOB_CHECK, NO_TOPICS },
	{ "start", "", LINK_SET_STATE, LINK_RUNNING, NO_TOPICS },
	{ "pause", " [TOPIC...|all]", LINK_SET_STATE, LINK_PAUSED, OPTIONAL_TOPICS },
	{ "resume", " [TOPIC...|all]", LINK_SET_STATE, LINK_RUNNING, OPTIONAL_TOPICS },
	{ "promote", " TOPIC...|all", LINK_BEGIN, JOB_PROMOTE, TOPICS },
	{ "failover", " TOPIC...|all", LINK_BEGIN, JOB_FAILOVER, TOPICS },
	{ "reverse", " TOPIC...|all", LINK_BEGIN, JOB_REVERSE, TOPICS },
	{ "demote", " TOPIC...|all", LINK_BEGIN, JOB_DEMOTE, TOPICS },
	{ "accept", " TOPIC...|all", LINK_BEGIN, JOB_ACCEPT, TOPICS },
	{ "verify", " [TOPIC...|all]", LINK_BEGIN, JOB_VERIFY, OPTIONAL_TOPICS },
	{ "import-acls", " [apply]", LINK_BEGIN, JOB_LIST_ACLS, NO_TOPICS },
	{ "cancel", "", LINK_END, 0, NO_TOPICS },
};
/* clang-format on */

struct parser {
	struct mirrors *all;
	const struct metadata_link *link;
	struct word rest;
	struct buf ids;
	bool is_all;
	struct be_why *why;
};

#define REJECT(p, err, ...) (snprintf((p)->why->text, sizeof((p)->why->text), __VA_ARGS__), (err))

void link_put_commands(struct buf *out)
{
	for (unsigned i = 0; i < ARRAY_CNT(commands); i++)
		buf_printf(out, "%s%s\n", commands[i].name, commands[i].usage);
}

/* ---- Parsing ---- */

static bool is_blank(char c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static struct word next_word(struct parser *p)
{
	struct word w;

	while (p->rest.len && (is_blank(*p->rest.text) || *p->rest.text == ','))
		p->rest = (struct word){ p->rest.text + 1, p->rest.len - 1 };
	for (w = (struct word){ p->rest.text, 0 }; w.len < p->rest.len; w.len++)
		if (is_blank(w.text[w.len]) || w.text[w.len] == ',')
			break;
	p->rest = (struct word){ w.text + w.len, p->rest.len - w.len };
	return w;
}

static int shown(struct word w)
{
	return (int)MIN(w.len, (size_t)64);
}

static int reject_unknown(struct parser *p, struct word name)
{
	const char *names[ARRAY_CNT(commands)], *nearest;
	char text[SENTENCE_MAX];

	for (unsigned i = 0; i < ARRAY_CNT(commands); i++)
		names[i] = commands[i].name;
	sentence_refuse(text, "%.*s", shown(name), name.text);
	nearest = name_nearest(text, names, ARRAY_CNT(names));
	if (nearest)
		return REJECT(p, -EINVAL, "unknown command \"%s\"; did you mean %s?", text,
			      nearest);
	return REJECT(p, -EINVAL, "unknown command \"%s\"; read this file for a list", text);
}

static int add_topic(struct parser *p, struct word w)
{
	const struct metadata_topic *t;
	char name[TOPIC_NAME_MAX + 1];

	if (word_is(w, "all")) {
		p->is_all = true;
		return 0;
	}
	word_take_prefix(&w, TOPIC_PREFIX);
	if (topic_name_check_len(w.text, w.len))
		return REJECT(p, -EINVAL, "expected topic names or all, but no patterns");
	snprintf(name, sizeof(name), "%.*s", (int)w.len, w.text);
	t = metadata_find_topic(host_metadata(p->all->host), name);
	if (!t)
		return REJECT(p, -ENOENT, "there is no topic %s", name);
	buf_put(&p->ids, t->id, 16);
	return 0;
}

static void sort_ids(struct buf *ids)
{
	size_t len = 0;

	buf_sort(ids, 16, order_id);
	for (size_t pos = 0; pos < ids->len; pos += 16) {
		if (len && !order_id(ids->data + len - 16, ids->data + pos))
			continue;
		memmove(ids->data + len, ids->data + pos, 16);
		len += 16;
	}
	ids->len = len;
}

static int parse_topics(struct parser *p, const struct link_command *c)
{
	const struct metadata_topic *t;
	int r = 0;

	for (struct word w = next_word(p); !r && w.len; w = next_word(p))
		r = c->arguments == NO_TOPICS ? REJECT(p, -EINVAL, "usage: %s%s", c->name, c->usage)
					      : add_topic(p, w);
	if (r)
		return r;
	if (p->is_all ? p->ids.len : !p->ids.len && c->arguments == TOPICS)
		return REJECT(p, -EINVAL, "usage: %s%s", c->name, c->usage);
	/* Without topics, pause and resume would concern the link. */
	for (uint32_t i = 0; p->is_all && c->action == LINK_SET_STATE &&
			     (t = metadata_topic_at(host_metadata(p->all->host), i));
	     i++)
		if (metadata_is_mirror_of(t, p->link->serial) && mirror_is_importing(t->mirror))
			buf_put(&p->ids, t->id, 16);
	sort_ids(&p->ids);
	return buf_err(&p->ids);
}

/* ---- Proposing ---- */

static int check_settings(struct parser *p, const struct link_change *change)
{
	char message[SENTENCE_MAX] = "out of memory";
	struct link_settings s;
	int r;

	if (change->action == LINK_END ||
	    change->kind == (change->action == LINK_BEGIN ? JOB_FAILOVER : LINK_PAUSED))
		return 0;
	link_settings_init(&s);
	r = link_settings_apply(&s, word_of(p->link->settings), message)
		    ?: link_settings_check(&s, message);
	return r ? REJECT(p, r, "%s; see config", message) : 0;
}

static int begin_job(struct parser *p, struct link_change *change, const struct be_caller *c,
		     struct completion *token)
{
	struct host *host = p->all->host;
	struct link_request *q;
	int r = disk_random(host->disk, &change->id, sizeof(change->id));

	if (r || change->kind == JOB_VERIFY)
		return r ? r : link_propose(host, p->link, change, c, token, p->why);
	q = request_new(p->all, p->link->serial, token);
	if (!q)
		return -ENOMEM;
	q->job_id = change->id;
	q->is_proposing = true;
	r = link_propose(host, p->link, change, c, &q->proposed, p->why);
	if (r != -EINPROGRESS)
		request_free(q);
	return r;
}

static int propose(struct parser *p, const struct link_command *command, struct word text,
		   const struct be_caller *c, struct completion *token)
{
	struct link_change change = { .action = command->action,
				      .kind = command->kind,
				      .text = text };
	bool is_start = !strcmp(command->name, "start");
	int r;

	if (command->kind == JOB_LIST_ACLS && word_is(word_trim(p->rest, WORD_SPACES), "apply")) {
		change.kind = JOB_IMPORT_ACLS;
		p->rest.len = 0;
	}
	r = parse_topics(p, command) ?: check_settings(p, &change);
	if (r)
		return r;
	change.data = (struct word){ p->ids.len ? (const char *)p->ids.data : "", p->ids.len };
	if (change.action == LINK_BEGIN)
		return begin_job(p, &change, c, token);
	if (change.action == LINK_SET_STATE && p->link->state == LINK_NEW && !is_start)
		return REJECT(p, -EINVAL, "the link has not been started");
	if (change.action == LINK_END && p->link->job.err != -EINPROGRESS)
		return REJECT(p, -ESRCH, "no command is running");
	if (change.action == LINK_END) {
		change.id = p->link->job.id;
		change.err = -ECANCELED;
		change.text = word_of("the command was canceled; see status for its effects");
	}
	if (p->is_all && !p->ids.len)
		return 0;
	return link_propose(p->all->host, p->link, &change, c, token, p->why);
}

int link_control(struct mirrors *all, const struct metadata_link *ml, const struct be_caller *c,
		 struct word text, struct completion *token, struct be_why *why)
{
	struct parser p = { .all = all,
			    .link = ml,
			    .rest = word_trim(word_skip_bom(text), WORD_SPACES),
			    .why = why };
	struct word name;

	text = p.rest;
	if (!text.len)
		return 0;
	if (text.len > COMMAND_MAX)
		return REJECT(&p, -E2BIG, "a command is limited to %u bytes", COMMAND_MAX);
	if (memchr(text.text, 0, text.len))
		return REJECT(&p, -EINVAL, "the command has a NUL byte; it must be UTF-8 text");
	if (memchr(text.text, '\n', text.len) || memchr(text.text, '\r', text.len))
		return REJECT(&p, -EINVAL, "a write must have only one command");
	name = next_word(&p);
	for (unsigned i = 0; i < ARRAY_CNT(commands); i++) {
		int r;

		if (!word_is(name, commands[i].name))
			continue;
		r = propose(&p, &commands[i], text, c, token);
		buf_fini(&p.ids);
		return r;
	}
	return reject_unknown(&p, name);
}

int be_link_control_check_start(struct word start, struct be_why *why)
{
	char usage[64];

	for (unsigned i = 0; i < ARRAY_CNT(commands); i++) {
		snprintf(usage, sizeof(usage), "%s%s", commands[i].name, commands[i].usage);
		if (line_start_fits(start, usage))
			return 0;
	}
	return sentence_refuse(why->text, "no command starts with \"%.*s\"; cat control lists them",
			       shown(start), start.text);
}
