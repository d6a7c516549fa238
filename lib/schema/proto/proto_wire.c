/*
 * Protobuf's wire format.
 *
 * Fields can come in any order and more than once. A reader therefore first groups the records of a
 * message by field, applying the merge rules: the last value of a singular scalar wins, the records
 * of a singular message are merged, and a member of a oneof clears the other members.
 */
#include "lib/schema/proto/proto_impl.h"

#include <errno.h>

/* Cost of reading one record. */
#define RECORD_STEPS 3U

/* The records of one field. For a oneof, `first` is the index of its current member plus one. */
struct slot {
	uint32_t first, last;
};

static inline bool get_number(const uint8_t **p, const uint8_t *end, enum proto_wire wire,
			      uint64_t *ret)
{
	ptrdiff_t len = wire == WIRE_64 ? 8 : 4;

	if (wire == WIRE_VARINT)
		return varint_get(p, end, ret);
	if (end - *p < len)
		return false;
	*ret = wire == WIRE_64 ? le64_load(*p) : le32_load(*p);
	*p += len;
	return true;
}

static bool get_record(const uint8_t **p, const uint8_t *end, uint64_t *steps, unsigned depth,
		       struct proto_record *ret)
{
	struct proto_record inner;
	uint64_t tag;

	if (!steps_take(steps, RECORD_STEPS) || !varint_get(p, end, &tag) || tag < 8 ||
	    tag > UINT32_MAX || (tag & 7) > WIRE_32)
		return false;
	*ret = (struct proto_record){ .number = (uint32_t)tag >> 3, .wire = tag & 7, .data = *p };
	if (ret->wire == WIRE_GROUP_END)
		return depth;
	if (ret->wire == WIRE_LEN) {
		if (!varint_get(p, end, &ret->value) || ret->value > (uint64_t)(end - *p))
			return false;
		ret->data = *p;
		*p += ret->value;
		return true;
	}
	if (ret->wire != WIRE_GROUP)
		return get_number(p, end, ret->wire, &ret->value);
	do {
		ret->value = (uint64_t)(*p - ret->data);
		if (depth == PROTO_DEPTH_MAX || !get_record(p, end, steps, depth + 1, &inner))
			return false;
	} while (inner.wire != WIRE_GROUP_END);
	return inner.number == ret->number;
}

bool proto_get_record(const uint8_t **p, const uint8_t *end, uint64_t *steps,
		      struct proto_record *ret)
{
	return get_record(p, end, steps, 0, ret);
}

bool reader_fail(struct proto_reader *r, const struct proto_node *where, const char *why)
{
	if (!r->why) {
		r->why = why;
		r->where = where;
	}
	return false;
}

/* Records are numbered from 1. */
static struct proto_record *record_at(const struct proto_reader *r, uint32_t number)
{
	return (struct proto_record *)r->records.data + (number - 1);
}

static struct slot *slots_of(const struct proto_reader *r, const struct proto_frame *f)
{
	return (struct slot *)(r->slots.data + f->slots);
}

static bool add_record(struct proto_reader *r, const struct proto_node *type, struct slot *slots,
		       const struct proto_record *record)
{
	const struct proto_node *field = proto_find_number(type, record->number);
	struct slot *slot;
	uint32_t number;

	if (!field)
		return true;
	if (record->wire != proto_types[field->type].wire &&
	    (record->wire != WIRE_LEN || !proto_is_packable(field)))
		return reader_fail(r, field, "has the wrong wire type");
	plain_put(&r->records, record, sizeof(*record));
	if (r->records.err || !steps_take(&r->steps, RECORD_STEPS))
		return reader_fail(r, type, "is too large");
	if (field->oneof) {
		uint32_t *member = &slots[type->member_cnt + (uint32_t)field->oneof - 1].first;

		if (*member && *member != field->idx + 1)
			slots[*member - 1].first = 0;
		*member = field->idx + 1;
	}
	number = (uint32_t)(r->records.len / sizeof(*record));
	slot = &slots[field->idx];
	if (slot->first && (field->label == LABEL_REPEATED || proto_is_message(field)))
		record_at(r, slot->last)->next = number;
	else
		slot->first = number;
	slot->last = number;
	return true;
}

bool reader_enter(struct proto_reader *r, const struct proto_node *type, struct proto_record from,
		  struct proto_frame *ret)
{
	size_t cnt = (size_t)type->member_cnt + type->oneof_cnt + 1;

	*ret = (struct proto_frame){ r->records.len, r->slots.len };
	if (r->depth++ == PROTO_DEPTH_MAX)
		return reader_fail(r, type, "is nested too deeply");
	buf_put_zero(&r->slots, cnt * sizeof(struct slot));
	if (r->slots.err || !steps_take(&r->steps, LOOK_STEPS + cnt / 2))
		return reader_fail(r, type, "is too large");
	for (;; from = *record_at(r, from.next)) {
		const uint8_t *p = from.data, *end = from.value ? p + from.value : p;
		struct proto_record record;

		while (p != end) {
			if (!get_record(&p, end, &r->steps, 0, &record))
				return reader_fail(r, type, "is truncated or malformed");
			if (!add_record(r, type, slots_of(r, ret), &record))
				return false;
		}
		if (!from.next)
			return true;
	}
}

void reader_leave(struct proto_reader *r, const struct proto_frame *f)
{
	r->records.len = f->records;
	r->slots.len = f->slots;
	r->depth--;
}

uint32_t reader_first(const struct proto_reader *r, const struct proto_frame *f,
		      const struct proto_node *field)
{
	return slots_of(r, f)[field->idx].first;
}

bool reader_next(struct proto_reader *r, const struct proto_node *field, struct proto_values *v,
		 struct proto_record *ret)
{
	enum proto_wire wire = proto_types[field->type].wire;

	while (v->p == v->end) {
		if (!v->next)
			return false;
		*ret = *record_at(r, v->next);
		/* The records of a singular message stay linked, because they form one value. */
		v->next = field->label == LABEL_REPEATED ? ret->next : 0;
		ret->next = field->label == LABEL_REPEATED ? 0 : ret->next;
		if (ret->wire == wire)
			return true;
		v->p = ret->data;
		v->end = ret->data + ret->value;
	}
	*ret = (struct proto_record){ .wire = wire };
	return (steps_take(&r->steps, 2) && get_number(&v->p, v->end, wire, &ret->value)) ||
	       reader_fail(r, field, "is truncated or malformed");
}

int reader_finish(struct proto_reader *r, char ret_sentence[SENTENCE_MAX])
{
	bool is_out_of_memory = buf_err(&r->records) || buf_err(&r->slots);

	buf_fini(&r->records);
	buf_fini(&r->slots);
	if (is_out_of_memory || !r->why)
		return is_out_of_memory ? -ENOMEM : 0;
	if (!r->steps)
		sentence_refuse(ret_sentence, "value: " SCHEMA_TAKES_TOO_LONG);
	else if (r->where->kind == PROTO_MESSAGE)
		sentence_refuse(ret_sentence, "value: the Protobuf message %.100s %s",
				r->where->full_name + 1, r->why);
	else
		sentence_refuse(ret_sentence, "value: the Protobuf field %.80s.%.80s %s",
				r->where->parent->name.data, r->where->name.data, r->why);
	return -EBADMSG;
}

__int128 proto_get_integer(const struct proto_node *field, uint64_t value)
{
	const struct proto_type_info *type = &proto_types[field->type];

	if (field->type == PB_BOOL)
		return value != 0;
	if (type->family == PB_SINT64)
		return zigzag_decode(field->type == PB_SINT32 ? (uint32_t)value : value);
	if (!type->min)
		return value & type->max;
	return type->min == INT32_MIN ? (int32_t)value : (int64_t)value;
}

double proto_get_real(const struct proto_node *field, uint64_t value)
{
	double wide;
	float narrow;

	memcpy(&wide, &value, sizeof(wide));
	memcpy(&narrow, &value, sizeof(narrow));
	return field->type == PB_FLOAT ? narrow : wide;
}

void proto_put_tag(struct buf *out, int32_t number, enum proto_wire wire)
{
	varint_put(out, (uint64_t)number << 3 | wire);
}

void proto_put_integer(struct buf *out, const struct proto_node *field, __int128 v)
{
	const struct proto_type_info *type = &proto_types[field->type];

	if (type->wire == WIRE_32)
		buf_put_le32(out, (uint32_t)v);
	else if (type->wire == WIRE_64)
		buf_put_le64(out, (uint64_t)v);
	else
		varint_put(out,
			   type->family == PB_SINT64 ? zigzag_encode((int64_t)v) : (uint64_t)v);
}

void proto_put_floating(struct buf *out, const struct proto_node *field, double v)
{
	float narrow = (float)v;

	if (field->type == PB_FLOAT)
		buf_put(out, &narrow, sizeof(narrow));
	else
		buf_put(out, &v, sizeof(v));
}

void proto_put_bytes(struct buf *out, const void *data, size_t len)
{
	varint_put(out, len);
	buf_put(out, data, len);
}

size_t proto_begin(struct buf *out, int32_t number, bool is_group)
{
	proto_put_tag(out, number, is_group ? WIRE_GROUP : WIRE_LEN);
	if (!is_group)
		buf_put_u8(out, 0);
	return out->len;
}

/* proto_begin() left one byte for the length. A longer length moves the content. */
void proto_end(struct buf *out, int32_t number, bool is_group, size_t mark)
{
	size_t len = out->len - mark, more = 0;

	if (is_group) {
		proto_put_tag(out, number, WIRE_GROUP_END);
		return;
	}
	for (size_t rest = len >> 7; rest; rest >>= 7)
		more++;
	if (buf_reserve(out, more))
		return;
	if (more)
		memmove(out->data + mark + more, out->data + mark, len);
	out->len = mark - 1;
	varint_put(out, len);
	out->len += len;
}
