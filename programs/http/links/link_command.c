/*
 * A link's commands and their report. A request becomes one write to the link's control file:
 *
 *	{"command":"promote","topics":["orders","billing"]}	promote orders billing
 *
 * Only known commands and valid topic names are copied into that line. The write blocks only the
 * thread of its own connection.
 */
#include "programs/http/calls.h"
#include "shared/client/text.h"

#include "lib/base/name.h"

#include <errno.h>

enum command_args { ARGS_NONE, ARGS_APPLY, ARGS_TOPICS_OPTIONAL, ARGS_TOPICS };

static const struct command {
	const char *name;
	enum command_args args;
} commands[] = {
	{ "check", ARGS_NONE },
	{ "start", ARGS_NONE },
	{ "pause", ARGS_TOPICS_OPTIONAL },
	{ "resume", ARGS_TOPICS_OPTIONAL },
	{ "promote", ARGS_TOPICS },
	{ "failover", ARGS_TOPICS },
	{ "reverse", ARGS_TOPICS },
	{ "demote", ARGS_TOPICS },
	{ "accept", ARGS_TOPICS },
	{ "verify", ARGS_TOPICS_OPTIONAL },
	{ "import-acls", ARGS_APPLY },
	{ "cancel", ARGS_NONE },
};

struct command_request {
	const struct command *command;
	struct buf topics; /* each with a space in front */
	bool applies;
};

static const struct command *take_command(struct scan *s)
{
	struct scan_value value;

	if (!scan_value(s, &value))
		return NULL;
	for (size_t i = 0; i < ARRAY_CNT(commands); i++)
		if (scan_is(&value, commands[i].name))
			return &commands[i];
	scan_fail(s, "unknown command; expected check, start, pause, resume, promote, failover, "
		     "reverse, demote, accept, verify, import-acls or cancel");
	return NULL;
}

static void take_topic(struct scan *s, const struct scan_value *value, struct buf *out)
{
	size_t begin = out->len + 1;
	const char *name;

	if (value->type != SCAN_STRING) {
		scan_fail(s, "a topic name must be a string");
		return;
	}
	buf_put_u8(out, ' ');
	scan_decode(value, out);
	buf_put_u8(out, 0);
	if (buf_err(out))
		return;
	out->len--;
	name = (const char *)out->data + begin;
	if (strlen(name) != out->len - begin || topic_name_check(name)) {
		scan_fail(s, "topics has an invalid topic name");
	} else if (!strcmp(name, "all")) {
		/* The bare word would select every topic. */
		out->len = begin;
		buf_put_str(out, "topics/all");
	}
}

/* An empty list must not turn into a command for the whole link. */
static void take_topics(struct scan *s, struct buf *out)
{
	struct scan_value value;

	buf_reset(out);
	if (scan_peek(s) == '[') {
		for (scan_open(s, '['); scan_element(s) && scan_value(s, &value);)
			take_topic(s, &value, out);
	} else if (scan_value(s, &value) && scan_is(&value, "all")) {
		buf_put_str(out, " all");
	}
	if (!out->len && !buf_err(out))
		scan_fail(s, "topics must be \"all\", or an array with at least one name");
}

static void check_arguments(struct scan *s, const struct command_request *c)
{
	if (!c->command)
		scan_fail(s, "command is required");
	else if (c->command->args == ARGS_TOPICS && !c->topics.len)
		scan_fail(s, "this command requires topics");
	else if (c->command->args < ARGS_TOPICS_OPTIONAL && c->topics.len)
		scan_fail(s, "this command accepts no topics");
	else if (c->command->args != ARGS_APPLY && c->applies)
		scan_fail(s, "only import-acls accepts apply");
}

static bool parse_request(struct request *q, struct command_request *c)
{
	struct scan_value name, value;
	struct scan s;

	scan_init(&s, q->body.data, q->body.len);
	for (scan_open(&s, '{'); scan_member(&s, &name);) {
		if (scan_is(&name, "command"))
			c->command = take_command(&s);
		else if (scan_is(&name, "topics"))
			take_topics(&s, &c->topics);
		else if (!scan_is(&name, "apply"))
			scan_fail(&s, "unknown field; expected command, topics or apply");
		else if (scan_value(&s, &value) && value.type == SCAN_BOOL)
			c->applies = *value.text == 't';
		else
			scan_fail(&s, "apply must be true or false");
	}
	if (buf_err(&c->topics))
		return refuse(&q->refusal, ENOMEM, "not enough memory for the command");
	if (scan_end(&s))
		check_arguments(&s, c);
	return !s.why || refuse_http(&q->refusal, 400, "invalid request body: %s", s.why);
}

bool call_link_report(struct request *q, struct answer *a)
{
	struct buf text = { 0 };
	bool good = mount_read(&q->http->mount, &text, &q->refusal, "links/%s/report", q->name);

	buf_put_str(&a->body, "{\"report\":");
	word_put(word_of_buf(&text), &a->body);
	buf_put_str(&a->body, "}\n");
	buf_fini(&text);
	return good;
}

static bool write_command(struct request *q, const struct buf *line)
{
	struct refusal *r = &q->refusal;

	if (mount_write(&q->http->mount, line, r, "links/%s/control", q->name))
		return true;
	/* The command was canceled, or there was none to cancel, or a topic needs a decision. None
	 * is a server error. */
	if (r->err == ECANCELED || r->err == ESRCH || r->err == ENOTRECOVERABLE)
		r->status = 409;
	if (r->err == E2BIG)
		r->status = 413;
	return false;
}

/* The others leave the report of an earlier command in place. */
static bool has_report(const struct command *c)
{
	return strcmp(c->name, "start") != 0 && strcmp(c->name, "pause") != 0 &&
	       strcmp(c->name, "resume") != 0;
}

bool call_link_command(struct request *q, struct answer *a)
{
	struct command_request c = { 0 };
	struct buf line = { 0 };
	bool good = parse_request(q, &c) && c.command;

	if (good) {
		buf_put_str(&line, c.command->name);
		buf_put(&line, c.topics.data, c.topics.len);
		buf_put_str(&line, c.applies ? " apply\n" : "\n");
	}
	good = good && write_command(q, &line);
	if (good && has_report(c.command))
		good = call_link_report(q, a) || refusal_set_done(&q->refusal);
	else if (good)
		buf_put_str(&a->body, "{\"report\":\"\"}\n");
	buf_fini(&c.topics);
	buf_fini(&line);
	return good;
}
