/*
 * A line of cluster/quotas is `[user=NAME] [client-id=NAME] KEY=VALUE...`. The name "*" is the
 * default. In a name, a backslash takes the next character literally.
 */
#include "raft/metadata/access/quotas.h"

#include "lib/base/word_parse.h"

#include <errno.h>

/* Prints at most the start of a user's text with "%.*s". */
#define CLIPPED(w) (int)MIN((w).len, (size_t)60), (w).len ? (w).text : ""

const char *quota_dimension_name(enum quota_dimension d)
{
	return d == QUOTA_USER ? "user" : "client-id";
}

enum quota_dimension quota_dimension_find(struct word name)
{
	unsigned d = 0;

	while (d < QUOTA_DIMENSION_CNT && !word_is(name, quota_dimension_name(d)))
		d++;
	return d;
}

int quota_key_find(struct word name, enum quota_key *ret, char ret_message[SENTENCE_MAX])
{
	for (unsigned key = 0; key < QUOTA_KEY_CNT; key++) {
		if (word_is(name, quota_key_name(key))) {
			*ret = key;
			return 0;
		}
	}
	return sentence_refuse(ret_message, "unsupported quota \"%.*s\"; expected " QUOTA_KEY_NAMES,
			       CLIPPED(name));
}

/* Takes the next `name=value`, or a name alone. Returns false at the end of the line. */
static bool take_field(struct word *line, struct word *ret_name, struct word *ret_value)
{
	const char *at = line->text, *end = at + line->len, *start, *equals;

	while (at < end && (*at == ' ' || *at == '\t'))
		at++;
	for (start = at; at < end && *at != ' ' && *at != '\t'; at++)
		at += *at == '\\' && at + 1 < end;
	if (at == start)
		return false;
	equals = memchr(start, '=', (size_t)(at - start));
	*ret_name = (struct word){ start, (size_t)((equals ? equals : at) - start) };
	*ret_value = equals ? (struct word){ equals + 1, (size_t)(at - equals - 1) }
			    : (struct word){ 0 };
	*line = (struct word){ at, (size_t)(end - at) };
	return true;
}

/* The length of the result may exceed the room, which quota_check() rejects. */
static struct quota_name parse_name(struct word typed, char room[QUOTA_NAME_MAX])
{
	size_t len = 0;

	if (word_is(typed, "*") || word_is(typed, "<default>"))
		return (struct quota_name){ .scope = QUOTA_DEFAULT };
	for (size_t i = 0; i < typed.len; i++, len++) {
		i += typed.text[i] == '\\' && i + 1 < typed.len;
		if (len < QUOTA_NAME_MAX)
			room[len] = typed.text[i];
	}
	return (struct quota_name){ QUOTA_NAMED, { room, len } };
}

/* A number that is too large becomes one that quota_check() rejects. */
static bool parse_number(struct word typed, uint64_t *ret)
{
	/* The check of the quota rejects a number that is too large. */
	*ret = UINT64_MAX;
	return word_parse_uint(typed, UINT64_MAX, ret) != -EINVAL;
}

static int parse_key(struct word name, struct word value, bool is_removal, struct quota *q,
		     char ret_message[SENTENCE_MAX])
{
	enum quota_key key = 0;

	if (quota_key_find(name, &key, ret_message))
		return -EINVAL;
	if ((q->set | q->removed) >> key & 1)
		return sentence_refuse(ret_message, "%s occurs twice", quota_key_name(key));
	/* A listed line with `remove` in front has values. */
	if ((!is_removal || value.text) && !parse_number(value, &q->values[key]))
		return sentence_refuse(ret_message, "%s must be a whole number, not \"%.*s\"",
				       quota_key_name(key), CLIPPED(value));
	*(is_removal ? &q->removed : &q->set) |= 1U << key;
	return 0;
}

int quota_parse(struct word line, bool is_removal, char names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX],
		struct quota *ret, char ret_message[SENTENCE_MAX])
{
	struct word name, value;
	struct quota q = { 0 };

	while (take_field(&line, &name, &value)) {
		enum quota_dimension d = quota_dimension_find(name);

		if (d == QUOTA_DIMENSION_CNT) {
			if (parse_key(name, value, is_removal, &q, ret_message))
				return -EINVAL;
		} else if (q.entity[d].scope) {
			return sentence_refuse(ret_message, "%s occurs twice",
					       quota_dimension_name(d));
		} else {
			q.entity[d] = parse_name(value, names[d]);
		}
	}
	if (quota_check(&q, ret_message))
		return -EINVAL;
	if (!is_removal && !q.set)
		return sentence_refuse(ret_message,
				       "the line sets no limit; expected a line such as "
				       "`user=anna producer_byte_rate=1000000`");
	if (is_removal && !q.removed)
		q.removed = QUOTA_ALL_KEYS;
	*ret = q;
	return 0;
}

static void print_entity(const struct quota_name *entity, struct buf *out)
{
	for (unsigned d = 0; d < QUOTA_DIMENSION_CNT; d++) {
		struct word name = entity[d].name;

		if (!entity[d].scope)
			continue;
		buf_printf(out, "%s%s=%s", d && entity[0].scope ? " " : "", quota_dimension_name(d),
			   entity[d].scope == QUOTA_DEFAULT		      ? "*"
			   : word_is(name, "*") || word_is(name, "<default>") ? "\\"
									      : "");
		for (size_t i = 0; i < name.len; i++) {
			if (name.text[i] == ' ' || name.text[i] == '\\')
				buf_put_u8(out, '\\');
			buf_put_u8(out, (uint8_t)name.text[i]);
		}
	}
}

static void print_line(const struct quota *q, bool is_removal, struct buf *out)
{
	unsigned keys = is_removal ? q->removed : q->set;

	if (!keys)
		return;
	buf_put_str(out, is_removal ? "remove " : "");
	print_entity(q->entity, out);
	for (unsigned key = 0; key < QUOTA_KEY_CNT; key++) {
		if (!(keys >> key & 1) || (is_removal && keys == QUOTA_ALL_KEYS))
			continue;
		buf_printf(out, " %s", quota_key_name(key));
		if (!is_removal)
			buf_printf(out, "=%llu", (unsigned long long)q->values[key]);
	}
	buf_put_u8(out, '\n');
}

void quota_print(const struct quota *q, struct buf *out)
{
	print_line(q, false, out);
	print_line(q, true, out);
}
