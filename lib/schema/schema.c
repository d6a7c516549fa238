#include "lib/schema/schema.h"

#include "lib/base/hash.h"
#include "lib/base/pattern.h"
#include "lib/record/json_scan.h"
#include "lib/schema/avro/avro.h"
#include "lib/schema/canonical.h"
#include "lib/schema/json/json_schema.h"
#include "lib/schema/plain.h"
#include "lib/schema/proto/proto.h"
#include "lib/schema/steps.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* The value tree is freed after a check if it has grown beyond this many nodes or bytes. */
#define REUSE_CNT_MAX 65536U

/* The last value whose rejection was expensive. A rejected write is validated again to find its bad
 * lines, which must not multiply the time that one value takes. */
struct rejection {
	size_t len; /* 0: none */
	uint64_t hash[2];
	char message[SENTENCE_MAX];
};

struct schema {
	enum schema_format format;
	struct sources sources; /* borrowed by the compiled form below */
	struct json_schema *json;
	struct avro *avro;
	struct proto *proto;
	struct json_tree value; /* the last value checked; its memory is reused */
	struct rejection rejection;
};

static const char *const format_names[] = { "any", "json", "avro", "protobuf" };

const char *schema_format_name(enum schema_format format)
{
	return format_names[format];
}

enum schema_format schema_format_find(const char *name)
{
	for (unsigned i = SCHEMA_JSON; i <= SCHEMA_PROTOBUF; i++)
		if (!strcmp(name, format_names[i]))
			return (enum schema_format)i;
	return SCHEMA_ANY;
}

static bool is_json_type(const struct json_node *n)
{
	static const char *const types[] = { "null",   "boolean", "object", "array",
					     "number", "integer", "string" };

	for (unsigned i = 0; i < ARRAY_CNT(types); i++)
		if (json_node_is(n, types[i]))
			return true;
	return n->type == JSON_ARRAY;
}

/* Detects the format. A string or an array is an Avro schema, and so is an object with a type that
 * JSON Schema does not have. */
static enum schema_format guess(const struct json_tree *t)
{
	static const char *const types[] = { "record", "enum", "fixed", "map",	 "bytes",
					     "int",    "long", "float", "double" };
	uint32_t at = json_tree_find(t, 0, "type"), items = json_tree_find(t, 0, "items");

	if (t->nodes->type == JSON_STRING || t->nodes->type == JSON_ARRAY)
		return SCHEMA_AVRO;
	if (items && t->nodes[items].type == JSON_STRING)
		return SCHEMA_AVRO;
	/* A record with a misspelled type should get Avro's error message. */
	if (at && json_tree_find(t, 0, "fields") && json_tree_find(t, 0, "name") &&
	    !is_json_type(&t->nodes[at]))
		return SCHEMA_AVRO;
	for (unsigned i = 0; at && i < ARRAY_CNT(types); i++)
		if (json_node_is(&t->nodes[at], types[i]))
			return SCHEMA_AVRO;
	return SCHEMA_JSON;
}

static int add_references(struct sources *all, const struct schema_reference *v, size_t cnt,
			  char ret_sentence[SENTENCE_MAX])
{
	size_t len = 0;
	int r = 0;

	for (size_t i = 0; i < cnt; i++)
		len += v[i].len + strlen(v[i].name);
	if (cnt > SCHEMA_REFERENCE_MAX || len > SCHEMA_REFERENCES_LEN_MAX)
		return sentence_refuse(
			ret_sentence,
			"schema: exceeds the limit of %u references or %u MiB in them",
			SCHEMA_REFERENCE_MAX, SCHEMA_REFERENCES_LEN_MAX >> 20);
	for (size_t i = 0; !r && i < cnt; i++) {
		size_t k = 0;

		while (strcmp(v[k].name, v[i].name))
			k++;
		if (k == i)
			r = sources_add(all, v[i].name, v[i].text, v[i].len);
		else if (v[k].len != v[i].len || memcmp(v[k].text, v[i].text, v[i].len))
			r = sentence_refuse(ret_sentence,
					    "reference \"%.64s\": names two different schemas",
					    v[i].name);
	}
	return r;
}

static int compile(struct schema *s, char ret_sentence[SENTENCE_MAX])
{
	int r;

	if (s->format == SCHEMA_ANY && proto_is_likely(s->sources.v->text, s->sources.v->len))
		s->format = SCHEMA_PROTOBUF;
	if (s->format == SCHEMA_PROTOBUF)
		return proto_new(&s->sources, &s->proto, ret_sentence);
	r = sources_parse(&s->sources, ret_sentence);
	if (r)
		return r;
	if (s->format == SCHEMA_ANY)
		s->format = guess(&s->sources.joined);
	return s->format == SCHEMA_AVRO ? avro_new(&s->sources, &s->avro, ret_sentence)
					: json_schema_new(&s->sources, &s->json, ret_sentence);
}

int schema_new_with(const char *text, size_t len, enum schema_format format,
		    const struct schema_reference *references, size_t reference_cnt,
		    struct schema **ret, char ret_sentence[SENTENCE_MAX])
{
	struct schema *s = calloc(1, sizeof(*s));
	int r;

	if (!s)
		return -ENOMEM;
	s->format = format;
	r = sources_add(&s->sources, "", text, len);
	if (!r)
		r = add_references(&s->sources, references, reference_cnt, ret_sentence);
	if (!r)
		r = compile(s, ret_sentence);
	if (r)
		schema_free(s);
	else
		*ret = s;
	return r;
}

int schema_new(const char *text, size_t len, enum schema_format format, struct schema **ret,
	       char ret_sentence[SENTENCE_MAX])
{
	return schema_new_with(text, len, format, NULL, 0, ret, ret_sentence);
}

void schema_free(struct schema *s)
{
	if (!s)
		return;
	json_schema_free(s->json);
	avro_free(s->avro);
	proto_free(s->proto);
	json_tree_fini(&s->value);
	sources_fini(&s->sources);
	free(s);
}

enum schema_format schema_format(const struct schema *s)
{
	return s->format;
}

int schema_canonical(const struct schema *s, struct buf *out)
{
	if (s->proto)
		proto_put_text(s->proto, out);
	else if (s->avro)
		canonical_put_avro(out, &s->sources.joined);
	else
		canonical_put_json(out, &s->sources.joined);
	return buf_err(out);
}

int schema_text(const struct schema *s, bool as_descriptor, struct buf *out)
{
	if (s->proto && as_descriptor)
		proto_put_descriptor(s->proto, out);
	else if (s->proto && proto_is_descriptor(s->proto))
		proto_put_text(s->proto, out);
	else
		buf_put(out, s->sources.v->text, s->sources.v->len);
	return buf_err(out);
}

bool schema_is_packed(const void *value, size_t len, uint32_t *ret)
{
	const uint8_t *p = value;

	if (len < SCHEMA_PACK_LEN || *p)
		return false;
	*ret = (uint32_t)p[1] << 24 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 8 | p[4];
	return true;
}

/* Validates JSON text. With `out`, the text is plain JSON, and its packed form is appended. */
static int check_text(struct schema *s, const void *text, size_t len, struct schema_budget *left,
		      struct buf *out, char ret_sentence[SENTENCE_MAX])
{
	int r = json_tree_parse(&s->value, text, len, ret_sentence);
	struct buf unused = { 0 };

	if (!r && s->json)
		r = json_schema_check(s->json, &s->value, left, ret_sentence);
	else if (!r && s->proto)
		r = proto_encode(s->proto, &s->value, &left->steps, out ? out : &unused,
				 ret_sentence);
	else if (!r)
		r = out ? avro_encode(s->avro, &s->value, &left->steps, out, ret_sentence)
			: avro_check(s->avro, &s->value, &left->steps, ret_sentence);
	if (!r && out && s->json)
		buf_put(out, text, len);
	buf_fini(&unused);
	if (s->value.cap > REUSE_CNT_MAX || s->value.decoded.cap > REUSE_CNT_MAX)
		json_tree_fini(&s->value);
	return r == -EINVAL || r == -ENODATA ? -EBADMSG : r;
}

/* `mode` separates the ways to interpret a value. */
static bool was_rejected(const struct rejection *last, const void *value, size_t len, uint64_t mode)
{
	uint64_t hash[2];

	if (!len || len != last->len)
		return false;
	hash_xxh3_128(value, len, mode, hash);
	return hash[0] == last->hash[0] && hash[1] == last->hash[1];
}

static int check(struct schema *s, const void *value, size_t len, bool packed,
		 struct schema_budget *all, struct buf *out, char ret_sentence[SENTENCE_MAX])
{
	uint64_t steps = MIN(all->steps, STEPS_TO_CHECK), work = MIN(all->work, PATTERN_WORK);
	struct schema_budget left = { steps + steps_for_value(len), work };
	uint64_t start = left.steps + left.work, mode = packed ? 1 : out ? 2 : 0;
	int r;

	if (was_rejected(&s->rejection, value, len, mode))
		return sentence_fail(ret_sentence, -EBADMSG, "%s", s->rejection.message);
	if (packed && s->avro)
		r = avro_check_bytes(s->avro, value, len, &left.steps, ret_sentence);
	else if (packed && s->proto)
		r = proto_check(s->proto, value, len, &left.steps, ret_sentence);
	else
		r = check_text(s, value, len, &left, out, ret_sentence);
	/* With less than the full budget, the same value could pass later. */
	if (r == -EBADMSG && steps == STEPS_TO_CHECK && work == PATTERN_WORK &&
	    start - left.steps - left.work > STEPS_TO_CHECK) {
		s->rejection.len = len;
		hash_xxh3_128(value, len, mode, s->rejection.hash);
		sentence_refuse(s->rejection.message, "%s", ret_sentence);
	}
	all->steps -= steps - MIN(steps, left.steps);
	all->work -= work - MIN(work, left.work);
	return r;
}

int schema_check(struct schema *s, const void *value, size_t len, bool packed,
		 struct schema_budget *all, char ret_sentence[SENTENCE_MAX])
{
	return check(s, value, len, packed, all, NULL, ret_sentence);
}

/* Discards the output after `mark` if the conversion failed. */
static int finish(struct buf *out, size_t mark, int r)
{
	r = buf_err(out) ? -ENOMEM : r;
	if (r)
		out->len = mark;
	return r;
}

int schema_encode(struct schema *s, uint32_t id, const void *json, size_t len,
		  struct schema_budget *all, struct buf *out, char ret_sentence[SENTENCE_MAX])
{
	size_t mark = out->len;

	buf_put_u8(out, 0);
	buf_put_le32(out, __builtin_bswap32(id));
	return finish(out, mark, check(s, json, len, false, all, out, ret_sentence));
}

static int decode_json(const uint8_t *text, size_t len, struct buf *out,
		       char ret_sentence[SENTENCE_MAX])
{
	struct buf scratch = { 0 };
	struct json_scanned value;
	size_t mark = out->len;
	bool is_valid = json_scan(text, len, PLAIN_DEPTH_MAX, &scratch, &value);
	int r = buf_err(&scratch);

	buf_fini(&scratch);
	if (!is_valid) {
		sentence_refuse(ret_sentence,
				"value: is not JSON, repeats a name, or is nested too deeply");
		return r ? r : -EBADMSG;
	}
	buf_put(out, value.text, value.len);
	for (size_t i = mark; value.has_line_break && i < out->len; i++)
		if (out->data[i] == '\n' || out->data[i] == '\r')
			out->data[i] = ' ';
	return 0;
}

int schema_decode(const struct schema *s, const void *value, size_t len, struct buf *out,
		  char ret_sentence[SENTENCE_MAX])
{
	const uint8_t *data = value;
	size_t mark = out->len;
	int r;

	PRE(len >= SCHEMA_PACK_LEN);
	data += SCHEMA_PACK_LEN;
	len -= SCHEMA_PACK_LEN;
	if (s->avro)
		r = avro_decode(s->avro, data, len, out, ret_sentence);
	else if (s->proto)
		r = proto_decode(s->proto, data, len, out, ret_sentence);
	else
		r = decode_json(data, len, out, ret_sentence);
	return finish(out, mark, r);
}

int schema_reads(const struct schema *reader, const struct schema *writer,
		 struct schema_budget *left, char ret_sentence[SENTENCE_MAX])
{
	if (reader->format != writer->format)
		return sentence_refuse(ret_sentence, "schema: the formats differ (%s and %s)",
				       schema_format_name(reader->format),
				       schema_format_name(writer->format));
	if (reader->proto)
		return proto_reads(reader->proto, writer->proto, &left->steps, ret_sentence);
	return reader->avro ? avro_reads(reader->avro, writer->avro, &left->steps, ret_sentence)
			    : json_schema_covers(reader->json, writer->json, left, ret_sentence);
}

int schema_may_follow(const struct schema *new_one, const struct schema *old, uint32_t version,
		      enum schema_compatibility compatibility, struct schema_budget *left,
		      char ret_sentence[SENTENCE_MAX])
{
	bool is_all = compatibility >= COMPATIBILITY_BACKWARD_ALL;
	unsigned wanted = compatibility - (is_all ? COMPATIBILITY_BACKWARD_ALL - 1 : 0);
	char why[SENTENCE_MAX];

	if (wanted & COMPATIBILITY_BACKWARD && schema_reads(new_one, old, left, why))
		return sentence_fail(
			ret_sentence, -EPERM,
			"the new schema is not backward compatible with version %u: %.200s",
			version, why);
	if (wanted & COMPATIBILITY_FORWARD && schema_reads(old, new_one, left, why))
		return sentence_fail(
			ret_sentence, -EPERM,
			"the new schema is not forward compatible with version %u: in %u, %.200s",
			version, version, why);
	return 0;
}

static_assert(COMPATIBILITY_FULL == (COMPATIBILITY_BACKWARD | COMPATIBILITY_FORWARD),
	      "they are bits");
