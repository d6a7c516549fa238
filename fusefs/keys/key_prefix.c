/*
 * Reads the values and the changes of a prefix; see key_prefix.h.
 *
 * The open fixes one offset in each partition. The *values* are listed as of these offsets, and the
 * *changes* are the matching records from there on, so nothing falls between the two. Offsets and
 * keys mean the same on every replica, which lets the file continue after a failover.
 *
 * values.json ends after the values. Once a read has met that end, each fstat() appends changes,
 * which is how `tail -f` follows a file. values@earliest.json continues with the changes, and waits
 * for more.
 *
 * A reader whose changes were deleted has a wrong table, so its ESTALE is permanent.
 */
#include "fusefs/keys/key_prefix.h"

#include "fusefs/file_memory.h"
#include "fusefs/keys/key_feed.h"
#include "fusefs/keys/key_merge.h"
#include "fusefs/read/render.h"
#include "fusefs/restart/relay.h"
#include "fusefs/throttle.h"
#include "lib/protocol/key_position.h"
#include "lib/record/json_text.h"

#include <stdlib.h>

/* A reader can seek back this far, as the `read` of a shell does. */
#define BACK_LEN ((size_t)4096)
/* The least text that one step renders, and the most. */
#define AHEAD_MIN (32 * KIB)
#define AHEAD_MAX (256 * KIB)
/* A partition gives way to the next one after this many changes. */
#define TURN_CNT 64
/* Sums of a few such numbers do not overflow. */
#define NUMBER_MAX (1ULL << 60)

#define STALE_TEXT                                                                                 \
	"records with this prefix were deleted or lost before this reader reached them: reopen "   \
	"the file to get the current values"

struct prefix_watch {
	struct part_key_watch watch;
	struct handle *h;
};

struct prefix_reader {
	struct fs *fs;
	struct key_merge merge;
	int64_t *next;		      /* owned; for each partition, where its changes continue */
	struct prefix_watch *watches; /* owned; by partition */
	uint32_t turn;		      /* the partition whose changes are read first */
	bool is_listed;		      /* all values are rendered */
	bool has_met_end, is_stale;
	int pending_err; /* of the last fstat(), for the read that follows it */

	uint32_t page_cnt; /* as in struct key_position */
	uint32_t listed_cnt;

	struct buf text;
	uint64_t text_start;
};

static struct prefix_reader *reader_of(const struct handle *h)
{
	return h->priv;
}

static uint64_t text_end(const struct prefix_reader *r)
{
	return r->text_start + r->text.len;
}

static bool has_unread(const struct handle *h, size_t len)
{
	return text_end(reader_of(h)) - h->frontier >= len;
}

/* ---- Positions and states ---- */

static void put_position(const struct prefix_reader *r, struct buf *out)
{
	const struct key_merge *m = &r->merge;
	const bool has_after = m->has_after && !r->is_listed;

	key_position_put(out, &(struct key_position){
				      .flags = (r->is_listed ? KEYS_ARE_LISTED : 0) |
					       (has_after ? KEYS_HAVE_AFTER : 0),
				      .after = has_after ? word_of_buf(&m->after) : word_of(""),
				      .offsets = { (const char *)r->next,
						   m->part_cnt * sizeof(*r->next) } });
}

/* The file must not have rendered anything yet. */
static int take_position(struct prefix_reader *r, const struct key_position *p)
{
	if (p->offsets.len && p->offsets.len != r->merge.part_cnt * sizeof(*r->next))
		return -ESTALE;
	for (uint32_t i = 0; p->offsets.len && i < r->merge.part_cnt; i++) {
		const uint64_t offset = le64_load(p->offsets.text + i * sizeof(offset));

		if (offset > NUMBER_MAX)
			return -EBADMSG;
		r->next[i] = (int64_t)offset;
	}
	r->is_listed = p->flags & KEYS_ARE_LISTED;
	if (!(p->flags & KEYS_HAVE_AFTER))
		return 0;
	return key_merge_skip(&r->merge, (struct record_key){ p->after.text, p->after.len });
}

/* Moves past the offsets that are known to lack the prefix. Returns whether there were any. */
static bool skip_quiet(struct prefix_reader *r, uint32_t partition)
{
	const int64_t was = r->next[partition];

	r->next[partition] = MAX(was, part_key_skip(&r->watches[partition].watch, was));
	return r->next[partition] != was;
}

static bool skip_all_quiet(struct prefix_reader *r)
{
	bool has_moved = false;

	for (uint32_t i = 0; i < r->merge.part_cnt; i++)
		has_moved |= skip_quiet(r, i);
	return has_moved;
}

void key_prefix_put_position(const struct handle *h, struct buf *out)
{
	if (has_unread(h, 1) || reader_of(h)->is_stale)
		return;
	skip_all_quiet(reader_of(h));
	put_position(reader_of(h), out);
}

/*	u8 has_met_end, u8 is_stale, u64 start of the text, u32 its length, text, position */
void key_prefix_put_state(const struct handle *h, struct buf *out)
{
	const struct prefix_reader *r = reader_of(h);

	buf_put_u8(out, r->has_met_end);
	buf_put_u8(out, r->is_stale);
	buf_put_le64(out, r->text_start);
	buf_put_word32(out, word_of_buf(&r->text));
	put_position(r, out);
}

int key_prefix_take_state(struct handle *h, struct cursor *state, uint64_t frontier)
{
	struct prefix_reader *r = reader_of(h);
	struct key_position p;
	struct word text;

	r->has_met_end = cur_get_u8(state);
	r->is_stale = cur_get_u8(state);
	r->text_start = cur_get_le64(state);
	text = cur_get_word(state, cur_get_le32(state));
	buf_put(&r->text, text.text, text.len);
	/* The frontier is saved after the text, which can start past the previous frontier. */
	h->frontier = MAX(frontier, r->text_start);
	if (key_position_get(cur_get_word(state, cur_left(state)), &p) || state->err ||
	    !p.offsets.len || r->text_start > NUMBER_MAX || h->frontier > r->text_start + text.len)
		return -EBADMSG;
	return buf_err(&r->text) ?: take_position(r, &p);
}

static void save(struct fs *fs, const struct handle *h)
{
	struct buf *out = fs->relay ? &fs->relay->scratch : NULL;

	if (!out)
		return;
	buf_reset(out);
	key_prefix_put_state(h, out);
	/* An empty state makes the next process report the file as lost. */
	relay_put_bytes(fs, h, &(struct iovec){ out->data, buf_err(out) ? 0 : out->len }, 1);
}

void key_prefix_save_idle(struct fs *fs, const struct handle *h)
{
	if (skip_all_quiet(reader_of(h)))
		save(fs, h);
}

/* ---- Rendering ---- */

/* Whether the log no longer continues at the reader's offset. */
static bool has_gap(struct prefix_reader *r, struct be_partition *p)
{
	const struct part_view *v = part_view(p);
	int64_t *next = &r->next[p->number];

	if (*next < v->start)
		skip_quiet(r, p->number);
	if (*next < v->start && part_has_whole_history(p))
		*next = v->start;
	return *next < v->start || (*next > v->end && part_end_is(p, END_SETTLED));
}

/* Another broker may have chosen the offsets, and this one must have reached them. */
static int check_offsets(struct read_ctx *rc, struct prefix_reader *r, const struct be_topic *t)
{
	for (uint32_t i = 0; !r->page_cnt && i < r->merge.part_cnt; i++) {
		struct be_partition *p = r->merge.failed = t->parts[i];

		if (has_gap(r, p))
			return -ESTALE;
		if (r->next[i] > part_view(p)->end)
			return part_require_end(rc, p, END_COMPLETE, NULL) ?: -EHOSTUNREACH;
	}
	return 0;
}

static void put_key(struct buf *out, const struct buf *name)
{
	const struct word key = word_of_buf(name);
	const size_t start = out->len;

	buf_put_str(out, "{\"key\":");
	if (!json_text_put(out, key.text, key.len)) {
		out->len = start;
		buf_put_str(out, "{\"key_base64\":");
		json_text_put_base64(out, key.text, key.len);
	}
	buf_put_str(out, "}\n");
}

/* Leaves the text as it was if that has failed. */
static int check_text(struct prefix_reader *r, size_t old_len, int err)
{
	err = err ?: buf_err(&r->text);
	if (err) {
		r->text.len = old_len;
		r->text.err = 0;
	}
	return err;
}

static int render_value(struct read_ctx *rc, struct prefix_reader *r)
{
	const size_t old_len = r->text.len;
	const struct key_head *head;
	int err = key_merge_peek(rc, &r->merge, &head);

	r->is_listed = err == -ENODATA;
	if (err)
		return err;
	if (r->page_cnt && (r->listed_cnt == r->page_cnt || text_end(r) >= KEY_PAGE_BYTES))
		return -ENODATA;
	if (r->merge.wants_records)
		buf_put(&r->text, head->text.data, head->text.len);
	else if (head->name.len <= KEY_NAME_PLAIN_MAX)
		put_key(&r->text, &head->name);
	err = check_text(r, old_len,
			 buf_err(&r->text) ?: key_merge_skip(&r->merge, key_of_buf(&head->name)));
	r->listed_cnt += r->text.len > old_len;
	return err;
}

/* Returns -ENODATA once the watch will report the partition's next change. */
static int render_change(struct read_ctx *rc, struct handle *h, struct be_partition *p)
{
	struct prefix_reader *r = reader_of(h);
	struct part_key_watch *watch = &r->watches[p->number].watch;
	const uint64_t work = part_work(p) + render_work(h);
	const size_t old_len = r->text.len;
	int64_t *next = &r->next[p->number], end;
	const struct batch *b;
	int err;

	skip_quiet(r, p->number);
	/* The watch also fires when a partition returns. */
	if (part_is_away(p))
		return -ENODATA;
	err = p->is_open ? 0 : part_open(rc, p, &(struct be_why){ 0 });
	if (err || has_gap(r, p))
		return err ?: -ESTALE;
	end = *next;
	if (*next > part_view(p)->end)
		return -ENODATA;
	err = *next == part_view(p)->end
		      ? -ENODATA
		      : part_prefix_batch(rc, p, h->key->prefix, *next, &b, &end);
	if (err == -ENODATA)
		part_key_drained(watch, *next, end);
	if (!err) {
		render_record(h, &r->text, p, b->recs);
		end = b->recs->offset + 1;
		err = check_text(r, old_len, 0);
		p->records_out++;
		p->bytes_out += r->text.len - old_len;
	}
	if (!err || err == -ENODATA || err == -EINPROGRESS)
		*next = end;
	r->merge.work += (err != -ENODATA) + part_work(p) + render_work(h) - work;
	return err;
}

/* Gives each partition a turn. Returns 0 if one of them may have more. */
static int render_changes(struct read_ctx *rc, struct handle *h, size_t want)
{
	struct prefix_reader *r = reader_of(h);
	int result = -ENODATA;

	for (uint32_t i = 0; i < r->merge.part_cnt && !has_unread(h, want); i++) {
		struct be_partition *p = h->topic->parts[r->turn];
		int err = 0;

		r->turn = (r->turn + 1) % r->merge.part_cnt;
		for (unsigned k = 0; !err && k < TURN_CNT && !has_unread(h, want); k++)
			err = render_change(rc, h, p);
		if (err && err != -ENODATA && err != -EAGAIN && err != -EINPROGRESS) {
			r->merge.failed = p;
			return err;
		}
		if (err != -ENODATA && result != -EAGAIN)
			result = err == -EAGAIN ? err : 0;
		if (r->merge.work > READ_WORK_MAX)
			return result == -EAGAIN ? result : -EINPROGRESS;
	}
	return result;
}

static void drop_old_text(struct handle *h)
{
	struct prefix_reader *r = reader_of(h);
	const size_t given = (size_t)(h->frontier - r->text_start);

	if (given <= BACK_LEN)
		return;
	buf_consume(&r->text, given - BACK_LEN);
	r->text_start += given - BACK_LEN;
}

/* Renders until about `want` bytes are unread. Returns why it has stopped earlier, which is
 * -ENODATA if nothing is left for now. */
static int fill(struct read_ctx *rc, struct handle *h, size_t want, bool with_changes)
{
	struct prefix_reader *r = reader_of(h);
	const uint64_t old_end = text_end(r);
	int err = r->is_stale ? -ESTALE : r->is_listed ? 0 : check_offsets(rc, r, h->topic);

	drop_old_text(h);
	r->merge.work = 0;
	while (!err && !has_unread(h, want) && !r->is_listed)
		err = render_value(rc, r);
	if (r->is_listed && (!err || err == -ENODATA))
		err = with_changes && !r->page_cnt ? 0 : -ENODATA;
	while (!err && !has_unread(h, want))
		err = render_changes(rc, h, want);
	r->is_stale |= err == -ESTALE;
	if (text_end(r) != old_end)
		save(r->fs, h);
	return err;
}

/* ---- Reading ---- */

static const char *explain(const struct prefix_reader *r, int err)
{
	if (err == -ESTALE)
		return STALE_TEXT;
	return r->merge.failed ? fs_log_fault(r->merge.failed, err) : "the read failed";
}

static int render_for_read(struct read_ctx *rc, struct handle *h, size_t size)
{
	struct prefix_reader *r = reader_of(h);
	const size_t want = MIN(MAX(size, (size_t)AHEAD_MIN), (size_t)AHEAD_MAX);
	int err = r->pending_err;

	r->pending_err = 0;
	if (!err)
		err = fill(rc, h, want, h->view.has_at);
	if (has_unread(h, 1))
		return 0;
	if (err != -ENODATA || h->view.has_at)
		return err;
	if (!r->has_met_end) {
		r->has_met_end = true;
		save(r->fs, h);
	}
	return 0;
}

static void try_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	struct prefix_reader *r = reader_of(h);
	size_t len;
	int err = 0;

	if (rd->off < r->text_start || rd->off > text_end(r) || rd->flags & READ_MAPPED) {
		consume_fail(rd, -ESPIPE, "this file can only be read sequentially");
		return;
	}
	if (rd->off == text_end(r)) {
		h->frontier = rd->off;
		err = render_for_read(rd->read, h, rd->size);
	}
	if (err == -ENODATA) {
		consume_wait(rd);
		return;
	}
	if (err) {
		consume_retry_or_fail(rd, err, explain(r, err));
		return;
	}
	len = (size_t)MIN(text_end(r) - rd->off,
			  (uint64_t)MIN(rd->size, (size_t)STREAM_ANSWER_MAX));
	h->frontier = MAX(h->frontier, rd->off + len);
	unpark(rd->fs, rd->p);
	relay_put_frontier(rd->fs, h, h->frontier);
	throttle_on_read(rd->fs, rd->req, h, len);
	fs_reply_buf(rd->req, len ? r->text.data + (rd->off - r->text_start) : NULL, len);
}

/* Before a stream waits, other brokers must be asked whether their partitions have grown. */
static void begin_read(struct file_read *rd)
{
	struct handle *h = rd->h;

	if (rd->fs->remote && h->view.has_at && reader_of(h)->is_listed && !has_unread(h, 1) &&
	    part_open_all(rd->read, h->topic) == -EAGAIN)
		fs_redo(rd->req);
	else
		consume_read(rd);
}

static bool is_readable(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	int err;

	if (!h->view.has_at || h->is_resumed || has_unread(h, 1) || !h->topic->has_key_index)
		return true;
	err = fill(READ_CACHED, h, 1, true);
	return err != -ENODATA || has_unread(h, 1);
}

bool key_prefix_waits_for_size(struct fs_req *req, struct handle *h)
{
	struct prefix_reader *r = reader_of(h);
	struct fs *fs = req->fs;
	int err;

	if (!r->has_met_end || has_unread(h, AHEAD_MIN))
		return false;
	/* The read that follows has the reason. */
	r->pending_err = -EOPNOTSUPP;
	if (!h->topic->has_key_index)
		return false;
	err = part_open_all(fs_reading(req, false), h->topic)
		      ?: fill(fs_reading(req, false), h, 2 * AHEAD_MIN, true);
	file_memory_update(fs, h->fh);
	/* A follower outlasts an outage. */
	r->pending_err = err == -ESTALE || err == -EIO || err == -EOPNOTSUPP ? err : 0;
	if (has_unread(h, 1) || (err != -EAGAIN && err != -EINPROGRESS))
		return false;
	(err == -EAGAIN ? fs_redo : fs_redo_next_round)(req);
	return true;
}

uint64_t key_prefix_size(const struct handle *h)
{
	/* A program that trusts the size must read far enough to get the error. */
	return text_end(reader_of(h)) + !!reader_of(h)->pending_err;
}

/* ---- Opening and closing ---- */

static void on_change(struct part_key_watch *watch)
{
	struct handle *h = CONTAINER_OF(watch, struct prefix_watch, watch)->h;

	fs_wake_handle(reader_of(h)->fs, h);
}

static int start_watches(struct fs *fs, struct handle *h)
{
	struct prefix_reader *r = reader_of(h);
	int err = 0;

	for (uint32_t i = 0; !err && i < r->merge.part_cnt; i++) {
		r->watches[i] = (struct prefix_watch){ .watch.fire = on_change, .h = h };
		err = part_prefix_watch(h->topic->parts[i], h->key->prefix, &r->watches[i].watch);
		if (!err && r->next[i] == part_view(h->topic->parts[i])->end)
			part_key_drained(&r->watches[i].watch, r->next[i], r->next[i]);
	}
	key_feeds_arm(fs);
	return err;
}

static int reader_new(struct fs *fs, struct handle *h)
{
	struct prefix_reader *r = calloc(1, sizeof(*r));

	if (!r)
		return -ENOMEM;
	h->priv = r;
	h->mode = READ_PREFIX;
	r->fs = fs;
	r->next = calloc(h->topic->part_cnt, sizeof(*r->next));
	r->watches = calloc(h->topic->part_cnt, sizeof(*r->watches));
	if (!r->next || !r->watches || key_merge_init(&r->merge, h))
		return -ENOMEM;
	r->merge.prefix = h->key->prefix;
	r->merge.ends = r->next;
	r->merge.wants_records = true;
	if (!h->view.has_at)
		h->node->follower = h;
	return 0;
}

/* Finds out before the first read whether the changes are still there. */
static int check_changes(struct read_ctx *rc, struct handle *h)
{
	struct prefix_reader *r = reader_of(h);
	int result = 0;

	for (uint32_t i = 0; i < r->merge.part_cnt; i++) {
		struct be_partition *p = h->topic->parts[i];
		const struct batch *b;
		int64_t end;
		int err = has_gap(r, p) ? -ESTALE : 0;

		if (!err && r->next[i] < part_view(p)->end)
			err = part_prefix_batch(rc, p, h->key->prefix, r->next[i], &b, &end);
		if (err == -ESTALE)
			return err;
		if (err == -EAGAIN)
			result = err;
	}
	return result;
}

static int start_at(struct read_ctx *rc, struct handle *h, struct word position, struct be_why *why)
{
	struct prefix_reader *r = reader_of(h);
	struct key_position p;
	int err = key_position_get(position, &p) ?: take_position(r, &p) ?: check_changes(rc, h);

	if (err == -EAGAIN)
		return err;
	/* After ESTALE, an open would be repeated. */
	if (err == -ESTALE)
		return why_fail(why, -ERANGE, STALE_TEXT);
	if (err || (p.page_cnt && h->view.has_at))
		return why_fail(why, err == -ENOMEM ? err : -EINVAL, "the position is invalid");
	r->page_cnt = p.page_cnt;
	r->merge.ends = p.page_cnt ? NULL : r->next;
	r->merge.wants_records = !p.page_cnt || !(p.flags & KEYS_ONLY);
	return 0;
}

static int prefix_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		       struct be_caller *c, struct be_why *why)
{
	const struct word position = fs->request->in.data;
	int err = reader_new(fs, h) ?: key_merge_open(rc, &reader_of(h)->merge, why);
	struct prefix_reader *r = reader_of(h);

	if (err)
		return err;
	for (uint32_t i = 0; i < r->merge.part_cnt; i++)
		r->next[i] = part_view(h->topic->parts[i])->end;
	if (position.len)
		err = start_at(rc, h, position, why);
	r->is_listed |= h->view.from.kind == POSITION_LATEST;
	return err || r->page_cnt ? err : start_watches(fs, h);
}

static int prefix_restore(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	struct cursor c = cur_of(saved->bytes.data, saved->bytes.len);

	h->is_resumed = true;
	return reader_new(fs, h) ?: key_prefix_take_state(h, &c, saved->record->frontier)
		       ?: start_watches(fs, h);
}

static int reopen_logs(struct read_ctx *rc, struct handle *h, struct be_why *why)
{
	struct prefix_reader *r = reader_of(h);

	return r->is_listed ? part_open_all(rc, h->topic) : key_merge_open(rc, &r->merge, why);
}

static void prefix_release(struct fs *fs, struct handle *h)
{
	struct prefix_reader *r = reader_of(h);

	if (!r)
		return;
	if (h->node->follower == h)
		h->node->follower = NULL;
	for (uint32_t i = 0; i < r->merge.part_cnt; i++)
		part_key_unwatch(&r->watches[i].watch);
	key_merge_fini(&r->merge);
	free(r->watches);
	free(r->next);
	buf_fini(&r->text);
	free(r);
}

static size_t prefix_bytes(const struct handle *h)
{
	const struct prefix_reader *r = reader_of(h);

	/* The relay has two copies of the text. */
	return r->text.cap + 2 * r->text.len + key_merge_bytes(&r->merge) +
	       r->merge.part_cnt * (sizeof(*r->next) + sizeof(*r->watches));
}

const struct file_ops key_prefix_ops = {
	.open = prefix_open,
	.release = prefix_release,
	.bytes = prefix_bytes,
	.read = begin_read,
	.reopen = reopen_logs,
	.try_read = try_read,
	.is_readable = is_readable,
	.save = save,
	.restore = prefix_restore,
};
