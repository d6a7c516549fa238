#include "replication/keys/key_times.h"

#include "lib/base/hash.h"

#include <errno.h>

#define MAGIC "TFSKTIM1"
#define MAGIC_LEN (sizeof(MAGIC) - 1)

static void drop(struct key_times *k, uint32_t first, uint32_t cnt)
{
	k->cnt -= cnt;
	memmove(&k->marks[first], &k->marks[first + cnt], (k->cnt - first) * sizeof(*k->marks));
}

/* Drops the mark that leaves the shortest interval, so that the marks stay evenly spread. */
static void make_room(struct key_times *k)
{
	const struct key_mark *v = k->marks;
	uint32_t best = 1;

	for (uint32_t i = 2; i + 1 < k->cnt; i++)
		if (v[i + 1].time_ms - v[i - 1].time_ms < v[best + 1].time_ms - v[best - 1].time_ms)
			best = i;
	drop(k, best, 1);
}

bool key_times_add(struct key_times *k, struct key_mark mark)
{
	const struct key_mark *last = k->cnt ? &k->marks[k->cnt - 1] : NULL;

	if (last && last->end == mark.end && last->epoch == mark.epoch)
		return false;
	if (k->cnt == KEY_MARKS_MAX)
		make_room(k);
	mark.time_ms = MAX(mark.time_ms, 0);
	k->marks[k->cnt++] = mark;
	return true;
}

void key_times_delay(struct key_times *k, int64_t now_ms, int64_t max_ms)
{
	for (struct key_mark *m = k->marks; k->served_ms && m < k->marks + k->cnt; m++) {
		const int64_t ms =
			MAX(MIN(now_ms - MAX(k->served_ms, m->time_ms), max_ms - m->delay_ms), 0);

		m->time_ms += ms;
		m->delay_ms += ms;
	}
}

const struct key_mark *key_times_due(struct key_times *k, int64_t due_ms, int64_t *ret_next_ms)
{
	uint32_t cnt = k->cnt;

	/* The times need not rise, because the clock can be set back. */
	for (*ret_next_ms = INT64_MAX; cnt && k->marks[cnt - 1].time_ms > due_ms; cnt--)
		*ret_next_ms = MIN(*ret_next_ms, k->marks[cnt - 1].time_ms);
	if (!cnt)
		return NULL;
	drop(k, 0, cnt - 1);
	return k->marks;
}

static void put_checksum(struct buf *out)
{
	if (!buf_err(out))
		buf_put_le64(out, hash_xxh3(out->data, out->len));
}

void key_times_encode(const struct key_times *k, struct buf *out)
{
	PRE(!out->len);
	buf_put(out, MAGIC, MAGIC_LEN);
	buf_put_le64(out, (uint64_t)k->scanned);
	buf_put_le64(out, (uint64_t)k->proof_end);
	buf_put_le32(out, (uint32_t)k->proof_epoch);
	buf_put_le32(out, k->cnt);
	for (const struct key_mark *m = k->marks; m < k->marks + k->cnt; m++) {
		buf_put_le64(out, (uint64_t)m->end);
		buf_put_le64(out, (uint64_t)m->time_ms);
		buf_put_le32(out, (uint32_t)m->epoch);
	}
	put_checksum(out);
	if (!k->served_ms)
		return;
	buf_put_le64(out, (uint64_t)k->served_ms);
	for (uint32_t i = 0; i < k->cnt; i++)
		buf_put_le64(out, (uint64_t)k->marks[i].delay_ms);
	put_checksum(out);
}

static void get_delays(struct cursor *c, struct key_times *k)
{
	uint64_t checksum;
	bool is_valid;

	k->served_ms = (int64_t)cur_get_le64(c);
	is_valid = k->served_ms > 0;
	for (uint32_t i = 0; i < k->cnt; i++) {
		k->marks[i].delay_ms = (int64_t)cur_get_le64(c);
		is_valid &= k->marks[i].delay_ms >= 0;
	}
	checksum = hash_xxh3(c->data, c->pos);
	if (cur_get_le64(c) == checksum && !c->err && is_valid)
		return;
	k->served_ms = 0;
	for (uint32_t i = 0; i < k->cnt; i++)
		k->marks[i].delay_ms = 0;
}

int key_times_decode(const void *data, size_t len, struct key_times *ret)
{
	char magic[MAGIC_LEN];
	struct cursor c = cur_of(data, len);
	uint64_t checksum;

	cur_copy(&c, MAGIC_LEN, magic);
	ret->scanned = (int64_t)cur_get_le64(&c);
	ret->proof_end = (int64_t)cur_get_le64(&c);
	ret->proof_epoch = (int32_t)cur_get_le32(&c);
	ret->cnt = cur_get_le32(&c);
	if (c.err || memcmp(magic, MAGIC, MAGIC_LEN) != 0 || ret->scanned < 0 ||
	    ret->scanned > ret->proof_end || ret->cnt > KEY_MARKS_MAX)
		return -EBADMSG;
	for (struct key_mark *m = ret->marks; m < ret->marks + ret->cnt; m++) {
		m->end = (int64_t)cur_get_le64(&c);
		m->time_ms = (int64_t)cur_get_le64(&c);
		m->epoch = (int32_t)cur_get_le32(&c);
		if (m->end < 0 || m->time_ms < 0)
			return -EBADMSG;
	}
	checksum = hash_xxh3(data, c.pos);
	if (cur_get_le64(&c) != checksum || c.err)
		return -EBADMSG;
	get_delays(&c, ret);
	return 0;
}
