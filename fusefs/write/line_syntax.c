/*
 * The shapes of the commands of control files; see line_syntax.h.
 */
#include "fusefs/write/line_syntax.h"

#include "lib/base/line_start.h"
#include "lib/base/word_parse.h"
#include "shared/backend/backend_lines.h"

#define DIGITS "0123456789"
#define NAME_BYTES "abcdefghijklmnopqrstuvwxyz._-" DIGITS

/* A verb that is missing here still works if its first write has the space after it. */
static const struct verb {
	const char *name;
	enum line_syntax syntax;
	unsigned argument_cnt; /* the minimum */
} verbs[] = {
	{ "accept", LINE_ACK, 3 },
	{ "release", LINE_ACK, 3 },
	{ "renew", LINE_ACK, 3 },
	{ "reject", LINE_ACK, 3 },
	{ "return", LINE_ACK, 1 },
	{ "begin", LINE_TRANSACTION, 0 },
	{ "commit", LINE_TRANSACTION, 0 },
	{ "abort", LINE_TRANSACTION, 0 },
	{ NULL, LINE_NONE, 0 },
};

#define POSITION_USAGE "TOPIC PARTITION OFFSET|- [TEXT...]"

/* The lines of the files whose parsers run on a coordinator. */
static const struct usage {
	enum node_kind kind;
	const char *text, *other;
} usages[] = {
	{ NODE_COMMIT, POSITION_USAGE, NULL },
	{ NODE_REJECT, POSITION_USAGE, NULL },
	{ NODE_TRANSACTION_GROUP, POSITION_USAGE, NULL },
	{ NODE_OFFSET, "OFFSET [TEXT...]", NULL },
	{ NODE_SEEK, "TOPIC POSITION", "TOPIC PARTITION POSITION" },
	{ NODE_ACK, "accept|release|renew|reject TOPIC PARTITION OFFSETS [OPTION...]",
	  "release|return holder=NAME [OPTION...]" },
	{ NODE_JOIN,
	  "topics=LIST|pattern=REGEX|exclusive=YES|member=NAME|instance=NAME|strategy=NAME|"
	  "address=TEXT|session.timeout.ms=N|rebalance.timeout.ms=N|max.poll.interval.ms=N...",
	  NULL },
	{ NODE_RECEIVE,
	  "topic=NAME|partitions=LIST|records=N|bytes=N|lease.ms=N|holder=NAME|format=NAME...",
	  NULL },
	{ NODE_TRANSACTION_CONTROL, "begin [timeout.ms=N]", "commit|abort" },
	{ NODE_REDRIVE, "start [PARTITION OFFSET]", "cancel" },
};

static struct word skip(struct word w, size_t len)
{
	return (struct word){ w.text + len, w.len - len };
}

/* The number of leading bytes that are in the set. */
static size_t span(struct word w, const char *set)
{
	size_t len = 0;

	while (len < w.len && w.text[len] && strchr(set, w.text[len]))
		len++;
	return len;
}

/* Returns an empty word at the end of the first line. */
static struct word take_word(struct word *rest)
{
	struct word w = word_skip_bom(*rest);
	size_t len = 0;

	w = skip(w, span(w, " \t\r"));
	while (len < w.len && (!w.text[len] || !strchr(" \t\r\n", w.text[len])))
		len++;
	*rest = skip(w, len);
	return (struct word){ w.text, len };
}

static bool has_words(struct word rest, unsigned cnt)
{
	while (cnt && take_word(&rest).len)
		cnt--;
	return !cnt;
}

static bool is_number(struct word w)
{
	return w.len && span(w, DIGITS) == w.len;
}

static bool is_assignment(struct word w)
{
	return memchr(w.text, '=', w.len);
}

/* Skips member= and generation=. */
static struct word skip_assignments(struct word line)
{
	for (struct word rest = line; is_assignment(take_word(&rest));)
		line = rest;
	return line;
}

static bool lacks_arguments(enum line_syntax syntax, struct word line)
{
	struct word name = take_word(&line), rest = line;

	if (syntax == LINE_ACK && word_starts_with(take_word(&rest), "holder="))
		return false;
	for (const struct verb *v = verbs; v->name; v++) {
		if (v->syntax != syntax || strncmp(v->name, name.text, name.len) != 0)
			continue;
		return word_is(name, v->name) ? !has_words(line, v->argument_cnt) : !line.len;
	}
	return false;
}

bool line_is_blank(struct word line)
{
	return !has_words(line, 1);
}

bool line_is_incomplete(enum line_syntax syntax, struct word line)
{
	struct word last = { 0 };
	bool is_open;
	char end;

	if (syntax == LINE_RULE)
		return true;
	for (struct word rest = line; !line_is_blank(rest);)
		last = take_word(&rest);
	if (!last.len)
		return false;
	end = line.text[line.len - 1];
	if (end == ' ')
		return true;
	is_open = end == '=' || end == ',';
	switch (syntax) {
	case LINE_COMMAND:
		return true;
	case LINE_OPTIONS:
		return is_open || span(last, NAME_BYTES) == last.len;
	case LINE_POSITION:
		return !has_words(skip_assignments(line), 3);
	case LINE_SEEK:
		return !has_words(line, 2) || word_is(last, "-") || word_is(last, "t");
	case LINE_ACK:
		if (memmem(line.text, line.len - 1, " reason=", 8))
			return false;
		return is_open || word_is(skip(last, span(last, DIGITS)), "..") ||
		       lacks_arguments(syntax, line);
	case LINE_TRANSACTION:
		return is_open || lacks_arguments(syntax, line);
	case LINE_OFFSET:
	case LINE_RULE:
	case LINE_NONE:
		break;
	}
	return false;
}

bool line_starts_with_verb(enum line_syntax syntax, struct word data)
{
	for (const struct verb *v = verbs; v->name; v++)
		if (v->syntax == syntax && word_starts_with(data, v->name) &&
		    word_starts_with(skip(data, strlen(v->name)), " "))
			return true;
	return false;
}

static bool starts_with_position(struct word line)
{
	struct word topic, partition;

	line = skip_assignments(line);
	topic = take_word(&line);
	partition = take_word(&line);
	return !is_number(topic) && is_number(partition) && is_number(take_word(&line));
}

bool line_is_followed(enum line_syntax syntax, struct word held, struct word next)
{
	if (syntax == LINE_POSITION)
		return starts_with_position(held) && starts_with_position(next);
	if (syntax != LINE_ACK || lacks_arguments(syntax, held) ||
	    !line_starts_with_verb(syntax, next))
		return false;
	take_word(&next);
	return starts_with_position(next) || word_starts_with(next, " holder=");
}

static int check_usage(enum node_kind kind, struct word start, struct be_why *why)
{
	for (const struct usage *u = usages; u < usages + ARRAY_CNT(usages); u++) {
		if (u->kind != kind)
			continue;
		if (!strcmp(u->text, POSITION_USAGE))
			start = skip_assignments(start);
		if (!line_start_fits(start, u->text) &&
		    !(u->other && line_start_fits(start, u->other)))
			return why_fail(why, -EINVAL, "expected %s%s%s", u->text,
					u->other ? ", or " : "", u->other ?: "");
	}
	return 0;
}

int line_check_start(struct fs *fs, enum node_kind kind, struct word start, struct be_why *why)
{
	if (node_is_access(kind))
		return be_access_check_start(fs->host, kind - NODE_USERS, start, why);
	switch (kind) {
	case NODE_CONFIG:
	case NODE_GROUP_CONFIG:
		return be_config_check_start(kind == NODE_GROUP_CONFIG, start, why);
	case NODE_SUBJECT_CONFIG:
		return be_subject_check_start(start, why);
	case NODE_LINK_CONFIG:
		return be_link_config_check_start(start, why);
	case NODE_LINK_CONTROL:
		return be_link_control_check_start(start, why);
	case NODE_CONTROL:
		return be_cluster_check_start(start, why);
	default:
		return check_usage(kind, start, why);
	}
}
