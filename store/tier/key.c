#include "store/tier/key.h"

#include "lib/base/hash.h"
#include "lib/base/hex.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define KEY_SIZE (BUCKET_KEY_MAX + 1)
#define ID_LEN 16U

static const char digits[] = "0123456789abcdef";
static const char *const suffixes[] = { [TIER_RANGE] = ".data.zst",
					[TIER_MANIFEST] = ".manifest",
					[TIER_PAGE] = ".page" };

uint64_t tier_seed(const struct tier_owner *o)
{
	return hash_xxh3_seed(o->topic_id, sizeof(o->topic_id), o->partition);
}

void tier_id_format(const uint8_t id[16], char ret[TIER_ID_TEXT_LEN + 1])
{
	hex_put(id, ID_LEN, ret);
}

void tier_prefix_all(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1])
{
	char id[2 * ID_LEN + 1];

	tier_id_format(incarnation, id);
	snprintf(ret, KEY_SIZE, "%s/topics/", id);
}

void tier_prefix_partition(const uint8_t incarnation[16], const struct tier_owner *o,
			   char ret[BUCKET_KEY_MAX + 1])
{
	char id[2 * ID_LEN + 1];
	size_t len;

	tier_prefix_all(incarnation, ret);
	len = strlen(ret);
	tier_id_format(o->topic_id, id);
	snprintf(ret + len, KEY_SIZE - len, "%.*s/%s/%" PRIu32 "/", TOPIC_NAME_MAX, o->topic, id,
		 o->partition);
}

void tier_key_format(const struct tier_owner *o, const struct tier_name *name,
		     char ret[BUCKET_KEY_MAX + 1])
{
	size_t len;

	PRE(name->kind != TIER_NONE);
	tier_prefix_partition(name->stamp.incarnation, o, ret);
	len = strlen(ret);
	snprintf(ret + len, KEY_SIZE - len,
		 "%020" PRId64 "-%020" PRId64 "-e%" PRId32 "-g%" PRIu64 "-%016" PRIx64 "%s",
		 name->start, name->end, name->stamp.leader_epoch, name->stamp.generation,
		 name->stamp.random, suffixes[name->kind]);
}

/* The parser is lenient, because tier_key_parse() formats the result and compares it. */

static void skip(const char **at, const char *text)
{
	if (!strncmp(*at, text, strlen(text)))
		*at += strlen(text);
}

static void take_id(const char **at, uint8_t ret[ID_LEN])
{
	for (unsigned i = 0; i < 2 * ID_LEN && **at; i++) {
		const char *digit = strchr(digits, *(*at)++);

		ret[i / 2] = (uint8_t)(ret[i / 2] << 4 | (digit ? digit - digits : 0));
	}
}

bool tier_id_parse(const char *text, uint8_t ret[16])
{
	if (strspn(text, digits) != TIER_ID_TEXT_LEN || text[TIER_ID_TEXT_LEN])
		return false;
	memset(ret, 0, ID_LEN);
	take_id(&text, ret);
	return true;
}

static uint64_t take_number(const char **at, const char *before, int base)
{
	uint64_t value;
	char *end;

	skip(at, before);
	value = strtoull(*at, &end, base);
	*at = end;
	return value;
}

int tier_key_parse(const char *key, struct tier_key *ret)
{
	struct tier_key k = { 0 };
	struct tier_owner o = { .topic = k.topic };
	struct tier_name *n = &k.name;
	char again[KEY_SIZE];
	const char *at = key;
	size_t len;

	take_id(&at, n->stamp.incarnation);
	skip(&at, "/topics/");
	len = strcspn(at, "/");
	if (!len || len > TOPIC_NAME_MAX)
		return -EINVAL;
	memcpy(k.topic, at, len);
	at += len;
	skip(&at, "/");
	take_id(&at, k.topic_id);
	k.partition = (uint32_t)take_number(&at, "/", 10);
	n->start = (int64_t)take_number(&at, "/", 10);
	n->end = (int64_t)take_number(&at, "-", 10);
	n->stamp.leader_epoch = (int32_t)take_number(&at, "-e", 10);
	n->stamp.generation = take_number(&at, "-g", 10);
	n->stamp.random = take_number(&at, "-", 16);
	for (enum tier_kind kind = TIER_RANGE; kind <= TIER_PAGE; kind++)
		if (!strcmp(at, suffixes[kind]))
			n->kind = kind;
	if (!n->kind || n->start < 0 || n->end < n->start || n->stamp.leader_epoch < 0)
		return -EINVAL;
	memcpy(o.topic_id, k.topic_id, ID_LEN);
	o.partition = k.partition;
	tier_key_format(&o, n, again);
	if (strcmp(key, again) != 0)
		return -EINVAL;
	*ret = k;
	return 0;
}
