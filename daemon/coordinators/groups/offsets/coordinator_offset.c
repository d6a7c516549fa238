/*
 * Writes to commit, offsets/T/P, seek and reject.
 */
#include "daemon/coordinators/groups/offsets/coordinator_offset.h"

#include "daemon/coordinators/core/request.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

void pending_fini(struct pending *p)
{
	free(p->offsets);
	free(p->parts);
	free(p->slots);
}

/* Where the partition's index stands, or would. One write may name each of 65536 partitions. */
static uint32_t *slot_of(const struct pending *p, const struct be_partition *part)
{
	uint64_t h;

	memcpy(&h, part->topic->id, sizeof(h));
	h = (h + part->number) * 0x9e3779b97f4a7c15U >> 32;
	while (p->slots[h % (p->cap * 2)] && p->parts[p->slots[h % (p->cap * 2)] - 1] != part)
		h++;
	return &p->slots[h % (p->cap * 2)];
}

struct group_offset *pending_find(const struct pending *p, const struct be_partition *part)
{
	PRE(*slot_of(p, part));
	return &p->offsets[*slot_of(p, part) - 1];
}

static int grow(struct pending *p)
{
	uint32_t cap = p->cap ? p->cap * 2 : 8;
	struct group_offset *offsets = realloc(p->offsets, cap * sizeof(*offsets));
	struct be_partition **parts;
	uint32_t *slots;

	if (!offsets)
		return -ENOMEM;
	p->offsets = offsets;
	parts = realloc(p->parts, cap * sizeof(struct be_partition *));
	if (!parts)
		return -ENOMEM;
	p->parts = parts;
	slots = calloc(cap, 2 * sizeof(*slots));
	if (!slots)
		return -ENOMEM;
	free(p->slots);
	p->slots = slots;
	p->cap = cap;
	for (uint32_t i = 0; i < p->cnt; i++)
		*slot_of(p, p->parts[i]) = i + 1;
	return 0;
}

/* l is NULL for a seek: who seeks wants the records given, and not set aside. */
int pending_put(struct coordinator *c, struct coord_group *g, struct pending *p,
		struct be_partition *part, int64_t offset, const struct commit_line *l)
{
	int r = p->cnt == p->cap ? grow(p) : 0;
	struct group_offset *o;
	uint32_t *slot;

	if (r)
		return r;
	slot = slot_of(p, part);
	if (!*slot) {
		p->parts[p->cnt] = part;
		*slot = ++p->cnt;
	}
	o = &p->offsets[*slot - 1];
	*o = coord_commit(p->read, c, g, part, offset);
	if (!l)
		group_deliveries_keep(o, 0, 0);
	if (!l || !l->metadata_len)
		return 0;
	o->metadata = l->metadata;
	o->metadata_len = (uint32_t)l->metadata_len;
	return 0;
}

int coord_find_partition(struct coordinator *c, const char *topic, uint32_t partition,
			 struct be_partition **ret, struct be_why *why)
{
	struct be_topic *t = host_topic_find(c->host, topic);

	if (!t || !topic_is_consumable(t)) {
		const char *nearest = coord_nearest_topic(c, topic);

		return why_fail(why, -ENOENT, "no such topic: %.128s%s%s%s", topic,
				nearest ? " (did you mean \"" : "", nearest ? nearest : "",
				nearest ? "\"?)" : "");
	}
	if (partition >= t->part_cnt)
		return why_fail(why, -ENOENT, "%s has no partition %u: it has %u", topic, partition,
				t->part_cnt);
	*ret = t->parts[partition];
	return 0;
}

static int find_permitted(struct coordinator *c, struct pending *p, const char *topic,
			  uint32_t partition, struct be_partition **ret, struct be_why *why)
{
	return coord_find_partition(c, topic, partition, ret, why)
		       ?: access_offsets(c, p->caller, (*ret)->topic, &p->checked, why);
}

/* -EALREADY: that may change, since others may have more. */
static int check_end(struct be_partition *p, int64_t offset, int64_t end, struct be_why *why)
{
	if (offset <= end)
		return 0;
	snprintf(why->text, sizeof(why->text),
		 "offset %lld is beyond the end of %s %u, which is %lld", (long long)offset,
		 p->topic->name, p->number, (long long)end);
	return part_end_is(p, END_COMPLETE) ? -EINVAL : -EALREADY;
}

/* Who the caller is to the group, where the line has no words. */
static struct group_who coord_who_of(const struct be_member *m)
{
	if (!m)
		return (struct group_who){ .kind = GROUP_BY_OTHER };
	if (m->slot == GROUP_NONE)
		return (struct group_who){ .kind = GROUP_BY_EXPELLED };
	return (struct group_who){ .kind = GROUP_BY_MEMBER, .slot = m->slot };
}

/* In a cluster a stream may be another member there than it was: what it was given then has been
 * dealt with by others since. */
static bool is_of_before(const struct coordinator *c, const struct coord_group *g,
			 const struct group_who *who, const struct be_partition *p, int64_t offset)
{
	const struct group_offset *now = group_offset_find(g->core, p->topic->id, p->number);
	struct group_share share;

	return c->host->cluster && who->kind == GROUP_BY_MEMBER && now && !now->is_past_end &&
	       offset < now->offset &&
	       group_holds(g->core, who->slot, p->topic->id, p->number, &share) && share.given < 0;
}

/* Adds to an error message that the caller may be a member that the broker cannot recognize. */
static void explain_hidden(int32_t tgid, const char *advice, struct be_why *why)
{
	size_t len = strlen(why->text);

	if (session_is_hidden(tgid))
		snprintf(why->text + len, sizeof(why->text) - len,
			 "; the caller cannot be recognized as a member, because "
			 "it " SESSION_HIDDEN_TEXT "%s",
			 advice);
}

/* caller is NULL where it does not matter that it may be a member. */
int pending_put_line(struct coordinator *c, struct coord_group *g, const struct be_caller *caller,
		     const struct commit_line *l, struct pending *p, struct be_why *why)
{
	struct group_who who = { .kind = GROUP_BY_OTHER };
	char sentence[GROUP_SENTENCE_LEN] = "";
	struct be_partition *part;
	int64_t start, end;
	int r = find_permitted(c, p, l->topic, l->partition, &part, why);

	if (!r)
		r = coord_ends(p->read, part, &start, &end, why);
	/* The lines behind it may need others, which are recovered meanwhile. */
	p->waits |= r == -EAGAIN;
	if (r)
		return r == -EAGAIN ? 0 : r;
	if (l->has_words)
		who = (struct group_who){ .kind = GROUP_BY_WORDS,
					  .member_id = l->member,
					  .generation = l->generation };
	else if (caller)
		who = coord_who_of(coord_member_of(g, caller->tgid, part));
	r = check_end(part, l->offset, end, why);
	if (r)
		return r;
	r = group_check_commit(g->core, &who, part->topic->id, part->number, l->offset, sentence);
	if (!r && is_of_before(c, g, &who, part, l->offset)) {
		snprintf(sentence, sizeof(sentence),
			 "a later offset is already committed, and this member has not yet "
			 "received records from the partition");
		r = -ESTALE;
	}
	if (r) {
		c->fenced++;
		snprintf(why->text, sizeof(why->text), "%s", sentence);
		if (caller && !l->has_words)
			explain_hidden(caller->tgid, ": send member= and generation=", why);
		return r;
	}
	p->lacks_generation |= !l->has_words;
	r = coord_check_loss(p->read, c, g, part, l->offset, why);
	if (!r)
		r = pending_put(c, g, p, part, l->offset, l);
	if (!r)
		coord_set_read_epoch(c, g, part, pending_find(p, part));
	return r;
}

/* "TOPIC PARTITION -" adds the topic to the group's lag without committing an offset. With `latest`
 * there is no lag before the first commit. */
static int put_uncommitted(struct coordinator *c, struct coord_group *g,
			   const struct commit_line *l, struct pending *p, struct be_why *why)
{
	struct be_partition *part;
	int r = find_permitted(c, p, l->topic, l->partition, &part, why);

	if (r || group_settings(g->core)->reset == GROUP_LATEST ||
	    group_offset_find(g->core, part->topic->id, part->number) ||
	    (p->cnt && *slot_of(p, part)))
		return r;
	return pending_put(c, g, p, part, -1, NULL);
}

int pending_check(struct coordinator *c, const struct coord_group *g, const struct pending *p,
		  struct be_why *why)
{
	size_t more = 0;

	for (uint32_t i = 0; i < p->cnt; i++)
		more += group_offset_growth(g->core, p->offsets[i].topic_id,
					    p->offsets[i].partition, p->offsets[i].metadata_len);
	return p->waits ? -EAGAIN : coord_check_growth(c, g, more, why);
}

static int check_successor(struct coord_group *g, const struct be_partition *p, int64_t offset,
			   struct be_why *why)
{
	if (!group_doubt_commit(g->core, p->topic->id, p->number, offset))
		return 0;
	return why_fail(
		why, -ESTALE,
		"%.128s was deleted and created again, or restored, after a member received "
		"its records: process the records that it has now, and commit again",
		p->topic->name);
}

/* Checks every partition, so that one error is enough for all of them. */
static int check_successors(struct coord_group *g, const struct pending *p, struct be_why *why)
{
	int r = 0;

	for (uint32_t i = 0; p->lacks_generation && i < p->cnt; i++)
		r = check_successor(g, p->parts[i], p->offsets[i].offset, why) ?: r;
	return r;
}

int pending_store(struct coordinator *c, struct coord_group *g, struct pending *p,
		  struct be_why *why)
{
	int r = pending_check(c, g, p, why) ?: check_successors(g, p, why);

	if (r)
		return r;
	for (uint32_t i = 0; !r && i < p->cnt; i++) {
		/* An offset of another partition would make the group skip records. */
		ASSERT(p->offsets[i].partition == p->parts[i]->number &&
		       !memcmp(p->offsets[i].topic_id, p->parts[i]->topic->id, 16));
		if (!i || p->parts[i]->topic != p->parts[i - 1]->topic)
			r = coord_begin_by_hand(c, g, p->parts[i]->topic);
	}
	if (!r && p->cnt)
		r = coord_write_offsets(c, g, p->offsets, p->cnt);
	if (r)
		return why_fail(why, r, "the commit cannot be stored: %s", log_errno_name(r));
	for (uint32_t i = 0; i < p->cnt; i++) {
		c->commits += p->offsets[i].offset >= 0;
		g->commits += p->offsets[i].offset >= 0;
	}
	return 0;
}

static int write_commit(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
			const struct be_caller *caller, const char *text, size_t len,
			struct be_why *why)
{
	struct request_lines lines;
	struct pending p = { .read = rc, .caller = caller };
	struct commit_line l;
	int r;

	request_lines_init(&lines, text, len);
	while ((r = commit_line_next(&lines, &l, why->text)) > 0) {
		r = l.offset < 0 ? put_uncommitted(c, g, &l, &p, why)
				 : pending_put_line(c, g, caller, &l, &p, why);
		if (r)
			break;
	}
	if (!r)
		r = pending_store(c, g, &p, why);
	pending_fini(&p);
	return r;
}

static int write_offset(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
			const struct be_caller *caller, struct be_topic *t, uint32_t partition,
			const char *text, size_t len, struct be_why *why)
{
	char sentence[REQUEST_SENTENCE_LEN] = "";
	struct pending p = { .read = rc, .caller = caller };
	struct commit_line l = { 0 };
	int r = offset_line_parse(text, len, &l, sentence);

	if (r)
		return why_fail(why, r, "%s", sentence);
	snprintf(l.topic, sizeof(l.topic), "%s", t->name);
	l.partition = partition;
	r = pending_put_line(c, g, NULL, &l, &p, why);
	if (!r)
		r = pending_store(c, g, &p, why);
	pending_fini(&p);
	return r;
}

/* ---- seek ---- */

/* A line of the log has room for this many bytes and one more partition. */
#define SEEK_LOG_LINE_LEN 1024U

/* What a position is in a log with these ends, which is opened only to look into it. */
static int look_up(struct read_ctx *rc, struct be_partition *p, const struct position *pos,
		   int64_t start, int64_t end, int64_t *ret, struct be_why *why)
{
	bool looks = pos->kind == POSITION_LAST_N || pos->kind == POSITION_TIME_MS;
	int r = looks && start < end ? part_open(rc, p, why) : 0;

	if (r)
		return r;
	if (looks && start < end)
		return consume_position(rc, p, pos, ret);
	if (pos->kind == POSITION_OFFSET)
		*ret = pos->value;
	else
		*ret = pos->kind == POSITION_EARLIEST ? start : end;
	return 0;
}

static int put_seek(struct coordinator *c, struct coord_group *g, struct be_topic *t,
		    uint32_t partition, const struct position *pos, struct pending *p,
		    struct be_why *why)
{
	struct be_partition *part = t->parts[partition];
	int64_t start, end, off;
	int r = coord_ends(p->read, part, &start, &end, why);

	if (!r)
		r = look_up(p->read, part, pos, start, end, &off, why);
	if (!r && (position_needs_end(pos) || (pos->kind == POSITION_TIME_MS && off >= end)))
		r = part_require_end(p->read, part, END_COMPLETE, why);
	p->waits |= r == -EAGAIN;
	if (r == -EAGAIN)
		return 0;
	if (!r)
		r = check_end(part, off, end, why);
	return r ? r : pending_put(c, g, p, part, off, NULL);
}

static int check_seek(struct coord_group *g, int32_t tgid, const struct be_partition *part,
		      struct be_why *why)
{
	struct group_who who = coord_who_of(coord_own_member(g, tgid, part));
	int r = group_check_seek(g->core, &who, part->topic->id, part->number);

	if (!r)
		return 0;
	snprintf(why->text, sizeof(why->text),
		 "the group has members (%u); only the member assigned to a partition can seek in "
		 "it",
		 group_member_cnt(g->core));
	explain_hidden(tgid, "", why);
	return r;
}

static int seek_line(struct coordinator *c, struct coord_group *g, int32_t tgid,
		     const struct request_lines *lines, const struct seek_line *l,
		     struct pending *p, struct be_why *why)
{
	uint32_t from = l->has_partition ? l->partition : 0, to;
	struct be_partition *part;
	struct position pos;
	struct be_topic *t;
	int r = find_permitted(c, p, l->topic, from, &part, why);

	if (r)
		return r;
	t = part->topic;
	if (position_parse(l->position, l->position_len, true, &pos)) {

		return seek_refuse(lines, l, POSITION_FORM, why->text);
	}
	position_fix(&pos, c->host->now_ms);
	to = l->has_partition ? from + 1 : t->part_cnt;
	p->seek_cnt += to - from;
	if (p->seek_cnt > SEEKS_A_WRITE)
		return why_fail(
			why, -EINVAL,
			"one write can seek in at most %u partitions, summed over its lines",
			SEEKS_A_WRITE);
	for (uint32_t i = from; !r && i < to; i++)
		r = check_seek(g, tgid, t->parts[i], why);
	for (uint32_t i = from; !r && i < to; i++)
		r = put_seek(c, g, t, i, &pos, p, why);
	return r;
}

/* What its holder was given of it is void. */
static void tell_seek(struct coordinator *c, struct coord_group *g, int32_t tgid,
		      struct be_partition *part, int64_t off)
{
	struct be_member *m = coord_own_member(g, tgid, part);

	if (g->queue)
		c->hooks->on_moved(g->queue, part, true);
	if (!m || m->slot == GROUP_NONE)
		return;
	group_on_seek(g->core, m->slot, part->topic->id, part->number);
	if (m->is_stream)
		c->host->mount->on_member_seek(c->host, m->owner, part, off);
}

/* Appends the old and new offsets as lines for the log, each with a terminating NUL. */
static void list_old_offsets(const struct coord_group *g, const struct pending *p, struct buf *out)
{
	for (size_t i = 0, line_pos = 0; i < p->cnt; i++) {
		const struct be_partition *part = p->parts[i];
		const struct group_offset *o =
			group_offset_find(g->core, part->topic->id, part->number);

		if (!o || o->offset < 0 || o->offset == p->offsets[i].offset)
			continue;
		if (out->len > line_pos + SEEK_LOG_LINE_LEN) {
			buf_put_u8(out, 0);
			line_pos = out->len;
		}
		buf_printf(out, "%s%s %u %lld -> %lld", out->len > line_pos ? ", " : "",
			   part->topic->name, part->number, (long long)o->offset,
			   (long long)p->offsets[i].offset);
	}
	buf_put(out, "", out->len ? 1 : 0);
}

/* Members may seek constantly, so only their lines are subject to the log's rate limit. */
static void log_seek(const struct coord_group *g, const struct buf *lines)
{
	for (size_t pos = 0; !buf_err(lines) && pos < lines->len;) {
		const char *line = (const char *)lines->data + pos;
		struct log_site site = { 0 };

		if (group_member_cnt(g->core))
			LOG_AT(LOG_INFO, g->be.name, 0, "seek: %s", line);
		else
			log_event(&site, LOG_INFO, g->be.name, 0, "seek: %s", line);
		pos += strlen(line) + 1;
	}
}

static int write_seek(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
		      const struct be_caller *caller, const char *text, size_t len,
		      struct be_why *why)
{
	struct request_lines lines;
	struct pending p = { .read = rc, .caller = caller };
	struct buf old = { 0 };
	struct seek_line l;
	int r;

	request_lines_init(&lines, text, len);
	while ((r = seek_line_next(&lines, &l, why->text)) > 0) {
		r = seek_line(c, g, caller->tgid, &lines, &l, &p, why);
		if (r)
			break;
	}
	if (!r) {
		list_old_offsets(g, &p, &old);
		r = pending_store(c, g, &p, why);
	}
	if (!r && p.cnt)
		coord_sync(g);
	if (!r)
		log_seek(g, &old);
	buf_fini(&old);
	for (uint32_t i = 0; !r && i < p.cnt; i++)
		tell_seek(c, g, caller->tgid, p.parts[i], p.offsets[i].offset);
	pending_fini(&p);
	return r ? r : coord_settle(c, g);
}

/* ---- reject ---- */

/* Everything that can be said before the first letter is written. */
static int check_reject(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
			const struct be_caller *caller, const struct reject_line *l,
			struct be_partition **ret, struct be_why *why)
{
	const struct group_offset *o;
	struct group_who who;
	char sentence[GROUP_SENTENCE_LEN] = "";
	int64_t end;
	int r = coord_find_partition(c, l->topic, l->partition, ret, why);

	if (!r)
		r = part_open_fresh(rc, *ret, why);
	if (r)
		return r;
	end = part_view((*ret))->end;
	/* A letter is a copy, which others may read. */
	if (coord_check_caller(c, caller, (*ret)->topic, ACL_READ, why))
		return -EACCES;
	if (l->offset >= end || l->offset < part_view((*ret))->start) {
		snprintf(why->text, sizeof(why->text), "%s %u has no record at offset %lld",
			 l->topic, l->partition, (long long)l->offset);
		if (l->offset < end)
			return -ENOENT;
		return part_end_is(*ret, END_COMPLETE) ? -EINVAL : -EALREADY;
	}
	o = group_offset_find(g->core, (*ret)->topic->id, l->partition);
	if (group_offset_reaches(o, l->offset + 1))
		return why_fail(why, -ESTALE,
				"the record is already processed: offset %lld is committed",
				(long long)o->offset);
	who = coord_who_of(coord_member_of(g, caller->tgid, *ret));
	r = group_check_commit(g->core, &who, (*ret)->topic->id, l->partition, l->offset + 1,
			       sentence);
	if (r)
		snprintf(why->text, sizeof(why->text), "%s", sentence);
	return r ?: check_successor(g, *ret, l->offset + 1, why);
}

/*
 * One line a write: several letters are several steps, and a write is applied whole or not at all.
 */
static int write_reject(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
			const struct be_caller *caller, const char *text, size_t len,
			struct completion *token, struct be_why *why)
{
	char sentence[REQUEST_SENTENCE_LEN] = "";
	struct request_lines lines;
	struct reject_line l, more;
	struct be_partition *p;
	struct be_topic *to;
	int r;

	request_lines_init(&lines, text, len);
	r = reject_line_next(&lines, &l, sentence);
	if (!r)
		return 0;
	if (r > 0 && reject_line_next(&lines, &more, sentence))
		return why_fail(why, -EINVAL, "one write can reject only one record");
	if (r < 0)
		return why_fail(why, r, "%s", sentence);
	r = check_reject(rc, c, g, caller, &l, &p, why);
	if (r)
		return r;
	if (letter_is_under_way(c, g, p))
		r = -EAGAIN;
	if (!r)
		r = letter_topic(c, g, p->topic, &to, why);
	if (!r) {
		r = letter_begin(rc, c, g, p, l.offset, l.reason_len ? l.reason : "rejected",
				 l.reason_len ? l.reason_len : strlen("rejected"), token, why);
		if (r != -EBUSY)
			return r;
	} else if (r != -EINPROGRESS && r != -EAGAIN) {
		return r;
	}
	/* Another letter, or the topic of letters, comes first. */
	return coord_wait_new(&c->rejects, g, BE_GROUP_REJECT, caller, text, len, token)
		       ? -EINPROGRESS
		       : -ENOMEM;
}

int coord_begin_write(struct coordinator *c, struct coord_group *g, struct be_why *why)
{
	int r;

	if (g->be.deleted)
		return why_fail(why, -ESTALE, "the group was deleted");
	r = coord_refuse_away(c, g, why);
	if (r)
		return r;
	r = coord_settle(c, g);
	if (r)
		snprintf(why->text, sizeof(why->text), "the group's state cannot be written: %s",
			 log_errno_name(r));
	return r;
}

/* It is about records that this broker does not have yet. */
static int wait_for_records(struct coordinator *c, const struct coord_wait *w)
{
	int64_t now_ms = c->host->mono_us / 1000, since_ms = c->late_ms ? c->late_ms : now_ms;
	struct coord_wait *late;

	if (now_ms - since_ms >= c->host->options->config.request_timeout_ms)
		return -EINVAL;
	late = coord_wait_new(&c->rejects, w->g, w->file, &w->caller, w->text, w->len, w->token);
	if (!late)
		return -ENOMEM;
	late->late_ms = since_ms;
	late->topic = w->topic;
	late->partition = w->partition;
	if (late->topic)
		late->topic->refs++;
	timer_arm_by(&c->host->timers, &c->retry, now_ms + LATE_RETRY_MS);
	return -EINPROGRESS;
}

int be_group_write(struct read_ctx *rc, struct host *host, struct be_group *bg,
		   enum be_group_file file, const struct be_caller *caller, struct be_topic *t,
		   uint32_t partition, const char *text, size_t len, struct completion *token,
		   struct be_why *why)
{
	struct coordinator *c = host->groups;
	struct coord_group *g = coord_group_of(bg);
	int r = coord_begin_write(c, g, why);

	if (r)
		return r;
	if (redrive_is_running(g))
		return why_fail(why, -EBUSY, "a redrive is using the group: cancel it first");
	switch (file) {
	case BE_GROUP_COMMIT:
		r = write_commit(rc, c, g, caller, text, len, why);
		break;
	case BE_GROUP_SEEK:
		r = g->queue ? c->hooks->write(g->queue, file, caller, text, len, token, why) : 0;
		if (!r)
			r = write_seek(rc, c, g, caller, text, len, why);
		break;
	case BE_GROUP_OFFSET:
		r = write_offset(rc, c, g, caller, t, partition, text, len, why);
		break;
	case BE_GROUP_REJECT:
	case BE_GROUP_ACK:
		if (g->queue)
			r = c->hooks->write(g->queue, file, caller, text, len, token, why);
		else if (file == BE_GROUP_ACK)
			r = coord_refuse_group(why);
		else
			r = write_reject(rc, c, g, caller, text, len, token, why);
		break;
	}
	if (r == -EALREADY)
		r = wait_for_records(c, &(struct coord_wait){ .g = g,
							      .file = file,
							      .caller = *caller,
							      .token = token,
							      .text = (char *)(uintptr_t)text,
							      .len = len,
							      .topic = t,
							      .partition = partition });
	return r ? r : coord_keep(c, g, token);
}

int be_group_keep(struct host *host, struct be_group *bg, struct completion *token)
{
	struct coordinator *c = host->groups;
	struct coord_group *g = coord_group_of(bg);

	return coord_is_away(c, g) ? 0 : coord_keep(c, g, token);
}

int be_group_fsync(struct host *host, struct be_group *bg, struct completion *token)
{
	struct coordinator *c = host->groups;
	struct be_partition *home;
	int r = coord_refuse_away(c, coord_group_of(bg), NULL);

	if (!r)
		r = coord_home(c, coord_group_of(bg), &home);
	return r ? r : part_wait(home, PART_STABLE, token);
}
