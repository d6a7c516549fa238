/*
 * Collects and merges problems, and formats them as the lines of `health`, as a metric and as a
 * message. docs/internals/wire-format.md specifies the message.
 */
#include "daemon/core/health_list.h"

#include "lib/base/hash.h"
#include "lib/base/metrics.h"
#include "lib/base/rfc3339.h"
#include "lib/base/utf8.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* In a message, the problems of one condition are only counted beyond this size, or beyond
 * twice this size for the first problem of an owner. */
#define ENCODED_SET_MAX 32768U
/* A timestamp that is less far ahead needs no action. */
#define FUTURE_MS 3600000

/* The first byte of a problem in a message. */
enum tag { TAG_END, TAG_PROBLEM, TAG_WITH_NAMED };

enum level { CRITICAL, WARNING, LEVEL_CNT };

static const char *const level_names[LEVEL_CNT] = { "critical", "warning" };

#define X(id, name, level, advice) { name, advice, level },
static const struct {
	const char *name, *advice;
	enum level level;
} conditions[HEALTH_CONDITION_CNT] = { HEALTH_CONDITIONS(X) };
#undef X

struct health_problem {
	struct health_problem *next;
	int64_t since_ms;
	uint64_t hash; /* of the path */
	struct acl_object on, named;
	const char *path, *cause;
	char strings[]; /* path, cause, on.name and named.name */
};

static uint64_t hash_path(const char *path)
{
	return hash_xxh3(path, strlen(path));
}

static struct health_problem *find(const struct health_set *set, const char *path)
{
	uint64_t hash = hash_path(path);

	for (struct health_problem *p = set->first; p; p = p->next)
		if (p->hash == hash && !strcmp(p->path, path))
			return p;
	return NULL;
}

static void add_unlisted(struct health_set *set, uint32_t cnt, int64_t since_ms)
{
	if (!set->unlisted_cnt || since_ms < set->unlisted_since_ms)
		set->unlisted_since_ms = since_ms;
	set->unlisted_cnt += cnt;
}

static void add_owner(struct health_owners *o, uint32_t uid)
{
	o->bits[uid / 8 % sizeof(o->bits)] |= (uint8_t)(1U << uid % 8);
}

/* One owner's problems must not hide from other owners that they have the same problem. */
static size_t limit_for(const struct health_owners *o, uint32_t uid, size_t limit)
{
	return o->bits[uid / 8 % sizeof(o->bits)] >> uid % 8 & 1 ? limit : 2 * limit;
}

static bool has_room(const struct health_set *set, uint32_t uid)
{
	return set->cnt < limit_for(&set->owners, uid, HEALTH_LISTED_MAX);
}

static bool is_before(const struct health_problem *a, const struct health_problem *b)
{
	return a->since_ms != b->since_ms ? a->since_ms < b->since_ms
					  : strcmp(a->path, b->path) < 0;
}

static void link_sorted(struct health_set *set, struct health_problem *p)
{
	struct health_problem **link = &set->first;

	while (*link && is_before(*link, p))
		link = &(*link)->next;
	p->next = *link;
	*link = p;
}

/* Inserts a copy. Without memory, the problem is only counted. */
static void insert(struct health_set *set, const struct health_problem *from)
{
	size_t len = strlen(from->path) + strlen(from->cause) + strlen(from->on.name) +
		     strlen(from->named.name) + 4;
	struct health_problem *p = malloc(sizeof(*p) + len);
	char *end;

	if (!p) {
		add_unlisted(set, 1, from->since_ms);
		return;
	}
	*p = *from;
	p->hash = hash_path(from->path);
	p->path = p->strings;
	p->cause = end = stpcpy(p->strings, from->path) + 1;
	p->on.name = end = stpcpy(end, from->cause) + 1;
	p->named.name = end = stpcpy(end, from->on.name) + 1;
	stpcpy(end, from->named.name);
	link_sorted(set, p);
	add_owner(&set->owners, p->on.uid);
	set->cnt++;
}

static void format_path(const struct health *h, struct health_object object,
			char ret[HEALTH_TEXT_MAX])
{
	if (object.path)
		snprintf(ret, HEALTH_TEXT_MAX, "%s", object.path);
	else if (!object.on && !h->node)
		snprintf(ret, HEALTH_TEXT_MAX, "mount");
	else if (!object.on)
		snprintf(ret, HEALTH_TEXT_MAX, "brokers/%u", h->node);
	else
		snprintf(ret, HEALTH_TEXT_MAX, "%s/%s",
			 object.on->type == ACL_TOPIC	? "topics"
			 : object.on->type == ACL_GROUP ? "groups"
							: "transactions",
			 object.on->name);
}

void health_report(struct health *h, enum health_condition condition, struct health_object object,
		   int64_t since_ms, const char *fmt, ...)
{
	const struct health_set *old = h->previous ? &h->previous->sets[condition] : NULL;
	struct health_set *set = &h->sets[condition];
	char path[HEALTH_TEXT_MAX], cause[HEALTH_TEXT_MAX];
	struct health_problem p = { .path = path, .cause = cause, .on.name = "", .named.name = "" };
	const struct health_problem *known;
	va_list args;

	if (!has_room(set, object.on ? object.on->uid : 0)) {
		add_unlisted(set, 1, old && old->unlisted_cnt ? old->unlisted_since_ms : h->now_ms);
		return;
	}
	format_path(h, object, path);
	if (find(set, path))
		return;
	known = old ? find(old, path) : NULL;
	p.since_ms = known ? known->since_ms : since_ms > 0 ? since_ms : h->now_ms;
	if (object.on)
		p.on = *object.on;
	if (object.named)
		p.named = *object.named;
	va_start(args, fmt);
	vsnprintf(cause, sizeof(cause), fmt, args);
	va_end(args);
	insert(set, &p);
}

void health_report_future(struct health *h, struct health_object topic, uint32_t partition,
			  int64_t end, int64_t ts_ms)
{
	if (ts_ms > h->now_ms + FUTURE_MS)
		health_report(h, HEALTH_RETENTION_BLOCKED, topic, 0,
			      "retention.ms deletes nothing in partition %u, because a record "
			      "before offset %lld has a timestamp %s in the future",
			      partition, (long long)end, health_age(ts_ms - h->now_ms).text);
}

/* Replaces the cause if it names an object that the reader may not see. */
static const char hidden_cause[] = "the details name an object that you may not describe";

static bool is_hidden(const struct acl_object *on, health_filter *may_describe, void *ctx)
{
	return on->type && !may_describe(ctx, on);
}

/* The objects of unlisted problems are unknown, so any of them may be hidden from the reader. */
static struct health_set without_hidden_count(struct health_set set, health_filter *may_describe,
					      void *ctx)
{
	if (set.unlisted_cnt && !may_describe(ctx, NULL)) {
		set.unlisted_cnt = 0;
		set.unlisted_since_ms = 0;
	}
	return set;
}

void health_fini(struct health *h)
{
	for (unsigned i = 0; i < HEALTH_CONDITION_CNT; i++) {
		for (struct health_problem *p = h->sets[i].first, *next; p; p = next) {
			next = p->next;
			free(p);
		}
		h->sets[i] = (struct health_set){ 0 };
	}
}

/* ---- Merging ---- */

/* Every node derives these from its own metadata and connections. */
static bool is_seen_everywhere(enum health_condition condition)
{
	return condition == HEALTH_NO_QUORUM || condition == HEALTH_BROKER_DOWN ||
	       condition == HEALTH_BROKER_UNCHECKED || condition == HEALTH_PARTITIONS_OFFLINE ||
	       condition == HEALTH_UNDER_REPLICATED || condition == HEALTH_BROKER_UNTRUSTED;
}

static void lower_since(struct health_set *set, struct health_problem *p, int64_t since_ms)
{
	struct health_problem **link = &set->first;

	if (since_ms >= p->since_ms)
		return;
	while (*link != p)
		link = &(*link)->next;
	*link = p->next;
	p->since_ms = since_ms;
	link_sorted(set, p);
}

static void merge_set(struct health_set *into, const struct health_set *from, bool adds)
{
	struct health_set rest = *from;

	for (const struct health_problem *p = from->first; p; p = p->next) {
		struct health_problem *known = find(into, p->path);

		if (known)
			lower_since(into, known, p->since_ms);
		else if (adds && has_room(into, p->on.uid))
			insert(into, p);
		else
			add_unlisted(&rest, 1, p->since_ms);
	}
	/* Both lists may have counted the same problems. */
	if (adds && rest.unlisted_cnt)
		add_unlisted(into, rest.unlisted_cnt - MIN(rest.unlisted_cnt, into->unlisted_cnt),
			     rest.unlisted_since_ms);
}

void health_merge(struct health *into, const struct health *from, bool keeps_own_view)
{
	for (unsigned i = 0; i < HEALTH_CONDITION_CNT; i++)
		merge_set(&into->sets[i], &from->sets[i],
			  !keeps_own_view || !is_seen_everywhere(i));
}

/* ---- The message ---- */

static void put_text(struct buf *out, const char *text)
{
	buf_put(out, text, strlen(text) + 1);
}

static void put_object(struct buf *out, const struct acl_object *on)
{
	buf_put_u8(out, (uint8_t)on->type);
	put_text(out, on->name);
	buf_put_le32(out, on->uid);
	buf_put_le32(out, on->gid);
	buf_put_le32(out, on->mode);
}

static void encode_problem(const struct health_problem *p, bool hides_cause, struct buf *out)
{
	bool has_named = p->named.type && !hides_cause;

	buf_put_u8(out, has_named ? TAG_WITH_NAMED : TAG_PROBLEM);
	put_text(out, p->path);
	put_text(out, hides_cause ? hidden_cause : p->cause);
	buf_put_le64(out, (uint64_t)p->since_ms);
	put_object(out, &p->on);
	if (has_named)
		put_object(out, &p->named);
}

static void encode_set(const struct health *h, unsigned condition, health_filter *may_describe,
		       void *ctx, struct buf *out)
{
	struct health_set rest = without_hidden_count(h->sets[condition], may_describe, ctx);
	struct health_owners owners = { 0 };
	size_t start = out->len;

	put_text(out, conditions[condition].name);
	for (const struct health_problem *p = rest.first; p; p = p->next) {
		if (is_hidden(&p->on, may_describe, ctx))
			continue;
		if (out->len - start > limit_for(&owners, p->on.uid, ENCODED_SET_MAX)) {
			add_unlisted(&rest, 1, p->since_ms);
			continue;
		}
		add_owner(&owners, p->on.uid);
		encode_problem(p, is_hidden(&p->named, may_describe, ctx), out);
	}
	buf_put_u8(out, TAG_END);
	buf_put_le32(out, rest.unlisted_cnt);
	buf_put_le64(out, (uint64_t)rest.unlisted_since_ms);
}

void health_encode(const struct health *h, health_filter *may_describe, void *ctx, struct buf *out)
{
	for (unsigned i = 0; i < HEALTH_CONDITION_CNT; i++)
		if (h->sets[i].cnt || h->sets[i].unlisted_cnt)
			encode_set(h, i, may_describe, ctx, out);
}

static const char *get_text(struct cursor *c)
{
	size_t max = MIN(cur_left(c), (size_t)HEALTH_TEXT_MAX);
	size_t len = max ? strnlen((const char *)c->data + c->pos, max) : 0;

	if (len < max)
		return cur_get(c, len + 1);
	c->err = -EBADMSG;
	return "";
}

static void get_object(struct cursor *c, struct acl_object *ret)
{
	ret->type = (enum acl_resource)cur_get_u8(c);
	ret->name = get_text(c);
	ret->uid = cur_get_le32(c);
	ret->gid = cur_get_le32(c);
	ret->mode = cur_get_le32(c);
	if (ret->type && !acl_resource_name(ret->type))
		c->err = -EBADMSG;
}

static void decode_problem(struct cursor *c, uint8_t tag, struct health_set *set)
{
	struct health_problem p = { .path = get_text(c), .named.name = "" };

	p.cause = get_text(c);
	p.since_ms = (int64_t)cur_get_le64(c);
	get_object(c, &p.on);
	if (tag == TAG_WITH_NAMED)
		get_object(c, &p.named);
	if (!*p.path)
		c->err = -EBADMSG;
	if (!c->err && set && set->cnt < 2 * HEALTH_LISTED_MAX && !find(set, p.path))
		insert(set, &p);
}

int health_decode(const void *data, size_t len, struct health *h)
{
	struct cursor c = cur_of(data, len);

	while (cur_left(&c)) {
		const char *name = get_text(&c);
		struct health_set *set = NULL; /* a later release has more conditions */
		uint32_t unlisted_cnt;
		int64_t since_ms;

		for (unsigned i = 0; i < HEALTH_CONDITION_CNT; i++)
			if (!strcmp(name, conditions[i].name))
				set = &h->sets[i];
		for (uint8_t tag; (tag = cur_get_u8(&c)) != TAG_END;)
			decode_problem(&c, tag, set);
		unlisted_cnt = cur_get_le32(&c);
		since_ms = (int64_t)cur_get_le64(&c);
		if (set && unlisted_cnt)
			add_unlisted(set, unlisted_cnt, since_ms);
	}
	return c.err;
}

/* ---- The file and the metric ---- */

/* Keeps a line one line of valid UTF-8, and a path one word. */
static void put_escaped(struct buf *out, const char *text, bool is_path)
{
	const uint8_t *s = (const uint8_t *)text;

	for (size_t left = strlen(text), len; left; s += len, left -= len) {
		bool is_control;

		len = utf8_char_len(s, left);
		is_control = !len || *s < ' ' || *s == 0x7f || (*s == 0xc2 && s[1] < 0xa0);
		if (is_path && (is_control || *s == ' ' || *s == '%')) {
			len = 1;
			buf_printf(out, "%%%02X", *s);
		} else if (is_control) {
			len += !len;
			buf_put_u8(out, *s == '\n' || *s == '\t' ? ' ' : '?');
		} else {
			buf_put(out, s, len);
		}
	}
}

static void put_line(struct buf *out, unsigned condition, const char *path, int64_t since_ms,
		     const char *cause)
{
	char since[RFC3339_LEN + 1];

	rfc3339_encode(since_ms, since);
	buf_printf(out, "%s %s ", level_names[conditions[condition].level],
		   conditions[condition].name);
	put_escaped(out, path, true);
	buf_printf(out, " since=%.19sZ: ", since);
	put_escaped(out, cause, false);
	buf_printf(out, "; %s\n", conditions[condition].advice);
}

static void put_set(const struct health *h, unsigned condition, health_filter *may_describe,
		    void *ctx, struct buf *out)
{
	struct health_set rest = without_hidden_count(h->sets[condition], may_describe, ctx);
	unsigned printed_cnt = 0;
	char cause[80];

	for (const struct health_problem *p = rest.first; p; p = p->next) {
		if (is_hidden(&p->on, may_describe, ctx))
			continue;
		if (printed_cnt++ < HEALTH_PRINTED_MAX)
			put_line(out, condition, p->path, p->since_ms,
				 is_hidden(&p->named, may_describe, ctx) ? hidden_cause : p->cause);
		else
			add_unlisted(&rest, 1, p->since_ms);
	}
	if (!rest.unlisted_cnt)
		return;
	snprintf(cause, sizeof(cause), "at least %s more are not listed",
		 health_count(rest.unlisted_cnt).text);
	put_line(out, condition, "more", rest.unlisted_since_ms, cause);
}

void health_print(const struct health *h, health_filter *may_describe, void *ctx, struct buf *out)
{
	for (enum level level = 0; level < LEVEL_CNT; level++)
		for (unsigned i = 0; i < HEALTH_CONDITION_CNT; i++)
			if (conditions[i].level == level)
				put_set(h, i, may_describe, ctx, out);
}

void health_print_hidden(const struct health *h, health_filter *may_describe, void *ctx,
			 struct buf *out)
{
	struct health_set hidden = { 0 };
	char since[RFC3339_LEN + 1];

	for (const struct health_set *set = h->sets; set < h->sets + HEALTH_CONDITION_CNT; set++) {
		if (set->unlisted_cnt && !may_describe(ctx, NULL))
			add_unlisted(&hidden, set->unlisted_cnt, set->unlisted_since_ms);
		for (const struct health_problem *p = set->first; p; p = p->next)
			if (is_hidden(&p->on, may_describe, ctx))
				add_unlisted(&hidden, 1, p->since_ms);
	}
	if (!hidden.unlisted_cnt)
		return;
	rfc3339_encode(hidden.unlisted_since_ms, since);
	buf_printf(out,
		   "warning hidden more since=%.19sZ: problems that you may not see: %s; ask an "
		   "administrator, or get describe on the cluster\n",
		   since, health_count(hidden.unlisted_cnt).text);
}

void health_put_metric(const struct health *h, struct buf *out)
{
	metrics_family(out, "topicfs_health_problems", "gauge", "",
		       "Current problems that this broker reports in the health file.");
	for (unsigned i = 0; i < HEALTH_CONDITION_CNT; i++)
		buf_printf(out, "topicfs_health_problems{name=\"%s\",level=\"%s\"} %u\n",
			   conditions[i].name, level_names[conditions[i].level],
			   h->sets[i].cnt + h->sets[i].unlisted_cnt);
}

struct health_word health_age(int64_t ms)
{
	long long s = ms > 0 ? ms / 1000 : 0;
	struct health_word w;

	if (s < 120)
		snprintf(w.text, sizeof(w.text), "%llds", s);
	else if (s < 2 * 3600)
		snprintf(w.text, sizeof(w.text), "%lldm", s / 60);
	else if (s < 2 * 86400)
		snprintf(w.text, sizeof(w.text), "%lldh", s / 3600);
	else
		snprintf(w.text, sizeof(w.text), "%lldd", s / 86400);
	return w;
}

struct health_word health_count(uint64_t cnt)
{
	struct health_word w = { 0 };
	char digits[24], *end = w.text;
	int len = snprintf(digits, sizeof(digits), "%llu", (unsigned long long)cnt);

	for (int i = 0; i < len; i++) {
		if (i && (len - i) % 3 == 0)
			*end++ = ',';
		*end++ = digits[i];
	}
	return w;
}

struct health_word health_size(uint64_t bytes)
{
	static const char *const units[] = { "B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB" };
	double value = (double)bytes;
	struct health_word w;
	unsigned unit = 0;

	for (; value >= 1024; unit++)
		value /= 1024;
	snprintf(w.text, sizeof(w.text), "%.*f %s", unit ? 1 : 0, value, units[unit]);
	return w;
}
