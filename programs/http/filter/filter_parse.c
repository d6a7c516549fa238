/* A recursive descent parser for the grammar in filter.h. */
#include "programs/http/filter/filter_impl.h"

#include "lib/base/rfc3339.h"

#include <errno.h>
#include <stdlib.h>

const char *const filter_field_names[FILTER_FIELD_CNT] = { "key",	"value",  "headers",
							   "partition", "offset", "timestamp" };

struct parser {
	struct filter *f;
	const char *pos, *end;
	const char *why; /* the first error, which is at pos */
	unsigned depth;
};

static bool fail(struct parser *p, const char *why)
{
	if (!p->why)
		p->why = why;
	return false;
}

static size_t name_len(const char *text)
{
	size_t len = 0;

	for (uint8_t c; (c = (uint8_t)text[len]); len++)
		if (c < 0x80 && c != '_' && c != '-' && (c < '0' || c > '9') &&
		    ((c | 0x20) < 'a' || (c | 0x20) > 'z'))
			break;
	return len;
}

/* Skips whitespace, and then the token if it comes next. */
static bool take(struct parser *p, const char *token)
{
	size_t len = strlen(token);

	if (p->why)
		return false;
	p->pos += strspn(p->pos, " \t\r\n");
	if (strncasecmp(p->pos, token, len) || (name_len(token) && name_len(p->pos) != len))
		return false;
	p->pos += len;
	return true;
}

static char peek(struct parser *p)
{
	p->pos += strspn(p->pos, " \t\r\n");
	return *p->pos;
}

static struct filter_text add_text(struct parser *p, const void *text, size_t len)
{
	struct filter_text added = { p->f->texts.len, len };

	buf_put(&p->f->texts, text, len);
	return added;
}

static struct filter_text add_string(struct parser *p, const struct scan_value *v, bool is_lower)
{
	struct buf *texts = &p->f->texts, decoded = { 0 };
	size_t pos = texts->len;

	scan_decode(v, is_lower ? &decoded : texts);
	filter_put_lower(p->f, word_of_buf(&decoded), texts);
	if (buf_err(&decoded))
		texts->err = buf_err(&decoded);
	buf_fini(&decoded);
	return (struct filter_text){ pos, texts->len - pos };
}

static bool take_scalar(struct parser *p, struct scan_value *ret, const char *why)
{
	struct scan s;

	peek(p);
	scan_init(&s, p->pos, (size_t)(p->end - p->pos));
	if (!scan_value(&s, ret) || ret->type == SCAN_OBJECT || ret->type == SCAN_ARRAY)
		return fail(p, why);
	p->pos = s.pos;
	return true;
}

static bool take_subscript(struct parser *p, struct filter_step *step)
{
	static const char why[] = "expected an index, a name in double quotes or *";
	struct scan_value v;

	if (take(p, "*"))
		step->kind = STEP_ANY;
	else if (!take_scalar(p, &v, why))
		return false;
	else if (v.type == SCAN_STRING)
		step->name = add_string(p, &v, false);
	else if (scan_uint(&v, UINT32_MAX, &step->idx))
		step->kind = STEP_INDEX;
	else
		return fail(p, why);
	return take(p, "]") || fail(p, "expected ]");
}

static bool take_path(struct parser *p, struct filter_node *n)
{
	while (n->field < FILTER_FIELD_CNT && !take(p, filter_field_names[n->field]))
		n->field++;
	if (n->field == FILTER_FIELD_CNT)
		return fail(p, "expected key, value, headers, partition, offset, timestamp or a "
			       "text in double quotes");
	while (*p->pos == '.' || *p->pos == '[') {
		struct filter_step *step;

		if (n->step_cnt == HTTP_FILTER_STEPS_MAX)
			return fail(p, "the path has too many steps");
		step = &n->steps[n->step_cnt++];
		if (*p->pos++ == '[') {
			if (!take_subscript(p, step))
				return false;
			continue;
		}
		step->name = add_text(p, p->pos, name_len(p->pos));
		p->pos += step->name.len;
		if (!step->name.len)
			return fail(p, "expected a field name");
	}
	return true;
}

static bool take_operator(struct parser *p, struct filter_node *n)
{
	static const struct {
		const char *token;
		enum filter_op op;
	} all[] = {
		{ "==", FILTER_EQ }, { "=", FILTER_EQ },	  { "!=", FILTER_NE },
		{ "<=", FILTER_LE }, { "<", FILTER_LT },	  { ">=", FILTER_GE },
		{ ">", FILTER_GT },  { "exists", FILTER_EXISTS }, { "contains", FILTER_CONTAINS },
	};

	for (size_t i = 0; i < ARRAY_CNT(all); i++) {
		if (take(p, all[i].token)) {
			n->op = all[i].op;
			return true;
		}
	}
	return fail(p, "expected =, !=, <, <=, >, >=, contains or exists");
}

/* Messages have their time in UTC with milliseconds. In that form, times compare like strings. */
static bool add_time(struct parser *p, const struct scan_value *v, struct filter_node *n)
{
	char text[RFC3339_LEN + 1];
	int64_t ms;

	if (v->type != SCAN_STRING || rfc3339_decode(v->text, v->len, &ms))
		return false;
	rfc3339_encode(ms, text);
	n->literal = add_text(p, text, RFC3339_LEN);
	return true;
}

static bool take_literal(struct parser *p, struct filter_node *n)
{
	bool is_search = n->op == FILTER_TEXT || n->op == FILTER_CONTAINS;
	const char *begin, *why = NULL;
	struct scan_value v;

	peek(p);
	begin = p->pos;
	if (!take_scalar(p, &v, "expected a number, true, false, null or a text in double quotes"))
		return false;
	n->type = v.type;
	if (is_search && v.type != SCAN_STRING)
		why = "expected a text in double quotes";
	else if (n->field == FILTER_TIMESTAMP && !is_search)
		why = add_time(p, &v, n) ? NULL : "expected a time like \"2026-02-02T10:30:00Z\"";
	else if (v.type == SCAN_STRING)
		n->literal = add_string(p, &v, is_search);
	else if (v.type != SCAN_NUMBER && n->op != FILTER_EQ && n->op != FILTER_NE)
		why = "true, false and null can only be compared with = and !=";
	else
		n->literal = add_text(p, v.text, v.len);
	if (why)
		p->pos = begin;
	return !why || fail(p, why);
}

/* The functions that return a node return NULL after an error. */
static struct filter_node *add_node(struct parser *p, enum filter_op op,
				    const struct filter_node *left, const struct filter_node *right)
{
	struct filter_node *n;

	if (p->f->node_cnt == HTTP_FILTER_NODES_MAX)
		fail(p, "the filter has too many conditions");
	if (p->why)
		return NULL;
	n = &p->f->nodes[p->f->node_cnt++];
	*n = (struct filter_node){ .op = op, .left = left, .right = right };
	return n;
}

static struct filter_node *take_condition(struct parser *p)
{
	struct filter_node *n = add_node(p, FILTER_TEXT, NULL, NULL);

	if (!n || (peek(p) != '"' && !(take_path(p, n) && take_operator(p, n))))
		return NULL;
	return n->op == FILTER_EXISTS || take_literal(p, n) ? n : NULL;
}

static struct filter_node *take_list(struct parser *p, enum filter_op op);

static struct filter_node *take_term(struct parser *p)
{
	struct filter_node *n = NULL;

	if (p->depth++ > HTTP_FILTER_DEPTH_MAX) {
		fail(p, "the filter is nested too deeply");
	} else if (take(p, "not")) {
		n = add_node(p, FILTER_NOT, take_term(p), NULL);
	} else if (take(p, "(")) {
		n = take_list(p, FILTER_OR);
		if (!take(p, ")"))
			fail(p, "expected \"and\", \"or\" or \")\"");
	} else {
		n = take_condition(p);
	}
	p->depth--;
	return p->why ? NULL : n;
}

/* Parses operands that are joined by op, which is FILTER_OR or FILTER_AND. */
static struct filter_node *take_list(struct parser *p, enum filter_op op)
{
	struct filter_node *all = NULL;

	do {
		struct filter_node *n = op == FILTER_OR ? take_list(p, FILTER_AND) : take_term(p);

		all = all ? add_node(p, op, all, n) : n;
	} while (take(p, op == FILTER_OR ? "or" : "and"));
	return all;
}

static void refuse_syntax(const struct parser *p, const char *text, struct refusal *r)
{
	unsigned column = 1;

	for (; text < p->pos; text++)
		column += ((uint8_t)*text & 0xc0) != 0x80;
	refuse_http(r, 400, "invalid filter at character %u: %s", column, p->why);
}

struct filter *filter_new(const char *text, struct refusal *r)
{
	struct parser p = { .pos = text, .end = text + strlen(text) };

	if (p.end - text > HTTP_FILTER_BYTES_MAX) {
		refuse_http(r, 400, "the filter exceeds %d bytes", HTTP_FILTER_BYTES_MAX);
		return NULL;
	}
	p.f = calloc(1, sizeof(*p.f));
	if (p.f) {
		p.f->locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
		/* Gives even an empty literal an address. */
		buf_put_u8(&p.f->texts, 0);
		p.f->root = take_list(&p, FILTER_OR);
		if (!p.why && peek(&p))
			fail(&p, "expected \"and\", \"or\" or the end of the filter");
	}
	if (p.why)
		refuse_syntax(&p, text, r);
	else if (!p.f || buf_err(&p.f->texts))
		refuse(r, ENOMEM, "not enough memory for the filter");
	else
		return p.f;
	filter_free(p.f);
	return NULL;
}

void filter_free(struct filter *f)
{
	if (!f)
		return;
	if (f->locale)
		freelocale(f->locale);
	buf_fini(&f->texts);
	free(f);
}
