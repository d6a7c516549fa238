#include "fusefs/keys/key_merge.h"

#include "fusefs/read/render.h"
#include "fusefs/read/waiting.h"

#include <stdlib.h>

/* Once the heads hold this much text, further records are read again when it is their turn. */
#define HELD_TEXT_MAX MIB
/* A larger buffer is freed with its record. */
#define KEPT_TEXT_MAX KIB
/* After listing this much, the merge lets the partitions drop the pages that it has used. */
#define SINCE_BYTES_MAX MIB
/* The cost of one part_key_list(), besides what the partition counts. */
#define LIST_WORK 4

int key_merge_init(struct key_merge *m, const struct handle *h)
{
	const uint32_t cnt = h->topic->part_cnt;

	*m = (struct key_merge){ .h = h,
				 .heads = calloc(cnt, sizeof(*m->heads)),
				 .heap = calloc(cnt, sizeof(*m->heap)),
				 .due = calloc(cnt, sizeof(*m->due)) };
	if (!m->heads || !m->heap || !m->due)
		return -ENOMEM;
	m->part_cnt = cnt;
	key_merge_rewind(m);
	return 0;
}

void key_merge_fini(struct key_merge *m)
{
	for (uint32_t i = 0; i < m->part_cnt; i++) {
		buf_fini(&m->heads[i].name);
		buf_fini(&m->heads[i].text);
	}
	free(m->heads);
	free(m->heap);
	free(m->due);
	buf_fini(&m->after);
}

size_t key_merge_bytes(const struct key_merge *m)
{
	return m->part_cnt * (sizeof(*m->heads) + 2 * sizeof(uint32_t)) + m->name_bytes +
	       m->text_bytes + m->after.cap;
}

int key_merge_open(struct read_ctx *rc, struct key_merge *m, struct be_why *why)
{
	struct be_topic *t = m->h->topic;
	int r = part_open_all(rc, t);

	for (uint32_t i = 0; !r && i < m->part_cnt; i++)
		r = part_open(rc, t->parts[i], why)
			    ?: part_require_end(rc, t->parts[i], END_COMPLETE, why);
	return r;
}

/* ---- The position ---- */

void key_merge_rewind(struct key_merge *m)
{
	m->has_after = false;
	m->since = 0;
	m->wanted = UINT32_MAX;
	m->heap_cnt = 0;
	for (m->due_cnt = 0; m->due_cnt < m->part_cnt; m->due_cnt++)
		m->due[m->due_cnt] = m->due_cnt;
}

int key_merge_skip(struct key_merge *m, struct record_key name)
{
	if (name.len > KEY_NAME_MAX)
		return -EBADMSG;
	/* The position must survive a failure. */
	if (name.len > m->after.len && buf_reserve(&m->after, name.len - m->after.len)) {
		m->after.err = 0;
		return -ENOMEM;
	}
	buf_reset(&m->after);
	buf_put(&m->after, name.data, name.len);
	m->has_after = true;
	return 0;
}

int key_merge_skip_prefix(struct key_merge *m, struct record_key prefix)
{
	uint8_t last[KEY_NAME_MAX];

	PRE(prefix.len <= sizeof(last));
	memset(last, 0xff, sizeof(last));
	memcpy(last, prefix.data, prefix.len);
	return key_merge_skip(m, (struct record_key){ last, sizeof(last) });
}

/* ---- The heap ---- */

static bool is_before(const struct key_merge *m, uint32_t a, uint32_t b)
{
	return record_key_compare(key_of_buf(&m->heads[a].name), key_of_buf(&m->heads[b].name)) < 0;
}

static void push(struct key_merge *m, uint32_t partition)
{
	uint32_t idx = m->heap_cnt++;

	for (; idx && is_before(m, partition, m->heap[(idx - 1) / 2]); idx = (idx - 1) / 2)
		m->heap[idx] = m->heap[(idx - 1) / 2];
	m->heap[idx] = partition;
}

/* The first partition then needs a new head. */
static void pop(struct key_merge *m)
{
	const uint32_t last = m->heap[--m->heap_cnt];
	uint32_t idx = 0;

	m->due[m->due_cnt++] = m->heap[0];
	for (uint32_t child = 1; child < m->heap_cnt; child = 2 * idx + 1) {
		child +=
			child + 1 < m->heap_cnt && is_before(m, m->heap[child + 1], m->heap[child]);
		if (!is_before(m, m->heap[child], last))
			break;
		m->heap[idx] = m->heap[child];
		idx = child;
	}
	m->heap[idx] = last;
}

/* ---- Heads ---- */

static void drop_text(struct key_merge *m, struct key_head *head)
{
	head->has_text = false;
	buf_reset(&head->text);
	if (head->text.cap <= KEPT_TEXT_MAX)
		return;
	m->text_bytes -= head->text.cap;
	buf_fini(&head->text);
}

static int set_head(struct key_merge *m, const struct be_partition *p, const struct key_item *item)
{
	struct key_head *head = &m->heads[p->number];
	const size_t name_cap = head->name.cap, text_cap = head->text.cap;
	const uint64_t rendered = render_work(m->h);

	buf_reset(&head->name);
	buf_put(&head->name, item->name.data, item->name.len);
	head->has_value = item->has_value;
	head->has_text = item->has_value && m->wants_records &&
			 (m->text_bytes < HELD_TEXT_MAX || m->wanted == p->number);
	if (head->has_text)
		render_record(m->h, &head->text, p, item->batch->recs);
	m->work += render_work(m->h) - rendered + head->text.len / 256;
	m->since_bytes += sizeof(*item) + head->name.len + head->text.len;
	m->name_bytes += head->name.cap - name_cap;
	m->text_bytes += head->text.cap - text_cap;
	return buf_err(&head->name) ?: buf_err(&head->text);
}

/* Returns 0 also if the partition has no further key. */
static int load_head(struct read_ctx *rc, struct key_merge *m, struct be_partition *p)
{
	const struct key_listing l = { .prefix = m->prefix,
				       .after = key_of_buf(&m->after),
				       .has_after = m->has_after,
				       .wants_records = m->wants_records,
				       .end = m->ends ? m->ends[p->number] : INT64_MAX };
	const uint64_t work = part_work(p);
	struct key_item item;
	int r;

	drop_text(m, &m->heads[p->number]);
	r = part_key_list(rc, p, &l, &item);
	m->work += LIST_WORK + part_work(p) - work;
	if (!r)
		r = set_head(m, p, &item);
	if (!r)
		push(m, p->number);
	return r == -ENODATA ? 0 : r;
}

/* It continues after -EAGAIN, so that one part_fetch() loads what all partitions lack. */
static int load_heads(struct read_ctx *rc, struct key_merge *m)
{
	bool must_fetch = false;

	for (uint32_t i = m->due_cnt; i-- > 0;) {
		struct be_partition *p = m->h->topic->parts[m->due[i]];
		int r;

		if (m->work > READ_WORK_MAX)
			return must_fetch ? -EAGAIN : -EINPROGRESS;
		r = load_head(rc, m, p);
		must_fetch |= r == -EAGAIN;
		if (!r) {
			m->due[i] = m->due[--m->due_cnt];
		} else if (r != -EAGAIN) {
			m->failed = p;
			return r;
		}
	}
	return must_fetch ? -EAGAIN : 0;
}

static int peek(struct read_ctx *rc, struct key_merge *m, const struct key_head **ret)
{
	for (;;) {
		const int r = load_heads(rc, m);
		const struct key_head *head;

		if (r || !m->heap_cnt)
			return r ?: -ENODATA;
		head = &m->heads[m->heap[0]];
		if (m->has_after &&
		    record_key_compare(key_of_buf(&head->name), key_of_buf(&m->after)) <= 0) {
			m->wanted = UINT32_MAX;
			pop(m);
		} else if (!head->has_value) {
			if (key_merge_skip(m, key_of_buf(&head->name)))
				return -ENOMEM;
		} else if (m->wants_records && !head->has_text) {
			m->wanted = m->heap[0];
			pop(m);
		} else {
			*ret = head;
			return 0;
		}
	}
}

/* Other brokers send their keys in pages, which a request uses only if they are newer than itself.
 * The many requests of a listing count as one, or each would ask every partition again. */
int key_merge_peek(struct read_ctx *rc, struct key_merge *m, const struct key_head **ret)
{
	const uint64_t since = rc->since;
	int r;

	if (!m->since || m->since_bytes > SINCE_BYTES_MAX) {
		m->since = since ?: parts_round(m->h->topic->all);
		m->since_bytes = 0;
	}
	rc->since = m->since;
	r = peek(rc, m, ret);
	rc->since = since;
	return r;
}
