/* The rounds of a query; see query_impl.h. */
#include "programs/mirror/source/query_impl.h"

#include <errno.h>
#include <stdlib.h>

#define RETRY_MAX_MS 500

static const struct plan {
	enum request_kind locate; /* REQUEST_CNT: any broker will do */
	enum request_kind ask;
	bool has_rows; /* otherwise, the failure of any item fails the query */
} plans[QUERY_CNT] = {
	[QUERY_TOPICS] = { REQUEST_CNT, REQUEST_METADATA, false },
	[QUERY_SETTINGS] = { REQUEST_CNT, REQUEST_CONFIGS, true },
	[QUERY_OFFSETS] = { REQUEST_METADATA, REQUEST_OFFSETS, true },
	[QUERY_GROUPS] = { REQUEST_METADATA, REQUEST_GROUPS, false },
	[QUERY_COMMITS] = { REQUEST_COORDINATORS, REQUEST_COMMITS, true },
	[QUERY_ACLS] = { REQUEST_CNT, REQUEST_ACLS, false },
	[QUERY_PEER] = { REQUEST_CNT, REQUEST_PEER, false },
};

/* ---- Items ---- */

void source_item_fail(struct source *s, struct item *it, int error, const char *why)
{
	it->state = explain_is_transient(error) ? ITEM_LOST : ITEM_DONE;
	it->error = error;
	source_set_text(s, &it->why, why);
}

static int compare_items(const void *left, const void *right)
{
	const struct item *a = *(struct item *const *)left, *b = *(struct item *const *)right;
	unsigned a_idx = a->node ? a->node->idx : 0, b_idx = b->node ? b->node->idx : 0;

	return ((a_idx > b_idx) - (a_idx < b_idx))
		       ?: ((a->variant > b->variant) - (a->variant < b->variant))
		       ?: word_compare(a->name, b->name)
		       ?: ((a->row.partition > b->row.partition) -
			   (a->row.partition < b->row.partition))
		       ?: memcmp(a->row.id, b->row.id, sizeof(a->row.id));
}

static void free_items(struct query *y)
{
	for (size_t i = 0; i < y->cnt; i++)
		free(y->items[i].why);
	free(y->items);
	free((void *)y->order);
}

static bool set_items(struct source *s, struct query *y, size_t cnt)
{
	free_items(y);
	y->items = source_alloc(s, cnt * sizeof(*y->items));
	y->order = (struct item **)source_alloc(s, cnt * sizeof(void *));
	y->cnt = y->items && y->order ? cnt : 0;
	return !s->err;
}

static void read_items(struct source *s, struct query *y)
{
	struct cursor c = cur_of(y->rows.data, y->rows.len);

	for (size_t i = 0; i < y->cnt && mirror_row_next(&c, &y->items[i].row); i++) {
		struct item *it = y->order[i] = &y->items[i];
		char name[TOPIC_TEXT_LEN];

		it->name = y->kind == QUERY_COMMITS ? it->row.key : it->row.name;
		if (y->kind == QUERY_OFFSETS)
			it->variant = it->row.num[0];
		if (y->kind == QUERY_COMMITS && word_is(it->row.name, "share"))
			it->variant = VARIANT_SHARE;
		if (y->kind == QUERY_COMMITS ? it->name.len > INT16_MAX
					     : !topic_name_of(it->name, name))
			source_item_fail(s, it, ERROR_INVALID_REQUEST, "the name is invalid");
	}
	qsort((void *)y->order, y->cnt, sizeof(void *), compare_items);
	for (size_t i = 1; i < y->cnt; i++) {
		if (compare_items((void *)&y->order[i - 1], (void *)&y->order[i]))
			continue;
		y->order[i]->twin = y->order[i - 1]->twin ?: y->order[i - 1];
		y->order[i]->state = ITEM_DONE;
	}
}

/* Replaces the single item of QUERY_GROUPS with one for each broker. */
static void list_brokers(struct source *s, struct query *y)
{
	size_t cnt = 0;

	if (!set_items(s, y, s->node_cnt))
		return;
	for (unsigned i = 0; i < s->node_cnt; i++)
		if (s->nodes[i]->is_listed && s->nodes[i]->id >= 0)
			y->items[cnt++] =
				(struct item){ .state = ITEM_LOCATED, .node = s->nodes[i] };
	y->cnt = MAX(cnt, (size_t)1);
}

/* ---- The start and the end ---- */

int source_query_start(struct source *s, const struct mirror_message *m)
{
	struct mirror_row row;
	struct query *y;
	struct cursor c = cur_of(m->data.text, m->data.len);
	size_t cnt = 0;

	while (mirror_row_next(&c, &row))
		cnt++;
	if (c.err || m->kind >= QUERY_CNT)
		return -EPROTO;
	if (m->kind == QUERY_REGISTRY) {
		source_act(s, &(struct source_action){ .type = SOURCE_ASK_REGISTRY,
						       .id = m->serial,
						       .data = m->data });
		return 0;
	}
	y = source_alloc(s, sizeof(*y));
	if (!y)
		return 0;
	*y = (struct query){ .serial = m->serial,
			     .kind = m->kind,
			     .deadline_ms = s->now_ms + source_timeout_ms(s),
			     .start_serial = s->fail_serial };
	list_init(&y->unsent);
	list_init(&y->sent);
	list_put(&s->queries, &y->link);
	buf_put(&y->rows, m->data.text, m->data.len);
	if (source_check(s, &y->rows) && set_items(s, y, plans[y->kind].has_rows ? cnt : 1) &&
	    plans[y->kind].has_rows)
		read_items(s, y);
	return 0;
}

static void free_query(struct query *y)
{
	LIST_FOREACH_SAFE(pos, tmp, &y->unsent)
		free(LIST_ENTRY(pos, struct errand, link));
	LIST_FOREACH_SAFE(pos, tmp, &y->sent) {
		LIST_ENTRY(pos, struct errand, link)->query = NULL;
		list_remove(pos);
	}
	list_remove(&y->link);
	free_items(y);
	buf_fini(&y->rows);
	buf_fini(&y->results);
	free(y);
}

void source_queries_fini(struct source *s)
{
	LIST_FOREACH_SAFE(pos, tmp, &s->queries)
		free_query(LIST_ENTRY(pos, struct query, link));
}

static int compare_groups(const void *left, const void *right)
{
	return word_compare(((const struct mirror_row *)left)->key,
			    ((const struct mirror_row *)right)->key);
}

/* Two brokers list a group while its coordinator moves. */
static void put_groups(struct source *s, const struct query *y, struct buf *out)
{
	struct mirror_row row, *v;
	struct buf all = { 0 };
	struct cursor c = cur_of(y->results.data, y->results.len);

	while (mirror_row_next(&c, &row))
		buf_put(&all, &row, sizeof(row));
	source_check(s, &all);
	v = (struct mirror_row *)all.data;
	if (all.len)
		qsort(v, all.len / sizeof(row), sizeof(row), compare_groups);
	for (size_t i = 0; i < all.len / sizeof(row); i++)
		if (!i || compare_groups(&v[i - 1], &v[i]))
			mirror_row_put(out, &v[i]);
	buf_fini(&all);
}

static int errno_of(int error)
{
	return error == ERROR_CLUSTER_AUTHORIZATION_FAILED ? -EACCES
	       : error == ERROR_UNSUPPORTED_VERSION	   ? -EOPNOTSUPP
	       : explain_is_transient(error)		   ? -ETIMEDOUT
							   : -EIO;
}

/* Appends the rows, or returns an errno and its reason. */
static int put_results(struct source *s, struct query *y, struct buf *out, const char **ret_why)
{
	for (size_t i = 0; i < y->cnt && out->len <= MIRROR_DATA_MAX; i++) {
		const struct item *it = y->items[i].twin ?: &y->items[i];
		struct mirror_row row = y->items[i].row;

		if (it->state == ITEM_DONE && !it->error) {
			if (it->len && y->kind != QUERY_GROUPS)
				buf_put(out, y->results.data + it->pos, it->len);
			continue;
		}
		row.error = it->error ? it->error : ERROR_REQUEST_TIMED_OUT;
		*ret_why = it->why ?: "the source did not respond within request.timeout.ms";
		row.text = word_of(*ret_why);
		if (!plans[y->kind].has_rows)
			return errno_of(row.error);
		mirror_row_put(out, &row);
	}
	if (y->kind == QUERY_GROUPS)
		put_groups(s, y, out);
	*ret_why = "the source's response is too large";
	return y->is_too_large || out->len > MIRROR_DATA_MAX ? -EMSGSIZE : 0;
}

/* Replies, and frees the query. `failure` is why no broker can be used, or NULL. */
static void finish(struct source *s, struct query *y, const char *failure)
{
	struct buf out = { 0 };
	int err = -EHOSTUNREACH;

	if (!failure && source_check(s, &y->results))
		err = put_results(s, y, &out, &failure);
	if (source_check(s, &out))
		source_reply(s, y->serial, err, err ? word_of(failure) : word_of_buf(&out));
	buf_fini(&out);
	free_query(y);
}

/* ---- Errands ---- */

/* Frees the errand. Those of its items that got no response have the error. */
static void end_errand(struct source *s, struct errand *e, int error, const char *why)
{
	for (size_t i = 0; e->query && i < e->cnt; i++)
		if (e->items[i]->state == (e->query->is_locating ? ITEM_LOST : ITEM_LOCATED) &&
		    (why || e->items[i]->state == ITEM_LOCATED))
			source_item_fail(s, e->items[i], error,
					 why ? why : "the source's response is incomplete");
	list_remove(&e->link);
	free(e);
}

void source_query_on_failure(struct source *s, struct errand *e, const char *why)
{
	end_errand(s, e, ERROR_NETWORK, why);
}

void source_query_on_response(struct source *s, struct errand *e, struct call *q)
{
	if (e->query)
		source_ask_get(s, e, q);
	if (!q->in.err)
		end_errand(s, e, ERROR_NETWORK, NULL);
}

static void reject(struct source *s, struct errand *e)
{
	const struct request_type *t = &source_requests[e->kind];
	char why[SENTENCE_MAX] = "the source is not a topicfs cluster that supports links";

	if (e->kind != REQUEST_PEER)
		sentence_refuse(why, "the source lacks %s version %d, which Kafka has since %s",
				t->name, t->min, t->since);
	end_errand(s, e, ERROR_UNSUPPORTED_VERSION, why);
}

/* Sends requests for as many of the errand's items as the connection takes. */
static void dispatch(struct source *s, struct query *y, struct errand *e)
{
	struct source_node *n = e->node;

	if (n && n->conns->state == CONN_CLOSED && n->failed_serial > y->phase_serial) {
		end_errand(s, e, ERROR_NETWORK, n->failure);
		return;
	}
	while (e->cnt) {
		struct source_conn *c = n ? n->conns : source_conn_any(s);
		struct errand *part;
		struct call q;

		if (!c || !source_conn_prepare(s, c))
			return;
		y->has_asked = true;
		if (c->versions[e->kind] < 0) {
			reject(s, e);
			return;
		}
		part = source_alloc(s, sizeof(*part));
		if (!part)
			return;
		*part = *e;
		q = source_conn_begin(s, c, e->kind);
		part->cnt = source_ask_put(s, e, &q);
		list_put(&y->sent, &part->link);
		source_conn_send(
			s, c,
			(struct pending){ .owner = OWNER_QUERY, .kind = e->kind, .errand = part });
		e->items += part->cnt;
		e->cnt -= part->cnt;
	}
	end_errand(s, e, ERROR_NONE, NULL);
}

/* ---- Rounds ---- */

static void begin_phase(struct source *s, struct query *y, bool is_locating)
{
	struct errand *e = NULL;
	size_t cnt = 0;

	y->is_locating = is_locating;
	y->phase_serial = s->fail_serial;
	for (size_t i = 0; i < y->cnt; i++)
		if (y->items[i].state == (is_locating ? ITEM_LOST : ITEM_LOCATED))
			y->order[cnt++] = &y->items[i];
	qsort((void *)y->order, cnt, sizeof(void *), compare_items);
	for (size_t i = 0; i < cnt; i++) {
		const struct item *it = y->order[i];

		if (!e || it->node != e->node || it->variant != e->items[0]->variant) {
			e = source_alloc(s, sizeof(*e));
			if (!e)
				return;
			*e = (struct errand){ .query = y, .node = it->node, .items = &y->order[i] };
			e->kind = is_locating ? plans[y->kind].locate : plans[y->kind].ask;
			if (e->kind == REQUEST_COMMITS && it->variant == VARIANT_SHARE)
				e->kind = REQUEST_SHARE_OFFSETS;
			list_put(&y->unsent, &e->link);
		}
		e->cnt++;
	}
}

static void begin_round(struct source *s, struct query *y)
{
	bool locates = plans[y->kind].locate != REQUEST_CNT;

	if (y->round_cnt++)
		source_nodes_rotate(s);
	y->retry_ms = 0;
	for (size_t i = 0; i < y->cnt; i++) {
		y->items[i].node = NULL;
		if (!locates && y->items[i].state == ITEM_LOST)
			y->items[i].state = ITEM_LOCATED;
	}
	begin_phase(s, y, locates);
}

/* Returns the number of items that need another round. The brokers of QUERY_GROUPS may have traded
 * groups, so it starts from scratch. */
static size_t end_round(struct query *y)
{
	size_t cnt = 0;

	for (size_t i = 0; i < y->cnt; i++) {
		if (y->items[i].state == ITEM_DONE)
			continue;
		cnt++;
		if (y->kind == QUERY_GROUPS) {
			const struct item first = y->items[0];

			y->items[0] = y->items[i];
			y->items[i] = first;
		}
	}
	while (cnt && y->kind == QUERY_GROUPS && y->cnt > 1)
		free(y->items[--y->cnt].why);
	if (cnt && y->kind == QUERY_GROUPS)
		buf_reset(&y->results);
	return cnt;
}

/* Returns whether the query is complete. */
static bool advance(struct source *s, struct query *y)
{
	while (!s->err) {
		LIST_FOREACH_SAFE(pos, tmp, &y->unsent)
			dispatch(s, y, LIST_ENTRY(pos, struct errand, link));
		if (!list_is_empty(&y->unsent) || !list_is_empty(&y->sent))
			break;
		if (y->is_locating) {
			if (y->kind == QUERY_GROUPS && y->items->state == ITEM_LOCATED)
				list_brokers(s, y);
			if (!s->err)
				begin_phase(s, y, false);
			continue;
		}
		/* Even a reply without rows has the cluster ID. */
		if (y->is_too_large || !end_round(y))
			return s->ready_cnt || y->has_asked;
		if (y->round_cnt && !y->retry_ms)
			y->retry_ms = s->now_ms + source_backoff_ms(y->round_cnt, RETRY_MAX_MS);
		if (!source_is_due(s, y->retry_ms))
			break;
		begin_round(s, y);
	}
	return false;
}

void source_queries_step(struct source *s)
{
	LIST_FOREACH_SAFE(pos, tmp, &s->queries) {
		struct query *y = LIST_ENTRY(pos, struct query, link);
		const char *failure = source_nodes_failure(s, y->start_serial);

		if (advance(s, y))
			finish(s, y, NULL);
		else if (failure)
			finish(s, y, failure);
		else if (source_is_due(s, y->deadline_ms))
			finish(s, y,
			       s->ready_cnt ? NULL
					    : source_nodes_failure(s, 0)
						      ?: "no broker of the source has responded "
							 "within request.timeout.ms; check "
							 "bootstrap.servers");
	}
}
