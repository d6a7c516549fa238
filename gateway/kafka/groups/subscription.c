#include "gateway/kafka/groups/subscription.h"

#include "base/name.h"
#include "base/pattern.h"

#include <errno.h>

/* No topic name has this character. */
#define NO_TOPIC "/"

int in_subscription(struct call *q, struct subscription *ret, struct refusal *r)
{
	struct word regex = { 0 }, assignor;
	char topic[TOPIC_TEXT_LEN];
	int32_t cnt;

	*ret = (struct subscription){ .rebalance_timeout_ms = in_i32(q) };
	cnt = in_cnt(q);
	ret->has_names = cnt >= 0;
	/* An invalid name is that of a topic that will never exist. */
	for (; cnt > 0 && !q->in.err; cnt--)
		if (topic_name_of(in_text(q), topic))
			buf_printf(&ret->names, "%s\n", topic);
	if (q->version >= 1)
		regex = in_text(q);
	ret->has_regex = regex.text;
	buf_put(&ret->regex, regex.text, regex.len);
	assignor = in_text(q);
	if (!assignor.len)
		return ERROR_NONE;
	ret->strategy = word_is(assignor, "range") ? "range" : "cooperative-sticky";
	if (word_is(assignor, "range") || word_is(assignor, "uniform"))
		return ERROR_NONE;
	refuse(r, EINVAL, "the supported assignors are uniform and range");
	return ERROR_UNSUPPORTED_ASSIGNOR;
}

void subscription_fini(struct subscription *s)
{
	buf_fini(&s->names);
	buf_fini(&s->regex);
}

bool subscription_is_change(const struct subscription *s)
{
	return s->has_names || s->has_regex || s->strategy || s->rebalance_timeout_ms >= 0;
}

void subscription_inherit(struct subscription *s, const struct subscription *previous)
{
	if (!s->has_names)
		buf_put(&s->names, previous->names.data, previous->names.len);
	if (!s->has_regex)
		buf_put(&s->regex, previous->regex.data, previous->regex.len);
	if (!s->strategy)
		s->strategy = previous->strategy;
	if (s->rebalance_timeout_ms < 0)
		s->rebalance_timeout_ms = previous->rebalance_timeout_ms;
}

/* Whitespace would end the word in the line, so it is written as an escape. */
static void put_regex(const struct buf *regex, struct buf *out)
{
	for (size_t i = 0; i < regex->len; i++) {
		bool is_escaped = regex->data[i] == '\\' && i + 1 < regex->len;

		i += is_escaped;
		if (regex->data[i] <= ' ')
			buf_printf(out, "\\x%02x", regex->data[i]);
		else
			buf_put(out, regex->data + i - is_escaped, 1U + is_escaped);
	}
}

/* The broker takes either names or a pattern, so the names become alternatives in the pattern. The
 * first alternative also keeps a client from writing the pattern of an exclusive member. */
static int put_pattern(const struct subscription *s, struct buf *out, struct refusal *r)
{
	char why[SENTENCE_MAX] = "";
	struct pattern *compiled = NULL;
	size_t start = out->len;
	int err;

	if (!s->names.len)
		buf_put_str(out, s->regex.len ? NO_TOPIC "|" : NO_TOPIC);
	for (size_t i = 0; i < s->names.len; i++) {
		if (s->names.data[i] == '.')
			buf_put_u8(out, '\\');
		buf_put_u8(out, s->names.data[i] == '\n' ? '|' : s->names.data[i]);
	}
	put_regex(&s->regex, out);
	buf_put_u8(out, '\0');
	if (buf_err(out))
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	out->len--;
	err = pattern_compile((const char *)out->data + start, &compiled, why);
	pattern_free(compiled);
	if (err != -EINVAL)
		return err ? ERROR_COORDINATOR_NOT_AVAILABLE : ERROR_NONE;
	refuse(r, EINVAL, "%s", why);
	return ERROR_INVALID_REGULAR_EXPRESSION;
}

static void put_instance(const char *instance, struct buf *out)
{
	char escaped[TOPIC_TEXT_LEN];

	if (group_name_check(instance) || strchr(instance, ' ')) {
		name_escape(instance, strlen(instance), escaped);
		instance = escaped;
	}
	buf_printf(out, " instance=%s", instance);
}

int subscription_put_request(const struct subscription *s, const char *instance, struct buf *out,
			     struct refusal *r)
{
	bool is_pattern = s->regex.len || !s->names.len;
	int error = ERROR_NONE;

	buf_put_str(out, is_pattern ? "pattern=" : "topics=");
	if (is_pattern)
		error = put_pattern(s, out, r);
	for (size_t i = 0; !is_pattern && i + 1 < s->names.len; i++)
		buf_put_u8(out, s->names.data[i] == '\n' ? ',' : s->names.data[i]);
	if (s->strategy)
		buf_printf(out, " strategy=%s", s->strategy);
	if (instance)
		put_instance(instance, out);
	if (s->rebalance_timeout_ms >= GROUP_TIMEOUT_MIN_MS)
		buf_printf(out, " rebalance.timeout.ms=%d", s->rebalance_timeout_ms);
	buf_put_u8(out, '\n');
	if (buf_err(out) || buf_err(&s->names) || buf_err(&s->regex))
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	return error;
}
