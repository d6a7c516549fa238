/* Evaluates a parsed filter on the JSON text of a message, without building a tree. */
#include "lib/schema/decimal.h"
#include "programs/http/filter/filter_impl.h"

#include <errno.h>
#include <wctype.h>

struct match {
	const struct filter *f;
	struct scan_value fields[FILTER_FIELD_CNT]; /* text is NULL if the field is binary */
	struct buf decoded, lower;		    /* scratch space */
	int err;
};

static struct word text_of(const struct match *m, struct filter_text t)
{
	return (struct word){ (const char *)m->f->texts.data + t.pos, t.len };
}

/* Returns the bytes of a string, or the source text of any other value. They are valid until the
 * next call. */
static struct word bytes_of(struct match *m, const struct scan_value *v)
{
	if (v->type != SCAN_STRING || !v->has_escape)
		return (struct word){ v->text, v->len };
	buf_reset(&m->decoded);
	scan_decode(v, &m->decoded);
	if (!buf_err(&m->decoded))
		return word_of_buf(&m->decoded);
	m->err = -ENOMEM;
	return (struct word){ "", 0 };
}

/* ---- Text search ---- */

static void put_code_point(struct buf *out, uint32_t c)
{
	unsigned more = c < 0x80 ? 0 : c < 0x800 ? 1 : c < 0x10000 ? 2 : 3;

	buf_put_u8(out, (uint8_t)(more ? (0xff80U >> more) | (c >> (6 * more)) : c));
	while (more--)
		buf_put_u8(out, (uint8_t)(0x80 | ((c >> (6 * more)) & 0x3f)));
}

void filter_put_lower(const struct filter *f, struct word text, struct buf *out)
{
	for (size_t i = 0; i < text.len;) {
		uint32_t c = (uint8_t)text.text[i++];
		unsigned more = c < 0xe0 ? 1 : c < 0xf0 ? 2 : 3;

		if (c < 0x80 || !f->locale) {
			buf_put_u8(out, (uint8_t)(c >= 'A' && c <= 'Z' ? c | 0x20 : c));
			continue;
		}
		for (c &= 0x3fU >> more; more && i < text.len; more--)
			c = c << 6 | ((uint8_t)text.text[i++] & 0x3fU);
		put_code_point(out, towlower_l(c, f->locale));
	}
}

static bool has_text(struct match *m, struct word text, struct word wanted)
{
	buf_reset(&m->lower);
	filter_put_lower(m->f, text, &m->lower);
	if (buf_err(&m->lower))
		m->err = -ENOMEM;
	return !wanted.len ||
	       (m->lower.len && memmem(m->lower.data, m->lower.len, wanted.text, wanted.len));
}

/* Searches an object or array both as it is written and with its escapes decoded. */
static bool contains(struct match *m, const struct filter_node *n, struct scan_value v)
{
	struct word wanted = text_of(m, n->literal);

	if (!v.text || v.type == SCAN_NULL)
		return false;
	if (has_text(m, bytes_of(m, &v), wanted))
		return true;
	if (v.type == SCAN_STRING || !memchr(v.text, '\\', v.len))
		return false;
	v.type = SCAN_STRING;
	v.has_escape = true;
	return has_text(m, bytes_of(m, &v), wanted);
}

/* ---- Numbers ---- */

/* Doubles would round 64-bit IDs. */
static int compare_numbers(struct word left, struct word right)
{
	struct decimal a, b;

	decimal_get(left.text, left.len, &a);
	decimal_get(right.text, right.len, &b);
	return decimal_compare(&a, &b);
}

/* ---- Conditions ---- */

/* A decoded key that is an object or array compares as its text, like a key stored as JSON. */
static bool is_key_text(const struct filter_node *n, const struct scan_value *v)
{
	return n->field == FILTER_KEY && !n->step_cnt && n->type == SCAN_STRING &&
	       (v->type == SCAN_OBJECT || v->type == SCAN_ARRAY);
}

/* Tests the value at the end of a path. */
static bool test_value(struct match *m, const struct filter_node *n, const struct scan_value *v)
{
	struct word found, literal = text_of(m, n->literal);
	int order;

	if (n->op == FILTER_EXISTS)
		return v->type != SCAN_NULL;
	if (n->op == FILTER_CONTAINS)
		return contains(m, n, *v);
	found = bytes_of(m, v);
	/* Keys, headers and some decoded numbers are strings. */
	if (n->type == SCAN_NUMBER && scan_is_number(found.text, found.len))
		order = compare_numbers(found, literal);
	else if (n->type == v->type || is_key_text(n, v))
		order = word_compare(found, literal);
	else
		return n->op == FILTER_NE;
	if (!order)
		return n->op == FILTER_EQ || n->op == FILTER_LE || n->op == FILTER_GE;
	if (order < 0)
		return n->op == FILTER_NE || n->op == FILTER_LT || n->op == FILTER_LE;
	return n->op == FILTER_NE || n->op == FILTER_GT || n->op == FILTER_GE;
}

static bool is_step(struct match *m, const struct filter_step *step, const struct scan_value *name)
{
	return step->kind == STEP_ANY || (step->kind == STEP_NAME && name->type == SCAN_STRING &&
					  !word_compare(bytes_of(m, name), text_of(m, step->name)));
}

static bool test_path(struct match *m, const struct filter_node *n, unsigned at,
		      const struct scan_value *v);

/* A key or a header can be a string that contains JSON. */
static bool test_embedded(struct match *m, const struct filter_node *n, unsigned at,
			  const struct scan_value *string)
{
	struct buf text = { 0 };
	struct scan_value v;
	struct scan s;
	bool is_met;

	if (!string->len || (*string->text != '{' && *string->text != '['))
		return false;
	scan_decode(string, &text);
	if (buf_err(&text))
		m->err = -ENOMEM;
	scan_init(&s, text.data, text.len);
	is_met = scan_value(&s, &v) && scan_end(&s) && test_path(m, n, at, &v);
	buf_fini(&text);
	return is_met;
}

/* Follows the path from step `at`. The condition is met if any value that it leads to meets it. */
static bool test_path(struct match *m, const struct filter_node *n, unsigned at,
		      const struct scan_value *v)
{
	const struct filter_step *step = &n->steps[at];
	struct scan_value name, child;
	struct scan s;

	/* Binary data exists, equals no literal and has no fields. */
	if (!v->text)
		return at == n->step_cnt && (n->op == FILTER_EXISTS || n->op == FILTER_NE);
	if (at == n->step_cnt)
		return test_value(m, n, v);
	if (v->type == SCAN_STRING)
		return test_embedded(m, n, at, v);
	scan_init(&s, v->text, v->len);
	if (v->type == SCAN_OBJECT && scan_open(&s, '{')) {
		while (scan_member(&s, &name) && scan_value(&s, &child))
			if (is_step(m, step, &name) && test_path(m, n, at + 1, &child))
				return true;
	} else if (v->type == SCAN_ARRAY && step->kind != STEP_NAME && scan_open(&s, '[')) {
		for (uint64_t i = 0; scan_element(&s) && scan_value(&s, &child); i++)
			if ((step->kind == STEP_ANY || step->idx == i) &&
			    test_path(m, n, at + 1, &child))
				return true;
	}
	return false;
}

/* Headers are an array of {"name":...,"value":...} if a name is repeated or a header is binary. */
static bool test_header_list(struct match *m, const struct filter_node *n)
{
	const struct scan_value *list = &m->fields[FILTER_HEADERS];
	struct scan s;

	scan_init(&s, list->text, list->len);
	for (scan_open(&s, '['); scan_element(&s) && scan_open(&s, '{');) {
		struct scan_value member, v, name = { 0 }, value = { 0 };

		while (scan_member(&s, &member) && scan_value(&s, &v)) {
			if (scan_is(&member, "name"))
				name = v;
			else if (scan_is(&member, "value"))
				value = v;
		}
		if (!n->step_cnt ? contains(m, n, name) || contains(m, n, value)
				 : is_step(m, &n->steps[0], &name) && test_path(m, n, 1, &value))
			return true;
	}
	return false;
}

static bool test_node(struct match *m, const struct filter_node *n)
{
	const struct scan_value *headers = &m->fields[FILTER_HEADERS], *v = &m->fields[n->field];

	if (n->op == FILTER_OR)
		return test_node(m, n->left) || test_node(m, n->right);
	if (n->op == FILTER_AND)
		return test_node(m, n->left) && test_node(m, n->right);
	if (n->op == FILTER_NOT)
		return !test_node(m, n->left);
	if (n->op == FILTER_TEXT)
		return contains(m, n, m->fields[FILTER_KEY]) ||
		       contains(m, n, m->fields[FILTER_VALUE]) ||
		       (headers->type == SCAN_ARRAY ? test_header_list(m, n)
						    : headers->len > 2 && contains(m, n, *headers));
	if (v == headers && v->type == SCAN_ARRAY && n->step_cnt)
		return test_header_list(m, n);
	return test_path(m, n, 0, v);
}

int filter_match(const struct filter *f, const void *message, size_t len)
{
	struct match m = { .f = f };
	struct scan_value name, value;
	struct scan s;
	bool is_met;

	if (!f)
		return 1;
	scan_init(&s, message, len);
	for (scan_open(&s, '{'); scan_member(&s, &name) && scan_value(&s, &value);) {
		if (scan_is(&name, "key_decoded"))
			m.fields[FILTER_KEY] = value;
		for (unsigned i = 0; i < FILTER_FIELD_CNT; i++)
			if (scan_is(&name, filter_field_names[i]))
				m.fields[i] = value;
	}
	is_met = test_node(&m, f->root);
	buf_fini(&m.decoded);
	buf_fini(&m.lower);
	return m.err ? m.err : is_met;
}
