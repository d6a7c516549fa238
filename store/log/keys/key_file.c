/* Encodes and decodes the parts of a key index; see key_file.h. */
#include "store/log/keys/key_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MAGIC 0x4b534654U /* "TFSK" */
#define VERSION 2U
#define SUFFIX ".keyindex"
#define ID_LEN (20U + 1U + 20U + 1U + 16U)

static_assert(sizeof(struct key_block) == KEY_BLOCK_LEN, "blocks are stored as they are in memory");
static_assert(3 * (sizeof(struct key_slot) + KEY_NAME_MAX) + 16 <= KEY_BLOCK_LEN);

bool key_file_is_name(const char *name)
{
	const char *suffix = strchr(name, '.');

	return strspn(name, "0123456789") == 20 && suffix &&
	       (!strcmp(suffix, SUFFIX) || !strcmp(suffix, SUFFIX ".new") ||
		!strcmp(suffix, ".keys") || !strcmp(suffix, ".keyruns")) &&
	       strlen(name) < KEY_FILE_NAME_MAX;
}

void key_file_name(const struct key_file_id *id, bool is_finished, char ret[KEY_FILE_NAME_MAX])
{
	snprintf(ret, KEY_FILE_NAME_MAX, "%020" PRId64 "-%020" PRId64 "-%016" PRIx64 SUFFIX "%s",
		 id->start, id->end, id->salt, is_finished ? "" : ".new");
}

bool key_file_parse(const char *name, struct key_file_id *ret)
{
	char canonical[KEY_FILE_NAME_MAX];

	if (strlen(name) < ID_LEN)
		return false;
	*ret = (struct key_file_id){ strtoll(name, NULL, 10), strtoll(name + 21, NULL, 10),
				     strtoull(name + 42, NULL, 16) };
	key_file_name(ret, true, canonical);
	return ret->start >= 0 && ret->start < ret->end && !strcmp(name, canonical);
}

void key_head_encode(const struct key_head *h, const struct key_file_id *id,
		     uint8_t ret[KEY_HEAD_LEN])
{
	const struct key_coverage *c = &h->covered;
	struct buf b = { .data = ret, .cap = KEY_HEAD_LEN };

	memset(ret, 0, KEY_HEAD_LEN);
	buf_put_le32(&b, MAGIC);
	buf_put_le32(&b, VERSION);
	buf_put_le64(&b, 0);
	buf_put_le64(&b, (uint64_t)id->start);
	buf_put_le64(&b, (uint64_t)id->end);
	buf_put_le64(&b, (uint64_t)c->unknown_start);
	buf_put_le64(&b, (uint64_t)c->unknown_end);
	buf_put_le64(&b, (uint64_t)c->misplaced_end);
	buf_put_le64(&b, (uint64_t)c->last.offset);
	buf_put_le64(&b, c->last.seed);
	buf_put_le64(&b, c->last.hash);
	buf_put_le64(&b, h->entry_cnt);
	buf_put_le32(&b, c->last.meta_pos);
	buf_put_le32(&b, h->block_cnt);
	buf_put_le32(&b, h->last_leaf);
	buf_put_le32(&b, h->span_first);
	buf_put_le32(&b, h->span_cnt);
	buf_put_le32(&b, h->segment_cnt);
	buf_put_le64(&b, h->marks_hash);
	le64_store(ret + 8, hash_xxh3_seed(ret + 16, KEY_HEAD_LEN - 16, id->salt));
}

int key_head_decode(const uint8_t in[KEY_HEAD_LEN], const struct key_file_id *id,
		    struct key_head *ret)
{
	struct key_coverage *c = &ret->covered;
	struct cursor cur = cur_of(in, KEY_HEAD_LEN);

	if (cur_get_le32(&cur) != MAGIC || cur_get_le32(&cur) != VERSION ||
	    cur_get_le64(&cur) != hash_xxh3_seed(in + 16, KEY_HEAD_LEN - 16, id->salt) ||
	    cur_get_le64(&cur) != (uint64_t)id->start || cur_get_le64(&cur) != (uint64_t)id->end)
		return -EBADMSG;
	c->unknown_start = (int64_t)cur_get_le64(&cur);
	c->unknown_end = (int64_t)cur_get_le64(&cur);
	c->misplaced_end = (int64_t)cur_get_le64(&cur);
	c->last.offset = (int64_t)cur_get_le64(&cur);
	c->last.seed = cur_get_le64(&cur);
	c->last.hash = cur_get_le64(&cur);
	ret->entry_cnt = cur_get_le64(&cur);
	c->last.meta_pos = cur_get_le32(&cur);
	ret->block_cnt = cur_get_le32(&cur);
	ret->last_leaf = cur_get_le32(&cur);
	ret->span_first = cur_get_le32(&cur);
	ret->span_cnt = cur_get_le32(&cur);
	ret->segment_cnt = cur_get_le32(&cur);
	ret->marks_hash = cur_get_le64(&cur);
	if (ret->last_leaf >= ret->block_cnt || !ret->entry_cnt != !ret->last_leaf ||
	    ret->entry_cnt > (uint64_t)(id->end - id->start) || c->unknown_start < 0 ||
	    c->unknown_start > c->unknown_end || c->unknown_end > id->end || c->last.offset < 0)
		return -EBADMSG;
	return 0;
}

void key_span_encode(const struct key_span *s, uint64_t seed, uint8_t ret[KEY_SPAN_LEN])
{
	le32_store(ret + 4, s->off);
	le32_store(ret + 8, s->cnt);
	le32_store(ret + 12, s->meta_pos);
	le32_store(ret + 16, s->keys_pos);
	le32_store(ret + 20, s->keys_len);
	le32_store(ret + 24, s->data_pos);
	le32_store(ret + 28, s->data_len);
	le64_store(ret + 32, (uint64_t)s->base_ts_ms);
	le64_store(ret + 40, s->hash);
	le32_store(ret, (uint32_t)hash_xxh3_seed(ret + 4, KEY_SPAN_LEN - 4, seed));
}

int key_span_decode(const uint8_t in[KEY_SPAN_LEN], uint64_t seed, struct key_span *ret)
{
	if (le32_load(in) != (uint32_t)hash_xxh3_seed(in + 4, KEY_SPAN_LEN - 4, seed))
		return -EBADMSG;
	*ret = (struct key_span){
		.off = le32_load(in + 4),
		.cnt = le32_load(in + 8),
		.meta_pos = le32_load(in + 12),
		.keys_pos = le32_load(in + 16),
		.keys_len = le32_load(in + 20),
		.data_pos = le32_load(in + 24),
		.data_len = le32_load(in + 28),
		.base_ts_ms = (int64_t)le64_load(in + 32),
		.hash = le64_load(in + 40),
	};
	return ret->cnt <= KEY_SPAN_RECORDS ? 0 : -EBADMSG;
}

bool key_block_put(struct key_block *b, const struct key_entry *e)
{
	const size_t slots_end =
		offsetof(struct key_block, slots) + (b->cnt + 1U) * sizeof(*b->slots);
	const struct record_key last = b->cnt ? key_block_entry(b, b->cnt - 1U).name : e->name;
	const bool is_repeat =
		b->cnt && last.len == e->name.len && !key_name_compare(last, e->name);
	const size_t len = is_repeat ? 0 : e->name.len;
	size_t pos = b->cnt ? b->slots[b->cnt - 1].name_pos : KEY_BLOCK_LEN;

	if (slots_end + len > pos)
		return false;
	pos -= len;
	if (len)
		memcpy((uint8_t *)b + pos, e->name.data, len);
	b->slots[b->cnt++] = (struct key_slot){ e->offset, e->ref, (uint16_t)pos,
						(uint16_t)e->name.len & 0x7fff, e->is_tombstone };
	return true;
}

static uint64_t block_checksum(const struct key_block *b, uint64_t salt, uint32_t number)
{
	return hash_xxh3((const uint8_t *)b + 8, KEY_BLOCK_LEN - 8) + salt + number;
}

void key_block_seal(struct key_block *b, uint64_t salt, uint32_t number)
{
	const size_t slots_end = offsetof(struct key_block, slots) + b->cnt * sizeof(*b->slots);

	memset((uint8_t *)b + slots_end, 0, b->slots[b->cnt - 1].name_pos - slots_end);
	b->checksum = block_checksum(b, salt, number);
}

int key_block_check(const struct key_block *b, uint64_t salt, uint32_t number)
{
	bool is_bad = false;

	if (b->checksum != block_checksum(b, salt, number) || !b->cnt ||
	    b->cnt > ARRAY_CNT(b->slots) || b->prev_leaf >= number)
		return -EBADMSG;
	for (const struct key_slot *s = b->slots; s < b->slots + b->cnt; s++)
		is_bad |= s->name_len > KEY_NAME_MAX ||
			  (uint32_t)s->name_pos + s->name_len > KEY_BLOCK_LEN ||
			  (b->level && (!s->ref || s->ref >= number));
	return is_bad ? -EBADMSG : 0;
}
