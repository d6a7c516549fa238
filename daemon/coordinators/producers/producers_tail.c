/*
 * A producer's incomplete line: the memory that it takes, and the pieces in which a long one is
 * stored (producer.h).
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include <errno.h>
#include <stdlib.h>

/* The producer's record and its last piece are written again only while they are shorter. */
#define PIECE_LEN SCALED(4 * KIB)
/* The unused memory that a tail may keep. */
#define SLACK_LEN KIB
/* A producer's place in the table, and its copy for the next backup. */
#define OVERHEAD_BYTES 512U

/* ---- Memory ---- */

static void shrink_tail(struct producer *p)
{
	struct buf fitted = { 0 };

	buf_put(&fitted, p->tail.data, p->tail.len);
	if (buf_err(&fitted))
		return;
	buf_fini(&p->tail);
	p->tail = fitted;
}

void producers_charge(struct producer *p)
{
	/* A step may borrow the tail, and the topic of a removed producer may be freed. */
	if (!p->step && p->tail.cap > 2 * p->tail.len + SLACK_LEN)
		shrink_tail(p);
	host_set_state(p->all->host, &p->charge, p->is_gone ? p->charge.uid : p->topic->uid,
		       sizeof(*p) + OVERHEAD_BYTES + strlen(p->name) + p->tail.cap +
			       p->receipts.cap +
			       (p->is_json ? p->s.part_cnt * 2 * sizeof(int64_t) : 0));
}

int producers_check_memory(const struct producer *p, const char *data, size_t len,
			   struct be_why *why)
{
	const char *nl = memrchr(data, '\n', len);
	size_t tail_len = nl ? len - (size_t)(nl + 1 - data) : p->tail.len + len;
	struct host *host = p->all->host;

	if (p->is_stored && tail_len <= p->tail.len)
		return 0;
	if (tail_len > MAX(memory_spare_bytes(&host->memory), SLACK_LEN))
		return host_refuse_state(host, p->topic->uid, "topics", why);
	return host_check_state(host, p->topic->uid, p->is_stored ? tail_len : p->charge.bytes,
				"topics", why);
}

/* ---- Pieces ---- */

/* Whether the stored state lacks nothing but the end of the tail. */
static bool can_continue(const struct producer *p)
{
	const struct producer_pieces *k = &p->pieces;

	return p->is_stored && list_is_empty(&p->dirty) && !p->shares &&
	       k->tail_pos == p->s.at.pos && k->len >= PIECE_LEN && k->len < p->tail.len &&
	       k->cnt < PRODUCER_PIECES_MAX;
}

static struct record piece_record(const struct producer *p, uint32_t idx,
				  uint8_t key[PRODUCER_PIECE_KEY_MAX])
{
	return (struct record){ .key = key,
				.key_len = (uint32_t)producer_piece_key_encode(p->topic->id,
									       p->name, idx, key),
				.value_len = RECORD_NULL,
				.timestamp_ms = p->all->host->now_ms,
				.offset = -1 };
}

int producers_write_tail(struct producers *all, struct producer *p)
{
	struct buf *value = &all->shards->scratch;
	struct producer_pieces k = p->pieces;
	uint8_t key[PRODUCER_PIECE_KEY_MAX];
	struct record rec;
	int r;

	if (!can_continue(p))
		return producers_write_record(all, p, false);
	if (k.len - k.last_start >= PIECE_LEN) {
		k.last_start = k.len;
		k.cnt++;
	}
	k.len = p->tail.len;
	buf_reset(value);
	buf_put_le64(value, (uint64_t)p->s.number);
	buf_put_le64(value, p->s.at.pos + k.last_start);
	buf_put(value, p->tail.data + k.last_start, k.len - k.last_start);
	rec = piece_record(p, k.cnt - 1, key);
	rec.value = value->data;
	rec.value_len = (uint32_t)value->len;
	r = buf_err(value) ?: producers_open_home(all);
	if (!r)
		r = tenure_append(all->home, &rec, 1, NULL, NULL);
	if (!r)
		p->pieces = k;
	return r;
}

void producers_forget_pieces(struct producer *p)
{
	p->pieces = (struct producer_pieces){ .tail_pos = p->s.at.pos,
					      .len = p->shares ? 0 : p->tail.len };
}

int producers_replace_pieces(struct producer *p, const struct record *rec)
{
	const uint32_t cnt = p->pieces.cnt;
	uint8_t (*keys)[PRODUCER_PIECE_KEY_MAX] = cnt ? calloc(cnt, sizeof(*keys)) : NULL;
	struct record *recs = calloc(cnt + 1, sizeof(*recs));
	int r = -ENOMEM;

	if (recs && (keys || !cnt)) {
		for (uint32_t i = 0; i < cnt; i++)
			recs[i] = piece_record(p, i, keys[i]);
		recs[cnt] = *rec;
		r = tenure_append(p->all->home, recs, cnt + 1, NULL, NULL);
	}
	if (!r)
		producers_forget_pieces(p);
	free(recs);
	free(keys);
	return r;
}

int producers_load_piece(struct producers *all, const struct record *rec)
{
	char name[NODE_NAME_MAX + 1];
	const struct be_topic *t;
	uint8_t topic_id[16];
	struct producer *p;
	uint64_t start;
	uint32_t idx;

	if (rec->value_len == RECORD_NULL || rec->value_len < PRODUCER_PIECE_HEAD_LEN ||
	    producer_piece_key_decode(rec->key, rec->key_len, topic_id, name, &idx))
		return 0;
	t = host_stored_topic(all->host, topic_id);
	p = t ? producers_find(all, t, name) : NULL;
	if (!p || (int64_t)le64_load(rec->value) != p->s.number || idx >= PRODUCER_PIECES_MAX)
		return 0;
	p->pieces.cnt = MAX(p->pieces.cnt, idx + 1);
	start = le64_load(rec->value + sizeof(int64_t)) - p->s.at.pos;
	/* Corruption has taken an earlier piece. The next write replaces all of them. */
	if (start > p->tail.len) {
		p->pieces.len = 0;
		return 0;
	}
	p->tail.len = p->pieces.last_start = (size_t)start;
	buf_put(&p->tail, rec->value + PRODUCER_PIECE_HEAD_LEN,
		rec->value_len - PRODUCER_PIECE_HEAD_LEN);
	p->pieces.len = p->tail.len;
	p->be.size = p->s.at.pos + p->tail.len;
	p->be.written_ms = rec->timestamp_ms;
	producers_charge(p);
	return buf_err(&p->tail);
}
