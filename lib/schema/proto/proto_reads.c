/*
 * Compatibility of Protobuf schemas, with the same outcomes as Confluent's registry. Messages are
 * matched by name and fields by number. docs/guides/schemas.md lists the rules.
 */
#include "lib/schema/proto/proto_impl.h"

#include <errno.h>
#include <search.h>
#include <stdlib.h>

#define FIELD_STEPS 20U
#define PAIR_STEPS 100U

/* Two messages to compare. Fields can chain many messages, so pairs are queued, not recursed. */
struct pair {
	const struct proto_node *reader, *writer;
	struct pair *next;
};

struct comparison {
	const struct proto *reader;
	void *known; /* tsearch(3) tree that owns the pairs */
	struct pair *queue;
	uint64_t *steps;
	char *message;
};

static int compare_pairs(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct pair, next));
}

static int incompatible(struct comparison *c, const struct proto_node *n, const char *why)
{
	if (n->kind == PROTO_MESSAGE)
		return sentence_refuse(c->message, "message %.100s %s", n->full_name + 1, why);
	return sentence_refuse(c->message, "field %.60s.%.60s (%d) %s", n->parent->name.data,
			       n->name.data, n->number, why);
}

static int enqueue(struct comparison *c, const struct proto_node *reader,
		   const struct proto_node *writer)
{
	struct pair *pair = malloc(sizeof(*pair)), **known = NULL;

	steps_take(c->steps, PAIR_STEPS);
	if (pair) {
		*pair = (struct pair){ reader, writer, c->queue };
		known = tsearch(pair, &c->known, compare_pairs);
	}
	if (known && *known == pair)
		c->queue = pair;
	else
		free(pair);
	return known ? 0 : -ENOMEM;
}

/* Queues the messages that the writer defines in a file or a message. */
static int enqueue_nested(struct comparison *c, const struct proto_node *scope,
			  const struct proto_node *writer)
{
	int r = 0;

	for (uint32_t i = 0; !r && i < writer->message_cnt; i++) {
		const struct proto_node *old = writer->messages[i];
		const struct proto_node *n =
			proto_find(c->reader, scope, old->name.data, old->name.len);

		steps_take(c->steps, FIELD_STEPS);
		if (old->is_map_entry)
			continue;
		if (!n || n->kind != PROTO_MESSAGE ||
		    (writer->kind == PROTO_FILE && n->file != c->reader->file))
			return incompatible(c, old, "is missing");
		r = enqueue(c, n, old);
	}
	return r;
}

/* The name without its package. */
static const char *local_name(const struct proto_node *type)
{
	size_t len = type->file->root->type_name.len;

	return type->full_name + (len ? len + 1 : 0);
}

/* Whether the text of the field has a label. */
static bool has_label(const struct proto_node *field)
{
	return field->label == LABEL_REPEATED || field->is_optional3 ||
	       (!field->file->is_proto3 && !field->oneof && !field->parent->is_map_entry);
}

static int compare_fields(struct comparison *c, const struct proto_node *n,
			  const struct proto_node *old)
{
	enum proto_type family = proto_types[n->type].family;

	if (family != proto_types[old->type].family || proto_is_map(n) != proto_is_map(old))
		return incompatible(c, n, "has an incompatible type");
	if (proto_is_message(n) && !proto_is_map(n) &&
	    strcmp(local_name(n->target), local_name(old->target)) != 0)
		return incompatible(c, n, "has another message type");
	if (proto_is_message(n))
		return enqueue(c, n->target, old->target);
	if (family != PB_BYTES && has_label(n) && has_label(old) && n->label != old->label)
		return incompatible(c, n, "is a number whose label has changed");
	return 0;
}

/* Extensions do not take part in the comparison. */
static const struct proto_node *find_field(const struct proto_node *type, int32_t number)
{
	const struct proto_node *field = proto_find_number(type, number);

	return field && field->kind == PROTO_FIELD ? field : NULL;
}

/* Returns the index after the members of the oneof that starts at idx, or after a single field. */
static uint32_t group_end(const struct proto_node *type, uint32_t idx)
{
	int32_t oneof = type->members[idx]->oneof;

	return idx + (oneof ? type->oneofs[oneof - 1]->member_cnt : 1);
}

/* A oneof must keep all of its fields, unless it is removed together with all of them. */
static int compare_removed(struct comparison *c, const struct pair *pair, uint32_t idx)
{
	const struct proto_node *first = pair->writer->members[idx], *lost = NULL, *oneof, *same;
	bool survives = false;

	for (uint32_t i = idx; i < group_end(pair->writer, idx); i++) {
		if (find_field(pair->reader, pair->writer->members[i]->number))
			survives = true;
		else
			lost = pair->writer->members[i];
	}
	if (lost && lost->label == LABEL_REQUIRED)
		return incompatible(c, lost, "is required, but missing");
	if (!lost || !first->oneof || first->is_optional3)
		return 0;
	oneof = pair->writer->oneofs[first->oneof - 1];
	same = proto_find(c->reader, pair->reader, oneof->name.data, oneof->name.len);
	if (survives || (same && same->kind == PROTO_ONEOF))
		return incompatible(c, lost, "is missing from its oneof");
	return 0;
}

/* Fields that could be set together must not end up in one oneof. */
static int compare_present(struct comparison *c, const struct pair *pair, uint32_t idx)
{
	const struct proto_node *previous = NULL;
	int r = 0;

	for (uint32_t i = idx; !r && i < group_end(pair->reader, idx); i++) {
		const struct proto_node *n = pair->reader->members[i];
		const struct proto_node *old = find_field(pair->writer, n->number);

		if (!old && n->label == LABEL_REQUIRED)
			return incompatible(c, n, "is new and required");
		if (!old)
			continue;
		if (previous && (!old->oneof || old->oneof != previous->oneof))
			return incompatible(c, n, "is now in a oneof with another existing field");
		previous = old;
		r = compare_fields(c, n, old);
	}
	return r;
}

static int compare_messages(struct comparison *c, const struct pair *pair)
{
	const struct proto_node *reader = pair->reader, *writer = pair->writer;
	int r = 0;

	if (!steps_take(c->steps, FIELD_STEPS * (1ULL + reader->member_cnt + writer->member_cnt)))
		return sentence_refuse(c->message, "schema: is too complex to compare");
	for (uint32_t i = 0; !r && i < writer->member_cnt && !writer->members[i]->extended;
	     i = group_end(writer, i))
		r = compare_removed(c, pair, i);
	for (uint32_t i = 0; !r && i < reader->member_cnt && !reader->members[i]->extended;
	     i = group_end(reader, i))
		r = compare_present(c, pair, i);
	return r ? r : enqueue_nested(c, reader, writer);
}

int proto_reads(const struct proto *reader, const struct proto *writer, uint64_t *steps,
		char ret_sentence[SENTENCE_MAX])
{
	struct comparison c = { .reader = reader, .steps = steps, .message = ret_sentence };
	const struct proto_node *root = reader->file->root, *old = writer->file->root;
	int r;

	if (strcmp(root->scope ? root->scope->full_name : "",
		   old->scope ? old->scope->full_name : "") != 0)
		return sentence_refuse(ret_sentence, "schema: the packages differ");
	r = enqueue_nested(&c, root->scope, old);
	while (!r && c.queue) {
		const struct pair *pair = c.queue;

		c.queue = pair->next;
		r = compare_messages(&c, pair);
	}
	tdestroy(c.known, free);
	return r == -ENOMEM ? sentence_refuse(ret_sentence, "schema: out of memory") : r;
}
