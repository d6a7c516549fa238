/*
 * Going on behind a process that was killed, while the machine has not stopped: nothing that it has
 * written is lost, so no log has to be synced, put back or begun anew before it can be used. What
 * that process knew of what is durable stands in memory that outlives it (store_config.kept):
 *
 *   the place of the journal's writer, which goes on in the same ring
 *   of each partition the point up to which it is durable, and where the ring speaks of it first
 *
 * The process may be killed at any instruction. So each of these stands there twice, by turns, and
 * one store says which counts; and nothing counts while `incarnation` is 0, or not the one that the
 * checkpoint tells. Where anything does not fit, the start is that after a stop of the machine.
 */
#include "store/store_impl.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

struct kept_part {
	uint32_t which; /* of the points, + 1; 0: free */
	uint32_t partition;
	uint8_t topic_id[16];
	uint64_t first; /* part->ring_first */
	struct plog_point points[2];
};

struct store_kept {
	uint64_t incarnation;
	struct journal_head ring; /* seed 0: there is none */
	uint32_t place, part_top; /* which of the places counts; parts from here on are free */
	struct journal_place places[2];
	struct kept_part parts[];
};

size_t store_kept_len(uint32_t part_cnt)
{
	return sizeof(struct store_kept) + part_cnt * sizeof(struct kept_part);
}

/* The next process begins after this one has ended: only the order of the stores matters. */
static void in_order(void)
{
	atomic_signal_fence(memory_order_seq_cst);
}

static void put_place(struct store_kept *k, const struct journal_place *place)
{
	k->places[!k->place] = *place;
	in_order();
	k->place = !k->place;
}

void kept_forget(struct store *s)
{
	if (s->config.kept)
		s->config.kept->incarnation = 0;
	in_order();
}

static void validate(struct store *s)
{
	in_order();
	if (s->config.kept && !s->failed && !s->recovery.is_kept_full && !s->cuts.unsynced_cnt)
		s->config.kept->incarnation = s->incarnation;
}

void kept_set_cut(struct store *s, struct part *part, bool is_unsynced)
{
	PRE(part->has_unsynced_cut != is_unsynced);
	part->has_unsynced_cut = is_unsynced;
	s->cuts.unsynced_cnt += is_unsynced ? 1U : -1U;
	kept_forget(s);
	validate(s);
}

void kept_ring(struct store *s)
{
	struct store_kept *k = s->config.kept;
	struct journal_place place = { 0 };

	if (!k)
		return;
	kept_forget(s);
	k->ring = (struct journal_head){ 0 };
	if (s->journal.state == RING_ON) {
		k->ring = s->journal.head;
		journal_get_place(&s->journal.ring, &place);
	}
	put_place(k, &place);
	validate(s);
}

void kept_ring_write(struct store *s, uint64_t blocks)
{
	struct store_kept *k = s->config.kept;
	struct journal_place place;

	if (!k)
		return;
	place = k->places[k->place];
	place.blocks = blocks;
	put_place(k, &place);
}

void kept_ring_written(struct store *s)
{
	struct journal_place place;

	if (!s->config.kept)
		return;
	journal_get_place(&s->journal.ring, &place);
	put_place(s->config.kept, &place);
}

/* A place for the partition. NULL: there is none, and the next process cannot go on. */
static struct kept_part *take(struct store *s, const struct part *part)
{
	struct store_kept *k = s->config.kept;
	size_t cnt = (s->config.kept_len - sizeof(*k)) / sizeof(k->parts[0]);
	struct kept_part *at;

	while (s->recovery.kept_hint < k->part_top && k->parts[s->recovery.kept_hint].which)
		s->recovery.kept_hint++;
	if (s->recovery.kept_hint == cnt) {
		s->recovery.is_kept_full = true;
		kept_forget(s);
		return NULL;
	}
	at = &k->parts[s->recovery.kept_hint];
	at->partition = part->e.partition;
	memcpy(at->topic_id, part->e.topic_id, 16);
	k->part_top = MAX(k->part_top, s->recovery.kept_hint + 1);
	return at;
}

void kept_part(struct store *s, struct part *part)
{
	struct kept_part *at = part->kept;
	uint32_t which;

	/* The journal can be restarted before the log is opened. */
	if (at && !part->plog)
		at->first = part->ring_first;
	if (!s->config.kept || !part->plog || part->deleted)
		return;
	if (!at)
		at = take(s, part);
	if (!at)
		return;
	part->kept = at;
	at->first = part->ring_first;
	which = at->which == 1;
	at->points[which] = part->plog->synced;
	in_order();
	at->which = which + 1;
}

void kept_leave(struct store *s, struct part *part)
{
	struct kept_part *at = part->kept;

	if (!at)
		return;
	at->which = 0;
	part->kept = NULL;
	s->recovery.kept_hint = MIN(s->recovery.kept_hint, (uint32_t)(at - s->config.kept->parts));
}

/* ---- The next process ---- */

static int by_first(const void *a, const void *b)
{
	const struct part *x = *(struct part *const *)a, *y = *(struct part *const *)b;

	return (x->ring_first > y->ring_first) - (x->ring_first < y->ring_first);
}

static int take_parts(struct store *s)
{
	struct store_kept *k = s->config.kept;
	struct part **in_ring = calloc(k->part_top + 1, sizeof(struct part *));
	uint32_t cnt = 0;
	int err = in_ring ? 0 : -ENOMEM;

	for (uint32_t i = 0; !err && i < k->part_top; i++) {
		struct kept_part *at = &k->parts[i];
		struct part *part;

		if (!at->which)
			continue;
		err = store_part_get(s, at->topic_id, at->partition, &part);
		if (err)
			break;
		part->kept = at;
		part->ring_named =
			s->journal.ring.next_block ? s->journal.ring.next_block - 1 : NO_BLOCK;
		part->ring_first = at->first;
		if (at->first == NO_BLOCK)
			continue;
		part->ring_last = s->journal.ring.next_block;
		in_ring[cnt++] = part;
	}
	if (!err)
		qsort(in_ring, cnt, sizeof(struct part *), by_first);
	for (uint32_t i = 0; !err && i < cnt; i++)
		list_put(&s->journal.parts, &in_ring[i]->ring_link);
	free(in_ring);
	return err;
}

static int take_ring(struct store *s)
{
	const struct store_kept *k = s->config.kept;
	const struct journal_place *place = &k->places[k->place];
	uint64_t slot = place->next_block % k->ring.block_cnt;
	uint64_t first = MIN(place->blocks, k->ring.block_cnt - slot);
	uint8_t *blocks = NULL;
	int err = 0;

	if (place->blocks) {
		blocks = aligned_alloc(JOURNAL_BLOCK, place->blocks * JOURNAL_BLOCK);
		err = blocks ? disk_read_full(s->disk, s->journal.fd, blocks, first * JOURNAL_BLOCK,
					      JOURNAL_HEAD_LEN + slot * JOURNAL_BLOCK)
			     : -ENOMEM;
	}
	if (!err && first < place->blocks)
		err = disk_read_full(s->disk, s->journal.fd, blocks + first * JOURNAL_BLOCK,
				     (place->blocks - first) * JOURNAL_BLOCK, JOURNAL_HEAD_LEN);
	if (!err)
		err = journal_resume(&s->journal.ring, k->ring.seed, k->ring.block_cnt, place,
				     blocks);
	free(blocks);
	if (!err)
		s->journal.head = k->ring;
	return err;
}

/* Whether what stands there was left by the process before, and suits this one. */
static bool fits(struct store *s)
{
	const struct store_kept *k = s->config.kept;

	if (!k->incarnation || k->incarnation != s->incarnation || s->recovery.was_clean ||
	    k->ring.seed != s->journal.seed)
		return false;
	return !k->ring.seed || (s->journal.is_direct &&
				 k->ring.block_cnt == journal_block_cnt(s->config.journal_bytes) &&
				 disk_own(s->disk, s->journal.fd, 0));
}

static void reset(struct store *s)
{
	struct store_kept *k = s->config.kept;

	kept_forget(s);
	for (uint32_t i = 0; i < k->part_top; i++)
		k->parts[i].which = 0;
	k->part_top = 0;
}

int kept_resume(struct store *s, bool *ret_goes_on)
{
	const struct store_kept *k = s->config.kept;
	uint64_t wanted = journal_block_cnt(s->config.journal_bytes);
	int err = 0;

	*ret_goes_on = false;
	if (!k)
		return 0;
	/* A write that came to the disk in part would be in the way of the next one. */
	if (!fits(s) || (k->ring.seed && (err = take_ring(s)))) {
		reset(s);
		return err == -EBADMSG ? 0 : err;
	}
	s->journal.state = k->ring.seed			    ? RING_ON
			   : s->journal.is_direct && wanted ? RING_WANTED
							    : RING_NONE;
	s->journal.creation.block_cnt = wanted;
	err = take_parts(s);
	if (err)
		return err;
	kept_ring(s);
	*ret_goes_on = true;
	return 0;
}

bool kept_floor(const struct part *part, struct plog_point *floor)
{
	const struct kept_part *at = part->kept;

	if (!at || at->points[at->which - 1].next_offset < floor->next_offset)
		return false;
	*floor = at->points[at->which - 1];
	return true;
}

int kept_unsettle(struct plog *p, const struct checkpoint_entry *in_place, bool *ret)
{
	const struct plog_point *at = &in_place->point;
	const struct segment *last = p->seg_cnt ? p->segs[p->seg_cnt - 1] : NULL;

	if (!last ||
	    (in_place->flags & CHECKPOINT_HAS_POINT && last->write_seq == last->synced_seq &&
	     last->base_offset == at->segment_base && last->meta_len == at->meta_len &&
	     last->data_len == at->data_len))
		return 0;
	for (uint32_t i = p->seg_cnt; i-- > 0;) {
		struct segment *seg = p->segs[i];
		int fd;

		if (in_place->flags & CHECKPOINT_HAS_POINT && seg->base_offset < at->segment_base)
			break;
		/* Who is not synced is open. */
		seg->write_seq++;
		seg->head_synced = false;
		fd = segment_fd(seg, SEGMENT_META);
		if (fd >= 0)
			fd = segment_fd(seg, SEGMENT_DATA);
		if (fd < 0)
			return fd;
	}
	*ret = true;
	return 0;
}

/* ---- A stop ---- */

/* A log that has data in the journal, and that this process has not opened. */
struct unopened {
	char dir[TOPIC_DIR_MAX];
	const struct checkpoint_entry *e;
	int err;
};

struct unopened_logs {
	struct store *s;
	struct buf all; /* of struct unopened */
};

static int collect_unopened(void *ctx, const char *name)
{
	struct unopened_logs *found = ctx;
	struct unopened u = { 0 };
	struct part *part;
	uint32_t partition;
	uint8_t id[16];
	int err;

	if (!store_is_partition_dir(name, &partition))
		return 0;
	err = store_get_partition_id(found->s, name, id);
	if (err)
		return err == -ENOENT || err == -ENOTDIR ? 0 : err;
	part = store_part_find(found->s, id, partition);
	if (!part || part->plog || part->ring_first == NO_BLOCK)
		return 0;
	snprintf(u.dir, sizeof(u.dir), "%s", name);
	u.e = &part->e;
	buf_put(&found->all, &u, sizeof(u));
	return buf_err(&found->all);
}

static void settle_unopened(struct disk *d, void *unopened)
{
	struct unopened *u = unopened;

	u->err = store_settle(d, u->dir, u->e);
}

int kept_settle(struct store *s)
{
	struct unopened_logs found = { .s = s };
	bool has_unopened = false;
	struct unopened *v;
	size_t cnt;
	int err;

	LIST_FOREACH(node, &s->journal.parts)
		has_unopened |= !LIST_ENTRY(node, struct part, ring_link)->plog;
	err = has_unopened ? disk_list(s->disk, ".", collect_unopened, &found) : 0;
	v = (struct unopened *)(void *)found.all.data;
	cnt = err ? 0 : found.all.len / sizeof(*v);
	store_call_each(s, settle_unopened, v, sizeof(*v), cnt);
	for (size_t i = 0; i < cnt && !err; i++) {
		/* Only this thread can close the descriptors of other logs. */
		if (v[i].err == -EMFILE || v[i].err == -ENFILE)
			settle_unopened(s->disk, &v[i]);
		err = v[i].err;
	}
	buf_fini(&found.all);
	return err;
}
