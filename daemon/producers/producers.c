#include "daemon/producers/producers_impl.h"

#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/producer_id.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The shortest and longest interval between scans for expired producers. */
#define EXPIRY_MIN_MS 1000
#define EXPIRY_MAX_MS 600000

/* ---- The table of producers ---- */

static int compare(const struct producer *p, const uint8_t topic_id[16], const char *name)
{
	int r = memcmp(p->topic->id, topic_id, 16);

	return r ? r : strcmp(p->name, name);
}

uint32_t producers_position(const struct producers *all, const uint8_t topic_id[16],
			    const char *name)
{
	uint32_t lo = 0, hi = all->cnt;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if (compare(all->v[mid], topic_id, name) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

struct producer *producers_find(const struct producers *all, const struct be_topic *t,
				const char *name)
{
	uint32_t i = producers_position(all, t->id, name);

	return i < all->cnt && !compare(all->v[i], t->id, name) ? all->v[i] : NULL;
}

static uint32_t partition_of(const char *name, uint32_t part_cnt)
{
	uint32_t partition;

	if (producer_name(name, &partition))
		ASSERT(!"the name was already validated");
	return partition != UINT32_MAX ? partition : hash_partition(name, strlen(name), part_cnt);
}

struct producer *producers_add(struct producers *all, struct be_topic *t, const char *name,
			       uint32_t part_cnt)
{
	uint32_t at = producers_position(all, t->id, name);
	struct producer *p;

	if (all->cnt == all->cap) {
		uint32_t cap = all->cap ? all->cap * 2 : 64;
		struct producer **v = realloc(all->v, cap * sizeof(struct producer *));

		if (!v)
			return NULL;
		all->v = v;
		all->cap = cap;
	}
	p = calloc(1, sizeof(*p) + strlen(name) + 1);
	if (!p)
		return NULL;
	memcpy(p->name, name, strlen(name) + 1);
	p->topic = t;
	p->is_json = p->be.is_spread = producer_is_json(name);
	p->s.part_cnt = part_cnt;
	p->be.part = t->parts[partition_of(name, part_cnt)];
	list_init(&p->dirty);
	buf_init(&p->tail);
	memmove(all->v + at + 1, all->v + at, (all->cnt - at) * sizeof(struct producer *));
	all->v[at] = p;
	all->cnt++;
	return p;
}

static void producer_free(struct producer *p)
{
	list_remove(&p->dirty);
	buf_fini(&p->tail);
	free(p->shares);
	free(p);
}

/* Removes a producer from the table. It is freed when its last open file is closed. */
static void remove_at(struct producers *all, uint32_t at)
{
	struct producer *p = all->v[at];

	memmove(all->v + at, all->v + at + 1, (all->cnt - at - 1) * sizeof(struct producer *));
	all->cnt--;
	list_remove(&p->dirty);
	p->is_gone = true;
	if (!p->opens)
		producer_free(p);
}

void producers_drop(struct producers *all, struct producer *p)
{
	remove_at(all, producers_position(all, p->topic->id, p->name));
}

void producers_forget(struct producers *all)
{
	while (all->cnt)
		remove_at(all, all->cnt - 1);
}

void producers_on_deleted(struct producers *all, struct be_topic *t)
{
	uint32_t at = all ? producers_position(all, t->id, "") : 0;

	while (all && at < all->cnt && all->v[at]->topic == t) {
		struct producer *p = all->v[at];

		if (p->is_stored && producers_write_record(all, p, true))
			LOG_AT(LOG_WARN, t->name, 0,
			       "cannot record the removal of producer %s; it will be removed at "
			       "the next startup",
			       p->name);
		remove_at(all, at);
	}
	if (all)
		producers_end_steps(all, t);
}

/* ---- Calls from the mount ---- */

/* Validates the producer's name and opens the log of its partition. */
static int look_up(struct be_topic *t, const char *name, const struct producer *p,
		   struct be_why *why)
{
	uint32_t partition;
	int r = producer_name(name, &partition);

	if (r || t->internal || (partition != UINT32_MAX && partition >= t->part_cnt))
		return -ENOENT;
	return part_open(p ? p->be.part : t->parts[partition_of(name, t->part_cnt)], why);
}

/* Finds a producer and brings its state up to date. *ret is NULL if the name was never used. */
static int get(struct producers *all, struct be_topic *t, const char *name, struct producer **ret,
	       struct be_why *why)
{
	int r = producers_own(all, why);

	*ret = producers_find(all, t, name);
	if (!r)
		r = look_up(t, name, *ret, why);
	return r || !*ret ? r : producers_ready(all, *ret, why);
}

static int size_of(void *ctx, struct be_topic *t, const char *name, struct be_producer *ret,
		   struct be_why *why)
{
	struct producer *p;
	int r = get(((struct host *)ctx)->producers, t, name, &p, why);

	if (r)
		return r;
	*ret = p ? p->be : (struct be_producer){ .written_ms = t->created_ms };
	return 0;
}

static const char *next(void *ctx, struct be_topic *t, const char *after)
{
	const struct producers *all = ((struct host *)ctx)->producers;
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

static int open_one(void *ctx, struct be_topic *t, const char *name, bool writes, uint64_t session,
		    struct be_producer **ret, struct be_why *why)
{
	struct producers *all = ((struct host *)ctx)->producers;
	struct producer *p;
	int r = get(all, t, name, &p, why);

	if (r)
		return r;
	/* __transaction_state is created for the first writer. */
	if (writes && !host_topic_find(ctx, PRODUCERS_TOPIC))
		return -EINPROGRESS;
	if (!p)
		p = producers_add(all, t, name, t->part_cnt);
	if (!p)
		return -ENOMEM;
	p->opens++;
	all->session = MAX(all->session, session);
	if (writes && !session && all->host->cluster)
		r = producers_new_session(all, p, &session);
	else if (writes && !session)
		session = ++all->session;
	if (r) {
		producers_release(all, p);
		return r;
	}
	if (writes)
		p->be.session = MAX(p->be.session, session);
	p->new_to = 0;
	*ret = &p->be;
	return 0;
}

static int resume_one(void *ctx, struct be_topic *t, const char *name, uint64_t session,
		      struct be_producer **ret)
{
	struct producers *all = ((struct host *)ctx)->producers;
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
	if (--p->opens)
		return;
	p->expiry_ms = clock_add(all->host->mono_us / 1000,
				 all->host->options->config.producer_expiration_ms);
	if (p->is_gone)
		producer_free(p);
	else if (!p->is_stored)
		producers_drop(all, p);
}

static void close_one(void *ctx, struct be_producer *be)
{
	producers_release(((struct host *)ctx)->producers, CONTAINER_OF(be, struct producer, be));
}

static int propose_topic(struct host *host)
{
	struct metadata_cmd cmd = {
		.kind = METADATA_CREATE_INTERNAL,
		.name = PRODUCERS_TOPIC,
		.partition_cnt = 1,
		.uid = host->fs->uid,
		.gid = host->fs->gid,
		.mode = 0600,
		.changes = { { .setting = TOPIC_RETENTION_MS, .num = -1 },
			     { .setting = TOPIC_RETENTION_BYTES, .num = -1 },
			     { .setting = TOPIC_SEGMENT_BYTES,
			       .num = host->options->config.offsets_segment_bytes },
			     { .setting = TOPIC_CLEANUP_POLICY, .num = CLEANUP_COMPACT } },
		.change_cnt = 4
	};
	int r = disk_random(host->disk, cmd.topic_id, 16);

	return r ? r : host_propose(host, &cmd, NULL, NULL);
}

static int make_topic(void *ctx, struct completion *token)
{
	struct producers *all = ((struct host *)ctx)->producers;
	struct buf *waiting = all->blocked ? &all->blocked->waiting : &all->waiting;
	int r = buf_reserve(waiting, sizeof(uint64_t));

	if (!r && all->blocked) {
		buf_put_le64(waiting, completion_id(token));
		all->blocked = NULL;
		return -EINPROGRESS;
	}
	if (!r && !all->is_creating)
		r = propose_topic(ctx);
	else if (!r)
		r = -EINPROGRESS;
	if (r != -EINPROGRESS)
		return r;
	all->is_creating = true;
	buf_put_le64(&all->waiting, completion_id(token));
	return r;
}

int producers_create_topic(struct producers *all, struct completion *token)
{
	return make_topic(all->host, token);
}

void producers_on_topic(struct producers *all)
{
	struct buf tokens;

	if (!all || !all->is_creating)
		return;
	tokens = all->waiting;
	buf_init(&all->waiting);
	all->is_creating = false;
	for (size_t i = 0; i < tokens.len; i += sizeof(uint64_t))
		complete(completion_of(le64_load(tokens.data + i)), 0, NULL);
	buf_fini(&tokens);
}

/* ---- Writing ---- */

/* The number must be persisted before any line, or recovery could not attribute the lines. */
int producers_begin(struct producers *all, struct producer *p)
{
	int r = disk_random(all->host->disk, &p->s.number, sizeof(p->s.number));

	if (r)
		return r;
	p->s.number &= PRODUCER_ID_INTERNAL_MASK;
	producers_mark_current(p);
	p->s.safe = p->mark = p->s.at;
	r = producers_write_record(all, p, false);
	/* The record becomes durable no later than the first lines. */
	if (!r && !all->host->cluster)
		r = store_fsync(all->host->store, all->home->log, all->host->now_ms,
				completion_id(NULL));
	return r == -EINPROGRESS ? 0 : r;
}

void producers_set_dirty(struct producers *all, struct producer *p)
{
	if (!list_is_empty(&p->dirty))
		return;
	if (list_is_empty(&all->dirty))
		all->write_ms =
			all->host->mono_us / 1000 +
			(all->host->cluster ? PRODUCERS_SHARED_WRITE_MS : PRODUCERS_WRITE_MS);
	list_put(&all->dirty, &p->dirty);
}

/* Appends the tail followed by len bytes that end in a newline. The batch metadata of a single line
 * is written later. */
static int append(struct producers *all, struct producer *p, const char *data, size_t len,
		  struct be_why *why)
{
	struct iovec iov[2] = { { p->tail.data, p->tail.len }, { (void *)(uintptr_t)data, len } };
	bool joins = p->tail.len > 0;
	size_t whole = p->tail.len + len;
	struct be_partition *part = p->be.part;
	struct part_appended done;
	int r;

	part->log->producer = (struct plog_producer){
		.id = p->s.number, .base_sequence = producer_sequence(p->s.at.pos), .epoch = -1
	};
	r = part_append_lines(part, joins ? iov : iov + 1, joins ? 2 : 1, whole,
			      (uint32_t)hash_newline_cnt(data, len), false, &done, why);
	part->log->producer = (struct plog_producer){ -1, -1, -1, 0 };
	if (r)
		return r;
	p->s.at.pos += whole;
	producers_mark_current(p);
	buf_reset(&p->tail);
	producers_set_dirty(all, p);
	return 0;
}

/* ---- New data ---- */

/* Stores a prefix of the data and returns its length in *ret_len. The prefix ends early if the disk
 * is full, and at the start or end of bad lines. */
static int take(struct producers *all, struct producer *p, const char *data, size_t len,
		size_t *ret_len, struct be_why *why)
{
	size_t fit, complete, kept;
	const char *nl;
	bool skips;
	int r = producers_next_lines(all, p, data, len, &fit, &skips, why);

	if (r)
		return r;
	nl = memrchr(data, '\n', fit);
	complete = nl ? (size_t)(nl - data) + 1 : 0;
	/* An append makes this check itself. */
	r = p->is_stored && complete && !skips ? 0 : part_check(p->be.part, why);
	if (!r && !p->is_stored)
		r = producers_begin(all, p);
	if (!r && skips) {
		r = producers_skip(all, p, data, fit);
		*ret_len = r ? 0 : fit;
		return r;
	}
	if (!r && complete)
		r = append(all, p, data, complete, why);
	if (r)
		return r;
	*ret_len = complete;
	kept = p->tail.len;
	if (complete == fit)
		return 0;
	/* An incomplete line is acknowledged only after it is in the producer's record. */
	buf_put(&p->tail, data + complete, fit - complete);
	r = buf_err(&p->tail);
	if (!r)
		r = producers_write_record(all, p, false);
	if (!r) {
		*ret_len = fit;
		return 0;
	}
	p->tail.len = kept;
	p->tail.err = 0;
	return complete ? 0 : r;
}

static int take_all(struct producers *all, struct producer *p, const char *data, size_t len,
		    size_t *ret_len, struct be_why *why)
{
	size_t taken = 1;
	int r = 0;

	for (*ret_len = 0; !r && taken && *ret_len < len; *ret_len += taken) {
		taken = 0;
		r = take(all, p, data + *ret_len, len - *ret_len, &taken, why);
	}
	return r;
}

/* Checks a write's session and position. Its first *ret_known bytes are already stored. */
static int check_write(struct producer *p, uint64_t session, uint64_t pos, const char *data,
		       size_t len, size_t *ret_known, struct be_why *why)
{
	const struct be_producer *be = &p->be;
	size_t known, old;

	if (session != be->session) {
		snprintf(why->text, sizeof(why->text),
			 "fenced: another process has opened this producer for writing");
		return -ESTALE;
	}
	if (producer_take(be->size, pos, len, &known)) {
		snprintf(why->text, sizeof(why->text),
			 "the write at position %llu would leave a gap: only %llu bytes have been "
			 "received",
			 (unsigned long long)pos, (unsigned long long)be->size);
		return -EINVAL;
	}
	/* Do not compare the bytes that earlier steps of this same write have stored. */
	old = pos + len == p->new_to ? (size_t)(MAX(p->new_from, pos) - pos) : known;
	if (old && producers_differ(p, pos, data, MIN(old, known))) {
		snprintf(why->text, sizeof(why->text),
			 "the data differs from the bytes already stored from position %llu",
			 (unsigned long long)pos);
		return -EINVAL;
	}
	*ret_known = known;
	return 0;
}

/* The write path for clusters and JSON producers. Each retry of the request finds more of the data
 * stored (see producers_owner.c). */
static int write_by_steps(struct producers *all, struct producer *p, uint64_t session, uint64_t pos,
			  const char *data, size_t len, size_t *ret_len, struct be_why *why)
{
	size_t known;
	int r;

	for (;;) {
		r = p->is_gone ? -EHOSTUNREACH : producers_own(all, why);
		if (!r)
			r = producers_ready(all, p, why);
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
		r = producers_take_step(all, p, data + known, len - known, why);
		if (r && !produce_is_for_bytes(r))
			return r;
		if (r)
			break;
	}
	p->new_to = 0;
	*ret_len = known;
	/* Report a short write. The next write gets the error. */
	if (!r || known)
		return 0;
	producers_on_refused(all, p, data, len, why);
	return r;
}

static int write_some(void *ctx, struct be_producer *be, uint64_t session, uint64_t pos,
		      const char *data, size_t len, size_t *ret_len, struct be_why *why)
{
	struct producers *all = ((struct host *)ctx)->producers;
	struct producer *p = CONTAINER_OF(be, struct producer, be);
	size_t known, taken = 0;
	int r;

	if (all->host->cluster || p->is_json)
		return write_by_steps(all, p, session, pos == UINT64_MAX ? be->size : pos, data,
				      len, ret_len, why);
	r = check_write(p, session, pos == UINT64_MAX ? be->size : pos, data, len, &known, why);
	if (r)
		return r;
	if (known < len)
		r = take_all(all, p, data + known, len - known, &taken, why);
	be->size = p->s.at.pos + p->tail.len;
	if (taken)
		be->written_ms = all->host->now_ms;
	*ret_len = known + taken;
	/* Report a short write. The next write gets the error. */
	if (!r || *ret_len)
		return 0;
	if (produce_is_for_bytes(r))
		producers_on_refused(all, p, data, len, why);
	return r;
}

static bool append_one(void *ctx, struct be_producer *be, uint64_t session, uint64_t pos,
		       const char *data, size_t len)
{
	struct producers *all = ((struct host *)ctx)->producers;
	struct producer *p = CONTAINER_OF(be, struct producer, be);
	struct be_why why;

	if (all->host->cluster || p->is_json || !p->is_stored || p->tail.len || p->topic->schema ||
	    p->topic->wants_keys || session != be->session || pos != be->size || !len ||
	    data[len - 1] != '\n' || len > p->topic->max_message_bytes)
		return false;
	why.text[0] = 0;
	if (append(all, p, data, len, &why))
		return false;
	be->size = p->s.at.pos;
	be->written_ms = all->host->now_ms;
	return true;
}

/* Returns the coordinator's node ID, or 0 if there is none. This broker is not the coordinator
 * until it has loaded the producers. */
static uint32_t node_of(void *ctx, uint32_t shard, bool is_asked)
{
	struct host *host = ctx;
	struct producers *all = host->producers;

	if (is_asked && !all->is_creating && !host_topic_find(host, PRODUCERS_TOPIC))
		all->is_creating = propose_topic(host) == -EINPROGRESS;
	return tenure_node(&all->tenure);
}

static uint32_t shard_cnt(void *ctx)
{
	return 1;
}

void producers_backend(struct producer_backend *ret)
{
	ret->shard_cnt = shard_cnt;
	ret->node = node_of;
	ret->size = size_of;
	ret->next = next;
	ret->open = open_one;
	ret->resume = resume_one;
	ret->close = close_one;
	ret->begin = make_topic;
	ret->append = append_one;
	ret->write = write_some;
}

/* ---- Background work ---- */

void producers_step(struct producers *all)
{
	if (all && !list_is_empty(&all->dirty) && store_is_raising(all->host->store))
		producers_write_dirty(all);
}

/* Advances the checkpoints of idle producers whose partitions have grown a lot. This bounds the log
 * scan during recovery. */
static void advance_idle(struct producers *all)
{
	for (uint32_t i = 0; i < all->cnt; i++) {
		struct producer *p = all->v[i];

		if (!p->is_stored || !p->be.part->is_open || p->is_json || p->step ||
		    p->is_behind ||
		    part_view(p->be.part)->end_pos - p->seen_pos < PRODUCERS_BEHIND_BYTES)
			continue;
		producers_mark_current(p);
		producers_set_dirty(all, p);
	}
}

void producers_keep(struct producers *all)
{
	for (uint32_t i = 0; all && i < all->cnt; i++) {
		struct producer *p = all->v[i];

		if (!p->is_stored || !p->be.part->is_open || p->is_json || p->step ||
		    p->is_behind || part_view(p->be.part)->end == p->s.at.end)
			continue;
		producers_mark_current(p);
		producers_set_dirty(all, p);
	}
	if (all)
		producers_write_dirty(all);
}

static void expire(struct producers *all, int64_t now_ms, int64_t mono_ms)
{
	int64_t keep_ms = all->host->options->config.producer_expiration_ms;
	int64_t wait_ms = MIN(keep_ms, EXPIRY_MAX_MS);

	for (uint32_t i = all->cnt; i--;) {
		struct producer *p = all->v[i];
		int64_t left_ms =
			MAX(clock_add(p->be.written_ms, keep_ms) - now_ms, p->expiry_ms - mono_ms);

		if (p->opens || left_ms > 0) {
			wait_ms = MIN(wait_ms, MAX(left_ms, EXPIRY_MIN_MS));
			continue;
		}
		if (producers_write_record(all, p, true))
			break;
		LOG_AT(LOG_INFO, p->topic->name, 0, "producer %s expired", p->name);
		remove_at(all, i);
	}
	all->expiry_ms = mono_ms + MAX(wait_ms, EXPIRY_MIN_MS);
}

int64_t producers_tick(struct producers *all, int64_t now_ms, int64_t mono_ms)
{
	int64_t due_ms;

	if (!all || !all->cnt)
		return INT64_MAX;
	due_ms = producers_retry_scans(all, mono_ms);
	/* No timer is needed for this, because appends cause ticks. */
	if (mono_ms >= all->advance_ms) {
		all->advance_ms = mono_ms + PRODUCERS_WRITE_MS;
		advance_idle(all);
	}
	if (!list_is_empty(&all->dirty) && mono_ms >= all->write_ms)
		producers_write_dirty(all);
	if (mono_ms >= all->expiry_ms)
		expire(all, now_ms, mono_ms);
	due_ms = MIN(due_ms, all->expiry_ms);
	return list_is_empty(&all->dirty) ? due_ms : MIN(due_ms, all->write_ms);
}

/* ---- Startup and shutdown ---- */

int producers_open(struct host *host, struct producers **ret, char *sentence)
{
	struct producers *all = calloc(1, sizeof(*all));
	int r;

	if (!all)
		return -ENOMEM;
	all->host = host;
	list_init(&all->dirty);
	list_init(&all->steps);
	buf_init(&all->scratch);
	buf_init(&all->waiting);
	all->term = -1;
	tenure_init(&all->tenure, host, &producers_tenure_ops, 0, PARTITION_CNT_MAX);
	r = tenure_open(&all->tenure, sentence);
	if (r)
		producers_free(all);
	else
		*ret = all;
	return r;
}

void producers_free(struct producers *all)
{
	if (!all)
		return;
	producers_free_steps(all);
	producers_forget(all);
	buf_fini(&all->scratch);
	buf_fini(&all->waiting);
	free(all->v);
	free(all);
}
