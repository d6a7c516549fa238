#include "daemon/coordinators/producers/producers_impl.h"

#include "lib/base/array.h"
#include "lib/base/clock.h"
#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "lib/base/producer_id.h"

#include <errno.h>
#include <stdlib.h>

/* A scan of the table visits this many producers at a time, and then pauses. */
#define SLICE_CNT 1024U
#define SLICE_PAUSE_MS 50
/* Entries of the table per hash bucket. */
#define BUCKET_LOAD 8U

/* ---- The table of producers ---- */

static int compare(const struct producer *p, const uint8_t topic_id[16], const char *name)
{
	int r = memcmp(p->topic->id, topic_id, 16);

	return r ? r : strcmp(p->name, name);
}

/* The index of the first producer that does not sort before this topic and name. */
static uint32_t producers_position(const struct producers *all, const uint8_t topic_id[16],
				   const char *name)
{
	return ARRAY_SEARCH(i, 0, all->cnt, compare(all->v[i], topic_id, name) < 0);
}

struct producer *producers_find(const struct producers *all, const struct be_topic *t,
				const char *name)
{
	uint32_t i = producers_position(all, t->id, name);

	return i < all->cnt && !compare(all->v[i], t->id, name) ? all->v[i] : NULL;
}

struct list *producers_near(const struct producers *all, const struct be_partition *part)
{
	return &all->buckets[(le32_load(part->topic->id) + part->number) %
			     (all->cap / BUCKET_LOAD)];
}

static int grow(struct producers *all)
{
	uint32_t cap = all->cap ? all->cap * 2 : 64;
	struct list *buckets = reallocarray(NULL, cap / BUCKET_LOAD, sizeof(*buckets));
	struct producer **v = buckets ? realloc(all->v, cap * sizeof(struct producer *)) : NULL;

	if (!v) {
		free(buckets);
		return -ENOMEM;
	}
	ASSERT(cap / BUCKET_LOAD);
	free(all->buckets);
	all->buckets = buckets;
	all->v = v;
	all->cap = cap;
	for (uint32_t i = 0; i < cap / BUCKET_LOAD; i++)
		list_init(&buckets[i]);
	for (uint32_t i = 0; i < all->cnt; i++)
		list_put(producers_near(all, v[i]->be.part), &v[i]->by_part);
	return 0;
}

struct producer *producers_add(struct producers *all, struct be_topic *t, const char *name,
			       uint32_t part_cnt)
{
	uint32_t at = producers_position(all, t->id, name);
	struct producer *p;

	if (all->cnt == all->cap && grow(all))
		return NULL;
	p = calloc(1, sizeof(*p) + strlen(name) + 1);
	if (!p)
		return NULL;
	memcpy(p->name, name, strlen(name) + 1);
	p->all = all;
	p->topic = t;
	p->is_json = p->be.is_spread = producer_is_json(name);
	p->epoch = -1;
	p->s.part_cnt = part_cnt;
	p->be.part = t->parts[producer_partition(name, part_cnt)];
	list_init(&p->dirty);
	list_init(&p->unsure);
	list_put(producers_near(all, p->be.part), &p->by_part);
	ARRAY_OPEN_GAP(all->v, all->cnt, at);
	all->v[at] = p;
	producers_charge(p);
	return p;
}

static void producer_free(struct producer *p)
{
	list_remove(&p->dirty);
	host_set_state(p->all->host, &p->charge, 0, 0);
	buf_fini(&p->tail);
	buf_fini(&p->receipts);
	free(p->backup.needs);
	free(p);
}

/* Removes producers from the table. Each is freed when its last open file is closed. */
static void remove_range(struct producers *all, uint32_t first, uint32_t end)
{
	for (uint32_t i = first; i < end; i++) {
		struct producer *p = all->v[i];

		list_remove(&p->dirty);
		producers_drop_shares(p);
		list_remove(&p->by_part);
		p->is_gone = true;
		if (!p->opens)
			producer_free(p);
	}
	if (first < end)
		memmove(all->v + first, all->v + end, (all->cnt - end) * sizeof(struct producer *));
	all->cnt -= end - first;
}

static void remove_at(struct producers *all, uint32_t at)
{
	remove_range(all, at, at + 1);
}

void producers_drop(struct producers *all, struct producer *p)
{
	remove_at(all, producers_position(all, p->topic->id, p->name));
}

void producers_forget(struct producers *all)
{
	remove_range(all, 0, all->cnt);
}

void producers_on_deleted(struct producer_shards *shards, struct be_topic *t)
{
	struct producers *all = shards ? producers_of(shards, t) : NULL;
	uint32_t first, end;

	if (!all)
		return;
	first = end = producers_position(all, t->id, "");
	for (; end < all->cnt && all->v[end]->topic == t; end++) {
		struct producer *p = all->v[end];

		if (p->is_stored && producers_write_record(all, p, true))
			LOG_AT(LOG_WARN, t->name, 0,
			       "cannot record the removal of producer %s; it will be removed at "
			       "the next startup",
			       p->name);
	}
	remove_range(all, first, end);
	producers_end_steps(all, t);
}

/* ---- Calls from the mount ---- */

static struct producers *shard_of(void *ctx, const struct be_topic *t)
{
	return producers_of(((struct host *)ctx)->producers, t);
}

/* Validates the producer's name and opens the log of its partition. */
static int look_up(struct read_ctx *rc, struct be_topic *t, const char *name,
		   const struct producer *p, struct be_why *why)
{
	uint32_t partition;
	int r = producer_name(name, &partition);

	if (r || t->internal || (partition != UINT32_MAX && partition >= t->part_cnt))
		return -ENOENT;
	return part_open(rc, p ? p->be.part : t->parts[producer_partition(name, t->part_cnt)], why);
}

/* Finds a producer and brings its state up to date. *ret is NULL if the name was never used. */
static int get(struct read_ctx *rc, struct producers *all, struct be_topic *t, const char *name,
	       struct producer **ret, struct be_why *why)
{
	int r = producers_own(all, why);

	*ret = producers_find(all, t, name);
	if (!r)
		r = look_up(rc, t, name, *ret, why);
	return r || !*ret ? r : producers_ready(rc, all, *ret, why);
}

int be_producer_size(struct read_ctx *rc, struct host *host, struct be_topic *t, const char *name,
		     struct be_producer *ret, struct be_why *why)
{
	struct producer *p;
	int r = get(rc, shard_of(host, t), t, name, &p, why);

	if (r)
		return r;
	/* A client that trusted an outdated size might see no reason to write, and so no error. */
	*ret = p && !producers_is_outdated(p) ? p->be
					      : (struct be_producer){ .written_ms = t->created_ms };
	return 0;
}

const char *be_producer_next(struct host *host, struct be_topic *t, const char *after)
{
	const struct producers *all = shard_of(host, t);
	uint32_t i = producers_position(all, t->id, after);

	for (; i < all->cnt && all->v[i]->topic == t; i++) {
		const struct producer *p = all->v[i];

		/* Hide producers without data. An open or a rejected write can also create an
		 * entry. */
		if (p->be.size && strcmp(p->name, after) != 0)
			return p->name;
	}
	return NULL;
}

/* Takes a session that an open continues, or 0, and removes its flag. */
static int admit_session(struct producers *all, uint64_t *session, struct be_why *why)
{
	const bool is_trusted = !(*session & BE_SESSION_UNTRUSTED);

	/* A single broker does not store every session, but those of thin mounts outlive it. */
	if (!all->host->cluster)
		all->session = MAX(all->session, (uint64_t)all->host->now_ms << 10);
	*session &= ~BE_SESSION_UNTRUSTED;
	if (!is_trusted && *session > all->session)
		return why_fail(why, -EBADMSG,
				"the producer's session is unknown: reopen the file");
	all->session = MAX(all->session, *session);
	return 0;
}

/* __transaction_state is created for the first writer, which waits in be_producer_wait(). */
static bool lacks_state_topic(const struct producers *all)
{
	return !host_topic_find(all->host, tenure_topic_name(&all->tenure));
}

int be_producer_open(struct read_ctx *rc, struct host *host, struct be_topic *t, const char *name,
		     bool writes, uint64_t session, struct be_producer **ret, struct be_why *why)
{
	struct producers *all = shard_of(host, t);
	const bool is_thin = session & BE_SESSION_UNTRUSTED;
	struct producer *p;
	int r = get(rc, all, t, name, &p, why);

	if (r)
		return r;
	/* In every other directory, this suffix takes records as JSON. */
	if (writes && !(session & ~BE_SESSION_UNTRUSTED) && !(p && p->be.size) &&
	    producer_ends_in(name, ".jsonl"))
		return why_fail(
			why, -EINVAL,
			"a new producer cannot end in .jsonl: omit that suffix to store each "
			"line as a value, or use .json to write records as JSON");
	if (writes && lacks_state_topic(all))
		return -EINPROGRESS;
	if (!p)
		p = producers_add(all, t, name, t->part_cnt);
	if (!p)
		return -ENOMEM;
	p->opens++;
	r = admit_session(all, &session, why);
	if (writes && !session)
		r = producers_admit(p, why);
	if (!r && writes && !session && (all->host->cluster || is_thin || p->s.session))
		r = producers_new_session(all, p, &session);
	else if (!r && writes && !session)
		session = ++all->session;
	if (r) {
		producers_release(all, p);
		return r;
	}
	if (writes) {
		p->be.session = MAX(p->be.session, session);
		p->resent = (struct producer_mark){ 0 };
		p->resent_sum = (struct producer_resent){ 0 };
		/* A thin mount can return after its file has been closed here. */
		p->is_fenced &= !is_thin;
	}
	p->new_to = 0;
	*ret = &p->be;
	return 0;
}

int be_producer_resume(struct host *host, struct be_topic *t, const char *name, uint64_t session,
		       struct be_producer **ret)
{
	struct producers *all = shard_of(host, t);
	struct producer *p = producers_find(all, t, name);

	if (!p)
		p = producers_add(all, t, name, t->part_cnt);
	if (!p)
		return -ENOMEM;
	p->opens++;
	p->be.session = MAX(p->be.session, session);
	all->session = MAX(all->session, session);
	*ret = &p->be;
	return 0;
}

void producers_release(struct producers *all, struct producer *p)
{
	producers_charge(p);
	if (--p->opens)
		return;
	if (p->is_gone)
		producer_free(p);
	else if (!p->is_stored)
		producers_drop(all, p);
}

void be_producer_close(struct be_producer *be)
{
	struct producer *p = CONTAINER_OF(be, struct producer, be);

	producers_release(p->all, p);
}

/* Waits for the step that blocked the last request, or else for __transaction_state. */
int be_producer_wait(void *host, struct completion *token)
{
	struct producer_shards *shards = ((struct host *)host)->producers;
	struct producer_step *s = shards->blocked;

	if (!s)
		return producers_create_topic(shards, token);
	shards->blocked = NULL;
	return waiters_add(&s->waiting, token);
}

/* ---- Writing ---- */

/* The number must be persisted before any line, or recovery could not attribute the lines. */
int producers_begin(struct producers *all, struct producer *p)
{
	int r = disk_random(all->host->disk, &p->s.number, sizeof(p->s.number));

	if (r)
		return r;
	p->s.number &= PRODUCER_ID_INTERNAL_MASK;
	p->epoch = p->is_json ? -1 : part_leader_epoch(p->be.part);
	producers_mark_current(p);
	p->s.safe = p->mark = p->s.at;
	r = producers_write_record(all, p, false);
	/* The record becomes durable no later than the first lines. */
	if (!r)
		r = tenure_await(all->home, PART_STABLE, NULL);
	return r == -EINPROGRESS ? 0 : r;
}

void producers_set_dirty(struct producers *all, struct producer *p)
{
	if (!list_is_empty(&p->dirty))
		return;
	if (list_is_empty(&all->dirty))
		all->write_ms = producers_write_due_ms(all);
	list_put(&all->dirty, &p->dirty);
}

int producers_append_lines(struct producers *all, struct producer *p, const char *data, size_t len,
			   bool may_defer, struct be_why *why)
{
	const struct iovec pieces[2] = { { p->tail.data, p->tail.len },
					 { (void *)(uintptr_t)data, len } };
	const struct part_payload what = { .cnt = (uint32_t)hash_newline_cnt(data, len),
					   .lines = p->tail.len ? pieces : pieces + 1,
					   .piece_cnt = p->tail.len ? 2 : 1,
					   .len = p->tail.len + len,
					   .may_defer = may_defer };
	const struct part_origin from = { .kind = ORIGIN_PRODUCER,
					  .sender = p->s.number,
					  .sequence = (uint32_t)producer_sequence(p->s.at.pos),
					  .term = all->term };
	struct part_appended done;

	return part_append(p->be.part, &what, &from, NULL, &done, why);
}

int producers_append_at_once(struct producers *all, struct producer *p, const char *data,
			     size_t len, struct be_why *why)
{
	size_t whole = p->tail.len + len;
	int r = producers_append_lines(all, p, data, len, true, why);

	if (r)
		return r;
	producers_note_start(p, data, len, &p->start);
	p->s.at.pos += whole;
	producers_mark_current(p);
	buf_reset(&p->tail);
	producers_set_dirty(all, p);
	if (whole > len)
		producers_charge(p);
	p->be.size = p->s.at.pos;
	p->be.written_ms = all->host->now_ms;
	return 0;
}

static int refuse_change(uint64_t pos, struct be_why *why)
{
	return why_fail(why, -EINVAL,
			"the data differs from the bytes already stored from position %llu; undo "
			"the change, unless this is another file: a new ID stores every line again",
			(unsigned long long)pos);
}

/* Checks a write's session and position. Its first *ret_known bytes are already stored. */
static int check_write(struct producer *p, uint64_t session, uint64_t pos, const char *data,
		       size_t len, size_t *ret_known, struct be_why *why)
{
	const struct be_producer *be = &p->be;
	size_t known, old;
	int r = producers_admit(p, why);

	if (r)
		return r;
	if (session != be->session)
		return why_fail(why, -ESTALE,
				"fenced: another process has opened this producer for writing");
	if (producer_take(be->size, pos, len, &known))
		return why_fail(
			why, -EINVAL,
			"the write at position %llu would leave a gap: only %llu bytes have been "
			"received",
			(unsigned long long)pos, (unsigned long long)be->size);
	/* Do not compare the bytes that earlier steps of this same write have stored. */
	old = pos + len == p->new_to ? (size_t)(MAX(p->new_from, pos) - pos) : known;
	if (old && producers_differ(p, pos, data, MIN(old, known)))
		return refuse_change(pos, why);
	if (old && producer_sum_differs(&p->start.sum, &p->resent_sum, pos, data, MIN(old, known)))
		return refuse_change(p->start.sum.start, why);
	*ret_known = known;
	return 0;
}

/* Each step, and each retry of the request, finds more of the data stored (producers_owner.c). */
int be_producer_write(struct read_ctx *rc, struct be_producer *be, uint64_t session, uint64_t pos,
		      const char *data, size_t len, size_t *ret_len, struct be_why *why)
{
	struct producer *p = CONTAINER_OF(be, struct producer, be);
	struct producers *all = p->all;
	size_t known;
	int r;

	if (pos == UINT64_MAX)
		pos = be->size;
	for (;;) {
		r = p->is_gone ? -EHOSTUNREACH : producers_own(all, why);
		if (!r)
			r = producers_ready(rc, all, p, why);
		if (!r)
			r = check_write(p, session, pos, data, len, &known, why);
		if (r)
			return r;
		if (known == len)
			break;
		if (pos + len != p->new_to) {
			p->new_from = pos + known;
			p->new_to = pos + len;
		}
		r = producers_take_step(rc, all, p, data + known, len - known, why);
		/* The step may still store more, so no length can be reported yet. */
		if (r == -EINPROGRESS || r == -EHOSTUNREACH)
			return r;
		if (r)
			break;
	}
	p->new_to = 0;
	*ret_len = known;
	/* Report a short write. The next write gets the error. */
	if (!r || known)
		return 0;
	if (produce_is_for_bytes(r))
		producers_on_refused(all, p, data, len, why);
	return r;
}

bool be_producer_append(struct be_producer *be, uint64_t session, uint64_t pos, const char *data,
			size_t len)
{
	struct producer *p = CONTAINER_OF(be, struct producer, be);
	struct producers *all = p->all;
	struct be_why why;

	if (part_is_replicated(be->part) || p->is_json || !p->is_stored || p->step || p->tail.len ||
	    p->topic->schema || p->topic->wants_keys || session != be->session || pos != be->size ||
	    !len || data[len - 1] != '\n' || len > p->topic->max_message_bytes)
		return false;
	why.text[0] = 0;
	return !producers_admit(p, &why) && !producers_append_at_once(all, p, data, len, &why);
}

int producers_delete(struct producers *all, struct producer *p, const struct producer *opened,
		     struct be_why *why)
{
	int r;

	if (p->be.file_cnt > (p == opened))
		return why_fail(why, -EBUSY, "the producer's file is open: stop its writer first");
	r = p->is_stored ? producers_write_record(all, p, true) : 0;
	if (r)
		return r;
	if (p->be.size)
		LOG_AT(LOG_INFO, p->topic->name, 0, "deleted producer %s", p->name);
	producers_drop(all, p);
	return 0;
}

int be_producer_remove(struct read_ctx *rc, struct be_producer *be, bool forces, struct be_why *why)
{
	struct producer *p = CONTAINER_OF(be, struct producer, be);
	struct producers *all = p->all;
	int r = producers_own(all, why);

	if (r || p->is_gone)
		return r;
	r = producers_ready(rc, all, p, why);
	if (!r && !forces && p->tail.len && !producers_is_skipping(p))
		return why_fail(why, -ENOTEMPTY,
				"the last line has no newline, so it is not a record yet: store it "
				"with echo >> PRODUCER, or discard it with \"delete force\"");
	return r ?: producers_delete(all, p, p, why);
}

int be_producer_start(struct read_ctx *rc, struct host *host, struct be_producer *be, uint64_t pos,
		      struct be_why *why)
{
	struct producer *opened = CONTAINER_OF(be, struct producer, be), *p;
	struct producers *all = shard_of(host, opened->topic);
	int r = get(rc, all, opened->topic, opened->name, &p, why);

	if (!r)
		r = lacks_state_topic(all) ? -EINPROGRESS
					   : producers_start_at(all, opened, pos, why);
	be->home = all->home;
	return r;
}

/* ---- Background work ---- */

/* Advances the checkpoints of idle producers whose partitions have grown a lot. This bounds the log
 * scan during recovery. */
static void advance_idle(struct producers *all, int64_t mono_ms)
{
	all->advance_left = all->advance_left ? MIN(all->advance_left, all->cnt) : all->cnt;
	for (uint32_t n = 0; n < SLICE_CNT && all->advance_left; n++) {
		struct producer *p = all->v[--all->advance_left];

		if (p->is_stored && !p->step && !p->is_behind && producers_track(p))
			producers_set_dirty(all, p);
		if (!p->is_stored || !p->be.part->is_open || p->is_json || p->step ||
		    p->is_behind ||
		    part_view(p->be.part)->end_pos - p->seen_pos < PRODUCERS_BEHIND_BYTES)
			continue;
		producers_mark_current(p);
		producers_set_dirty(all, p);
	}
	all->advance_ms = mono_ms + (all->advance_left ? SLICE_PAUSE_MS : PRODUCERS_WRITE_MS);
}

void producers_persist(struct producers *all)
{
	for (uint32_t i = 0; i < all->cnt; i++) {
		struct producer *p = all->v[i];

		if (!p->is_stored || !p->be.part->is_open || p->is_json || p->step ||
		    p->is_behind || part_next_offset(p->be.part) == p->s.at.end)
			continue;
		producers_mark_current(p);
		producers_set_dirty(all, p);
	}
	producers_write_dirty(all);
}

void producers_maintain(struct producers *all, int64_t mono_ms)
{
	producers_retry_scans(all);
	/* No timer is needed for this, because appends cause ticks. */
	if (mono_ms >= all->advance_ms)
		advance_idle(all, mono_ms);
	if (!list_is_empty(&all->dirty) && mono_ms >= all->write_ms)
		producers_write_dirty(all);
	if (!list_is_empty(&all->dirty))
		timers_wake_at(&all->host->timers, all->write_ms);
}
