#include "fusefs/groups/member.h"

#include "fusefs/forward/remote.h"
#include "fusefs/groups/stream_commit.h"
#include "fusefs/groups/stream_end.h"
#include "shared/backend/backend_groups.h"

#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

const char *member_topic(const struct handle *h, char ret[NODE_NAME_MAX + 1])
{
	size_t len = MIN(strcspn(h->name, "@"), view_stem_len(h->name, h->view.format));

	snprintf(ret, NODE_NAME_MAX + 1, "%.*s", (int)len, h->name);
	return ret;
}

static int member_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		       struct be_caller *c, struct be_why *why)
{
	char topic[NODE_NAME_MAX + 1];
	struct member_opening o;
	int r = stream_note_ends(rc, fs, h, why);

	if (r)
		return r;
	member_topic(h, topic);
	member_begin_open(fs, h, &o);
	member_set_caller(fs, h, c);
	h->mode = READ_MEMBER;
	h->priv = calloc(1, sizeof(struct stream));
	if (!h->priv)
		return -ENOMEM;
	h->frontier = stream_of(h)->text_start = o.pos;
	stream_of(h)->is_unplaced = o.pos > 0;
	r = member_reclaim(fs, h, &o, topic, c, why);
	if (r || h->member)
		return r;
	r = be_member_open(fs->host, h->group, topic, c, h, &h->member, why);
	if (!r && *why->text)
		fs_note(fs, -ENOENT, c, h, why->text);
	return r;
}

/* All that it held is lost. */
static void lose_all(struct fs *fs, struct stream *s)
{
	for (unsigned i = 0; i < s->held_cnt; i++) {
		give_lost(s->held[i]);
		give_unref(fs, s, s->held[i]);
	}
	s->held_cnt = 0;
}

static void member_close(struct fs *fs, struct handle *h)
{
	struct stream *s = stream_of(h);
	struct give *half;

	if (s) {
		member_flush(fs);
		lose_all(fs, s);
		while (s->span_cnt)
			span_drop_last(fs, s);
		half = s->half;
		s->half = NULL;
		if (half)
			give_unref(fs, s, half);
		buf_fini(&s->text);
		free(s->held);
		free(s->shares);
		free(s->spans);
		free(s);
		h->priv = NULL;
	}
	member_leave(fs, h);
}

void member_leave(struct fs *fs, struct handle *h)
{
	if (h->member)
		be_member_close(fs->host, h->member, member_close_reason(fs, h));
	h->member = NULL;
}

int member_drain(struct fs *fs, struct handle *h, struct be_why *why)
{
	if (fs->ends && h->member && !h->is_guests_member && !h->is_socket_member) {
		member_flush(fs);
		be_member_quit(fs->host, h->member);
	}
	return 0;
}

static bool waits(const struct handle *h)
{
	LIST_FOREACH(pos, &h->parked) {
		if (LIST_ENTRY(pos, struct parked, link)->kind == PARK_DATA)
			return true;
	}
	return false;
}

void member_read_ends(struct fs *fs, struct handle *h)
{
	if (!h->member)
		return;
	be_member_answered(fs->host, h->member);
	if (waits(h))
		be_member_waits(fs->host, h->member);
}

void member_interrupted(struct fs *fs, struct handle *h)
{
	if (h->member && !waits(h))
		be_member_interrupted(fs->host, h->member);
}

struct give *member_find_give(const struct handle *h, const struct be_partition *part)
{
	LIST_FOREACH(pos, &part->feeds) {
		struct give *g = CONTAINER_OF(pos, struct give, feed);

		if (g->h == h)
			return g;
	}
	return NULL;
}

void fs_on_member_seek(struct fs *fs, void *owner, struct be_partition *p, int64_t off)
{
	struct handle *h = owner;
	struct stream *s = h->ops == &stream_file_ops ? h->priv : NULL;
	struct give *g;

	PRE(h->magic == HANDLE_MAGIC);
	if (!s)
		return;
	s->sought = true;
	g = member_find_give(h, p);
	if (g) {
		g->seek_to = off;
		g->epoch = -1;
		g->is_unchecked = false;
	}
	for (uint32_t i = 0; g && i < s->span_cnt; i++) {
		if (s->spans[i].g == g)
			s->spans[i].is_void = true;
	}
	fs_on_member(fs, h);
}

struct give *give_new(struct handle *h, const struct be_share *share)
{
	struct give *g = calloc(1, sizeof(*g));

	if (!g)
		return NULL;
	g->h = h;
	g->part = share->part;
	g->since = share->since;
	g->held = true;
	g->told = g->seek_to = -1;
	g->epoch = -1;
	topic_ref(g->part->topic);
	list_put(&g->part->feeds, &g->feed);
	return g;
}

/* What the member holds now, into s->shares. Negative: no memory. */
static int get_shares(struct fs *fs, struct handle *h)
{
	struct stream *s = stream_of(h);
	unsigned cnt;

	while ((cnt = be_member_shares(h->member, s->shares, s->share_cap)) > s->share_cap) {
		struct be_share *shares = realloc(s->shares, cnt * sizeof(*shares));

		if (!shares)
			return -ENOMEM;
		s->shares = shares;
		s->share_cap = cnt;
	}
	return (int)cnt;
}

static bool is_same(struct stream *s, unsigned cnt)
{
	if (cnt != s->held_cnt)
		return false;
	for (unsigned i = 0; i < cnt; i++) {
		struct give *g = s->held[i];

		if (g->part != s->shares[i].part || g->since != s->shares[i].since ||
		    topic_is_gone(g->part->topic))
			return false;
		g->leaving = s->shares[i].leaving;
	}
	return true;
}

/* The topic of what was lost is gone: said once, then the stream waits for one of that name. */
static void on_topic_gone(struct stream *s, const struct give *g)
{
	if (!topic_is_gone(g->part->topic))
		return;
	s->due = -ESTALE;
	snprintf(s->due_why.text, sizeof(s->due_why.text),
		 "the topic was deleted; the stream resumes if the topic is recreated");
	if (s->half == g)
		s->half = NULL;
}

/* The new holdings: each is one that was held already, or new. */
static int take_over(struct handle *h, unsigned cnt, struct give **ret_held, unsigned *ret_cnt)
{
	struct stream *s = stream_of(h);

	*ret_cnt = 0;
	for (unsigned i = 0; i < cnt; i++) {
		const struct be_share *share = &s->shares[i];
		struct give *g;

		if (topic_is_gone(share->part->topic))
			continue;
		g = member_find_give(h, share->part);
		if (g && g->since != share->since) {
			give_lost(g);
			g = NULL;
		}
		if (!g)
			g = give_new(h, share);
		if (!g)
			return -ENOMEM;
		g->seen = true;
		g->leaving = share->leaving;
		ret_held[(*ret_cnt)++] = g;
	}
	return 0;
}

int member_reconcile(struct fs *fs, struct handle *h)
{
	struct stream *s = stream_of(h);
	int cnt = get_shares(fs, h), r;
	struct give **held;
	unsigned held_cnt;

	be_member_claim(h->member, &s->claim);
	if (cnt < 0 || is_same(s, (unsigned)cnt))
		return MIN(cnt, 0);
	held = malloc(MAX((unsigned)cnt, 1U) * sizeof(struct give *));
	if (!held)
		return -ENOMEM;
	for (unsigned i = 0; i < s->held_cnt; i++)
		s->held[i]->seen = false;
	r = take_over(h, (unsigned)cnt, held, &held_cnt);
	for (unsigned i = 0; i < s->held_cnt; i++) {
		struct give *g = s->held[i];

		if (g->seen)
			continue;
		give_lost(g);
		on_topic_gone(s, g);
		give_unref(fs, s, g);
	}
	free(s->held);
	s->held = held;
	s->held_cnt = held_cnt;
	return r;
}

int64_t member_limit(const struct give *g)
{
	const struct be_group *group = g->h->group;
	bool is_one = group->counts_deliveries || stream_of(g->h)->gives_one;
	int64_t limit = is_one ? 1 : group->max_poll_records;
	int64_t promised = g->promised - g->next;

	return promised > 0 && (!limit || promised < limit) ? promised : limit;
}

int member_give(struct take *t, struct give *g, int64_t off, int64_t to)
{
	const struct fs *fs = t->fs;
	struct handle *h = t->h;
	int r;

	if (h->group->counts_deliveries) {
		r = be_member_deliver(t->read, fs->host, h->member, g->part, off, &t->why);
		if (r)
			return r == -ENOMSG ? 1 : r;
	}
	r = be_member_given(fs->host, h->member, g->part, to, &t->why);
	if (r == -EINPROGRESS)
		g->promised = to;
	if (!r && stream_of(h)->claim.token) {
		g->epoch = be_epoch_before(t->read, g->part, to);
		if (g->epoch < 0)
			g->epoch = part_leader_epoch(g->part);
	}
	if (!r)
		g->part->records_out += (uint64_t)(to - off);
	return r;
}

static bool is_overtaken(const struct give *g)
{
	return g->next < part_view(g->part)->start;
}

/* The reader is told that g goes on behind records which he was not given. That is said of all that
 * he holds, then. */
static int resume(struct take *t, struct give *g)
{
	struct stream *s = stream_of(t->h);

	for (unsigned i = 0; i < s->held_cnt; i++) {
		struct give *one = s->held[i];

		if (!one->part->is_open || !one->positioned || (one != g && !is_overtaken(one)))
			continue;
		one->next = MAX(one->next, part_view(one->part)->start);
		one->has_pos = false;
	}
	be_member_resumes(t->fs->host, t->h->member, g->part, &t->why);
	return -ESTALE;
}

int member_overtaken(struct take *t, struct give *g)
{
	snprintf(t->why.text, sizeof(t->why.text),
		 "retention deleted unread records of partition %u; the next read resumes at the "
		 "oldest record",
		 g->part->number);
	return resume(t, g);
}

/*
 * Learns where a partition begins that is new to the stream. Its log is opened for that only where
 * nothing else tells its ends. -ESTALE: the reader is to be told that it begins elsewhere than the
 * group was. -EINPROGRESS: it gives nothing now, and fs_on_member() says when it may.
 */
static int position(struct read_ctx *rc, struct fs *fs, struct handle *h, struct give *g,
		    struct be_why *why)
{
	int r = part_is_away(g->part) ? -EINPROGRESS : give_check(rc, fs, g);

	if (r || g->positioned)
		return r;
	if (!part_end_is(g->part, END_KNOWN))
		r = part_open(rc, g->part, why);
	if (!r)
		r = be_member_position(rc, fs->host, h->member, g->part, &g->next, why);
	g->positioned = !r;
	if (!r || r == -ESTALE)
		g->told = g->next;
	return r;
}

/* Whether there is a record behind `next`. Of a log that cannot be opened: a read tells why. */
static bool has_from(const struct give *g, int64_t next)
{
	return next < give_end(g) &&
	       (!part_end_is(g->part, END_KNOWN) || next < part_view(g->part)->end);
}

/* Whether a partition whose position is known has something to give now. */
static bool has_next(struct fs *fs, const struct give *g)
{
	const struct handle *h = g->h;

	return has_from(g, g->next) && !(h->group->counts_deliveries &&
					 be_member_rests(fs->host, h->member, g->part, g->next));
}

/* The partition that is next with something to give. -ENOMSG: none has. */
static int pick(struct take *t, struct give **ret)
{
	struct stream *s = stream_of(t->h);

	for (unsigned k = 0; k < s->held_cnt; k++) {
		unsigned i = (s->turn + k) % s->held_cnt;
		struct give *g = s->held[i];
		int r;

		if (g->leaving || topic_is_gone(g->part->topic))
			continue;
		r = position(t->read, t->fs, t->h, g, &t->why);
		if (r == -EINPROGRESS)
			continue;
		if (r == -ESTALE) {
			g->positioned = true;
			return resume(t, g);
		}
		if (!r && !g->part->is_open && has_next(t->fs, g))
			r = part_open(t->read, g->part, &t->why);
		if (r)
			return r;
		if (part_has_whole_history(g->part))
			g->next = MAX(g->next, part_view(g->part)->start);
		if (g->part->is_open && is_overtaken(g))
			return member_overtaken(t, g);
		if (has_next(t->fs, g)) {
			s->turn = i + 1;
			*ret = g;
			return 0;
		}
	}
	return -ENOMSG;
}

static int due(struct take *t)
{
	struct stream *s = stream_of(t->h);
	int r = s->due;

	s->due = 0;
	t->why = s->due_why;
	return r;
}

/* A retried read returns to the partition that it has waited for, unless that one is unresponsive.
 * Otherwise it would load records of every partition before it returns any. */
static void resume_turn(struct stream *s)
{
	if (s->has_missed && s->turn && s->turn <= s->held_cnt &&
	    part_state(s->held[s->turn - 1]->part) == PART_ONLINE)
		s->turn--;
	s->has_missed = false;
}

/* At the frontier: new records. */
static int serve_new(struct take *t)
{
	struct stream *s = stream_of(t->h);
	struct give *g = NULL;
	int r;

	t->h->is_state_new = true;
	/* Of a topic that is gone member_reconcile() says so, for the record that was begun too. */
	if (s->half && !(s->half->held && topic_is_gone(s->half->part->topic)))
		return lines_half(t);
	r = member_reconcile(t->fs, t->h);
	if (!r && s->due)
		return due(t);
	resume_turn(s);
	while (!r) {
		r = pick(t, &g);
		if (r == -ENOMSG)
			return be_member_idle(t->fs->host, t->h->member, &t->why);
		if (r)
			return r;
		r = t->h->view.format == VIEW_LINES ? lines_give(t, g) : records_give(t, g);
		if (!r)
			return 0;
		/* No later record will carry the commit past a gap at the end of the log. */
		if (r > 0 && !has_from(g, g->next)) {
			member_flush(t->fs);
			be_member_drained(t->fs->host, t->h->member, g->part, g->next);
		}
		/* It is counted, or committed: it is given before another partition's is. */
		if (r == -EINPROGRESS)
			s->turn--;
		s->has_missed = r == -EAGAIN;
		r = r == -EBUSY ? -EINPROGRESS : MIN(r, 0);
	}
	return r;
}

/* Of a topic that was deleted old bytes are not given either, however they are kept. */
static bool is_of_dead_topic(struct take *t)
{
	const struct stream *s = stream_of(t->h);
	uint32_t i = span_find(s, t->off);

	if (i == s->span_cnt || !topic_is_gone(s->spans[i].g->part->topic))
		return false;
	snprintf(t->why.text, sizeof(t->why.text),
		 "the topic of these records was deleted; the stream continues after them");
	return true;
}

/* The part of a read that applies only to a stream from another coordinator. */
static int begin_reopened(struct take *t)
{
	struct stream *s = stream_of(t->h);
	struct give *g = s->dealt_cnt < s->span_cnt ? s->spans[s->span_cnt - 1].g : s->half;
	int r = g ? give_check(t->read, t->fs, g) : 0;

	if (s->is_unplaced)
		t->h->frontier = s->text_start = MIN(t->off, t->h->frontier);
	s->is_unplaced = false;
	/* New records can come from the other partitions meanwhile. */
	return r == -EINPROGRESS && t->off >= t->h->frontier && !s->half ? 0 : r;
}

/* 0: answered; -ENOMSG, -EINPROGRESS: it has to wait; -EAGAIN: for pages; others: refused. */
static int serve(struct take *t)
{
	struct handle *h = t->h;
	struct stream *s = stream_of(h);
	bool is_text = h->view.format != VIEW_LINES;
	uint64_t start;
	int r;

	if (h->has_lost_member)
		return -EHOSTUNREACH;
	r = be_member_begin(t->read, t->fs->host, h->member, handle_tgid(h, t->req->caller.pid),
			    &t->why);
	/* It may have joined anew: nothing that it held before is its own. */
	if (r == -ESTALE) {
		lose_all(t->fs, s);
		h->is_state_new = true;
	}
	if (!r)
		r = stream_note_ends(t->read, t->fs, h, &t->why);
	if (!r)
		r = begin_reopened(t);
	if (r)
		return r;
	start = is_text ? s->text_start : s->span_cnt ? s->spans[0].start : h->frontier;
	if (t->off > h->frontier || t->off < start)
		return -ESPIPE;
	if (s->sought)
		span_seek(t->read, t->fs, h, t->off);
	span_deal(t->read, t->fs, h, t->off);
	if (t->off < h->frontier && is_of_dead_topic(t))
		return -ESTALE;
	if (is_text && t->off < s->text_start + s->text.len)
		return records_old(t);
	if (t->off < h->frontier)
		return lines_old(t);
	return serve_new(t);
}

static const char *sentence(const struct take *t, int err)
{
	if (*t->why.text)
		return t->why.text;
	switch (err) {
	case -ESPIPE:
		return "cannot seek in a stream: the position is not reached yet or no longer "
		       "available";
	case -EMSGSIZE:
		return "the buffer is smaller than the next record: retry with a larger buffer";
	case -ENODATA:
		return "an empty record or a tombstone; the next read gives the next record";
	case -ESTALE:
		return "the consumer is no longer a member of the group";
	default:
		return log_errno_name(err);
	}
}

static void reply_end(struct take *t)
{
	unpark(t->fs, t->p);
	member_put(t->fs, t->h);
	fs_reply_buf(t->req, NULL, 0);
	stream_rest(t->fs, t->h);
}

static void member_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct take t = { .read = rd->read,
			  .fs = rd->fs,
			  .req = rd->req,
			  .h = h,
			  .p = rd->p,
			  .size = MIN(rd->size, (size_t)STREAM_ANSWER_MAX),
			  .off = rd->off };
	char topic[NODE_NAME_MAX + 1];
	int r;

	stream_of(h)->gives_one = rd->flags & READ_ONE_RECORD;
	r = serve(&t);
	h->is_resting = false;
	if (r)
		member_flush(rd->fs);
	rd->flags = stream_read_flags(h, rd->flags);
	if (r == -ENOMSG && stream_can_end(&h->options)) {
		r = stream_member_ends(&t, rd->flags);
		if (!r && (rd->p || !fs_awaits_topic(rd->req, member_topic(h, topic))))
			reply_end(&t);
		if (!r)
			return;
	}
	if (r == -EAGAIN) {
		consume_warm(rd);
		return;
	}
	if (r == -ENOMSG || r == -EINPROGRESS) {
		if (rd->p || !(rd->flags & O_NONBLOCK) ||
		    !fs_awaits_topic(rd->req, member_topic(h, topic)))
			consume_wait(rd);
		return;
	}
	/* It may have joined anew. */
	if (r == -ESTALE)
		member_put(rd->fs, h);
	if (r)
		consume_fail(rd, r, sentence(&t, r));
	else
		span_cut(rd->fs, h);
	member_read_ends(rd->fs, h);
}

/* Where something is to be told, a read does that. Who waits for a log is told when it is open. */
static bool has_more(struct read_ctx *rc, struct fs *fs, struct handle *h, struct give *g)
{
	struct be_why why;
	int r;

	if (g->leaving || topic_is_gone(g->part->topic))
		return false;
	r = position(rc, fs, h, g, &why);
	if (r)
		return r != -EAGAIN && r != -EINPROGRESS;
	return g->seek_to >= 0 ? has_from(g, g->seek_to) : has_next(fs, g);
}

bool member_is_half(const struct handle *h)
{
	const struct stream *s = stream_of(h);

	return s->half ||
	       (h->view.format != VIEW_LINES && h->frontier < s->text_start + s->text.len);
}

bool member_has_more(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct stream *s = stream_of(h);

	if (member_is_half(h) || s->due || be_member_refuses(h->member) ||
	    member_reconcile(fs, h) || s->due)
		return true;
	for (unsigned i = 0; i < s->held_cnt; i++) {
		if (has_more(rc, fs, h, s->held[i]))
			return true;
	}
	return be_member_idle(fs->host, h->member, &s->due_why) != -ENOMSG;
}

static size_t member_bytes(const struct handle *h)
{
	const struct stream *s = stream_of(h);

	/* The relay has a copy of the text. */
	return s->text.cap + s->text.len + s->span_cap * sizeof(*s->spans) +
	       s->held_cnt * sizeof(struct give);
}

const struct file_ops stream_file_ops = {
	.open = member_open,
	.release = member_close,
	.bytes = member_bytes,
	.drain = member_drain,
	.is_readable = member_has_more,
	.read = stream_begin_read,
	.forward_read = remote_takes_read,
	.woken = stream_check_rest,
	.interrupted = member_interrupted,
	.reopen = member_open_again,
	.try_read = member_read,
	.save = member_put,
	.restore = member_resume,
	.hand_over = member_hand_over,
	.hand_over_saved = member_hand_over_saved,
};
