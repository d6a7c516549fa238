/*
 * The leader's check of sequence numbers (store/replica/sequences.h). A retried append is stored
 * once and is acknowledged with its original offset. The table is loaded at the first numbered
 * append of each leader epoch, and is then updated with each append.
 */
#include "replication/part_impl.h"

#include "lib/base/assert.h"
#include "lib/base/log.h"
#include "lib/base/producer_id.h"
#include "replication/core/senders.h"
#include "store/replica/sequences_log.h"

#include <errno.h>
#include <stdlib.h>

/* A retry that is in none of its sender's recent ranges is searched for in the log, up to this many
 * records before the sender's last one. Any client can cause a search, so its limit is lower. */
#define SEARCH_MIN 1000
#define SEARCH_MAX_CLIENT 100000
#define SEARCH_MAX_BROKER 10000000
/* A partition accepts this many producers even without spare memory. */
#define SENDERS_MIN 256U
#define NO_ROOM_TEXT                                                                               \
	"too many producers are remembered; raise memory.budget.bytes, or lower "                  \
	"producer.id.expiration.ms"

uint64_t parts_report_memory(struct parts *all, uint64_t spare_bytes)
{
	store_allow_cache(all->store, spare_bytes / 4);
	all->lacks_memory = !spare_bytes;
	all->pending_max = all->pending_bytes + MIN(spare_bytes, (uint64_t)INT64_MAX);
	return all->pending_bytes + all->sender_cnt * (sizeof(struct sender) + 3 * sizeof(void *));
}

static void expire(struct be_partition *p)
{
	struct parts *all = p->topic->all;
	struct sequences_expiry e = store_sequences_expiry(all->store, p->log);

	all->sender_cnt -= p->sequences->cnt;
	sequences_expire(p->sequences, &e);
	all->sender_cnt += p->sequences->cnt;
}

/* Forgetting a producer early would let its retries through, so a new one has to wait. */
static bool has_room(struct be_partition *p)
{
	unsigned cnt = p->sequences->cnt;

	if (!p->topic->all->lacks_memory || cnt < SENDERS_MIN)
		return true;
	expire(p);
	if (p->sequences->cnt < cnt)
		return true;
	LOG_AT(LOG_WARN, p->topic->name, -ENOMEM,
	       "partition %u rejects new idempotent producers: %s", p->number, NO_ROOM_TEXT);
	return false;
}

static int load(struct be_partition *p)
{
	int r;

	if (p->has_sequences)
		return 0;
	if (!p->sequences)
		p->sequences = calloc(1, sizeof(*p->sequences));
	r = p->sequences ? store_load_sequences(p->topic->all->store, p->log, p->sequences)
			 : -ENOMEM;
	if (r == -EINPROGRESS)
		return -EAGAIN;
	if (r) {
		part_once_forget(p);
		return r;
	}
	/* Brokers resend their pending appends to a new leader, however long the failover took. */
	for (unsigned i = 0; i < p->sequences->cnt; i++)
		if (!p->sequences->v[i]->is_client)
			p->sequences->v[i]->used_ms =
				p->topic->all->events.now_ms(p->topic->all->events.ctx);
	p->has_sequences = true;
	p->topic->all->sender_cnt += p->sequences->cnt;
	return 0;
}

bool part_once_allows_trim(struct be_partition *p, int64_t offset)
{
	struct parts *all = p->topic->all;
	int r;

	/* No commit appends to a mirror or searches an internal topic. */
	if (p->log->next_offset <= SENDERS_DELETABLE || offset <= part_view(p)->start ||
	    p->is_mirror || p->topic->internal)
		return true;
	r = load(p);
	/* The deletion may be what makes the log readable again. */
	if (r)
		return r != -EAGAIN && r != -ENOMEM;
	return sequences_allow_deletion(p->sequences, offset, store_commit_horizon_ms(all->store));
}

/* ---- Restored topics ---- */

#define LIFE_FACTOR 0x9e3779b97f4a7c15ULL
#define LIFE_INVERSE 0xf1de83e19937733dULL
static_assert(1 == LIFE_FACTOR * LIFE_INVERSE, "a sender must reveal its life");

/* A Kafka producer that has seen the topic's deletion starts again at sequence number 0. After a
 * restore it is another sender, or its new records would be taken for duplicates. */
int64_t part_once_sender(const struct be_topic *t, int64_t sender)
{
	return sender ^ (int64_t)(t->life * LIFE_FACTOR & PRODUCER_ID_IDEMPOTENT_MASK);
}

/* Finds the sender of an append. A producer that continues its numbers after a restore may repeat
 * a batch from before the deletion, so it is compared with its sender of that life. */
static struct sender *find_sender(const struct be_partition *p, const struct append_head *h)
{
	struct sender *found = sequences_find(p->sequences, h->sender);
	int64_t producer = part_once_sender(p->topic, h->sender);

	if (found || !p->topic->life ||
	    h->origin != (h->sequence ? APPEND_UNCHECKED : APPEND_IDEMPOTENT))
		return found;
	for (unsigned i = 0; i < p->sequences->cnt; i++) {
		struct sender *s = p->sequences->v[i];
		uint64_t mixed = (uint64_t)(s->id ^ producer);

		if (s->is_client && mixed <= PRODUCER_ID_IDEMPOTENT_MASK &&
		    (mixed * LIFE_INVERSE & PRODUCER_ID_IDEMPOTENT_MASK) < p->topic->life &&
		    (!found || s->end > found->end))
			found = s;
	}
	return found;
}

struct comparison {
	const struct record *sent;
	const struct part_stored *stored;
	bool differs, has_own_time;
};

static bool is_same(const void *a, uint32_t a_len, const void *b, uint32_t b_len)
{
	return a_len == b_len && (!a_len || a_len == RECORD_NULL || !memcmp(a, b, a_len));
}

static int compare_record(void *comparison, const struct batch_head *b, const struct record *rec)
{
	struct comparison *c = comparison;
	const struct record *sent;

	if (rec->offset >= c->stored->end)
		return 1;
	sent = &c->sent[rec->offset - c->stored->at.offset];
	c->has_own_time = sent->timestamp_ms >= 0 && !(b->attr & BATCH_LOG_APPEND_TIME);
	c->differs = (c->has_own_time && sent->timestamp_ms != rec->timestamp_ms) ||
		     !is_same(sent->key, sent->key_len, rec->key, rec->key_len) ||
		     !is_same(sent->value, sent->value_len, rec->value, rec->value_len) ||
		     !is_same(sent->headers, sent->headers_len, rec->headers, rec->headers_len);
	return c->differs;
}

/* Sequence number 0 also begins the new records of a producer that has seen the deletion. Dropping
 * those would lose them, so only the producer's own timestamps prove that batch to be a retry. */
int part_once_verify(struct be_partition *p, const struct append_head *h,
		     const struct part_payload *what, struct part_stored *stored)
{
	struct expansion x = { 0 };
	int r = what->batch ? compressed_records(&x, what->batch) : 0;
	struct comparison c = { .sent = what->batch ? x.recs : what->recs, .stored = stored };
	int64_t next;

	if (!r && stored->at.offset >= p->log->start_offset &&
	    stored->end - stored->at.offset == h->cnt)
		r = plog_walk(p->log, stored->at.offset, compare_record, &c, &next);
	expansion_fini(&x);
	if (c.differs || (!h->sequence && !c.has_own_time))
		*stored = (struct part_stored){ 0 };
	return r == -EIO ? 0 : MIN(r, 0);
}

/* ---- Finding a stored record ---- */

struct search {
	const struct sender *sender;
	uint32_t sequence;
	struct part_stored found; /* its end is that of the batch */
};

/* Returns 1 if the batch has the record, and -ENOENT past the sender's last batch. */
static int search_batch(void *search, const struct batch_head *b)
{
	struct search *f = search;
	int32_t idx = sequence_diff(f->sequence, (uint32_t)b->base_sequence);

	if (b->base_offset >= f->sender->end)
		return -ENOENT;
	if (b->producer_id != f->sender->id || idx < 0 ||
	    (idx && (b->producer_epoch < 0 || (uint32_t)idx >= b->cnt)))
		return 0;
	f->found.at = (struct part_appended){ .offset = b->base_offset + idx,
					      .timestamp_ms = b->base_ts_ms,
					      .is_stamped = b->attr & BATCH_LOG_APPEND_TIME };
	f->found.end = b->base_offset + b->cnt;
	return 1;
}

static int take_timestamp(void *appended, const struct batch_head *b)
{
	struct part_appended *at = appended;

	if (b->base_offset <= at->offset) {
		at->timestamp_ms = b->base_ts_ms;
		at->is_stamped = b->attr & BATCH_LOG_APPEND_TIME;
	}
	return 1;
}

/* Fails with -ENOENT if neither the table nor the log has the record. */
static int locate(struct plog *log, const struct sender *s, const struct append_head *h,
		  uint32_t sequence, struct part_stored *ret)
{
	int64_t max = h->origin == APPEND_IDEMPOTENT ? SEARCH_MAX_CLIENT : SEARCH_MAX_BROKER;
	struct search f = { .sender = s, .sequence = sequence };
	int64_t offset = h->term < 0 ? sequences_offset_of(s, sequence) : -1;
	int r = 0;

	if (offset >= 0) {
		*ret = (struct part_stored){ .at = { .offset = offset, .timestamp_ms = -1 },
					     .end = offset + 1 };
		/* The timestamp is lost if the record has been removed. */
		if (offset >= log->start_offset)
			r = plog_walk_heads(log, offset, take_timestamp, &ret->at);
		return r == -EIO ? 0 : MIN(r, 0);
	}
	for (int64_t back = SEARCH_MIN; (!r || r == -ENOENT) && back <= max; back *= 10)
		r = plog_walk_heads(log, MAX(log->start_offset, s->end - back), search_batch, &f);
	*ret = f.found;
	return r ? MIN(r, 0) : -ENOENT;
}

/* Locates the first cnt records of an append. They may be spread over several batches, or be part
 * of a larger one. */
static int locate_stored(struct plog *log, const struct sender *s, const struct append_head *h,
			 uint32_t cnt, struct part_stored *ret)
{
	struct part_stored last;
	int r = locate(log, s, h, h->sequence, ret);

	ret->cnt = cnt;
	if (r || cnt == 1 || h->term >= 0)
		return r;
	r = locate(log, s, h, sequence_add(h->sequence, cnt - 1), &last);
	if (r)
		return r;
	ret->end = MAX(ret->end, last.end);
	if (h->origin == APPEND_IDEMPOTENT && last.at.offset != ret->at.offset + cnt - 1)
		ret->at.offset = -1;
	return 0;
}

/* ---- Checking ---- */

static int reject(const struct append_head *h, int err, const char *reason, struct be_why *why)
{
	return why_fail(why, err, "producer %lld, epoch %u, sequence %u: %s",
			(long long)sequence_client_id(h->sender, h->producer_epoch),
			h->producer_epoch, h->sequence, reason);
}

static int check_idempotent(struct be_partition *p, const struct append_head *h,
			    struct part_stored *ret, struct be_why *why)
{
	int64_t expired_ms = store_sequences_expiry(p->topic->all->store, p->log).client_ms;
	const struct sender *s = sequences_find(p->sequences, h->sender);
	enum sequence_verdict verdict = sequences_check_client(
		p->sequences, h->sender, h->producer_epoch, h->sequence, h->cnt, expired_ms);
	int r = -ENOENT;

	/* This batch has overtaken an earlier one that its broker is still sending. */
	if ((verdict == SEQUENCE_GAP || verdict == SEQUENCE_UNKNOWN) && h->sequence != h->oldest)
		return APPEND_OVERTAKING;
	switch (verdict) {
	case SEQUENCE_NEXT:
		return s || has_room(p) ? 0 : reject(h, -ENOMEM, NO_ROOM_TEXT, why);
	case SEQUENCE_DUPLICATE:
		r = locate_stored(p->log, s, h, h->cnt, ret);
		break;
	case SEQUENCE_OVERLAP:
		/* The rest is appended only if all records end up at consecutive offsets. */
		r = locate_stored(p->log, s, h, (uint32_t)sequence_diff(s->next, h->sequence), ret);
		if (!r && (ret->at.offset < 0 || s->end != p->log->next_offset))
			r = -ENOENT;
		break;
	case SEQUENCE_GAP:
		break;
	case SEQUENCE_UNKNOWN:
		return reject(h, APPEND_UNKNOWN_PRODUCER,
			      "the producer is unknown to this partition", why);
	case SEQUENCE_FENCED:
		return reject(h, APPEND_FENCED, "the producer was fenced by a newer epoch", why);
	}
	return r == -ENOENT
		       ? reject(h, APPEND_SEQUENCE_GAP, "the sequence number is out of order", why)
		       : r;
}

/* The sender's entry proves that this append was stored, even if its records have been deleted. A
 * transaction's part and a dead letter each have a sender of their own. */
static bool is_only_append(const struct sender *s, const struct append_head *h)
{
	return h->origin == APPEND_BROKER && h->term < 0 && !h->sequence && s->next == h->cnt;
}

/* The same for a JSON producer's share, whose number is the position of its last byte. The producer
 * sends a later share only when this one is stored, so deleting that one has deleted this one. */
static bool is_removed_share(const struct plog *log, const struct sender *s,
			     const struct append_head *h)
{
	return h->term >= 0 && !h->is_lines &&
	       (s->next == sequence_add(h->sequence, 1) || s->end <= log->start_offset);
}

static int check_sender(struct be_partition *p, const struct append_head *h,
			struct part_stored *ret, struct be_why *why)
{
	struct sender *s = find_sender(p, h);
	enum sequence_verdict verdict = sequences_check(s, h->sequence, h->term < 0 ? h->cnt : 1);
	int r;

	if (verdict == SEQUENCE_NEXT)
		return 0;
	/* The sender has given up on the missing numbers, or they were lost with an old leader. */
	if (verdict == SEQUENCE_UNKNOWN || verdict == SEQUENCE_GAP || !h->cnt)
		return h->sequence == h->oldest ? 0 : APPEND_OVERTAKING;
	if (verdict == SEQUENCE_OVERLAP)
		return why_fail(why, -EHOSTUNREACH,
				"the log already contains only the first part of these records");
	s->used_ms = MAX(s->used_ms, p->log->mtime_ms);
	r = h->origin == APPEND_COMMIT ? -ENOENT : locate_stored(p->log, s, h, h->cnt, ret);
	if (r != -ENOENT)
		return r;
	if (h->origin == APPEND_COMMIT || is_only_append(s, h) || is_removed_share(p->log, s, h)) {
		*ret = (struct part_stored){ .at = { .offset = MAX(s->end - h->cnt, (int64_t)0),
						     .timestamp_ms = -1 },
					     .cnt = h->cnt,
					     .end = s->end };
		return 0;
	}
	return why_fail(
		why, -EHOSTUNREACH,
		"the log contains later records from this sender, but not these: they may have "
		"been stored and then deleted");
}

struct key_search {
	struct search search;
	int64_t next; /* the batches before this offset were all there */
	unsigned batch_cnt;
};

static int search_without_gaps(void *key_search, const struct batch_head *b)
{
	struct key_search *f = key_search;

	if (b->base_offset > f->next || ++f->batch_cnt > SEARCH_MAX_CLIENT)
		return -ENOENT;
	f->next = b->base_offset + b->cnt;
	return search_batch(&f->search, b);
}

/* An append by key can be at any offset from retry_off on. If the table may have missed it, only an
 * unbroken log proves that it is not stored. */
static int check_by_key(struct be_partition *p, const struct append_head *h,
			struct part_stored *ret, struct be_why *why)
{
	const struct sender *s = sequences_find(p->sequences, h->sender);
	struct sender assumed = { .id = h->sender, .end = INT64_MAX };
	struct key_search f = { .search = { .sender = &assumed, .sequence = h->sequence },
				.next = h->retry_off };
	int r = s ? check_sender(p, h, ret, why) : 0;

	if (r || ret->cnt || h->retry_off < 0 || (s && s->end >= p->sequences->hole_end))
		return r;
	if (f.next >= p->log->start_offset && f.next < p->log->next_offset)
		r = plog_walk_heads(p->log, f.next, search_without_gaps, &f);
	if (r > 0) {
		*ret = f.search.found;
		ret->cnt = h->cnt;
	}
	ret->is_unknown = r <= 0 && f.next < p->log->next_offset;
	return r == -ENOENT ? 0 : MIN(r, 0);
}

/* The sender's entry may have expired or been evicted. A retry is then found at its expected
 * offset, or it would be reported as a conflict with itself. */
static int check_conditional(struct be_partition *p, const struct append_head *h,
			     struct part_stored *ret, struct be_why *why)
{
	struct sender assumed = { .id = h->sender };
	struct search f = { .sender = &assumed, .sequence = h->sequence };
	int r;

	if (h->is_by_key)
		return check_by_key(p, h, ret, why);
	if (sequences_find(p->sequences, h->sender))
		return check_sender(p, h, ret, why);
	if (h->expected_off < p->log->start_offset || h->expected_off >= p->log->next_offset)
		return 0;
	assumed.end = h->expected_off + 1;
	r = plog_walk_heads(p->log, h->expected_off, search_batch, &f);
	if (r > 0) {
		*ret = f.found;
		ret->cnt = h->cnt;
	}
	return r == -ENOENT ? 0 : MIN(r, 0);
}

/* Finds the first batch of a producer among the records from before the topic's restore. */
static int check_restored(struct be_partition *p, const struct append_head *h,
			  struct part_stored *ret)
{
	const struct sender *s = find_sender(p, h);
	int r = 0;

	if (!s || s->id == h->sender)
		return 0;
	if (!h->sequence && sequences_check(s, 0, h->cnt) == SEQUENCE_DUPLICATE)
		r = locate_stored(p->log, s, h, h->cnt, ret);
	if (r)
		*ret = (struct part_stored){ 0 };
	ret->is_restored = ret->cnt;
	return r == -ENOENT ? 0 : r;
}

enum append_verdict part_once_check(struct be_partition *p, const struct append_head *h,
				    struct part_stored *ret, struct be_why *why)
{
	int r = load(p);

	*ret = (struct part_stored){ 0 };
	if (!r)
		r = h->origin == APPEND_IDEMPOTENT    ? check_idempotent(p, h, ret, why)
		    : h->origin == APPEND_CONDITIONAL ? check_conditional(p, h, ret, why)
						      : check_sender(p, h, ret, why);
	if (!r && p->topic->life && h->cnt && !h->is_lines)
		r = check_restored(p, h, ret);
	POST(r || (ret->cnt <= h->cnt && ret->end <= p->log->next_offset));
	/* Only an idempotent producer's batch can be completed after a part of it was stored. */
	ERGO(!r && ret->cnt && ret->cnt < h->cnt, h->origin == APPEND_IDEMPOTENT);
	return r;
}

/* ---- Appending ---- */

static enum sequence_unit unit_of(const struct append_head *h)
{
	if (h->term >= 0)
		return h->is_lines ? SEQUENCE_BYTES : SEQUENCE_LAST_BYTE;
	return h->origin == APPEND_IDEMPOTENT || h->origin == APPEND_UNCHECKED ? SEQUENCE_CLIENT
									       : SEQUENCE_BROKER;
}

struct plog_producer part_once_producer(const struct append_head *h,
					const struct part_stored *stored)
{
	return (struct plog_producer){
		.id = h->sender,
		.base_sequence = (int32_t)sequence_add(h->sequence, stored->cnt),
		.epoch = (int16_t)unit_of(h),
		.attr = PLOG_CODEC(h->codec),
	};
}

void part_once_put(struct be_partition *p, const struct append_head *h,
		   const struct part_stored *stored, size_t len)
{
	struct plog_producer producer = part_once_producer(h, stored);
	struct batch_head b = { .cnt = h->cnt - stored->cnt,
				.plain_len = (uint32_t)len,
				.producer_id = producer.id,
				.base_sequence = producer.base_sequence,
				.producer_epoch = producer.epoch };
	struct sequences *t = p->sequences;
	const struct sender *s;
	int r;

	PRE(p->has_sequences && b.cnt);
	b.base_offset = p->log->next_offset - b.cnt;
	PRE(b.base_offset >= t->offset);
	if (sequences_is_expiry_due(t, p->log->next_offset))
		expire(p);
	t->offset = p->log->next_offset;
	t->deleted_end = store_deleted_end(p->log);
	p->topic->all->sender_cnt -= t->cnt;
	r = sequences_put(t, &b, p->log->mtime_ms);
	p->topic->all->sender_cnt += t->cnt;
	/* Without memory, the next append rebuilds the table from the log. */
	if (r) {
		part_once_forget(p);
		return;
	}
	/* A table that is ahead of the log would ignore the batch, and let its retry through. */
	s = sequences_find(t, b.producer_id);
	ERGO(s, s->end == p->log->next_offset);
}

void part_once_forget(struct be_partition *p)
{
	if (p->sequences && p->has_sequences)
		p->topic->all->sender_cnt -= p->sequences->cnt;
	if (p->sequences)
		sequences_fini(p->sequences);
	free(p->sequences);
	p->sequences = NULL;
	p->has_sequences = false;
}
