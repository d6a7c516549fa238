/* The requests of queries, and their responses; see query_impl.h. */
#include "programs/mirror/source/query_impl.h"

#include <errno.h>
#include <stdlib.h>

/* The topics or groups of one request, if its response has many fields for each. */
#define NAMES_MAX 200U
enum { RESOURCE_TOPIC = 2, ACL_ANY = 1, KEY_GROUP = 0 };
/* The origins of a setting. Those in between are the broker's configuration. */
enum { SOURCE_TOPIC_CONFIG = 1, SOURCE_DEFAULT_CONFIG = 5 };
enum { MANY_COORDINATORS_SINCE = 4, MANY_GROUPS_SINCE = 8 };

/* ---- Results ---- */

static void fail(struct source *s, struct item *it, int error, const char *operation)
{
	char why[SENTENCE_MAX];

	explain_error(error, it->name, operation, why);
	source_item_fail(s, it, error, why);
}

static void put_row(struct query *y, const struct mirror_row *row)
{
	y->is_too_large = y->is_too_large || y->results.len > MIRROR_DATA_MAX;
	if (!y->is_too_large)
		mirror_row_put(&y->results, row);
}

/* Gives the rows from `pos` on to the item, if it is still waiting for them. Accepts NULL. */
static void end_item(struct source *s, const struct errand *e, const struct call *q,
		     struct item *it, size_t pos, int error)
{
	struct buf *results = &e->query->results;

	if (!it || it->state != ITEM_LOCATED || q->in.err) {
		results->len = pos;
	} else if (error) {
		results->len = pos;
		fail(s, it, error, e->kind == REQUEST_CONFIGS ? "DescribeConfigs" : "Describe");
	} else {
		it->state = ITEM_DONE;
		it->error = ERROR_NONE;
		it->pos = pos;
		it->len = results->len - pos;
	}
}

static int compare_name(const void *name, const void *item)
{
	return word_compare(*(const struct word *)name, (*(struct item *const *)item)->name);
}

static struct item *find_item(const struct errand *e, struct word name)
{
	struct item **found = (struct item **)bsearch(&name, (void *)e->items, e->cnt,
						      sizeof(void *), compare_name);

	return found ? *found : NULL;
}

/* ---- Topics and offsets ---- */

static size_t put_metadata(struct source *s, const struct errand *e, struct call *q)
{
	struct buf names = { 0 };

	for (size_t i = 0; e->query->kind == QUERY_OFFSETS && i < e->cnt; i++)
		buf_put(&names, &e->items[i]->name, sizeof(struct word));
	source_check(s, &names);
	layout_put_request(q, e->query->kind == QUERY_TOPICS ? NULL : &names);
	buf_fini(&names);
	return e->cnt;
}

static void list_topics(struct query *y, const struct layout *l)
{
	const struct layout_topic *v = (const struct layout_topic *)l->topics.data;

	for (size_t i = 0; i < l->topics.len / sizeof(*v); i++) {
		struct mirror_row row = { .name = v[i].name,
					  .partition = (int32_t)v[i].cnt,
					  .error = v[i].error,
					  .num = { v[i].is_internal } };
		char why[SENTENCE_MAX], name[TOPIC_TEXT_LEN];

		if (!topic_name_of(row.name, name) || (i && !word_compare(v[i - 1].name, row.name)))
			continue;
		memcpy(row.id, v[i].id, sizeof(row.id));
		if (row.error) {
			explain_error(row.error, row.name, "Describe", why);
			row.text = word_of(why);
		}
		put_row(y, &row);
	}
}

static void locate_partition(struct source *s, struct item *it, const struct layout *l)
{
	const struct layout_topic *t = layout_find_topic(l, it->name);
	const struct layout_partition *p =
		t ? layout_find_partition(l, t, it->row.partition) : NULL;

	it->node = p ? source_node_find(s, p->leader_id) : NULL;
	if (t && t->error) {
		fail(s, it, t->error, "Describe");
	} else if (t && layout_has_id(t->id) && layout_has_id(it->row.id) &&
		   memcmp(t->id, it->row.id, sizeof(t->id)) != 0) {
		fail(s, it, ERROR_UNKNOWN_TOPIC_ID, "Describe");
	} else if (!it->node) {
		fail(s, it, t && !p ? ERROR_UNKNOWN_TOPIC_OR_PARTITION : ERROR_LEADER_NOT_AVAILABLE,
		     "Describe");
	} else {
		it->state = ITEM_LOCATED;
		it->leader_epoch = p->leader_epoch;
	}
}

static void get_metadata(struct source *s, const struct errand *e, struct call *q)
{
	struct query *y = e->query;
	size_t pos = y->results.len;
	struct layout l;
	bool is_valid = source_nodes_read(s, q, &l);

	if (is_valid && y->kind == QUERY_TOPICS) {
		list_topics(y, &l);
		end_item(s, e, q, e->items[0], pos, ERROR_NONE);
	} else if (is_valid && y->kind == QUERY_GROUPS) {
		e->items[0]->state = ITEM_LOCATED;
	} else if (is_valid) {
		for (size_t i = 0; i < e->cnt; i++)
			locate_partition(s, e->items[i], &l);
	}
	layout_fini(&l);
}

/* Returns an owned array, or NULL. */
static struct place *places_of(struct source *s, const struct errand *e)
{
	struct place *v = source_alloc(s, e->cnt * sizeof(*v));

	for (size_t i = 0; v && i < e->cnt; i++)
		v[i] = (struct place){ .topic = e->items[i]->name,
				       .partition = e->items[i]->row.partition,
				       .leader_epoch = e->items[i]->leader_epoch,
				       .asked = e->items[i]->variant };
	return v;
}

static size_t put_offsets(struct source *s, const struct errand *e, struct call *q)
{
	struct place *v = places_of(s, e);
	size_t cnt = 1;

	/* Kafka rejects a partition that is named twice. */
	while (v && cnt < e->cnt && places_compare(&v[cnt - 1], &v[cnt]))
		cnt++;
	if (v)
		places_put(q, v, cnt);
	free(v);
	return cnt;
}

static void get_offsets(struct source *s, const struct errand *e, struct call *q)
{
	struct place *v = places_of(s, e);

	if (v)
		places_get(q, v, e->cnt);
	for (size_t i = 0; v && i < e->cnt; i++) {
		struct mirror_row row = e->items[i]->row;
		size_t pos = e->query->results.len;

		row.num[0] = v[i].offset;
		put_row(e->query, &row);
		end_item(s, e, q, e->items[i], pos, v[i].error);
	}
	free(v);
}

/* ---- Settings ---- */

static size_t put_configs(const struct errand *e, struct call *q)
{
	size_t cnt = MIN(e->cnt, (size_t)NAMES_MAX);

	out_cnt(q, (int32_t)cnt);
	for (size_t i = 0; i < cnt; i++) {
		out_i8(q, RESOURCE_TOPIC);
		out_text(q, e->items[i]->name);
		out_cnt(q, -1); /* all settings */
		out_tags(q);
	}
	out_i8(q, false); /* synonyms */
	if (q->version >= 3)
		out_i8(q, false); /* documentation */
	out_tags(q);
	return cnt;
}

static void get_config(struct query *y, struct call *q, struct word topic)
{
	struct mirror_row row = { .name = topic, .key = in_text(q) };
	int8_t origin;

	row.text = in_text(q);
	in_i8(q); /* read-only */
	origin = in_i8(q);
	row.num[0] = origin == SOURCE_TOPIC_CONFIG;
	row.num[1] = origin > SOURCE_TOPIC_CONFIG && origin < SOURCE_DEFAULT_CONFIG;
	in_i8(q); /* sensitive */
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		in_text(q); /* a synonym's name, value and source */
		in_text(q);
		in_i8(q);
		in_tags(q);
	}
	if (q->version >= 3) {
		in_i8(q);   /* type */
		in_text(q); /* documentation */
	}
	in_tags(q);
	put_row(y, &row);
}

static void get_configs(struct source *s, const struct errand *e, struct call *q)
{
	in_i32(q); /* throttle time */
	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		size_t pos = e->query->results.len;
		int error = in_i16(q);
		struct item *it;

		in_text(q); /* error message */
		in_i8(q);   /* resource type */
		it = find_item(e, in_text(q));
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
			get_config(e->query, q, it ? it->name : word_of(""));
		in_tags(q);
		end_item(s, e, q, it, pos, error);
	}
}

/* ---- Groups ---- */

static size_t put_groups(struct call *q)
{
	if (q->version >= 4)
		out_cnt(q, 0); /* any state */
	if (q->version >= 5)
		out_cnt(q, 0); /* any type */
	out_tags(q);
	return 1;
}

static void get_groups(struct source *s, const struct errand *e, struct call *q)
{
	size_t pos = e->query->results.len;
	int error;

	in_i32(q); /* throttle time */
	error = in_i16(q);
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct mirror_row row = { .key = in_text(q), .name = word_of("classic") };
		struct word type = { 0 };
		char lower[16];

		row.text = in_text(q);
		if (q->version >= 4)
			in_text(q); /* state */
		if (q->version >= 5)
			type = in_text(q);
		in_tags(q);
		if (type.len)
			row.name = (struct word){ lower, MIN(type.len, sizeof(lower)) };
		for (size_t i = 0; i < MIN(type.len, sizeof(lower)); i++)
			lower[i] = (char)(type.text[i] | ('a' - 'A'));
		put_row(e->query, &row);
	}
	end_item(s, e, q, e->items[0], pos, error);
}

static size_t put_coordinators(const struct errand *e, struct call *q)
{
	size_t cnt =
		q->version >= MANY_COORDINATORS_SINCE ? MIN(e->cnt, (size_t)10 * NAMES_MAX) : 1;

	if (q->version < MANY_COORDINATORS_SINCE)
		out_text(q, e->items[0]->name);
	out_i8(q, KEY_GROUP);
	if (q->version >= MANY_COORDINATORS_SINCE) {
		out_cnt(q, (int32_t)cnt);
		for (size_t i = 0; i < cnt; i++)
			out_text(q, e->items[i]->name);
	}
	out_tags(q);
	return cnt;
}

static void get_coordinator(struct source *s, const struct errand *e, struct call *q)
{
	bool is_listed = q->version >= MANY_COORDINATORS_SINCE;
	struct item *it = is_listed ? find_item(e, in_text(q)) : e->items[0];
	struct layout_broker b;
	int error = ERROR_NONE;

	if (!is_listed) {
		error = in_i16(q);
		in_text(q); /* error message */
	}
	b.id = in_i32(q);
	b.host = in_text(q);
	b.port = in_i32(q);
	if (is_listed) {
		error = in_i16(q);
		in_text(q);
	}
	in_tags(q);
	if (!it || it->state != ITEM_LOST || q->in.err)
		return;
	it->node = !error && layout_is_address(&b) ? source_node_put(s, &b) : NULL;
	if (it->node)
		it->state = ITEM_LOCATED;
	else
		fail(s, it, error ? error : ERROR_COORDINATOR_NOT_AVAILABLE, "Describe");
}

static void get_coordinators(struct source *s, const struct errand *e, struct call *q)
{
	in_i32(q); /* throttle time */
	for (int32_t cnt = q->version >= MANY_COORDINATORS_SINCE ? in_cnt(q) : 1;
	     cnt > 0 && !q->in.err; cnt--)
		get_coordinator(s, e, q);
}

static bool has_many_groups(const struct errand *e, const struct call *q)
{
	return e->kind == REQUEST_SHARE_OFFSETS || q->version >= MANY_GROUPS_SINCE;
}

static size_t put_commits(const struct errand *e, struct call *q)
{
	bool has_many = has_many_groups(e, q);
	size_t cnt = has_many ? MIN(e->cnt, (size_t)NAMES_MAX) : 1;

	if (has_many)
		out_cnt(q, (int32_t)cnt);
	for (size_t i = 0; i < cnt; i++) {
		out_text(q, e->items[i]->name);
		out_cnt(q, -1); /* all topics */
		if (has_many)
			out_tags(q);
	}
	if (e->kind == REQUEST_COMMITS)
		out_i8(q, true); /* require_stable */
	out_tags(q);
	return cnt;
}

/* Returns the partition's error. */
static int get_commit(const struct errand *e, struct call *q, struct mirror_row row, bool waits)
{
	bool is_share = e->kind == REQUEST_SHARE_OFFSETS;
	int error;

	row.partition = in_i32(q);
	row.num[0] = in_i64(q);
	in_i32(q); /* leader epoch */
	if (!is_share)
		row.text = in_text(q);
	else if (q->version >= 1)
		in_i64(q); /* lag */
	error = in_i16(q);
	if (is_share)
		in_text(q); /* error message */
	in_tags(q);
	if (error == ERROR_UNSTABLE_OFFSET_COMMIT && !waits) {
		row.num[0] = QUERY_UNSTABLE;
		put_row(e->query, &row);
		return ERROR_NONE;
	}
	if (!error && row.num[0] >= 0 && row.partition >= 0)
		put_row(e->query, &row);
	/* A deleted topic does not affect the group's other offsets. */
	return error == ERROR_UNKNOWN_TOPIC_OR_PARTITION || error == ERROR_UNKNOWN_TOPIC_ID ||
			       error == ERROR_TOPIC_AUTHORIZATION_FAILED
		       ? ERROR_NONE
		       : error;
}

static void get_group_commits(struct source *s, const struct errand *e, struct call *q)
{
	struct item *it = has_many_groups(e, q) ? find_item(e, in_text(q)) : e->items[0];
	bool waits = !it || it->row.num[0] != QUERY_NO_WAIT;
	size_t pos = e->query->results.len;
	int error = ERROR_NONE;

	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		struct mirror_row row = { .name = in_text(q) };

		/* Rows that would be discarded must not cost more than their bytes. */
		if (it && it->state == ITEM_LOCATED)
			row.key = it->name;
		if (row.name.len > TOPIC_NAME_MAX)
			q->in.err = -EBADMSG;
		if (e->kind == REQUEST_SHARE_OFFSETS)
			cur_get(&q->in, sizeof(row.id));
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
			error = get_commit(e, q, row, waits) ?: error;
		in_tags(q);
	}
	error = in_i16(q) ?: error;
	if (e->kind == REQUEST_SHARE_OFFSETS)
		in_text(q); /* error message */
	in_tags(q);
	end_item(s, e, q, it, pos, error);
}

static void get_commits(struct source *s, const struct errand *e, struct call *q)
{
	in_i32(q); /* throttle time */
	for (int32_t cnt = has_many_groups(e, q) ? in_cnt(q) : 1; cnt > 0 && !q->in.err; cnt--)
		get_group_commits(s, e, q);
}

/* ---- ACLs and peers ---- */

static size_t put_acls(struct call *q)
{
	out_i8(q, ACL_ANY); /* the resource's type, name and pattern type */
	out_str(q, NULL);
	out_i8(q, ACL_ANY);
	out_str(q, NULL); /* principal, host, operation and permission */
	out_str(q, NULL);
	out_i8(q, ACL_ANY);
	out_i8(q, ACL_ANY);
	out_tags(q);
	return 1;
}

static void get_acls(struct source *s, const struct errand *e, struct call *q)
{
	size_t pos = e->query->results.len;
	int error;

	in_i32(q); /* throttle time */
	error = in_i16(q);
	in_text(q); /* error message */
	for (int32_t resource_cnt = in_cnt(q); resource_cnt > 0 && !q->in.err; resource_cnt--) {
		struct mirror_row row = { .num = { in_i8(q) } };

		row.name = in_text(q);
		row.num[1] = (int64_t)in_i8(q);
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
			row.key = in_text(q);
			row.text = in_text(q);
			row.num[2] = (int64_t)in_i8(q);
			row.num[3] = (int64_t)in_i8(q);
			in_tags(q);
			put_row(e->query, &row);
		}
		in_tags(q);
	}
	/* A source without an authorizer has no ACLs. */
	end_item(s, e, q, e->items[0], pos, error == ERROR_SECURITY_DISABLED ? ERROR_NONE : error);
}

/* After an error, the text of the first row is its reason. */
static void get_peer(struct source *s, const struct errand *e, struct call *q)
{
	size_t pos = e->query->results.len;
	int error = in_i16(q);
	struct word reason = { 0 };
	char why[SENTENCE_MAX];
	struct mirror_row row;

	while (mirror_row_next(&q->in, &row)) {
		reason = reason.text ? reason : row.text;
		put_row(e->query, &row);
	}
	end_item(s, e, q, e->items[0], pos, error);
	if (!error || q->in.err)
		return;
	explain_error(error, word_of(""), "Alter", why);
	if (reason.len)
		sentence_refuse(why, "%.*s", (int)MIN(reason.len, sizeof(why)), reason.text);
	source_item_fail(s, e->items[0], error, why);
}

size_t source_ask_put(struct source *s, const struct errand *e, struct call *q)
{
	if (e->kind == REQUEST_METADATA)
		return put_metadata(s, e, q);
	if (e->kind == REQUEST_OFFSETS)
		return put_offsets(s, e, q);
	if (e->kind == REQUEST_CONFIGS)
		return put_configs(e, q);
	if (e->kind == REQUEST_GROUPS)
		return put_groups(q);
	if (e->kind == REQUEST_COORDINATORS)
		return put_coordinators(e, q);
	if (e->kind == REQUEST_ACLS)
		return put_acls(q);
	if (e->kind != REQUEST_PEER)
		return put_commits(e, q);
	buf_put(q->out, e->query->rows.data, e->query->rows.len);
	return 1;
}

void source_ask_get(struct source *s, const struct errand *e, struct call *q)
{
	if (e->kind == REQUEST_METADATA)
		get_metadata(s, e, q);
	else if (e->kind == REQUEST_OFFSETS)
		get_offsets(s, e, q);
	else if (e->kind == REQUEST_CONFIGS)
		get_configs(s, e, q);
	else if (e->kind == REQUEST_GROUPS)
		get_groups(s, e, q);
	else if (e->kind == REQUEST_COORDINATORS)
		get_coordinators(s, e, q);
	else if (e->kind == REQUEST_ACLS)
		get_acls(s, e, q);
	else if (e->kind == REQUEST_PEER)
		get_peer(s, e, q);
	else
		get_commits(s, e, q);
}
