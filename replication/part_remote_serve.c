/*
 * Answers what brokers without a copy ask about a partition of which there is one here:
 * part_remote_serve.h has the questions, part_remote_read.c asks them.
 *
 * A replica answers that knows of all that the asker has seen; else it sends him to another one. A
 * question waits here while its bytes are read in, or, where it is for more, until there is more.
 */
#include "replication/part_replica.h"
#include "store/copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Who waits for more hears so often that there is none: his question may have been lost. */
#define NO_NEWS_MS 1000
/* Questions that wait here; beyond that they are asked again. */
#define LOOKING_CNT_MAX 65536U
/* As part_find_time() counts: some milliseconds. */
#define FIND_WORK 50000U

/* Pages can be evicted while others are read in. After this many attempts a request blocks. */
#define WARM_TRIES_MAX 8U

struct looking {
	struct list link; /* replica->lookings */
	uint32_t node;
	struct look look;
	int64_t since_ms;
	unsigned warm_cnt;
	bool is_cold;	/* its bytes are being read in */
	bool may_block; /* ... which was not possible beside others */
};

static int get_bytes(struct be_partition *p, uint64_t pos, uint64_t max, struct buf *out,
		     int64_t *ret_next)
{
	uint64_t next = 0;
	int r = 0;

	max = MIN(max, LOOK_BYTES_MAX);
	while (!r && out->len < max) {
		struct part_bytes b;

		r = part_bytes(p, pos + out->len, (size_t)(max - out->len), &b, &next);
		if (!r && buf_reserve(out, b.len))
			return -ENOMEM;
		if (!r)
			r = part_copy(&b, out->data + out->len);
		if (!r)
			out->len += b.len;
	}
	*ret_next = (int64_t)next;
	/* What comes behind them is another question. */
	return out->len && r != -EAGAIN ? 0 : r;
}

/* An export that has batches: what compaction left may be none. */
static int get_batches(struct be_partition *p, int64_t off, struct buf *out)
{
	int r;

	do {
		buf_reset(out);
		if (off >= part_view(p)->end)
			return -ENODATA;
		r = store_export(p->topic->all->store, p->log, off, LOOK_BYTES_MAX, out, &off);
	} while (!r && !le32_load(out->data));
	return r;
}

static int find_time(struct be_partition *p, const int64_t *v, int64_t *ret)
{
	struct time_span t = { v[0], v[1] };
	uint64_t work_max = part_work(p) + FIND_WORK;

	return part_find_time(p, &t, v[2], v[3], MIN(v[4], part_view(p)->end), work_max, ret);
}

static int cut(struct be_partition *p, const int64_t *v, int64_t *ret)
{
	struct batch_cut c = { 0 };
	int r = part_cut(p, (uint64_t)v[0], v[1], (uint64_t)v[2], &c);

	ret[0] = (int64_t)c.pos;
	ret[1] = c.off;
	ret[2] = c.is_lines;
	return r;
}

static int pass_damage(struct be_partition *p, int64_t off, int64_t *ret)
{
	const struct batch *unused = NULL;

	return part_pass_damage(p, off, &ret[0], &ret[1], &unused);
}

static int look(struct be_partition *p, const struct look *l, int64_t *ret, struct buf *out)
{
	const int64_t *v = l->v;
	uint64_t pos = 0;
	int r = 0;

	switch (l->what) {
	case LOOK_VIEW:
		break;
	case LOOK_POS_OF:
		r = part_pos_of(p, v[0], &pos);
		ret[0] = (int64_t)pos;
		break;
	case LOOK_OFFSET_AT:
		r = part_offset_at(p, (uint64_t)v[0], &ret[0]);
		break;
	case LOOK_OFFSET_OF_TIME:
		r = part_offset_of_time(p, v[0], &ret[0]);
		break;
	case LOOK_FIND_TIME:
		r = find_time(p, v, &ret[0]);
		break;
	case LOOK_BACK:
		r = part_back(p, v[0], v[1], &ret[0], &ret[1]);
		break;
	case LOOK_SEEK_DATA:
		r = part_seek_data(p, (uint64_t)v[0], &pos);
		ret[0] = (int64_t)pos;
		break;
	case LOOK_CUT:
		r = cut(p, v, ret);
		break;
	case LOOK_PASS_DAMAGE:
		r = pass_damage(p, v[0], ret);
		break;
	case LOOK_BYTES:
		r = get_bytes(p, (uint64_t)v[0], (uint64_t)v[1], out, &ret[0]);
		break;
	case LOOK_BATCHES:
		r = get_batches(p, v[0], out);
		break;
	case LOOK_WHAT_CNT:
		break;
	}
	return r;
}

static void looking_free(struct parts *all, struct looking *k)
{
	list_remove(&k->link);
	free(k);
	all->looking_cnt--;
}

/* It is answered. */
static void answer(struct be_partition *p, struct looking *k, struct look_answer *a,
		   const struct buf *data)
{
	struct parts *all = p->topic->all;

	a->id = k->look.id;
	a->view = *part_view(p);
	/* What it fails with is told by who reads. */
	if (p->log && part_size(p, &a->size) && !a->err)
		a->size.mtime_ms = 0;
	if (a->err == -EIO)
		snprintf(a->sentence, sizeof(a->sentence), "%.255s", part_fault(p));
	all->events.seen(all->events.ctx, p, k->node, a, data->data, a->err ? 0 : data->len);
	looking_free(all, k);
}

/* Whether this copy has all that the asker knows of. */
static bool is_enough(struct be_partition *p, const struct look *l)
{
	return p->log && !p->far && !p->topic->all->is_rejoining &&
	       (part_is_led(p) || (part_is_sure(p->replica) && part_view(p)->end >= l->end));
}

static bool has_news(const struct parts *all, struct be_partition *p, const struct looking *k)
{
	const struct part_view *v = part_view(p);

	return k->look.what != LOOK_VIEW || v->start != k->look.v[0] || v->end != k->look.v[1] ||
	       all->mono_ms - k->since_ms >= NO_NEWS_MS;
}

static void warm(struct part_replica *pr, struct looking *k)
{
	struct parts *all = pr->part->topic->all;

	/* It is the disk that is waited for, whatever somebody else has missed. */
	parts_miss(all, NULL, NULL, false);
	k->is_cold = replica_wait_begin(pr, part_fetch(all, &pr->look_wait.done));
	k->may_block = !k->is_cold || ++k->warm_cnt >= WARM_TRIES_MAX;
}

static void look_at(struct part_replica *pr, struct looking *k)
{
	struct parts *all = pr->part->topic->all;
	struct look_answer a = { 0 };
	struct buf out;
	bool was;

	buf_init(&out);
	if (!is_enough(pr->part, &k->look)) {
		a.err = -EAGAIN;
		answer(pr->part, k, &a, &out);
		return;
	}
	if (!has_news(all, pr->part, k))
		return;
	was = part_may_block(all, k->may_block);
	a.err = look(pr->part, &k->look, a.v, &out);
	part_may_block(all, was);
	if (a.err == -EAGAIN)
		warm(pr, k);
	else
		answer(pr->part, k, &a, &out);
	buf_fini(&out);
}

void part_on_look(struct be_partition *p, uint32_t node, const struct look *l)
{
	struct parts *all = p->topic->all;
	struct looking *k;

	/* Who asks too early, or too much, asks again. */
	if (!p->replica || all->looking_cnt >= LOOKING_CNT_MAX)
		return;
	k = malloc(sizeof(*k));
	if (!k)
		return;
	*k = (struct looking){ .node = node, .look = *l, .since_ms = all->mono_ms };
	list_init(&k->link);
	list_put(&p->replica->lookings, &k->link);
	all->looking_cnt++;
	look_at(p->replica, k);
}

void part_look_done(struct part_replica *pr)
{
	LIST_FOREACH(pos, &pr->lookings)
		LIST_ENTRY(pos, struct looking, link)->is_cold = false;
}

void part_look_step(struct part_replica *pr)
{
	LIST_FOREACH_SAFE(pos, tmp, &pr->lookings) {
		struct looking *k = LIST_ENTRY(pos, struct looking, link);

		if (!k->is_cold)
			look_at(pr, k);
	}
}

void part_look_free(struct part_replica *pr)
{
	LIST_FOREACH_SAFE(pos, tmp, &pr->lookings)
		looking_free(pr->part->topic->all, LIST_ENTRY(pos, struct looking, link));
}
