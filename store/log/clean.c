#include "store/log/clean.h"

#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* A shorter run of records is not worth compressing. */
#define COMPRESSED_RUN_MIN 512U
#define SLOTS_MIN 64U
/* They stay in a processor's cache. Where the same keys come again and again more are not needed.
 */
#define SLOTS_SMALL 65536U

static int set_slots(struct clean_map *m, uint32_t cnt)
{
	struct clean_slot *slots = calloc(cnt, sizeof(*slots));

	if (!slots)
		return -ENOMEM;
	m->slots = slots;
	m->slot_cnt = cnt;
	m->key_max = cnt / 4 * 3;
	return 0;
}

int clean_map_init(struct clean_map *m, uint64_t record_cnt, uint32_t slots_max, uint64_t seed)
{
	uint32_t cnt = SLOTS_MIN;

	while (cnt <= slots_max / 2 && cnt / 4 * 3 < record_cnt)
		cnt *= 2;
	*m = (struct clean_map){ .full_cnt = cnt, .seed = seed };
	return set_slots(m, MIN(cnt, SLOTS_SMALL));
}

void clean_map_fini(struct clean_map *m)
{
	free(m->slots);
	*m = (struct clean_map){ 0 };
}

static struct clean_slot *slot_of(const struct clean_map *m, const uint64_t hash[2])
{
	uint32_t i = (uint32_t)hash[0] & (m->slot_cnt - 1);

	PRE(m->key_cnt < m->slot_cnt);
	while (m->slots[i].next &&
	       (m->slots[i].hash[0] != hash[0] || m->slots[i].hash[1] != hash[1]))
		i = (i + 1) & (m->slot_cnt - 1);
	return &m->slots[i];
}

/* The slot of the key, or the free one in which it would stand. */
static struct clean_slot *find_slot(const struct clean_map *m, const void *key, size_t len,
				    uint64_t ret_hash[2])
{
	hash_xxh3_128(key, len, m->seed, ret_hash);
	return slot_of(m, ret_hash);
}

static int grow(struct clean_map *m)
{
	struct clean_map old = *m;

	if (old.slot_cnt == old.full_cnt || set_slots(m, old.full_cnt))
		return -ENOSPC;
	for (uint32_t i = 0; i < old.slot_cnt; i++)
		if (old.slots[i].next)
			*slot_of(m, old.slots[i].hash) = old.slots[i];
	free(old.slots);
	return 0;
}

int clean_map_put(struct clean_map *m, const void *key, size_t len, int64_t offset)
{
	uint64_t hash[2];
	struct clean_slot *s = find_slot(m, key, len, hash);

	PRE(offset >= 0);
	if (!s->next) {
		if (m->key_cnt == m->key_max) {
			if (grow(m))
				return -ENOSPC;
			s = slot_of(m, hash);
		}
		m->key_cnt++;
		s->hash[0] = hash[0];
		s->hash[1] = hash[1];
	}
	s->next = MAX(s->next, (uint64_t)offset + 1);
	return 0;
}

int64_t clean_map_find(const struct clean_map *m, const void *key, size_t len)
{
	uint64_t hash[2];

	return m->slots ? (int64_t)find_slot(m, key, len, hash)->next - 1 : -1;
}

/* A walk over the keys of a description. */
struct keys {
	const uint8_t *entry, *at;
	uint32_t i, cnt;
	/* Of the present record: */
	const uint8_t *key;
	uint32_t key_len; /* RECORD_NULL: none */
	bool is_tombstone;
};

static struct keys keys_of(const uint8_t *desc, const struct batch_head *h)
{
	PRE(!(h->attr & BATCH_COMPRESSED));
	return (struct keys){
		.entry = desc + FORMAT_BATCH_LEN,
		.at = desc + FORMAT_BATCH_LEN + h->table_len,
		.cnt = h->cnt,
	};
}

/* Whether records of the batch may have keys: a control batch says something about others. */
static bool has_keys(const struct batch_head *h)
{
	return !(h->attr & (BATCH_PLAIN | BATCH_CONTROL | BATCH_SKIP));
}

/* Whether all of the batch stays, whatever its records are. */
static bool all_stays(const struct clean_rule *rule, const struct batch_head *h)
{
	return h->attr & BATCH_CONTROL || (h->attr & BATCH_PLAIN && !rule->drop_keyless);
}

static bool keys_next(struct keys *k)
{
	if (k->i == k->cnt)
		return false;
	k->is_tombstone = le32_load(k->entry) == RECORD_NULL;
	k->key_len = le32_load(k->entry + 4);
	k->key = k->at;
	k->at += (k->key_len == RECORD_NULL ? 0 : k->key_len) + (size_t)le32_load(k->entry + 8);
	k->entry += FORMAT_ENTRY_LEN;
	k->i++;
	return true;
}

int clean_map_put_batch(struct clean_map *m, const uint8_t *desc, const struct batch_head *h,
			int64_t *offset)
{
	struct keys k = keys_of(desc, h);

	if (!has_keys(h))
		return 0;
	while (keys_next(&k)) {
		int64_t at = h->base_offset + k.i - 1;

		if (k.key_len == RECORD_NULL || at < *offset)
			continue;
		if (clean_map_put(m, k.key, k.key_len, at)) {
			*offset = at;
			return -ENOSPC;
		}
	}
	return 0;
}

static bool has_passed(int64_t since_ms, int64_t now_ms, int64_t ms)
{
	return now_ms >= since_ms && (uint64_t)now_ms - (uint64_t)since_ms >= (uint64_t)ms;
}

bool clean_is_due(const struct clean_state *st, const struct plog_config *config, int64_t now_ms)
{
	PRE(st->dirty_bytes <= st->sealed_bytes);
	if (!st->dirty_bytes)
		return false;
	return (double)st->dirty_bytes * 1e6 >=
		       (double)st->sealed_bytes * (double)config->min_dirty_ratio ||
	       (config->max_clean_lag_ms &&
		has_passed(st->dirty_since_ms, now_ms, config->max_clean_lag_ms)) ||
	       has_passed(st->idle_since_ms, now_ms, config->delete_retention_ms);
}

bool clean_drops_tombstones(uint32_t generation, int64_t created_ms, int64_t now_ms,
			    int64_t delete_retention_ms)
{
	/* A clock that went back makes them younger, which only keeps them. */
	return generation && has_passed(created_ms, now_ms, MAX(delete_retention_ms, 0));
}

static bool stays(const struct clean_rule *rule, const struct batch_head *h, int64_t offset,
		  const void *key, uint32_t key_len, bool is_tombstone)
{
	int64_t newest;

	if (offset == rule->last_offset)
		return true;
	if (key_len == RECORD_NULL)
		return !rule->drop_keyless;
	if (rule->erased && erased_keys_find(rule->erased, key, key_len, offset, h->leader_epoch))
		return false;
	newest = clean_map_find(rule->map, key, key_len);
	if (newest > offset)
		return false;
	return !is_tombstone || !rule->drop_tombstones;
}

uint32_t clean_count(const struct clean_rule *rule, const uint8_t *desc, const struct batch_head *h)
{
	struct keys k = keys_of(desc, h);
	uint32_t cnt = 0;

	if (all_stays(rule, h))
		return h->cnt;
	if (!has_keys(h))
		return h->base_offset + h->cnt - 1 == rule->last_offset;
	while (keys_next(&k))
		cnt += stays(rule, h, h->base_offset + k.i - 1, k.key, k.key_len, k.is_tombstone);
	return cnt;
}

/* Bytes of a record in .data. */
static uint32_t stored_len(const struct batch_head *h, const struct record *r)
{
	if (h->attr & BATCH_CONTROL)
		return 0;
	return (r->value_len == RECORD_NULL ? 0 : r->value_len) + 1;
}

void clean_out_fini(struct clean_out *out)
{
	buf_fini(&out->meta);
	buf_fini(&out->data);
	expansion_fini(&out->decoded);
	expansion_fini(&out->encoded);
	buf_fini(&out->run);
	buf_fini(&out->stamped);
}

/* Returns the bytes of a compressed batch with these records and completes n, or returns NULL. */
static const void *compress_run(struct clean_out *out, struct batch_head *n,
				const struct record *recs)
{
	struct compressed c;

	if (!n->codec || n->plain_len + n->cnt * FORMAT_ENTRY_LEN < COMPRESSED_RUN_MIN ||
	    !compressed_build(&out->encoded, n->codec, recs, n->cnt, &out->run, &c) ||
	    c.bytes.len >= c.plain_len + c.sections_len ||
	    (n->attr & BATCH_LOG_APPEND_TIME && compressed_stamp(&c, c.max_ts_ms, &out->stamped)))
		return NULL;
	compressed_fill_head(&c, n);
	n->values_hash = hash_xxh3(c.bytes.text, c.bytes.len);
	return c.bytes.text;
}

/* cnt records from `first` on, whose values begin at pos of those of the batch, and are len bytes.
 */
static void put_run(struct clean_out *out, const struct batch_head *h, const struct record *recs,
		    uint32_t first, uint32_t cnt, const uint8_t *values, uint32_t pos, uint32_t len)
{
	struct batch_head n = *h;
	const void *data = cnt == h->cnt ? values : NULL;

	n.cnt = cnt;
	n.base_offset += first;
	n.plain_pos += pos;
	n.plain_len = len;
	n.meta_pos = out->meta_pos;
	n.data_pos = out->data_pos;
	n.base_sequence = format_sequence(h, first, pos);
	if (!data && h->attr & BATCH_COMPRESSED)
		data = compress_run(out, &n, recs + first);
	if (data) {
		format_put_batch(&out->meta, &n, h->table_len ? recs : NULL, out->seed);
		buf_put(&out->data, data, n.data_len);
	} else if (format_put_records(&out->meta, &out->data, &n, recs + first, out->seed)) {
		return; /* a buffer has the error */
	}
	out->meta_pos += n.total_len;
	out->data_pos += n.data_len;
}

static int put_skip(const struct clean_rule *rule, const struct batch_head *h,
		    struct clean_out *out)
{
	struct batch_head n = *h;

	if (rule->drop_from && rule->drop_from <= h->base_offset)
		return 0;
	if (rule->drop_from)
		n.cnt = (uint32_t)MIN(rule->drop_from - h->base_offset, (int64_t)h->cnt);
	n.meta_pos = out->meta_pos;
	n.data_pos = out->data_pos;
	format_put_batch(&out->meta, &n, NULL, out->seed);
	out->meta_pos += n.total_len;
	return buf_err(&out->meta);
}

int clean_put_batch(const struct clean_rule *rule, const uint8_t *desc, const uint8_t *values,
		    const struct batch_head *h, struct record *recs, struct clean_out *out)
{
	uint32_t first = 0, cnt = 0, begin = 0, pos = 0;
	int r;

	if (format_is_skip(h))
		return put_skip(rule, h, out);
	/* Damage must not get a checksum that holds. */
	if (hash_xxh3(values, h->data_len) != h->values_hash)
		return -EBADMSG;
	if (h->attr & BATCH_COMPRESSED) {
		r = compressed_decode(&out->decoded, h, values);
		recs = out->decoded.recs;
	} else {
		r = format_get_records(desc, values, h, recs);
	}
	for (uint32_t i = 0; !r && i < h->cnt; i++) {
		const struct record *rec = &recs[i];

		if ((!rule->drop_from || rec->offset < rule->drop_from) &&
		    (all_stays(rule, h) || stays(rule, h, rec->offset, rec->key, rec->key_len,
						 rec->value_len == RECORD_NULL))) {
			if (!cnt++) {
				first = i;
				begin = pos;
			}
		} else if (cnt) {
			put_run(out, h, recs, first, cnt, values, begin, pos - begin);
			cnt = 0;
		}
		pos += stored_len(h, rec);
	}
	if (!r && cnt)
		put_run(out, h, recs, first, cnt, values, begin, pos - begin);
	if (!r)
		r = buf_err(&out->meta) ? buf_err(&out->meta) : buf_err(&out->data);
	return r;
}
