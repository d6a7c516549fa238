/*
 * Validates Protobuf values and converts them to plain JSON.
 *
 * The output has every field of a message in declaration order, so that all records of a topic have
 * the same columns. Fields with an unknown number are skipped.
 */
#include "lib/schema/proto/proto_impl.h"

#include "lib/base/utf8.h"
#include "lib/record/json_text.h"

#include <errno.h>

struct decoder {
	struct proto_reader r;
	struct buf *out;
	size_t limit;	/* for out->len */
	unsigned depth; /* of the output */
	bool has_keys;	/* a map has several entries */
};

static bool put_message(struct decoder *d, const struct proto_node *type, struct proto_record from);

/*
 * Clients disagree about whether the entry types of maps count in message indexes. Most count them,
 * as the descriptor does. Confluent's Java serializer does not if the schema is normalized or is
 * written with map<>. Nobody sends an entry by itself, so often only one reading is possible.
 */
static const struct proto_node *get_nested(const struct proto_node *type, uint64_t idx,
					   bool counts_entries)
{
	if (type && counts_entries)
		return idx < type->message_cnt && !type->messages[idx]->is_map_entry
			       ? type->messages[idx]
			       : NULL;
	for (uint32_t i = 0; type && i < type->message_cnt; i++)
		if (!type->messages[i]->is_map_entry && !idx--)
			return type->messages[i];
	return NULL;
}

/* Whether the type has every field of the message, with that wire type or packed. */
static bool fits(const struct proto_node *type, struct proto_record message)
{
	const uint8_t *p = message.data, *end = p + message.value;
	uint64_t steps = steps_for_value(message.value);
	struct proto_record r;

	while (p != end) {
		const struct proto_node *field = proto_get_record(&p, end, &steps, &r)
							 ? proto_find_number(type, r.number)
							 : NULL;

		if (!field || (r.wire != proto_types[field->type].wire &&
			       (r.wire != WIRE_LEN || field->label != LABEL_REPEATED)))
			return false;
	}
	return true;
}

/* Reads the message indexes. Returns the type that they select, and the message in *ret. */
static const struct proto_node *get_type(const struct proto *p, const uint8_t *data, size_t len,
					 struct proto_record *ret, char ret_sentence[SENTENCE_MAX])
{
	const struct proto_node *types[2] = { p->file->root, p->file->root }, *usual, *other;
	const uint8_t *end = data + len;
	uint64_t cnt = 0, idx = 0;
	bool is_valid = varint_get(&data, end, &cnt) && cnt % 2 == 0, counts_entries = true;

	for (uint64_t i = 0; is_valid && i < MAX(cnt / 2, (uint64_t)1); i++) {
		is_valid = (!cnt || varint_get(&data, end, &idx)) && idx % 2 == 0;
		counts_entries &= !types[false] || !types[false]->has_map_syntax;
		types[false] = get_nested(types[false], idx / 2, false);
		types[true] = get_nested(types[true], idx / 2, true);
		is_valid &= types[false] || types[true];
	}
	*ret = (struct proto_record){ .data = data, .value = (uint64_t)(end - data) };
	if (!is_valid) {
		sentence_refuse(
			ret_sentence,
			"value: its message indexes select no message of the Protobuf schema");
		return NULL;
	}
	usual = types[counts_entries];
	other = types[!counts_entries];
	if (!usual || !other || usual == other)
		return usual ?: other;
	return !fits(usual, *ret) && fits(other, *ret) ? other : usual;
}

/* ---- Validation ---- */

static bool check_message(struct proto_reader *r, const struct proto_node *type,
			  struct proto_record from)
{
	struct proto_frame f;

	if (!reader_enter(r, type, from, &f))
		return false;
	for (uint32_t i = 0; i < type->member_cnt && !r->why; i++) {
		const struct proto_node *field = type->members[i];
		struct proto_values v = { .next = reader_first(r, &f, field) };
		struct proto_record one;

		if (!v.next && field->label == LABEL_REQUIRED)
			return reader_fail(r, field, "is required, but missing");
		while (!r->why && reader_next(r, field, &v, &one)) {
			if (proto_is_message(field))
				check_message(r, field->target, one);
			else if (field->type == PB_STRING && field->file->is_proto3 &&
				 !utf8_is_valid(one.data, one.value))
				reader_fail(r, field, "is not UTF-8");
		}
	}
	reader_leave(r, &f);
	return !r->why;
}

int proto_check(const struct proto *p, const uint8_t *data, size_t len, uint64_t *steps,
		char ret_sentence[SENTENCE_MAX])
{
	struct proto_reader r = { .steps = *steps };
	struct proto_record message;
	const struct proto_node *type = get_type(p, data, len, &message, ret_sentence);

	if (!type)
		return -EBADMSG;
	check_message(&r, type, message);
	*steps = r.steps;
	return reader_finish(&r, ret_sentence);
}

/* ---- Plain JSON ---- */

static void put_word(struct decoder *d, const char *word)
{
	plain_put(d->out, word, strlen(word));
}

static void put_integer(struct decoder *d, const struct proto_node *field, uint64_t value)
{
	__int128 v = proto_get_integer(field, value);

	if (field->type == PB_BOOL)
		put_word(d, v ? "true" : "false");
	else if (v < 0)
		json_text_put_i64(d->out, (int64_t)v);
	else
		plain_put_u64(d->out, (uint64_t)v);
}

/* An unknown enum value is its number in quotes, so that the column remains a string. */
static void put_symbol(struct decoder *d, const struct proto_node *field, uint64_t value)
{
	const struct proto_node *symbol = proto_find_number(field->target, (int32_t)value);

	put_word(d, "\"");
	if (symbol)
		plain_put(d->out, symbol->name.data, symbol->name.len);
	else
		put_integer(d, field, value);
	put_word(d, "\"");
}

static bool put_value(struct decoder *d, const struct proto_node *field, struct proto_record one)
{
	const void *data = one.data ? one.data : (const void *)"";

	if (d->out->len > d->limit || d->out->err)
		return reader_fail(&d->r, field, "is too large when decoded");
	if (proto_is_message(field))
		return put_message(d, field->target, one);
	if (field->type == PB_STRING && field->file->is_proto3)
		return json_text_put(d->out, data, one.value) ||
		       reader_fail(&d->r, field, "is not UTF-8");
	if (field->type == PB_STRING)
		json_put_string(d->out, data, one.value);
	else if (field->type == PB_BYTES)
		json_text_put_base64(d->out, data, one.value);
	else if (field->type == PB_ENUM)
		put_symbol(d, field, one.value);
	else if (field->type == PB_DOUBLE || field->type == PB_FLOAT)
		plain_put_real(d->out, proto_get_real(field, one.value), field->type == PB_FLOAT);
	else
		put_integer(d, field, one.value);
	return true;
}

/* Returns the value of a singular field. An absent field yields zero, or no bytes. */
static struct proto_record get_single(struct decoder *d, const struct proto_frame *f,
				      const struct proto_node *field)
{
	struct proto_values v = { .next = reader_first(&d->r, f, field) };
	struct proto_record one = { 0 };

	reader_next(&d->r, field, &v, &one);
	return one;
}

static bool put_entry(struct decoder *d, const struct proto_node *entry, struct proto_record from)
{
	const struct proto_node *key = entry->members[0], *value = entry->members[1];
	struct proto_frame f;

	if (!reader_enter(&d->r, entry, from, &f))
		return false;
	put_word(d, key->type == PB_STRING ? "" : "\"");
	if (!put_value(d, key, get_single(d, &f, key)))
		return false;
	put_word(d, key->type == PB_STRING ? ":" : "\":");
	if (!put_value(d, value, get_single(d, &f, value)))
		return false;
	reader_leave(&d->r, &f);
	return true;
}

static bool open_level(struct decoder *d, const struct proto_node *where, const char *mark)
{
	put_word(d, mark);
	return d->depth++ < PLAIN_DEPTH_MAX || reader_fail(&d->r, where, "is nested too deeply");
}

static bool put_field(struct decoder *d, const struct proto_frame *f,
		      const struct proto_node *field)
{
	struct proto_values v = { .next = reader_first(&d->r, f, field) };
	bool is_map = proto_is_map(field);
	struct proto_record one;

	if (!v.next && field->label == LABEL_REQUIRED)
		return reader_fail(&d->r, field, "is required, but missing");
	if (!v.next && field->label == LABEL_OPTIONAL && proto_has_presence(field)) {
		put_word(d, "null");
		return true;
	}
	if (field->label != LABEL_REPEATED)
		return put_value(d, field, get_single(d, f, field));
	if (!open_level(d, field, is_map ? "{" : "["))
		return false;
	for (bool is_first = true; reader_next(&d->r, field, &v, &one); is_first = false) {
		if (!is_first)
			put_word(d, ",");
		d->has_keys |= is_map && !is_first;
		if (!(is_map ? put_entry(d, field->target, one) : put_value(d, field, one)))
			return false;
	}
	d->depth--;
	put_word(d, is_map ? "}" : "]");
	return !d->r.why;
}

static bool put_object(struct decoder *d, const struct proto_frame *f,
		       const struct proto_node *type)
{
	bool is_first = true;

	if (!steps_take(&d->r.steps, 4ULL * type->member_cnt + 4))
		return reader_fail(&d->r, type, "is too large when decoded");
	if (!open_level(d, type, "{"))
		return false;
	for (uint32_t i = 0; i < type->member_cnt; i++) {
		const struct proto_node *field = type->members[i];

		if (field->extended && !reader_first(&d->r, f, field))
			continue;
		if (!is_first)
			put_word(d, ",");
		is_first = false;
		put_word(d, "\"");
		if (field->extended)
			buf_printf(d->out, "[%s]", field->full_name + 1);
		else
			plain_put(d->out, field->name.data, field->name.len);
		put_word(d, "\":");
		if (!put_field(d, f, field))
			return false;
	}
	d->depth--;
	put_word(d, "}");
	return true;
}

/* Writes a timestamp or a decimal as a scalar. Returns false if it is out of range. */
static bool put_scalar_form(struct decoder *d, const struct proto_frame *f,
			    const struct proto_node *type)
{
	struct proto_record first = get_single(d, f, type->members[0]);
	uint32_t last = (uint32_t)get_single(d, f, type->members[type->member_cnt - 1]).value;

	if (type->form == FORM_DECIMAL)
		return plain_put_decimal(d->out, first.data ? first.data : (const uint8_t *)"",
					 first.value, last);
	return last < 1000000000 &&
	       plain_put_time(d->out, PLAIN_UTC,
			      (struct plain_instant){ (int64_t)first.value, last },
			      last % 1000 ? 9 : 6);
}

static bool put_message(struct decoder *d, const struct proto_node *type, struct proto_record from)
{
	struct proto_frame f;
	bool is_valid = true;
	uint32_t idx = 1;

	if (!reader_enter(&d->r, type, from, &f))
		return false;
	if (type->form == FORM_WRAPPER) {
		is_valid = put_field(d, &f, type->members[0]);
	} else if (type->form == FORM_VALUE) {
		/* If no later member is set, the last one is written as null. */
		while (idx + 1 < type->member_cnt && !reader_first(&d->r, &f, type->members[idx]))
			idx++;
		is_valid = put_field(d, &f, type->members[idx]);
	} else if (type->form == FORM_OBJECT || !put_scalar_form(d, &f, type)) {
		is_valid = put_object(d, &f, type);
	}
	reader_leave(&d->r, &f);
	return is_valid;
}

/* Names the message in the object that starts at `mark`, so that proto_encode() selects it again.
 */
static void put_type(const struct proto_node *type, struct buf *out, size_t mark)
{
	if (buf_err(out) || out->data[mark] != '{')
		return;
	out->len--;
	buf_printf(out, "%s\"@type\":\"%s\"}", out->len > mark + 1 ? "," : "", type->full_name + 1);
}

int proto_decode(const struct proto *p, const uint8_t *data, size_t len, struct buf *out,
		 char ret_sentence[SENTENCE_MAX])
{
	struct decoder d = { .r.steps = MAX(plain_limit(p->len, len) / 2,
					    steps_for_value(len) / 4 * 3),
			     .out = out,
			     .limit = out->len + plain_limit(p->len, len) };
	struct proto_record message;
	const struct proto_node *type = get_type(p, data, len, &message, ret_sentence);
	size_t mark = out->len;
	int r;

	if (!type)
		return -EBADMSG;
	put_message(&d, type, message);
	r = reader_finish(&d.r, ret_sentence);
	if (!r && type != p->file->root->messages[0])
		put_type(type, out, mark);
	return !r && d.has_keys ? plain_drop_repeats(out, mark, ret_sentence) : r;
}
