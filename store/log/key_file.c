/* Encodes and decodes the parts of a key index; see key_file.h. */
#include "store/log/key_file.h"

#include "lib/base/hash.h"

#include <errno.h>

#define MAGIC 0x4b534654U /* "TFSK" */
#define VERSION 1U
#define RUNS_POS 96U
/* Far more than any segment needs. It keeps sums of positions from overflowing. */
#define FILE_LEN_MAX (1ULL << 36)

static_assert(sizeof(struct key_entry) == KEY_ENTRY_LEN, "blocks are copied as arrays of le32");

const char *key_file_suffix(enum key_file file)
{
	return file == KEY_FILE_MAIN ? ".keys" : ".keyruns";
}

bool key_file_is_name(const char *name)
{
	return strspn(name, "0123456789") == 20 &&
	       (!strcmp(name + 20, key_file_suffix(KEY_FILE_MAIN)) ||
		!strcmp(name + 20, key_file_suffix(KEY_FILE_RUNS)));
}

void key_manifest_encode(const struct key_manifest *m, uint64_t seed, uint8_t ret[KEY_MANIFEST_LEN])
{
	const struct key_coverage *c = &m->covered;
	struct buf b = { .data = ret, .cap = KEY_MANIFEST_LEN };

	PRE(m->run_cnt <= KEY_RUNS_MAX);
	memset(ret, 0, KEY_MANIFEST_LEN);
	buf_put_le32(&b, MAGIC);
	buf_put_le32(&b, VERSION);
	buf_put_le64(&b, 0);
	buf_put_le64(&b, m->salt);
	buf_put_le64(&b, m->len[KEY_FILE_MAIN]);
	buf_put_le64(&b, m->len[KEY_FILE_RUNS]);
	buf_put_le32(&b, c->meta_end);
	buf_put_le32(&b, c->data_end);
	buf_put_le32(&b, c->end_off);
	buf_put_le32(&b, c->last_pos);
	buf_put_le64(&b, c->last_hash);
	buf_put_le32(&b, c->bad_pos);
	buf_put_le32(&b, c->bad_off);
	buf_put_le32(&b, c->bad_end);
	buf_put_le32(&b, m->run_cnt);
	buf_put_le32(&b, c->misplaced_end);
	b.len = RUNS_POS;
	for (uint32_t i = 0; i < m->run_cnt; i++) {
		buf_put_le64(&b, m->runs[i].pos);
		buf_put_le64(&b, m->runs[i].salt);
		buf_put_le32(&b, m->runs[i].cnt);
		buf_put_le32(&b, m->runs[i].end_off);
		buf_put_le32(&b, m->runs[i].level);
		buf_put_le32(&b, m->runs[i].file);
	}
	le64_store(ret + 8, hash_xxh3_seed(ret + 16, KEY_MANIFEST_LEN - 16, seed));
}

static int decode_runs(struct cursor *in, struct key_manifest *m)
{
	uint32_t off = 0;

	for (struct key_run *run = m->runs; run < m->runs + m->run_cnt; run++) {
		uint32_t file;

		run->pos = cur_get_le64(in);
		run->salt = cur_get_le64(in);
		run->cnt = cur_get_le32(in);
		run->end_off = cur_get_le32(in);
		run->level = cur_get_le32(in);
		file = cur_get_le32(in);
		if (file >= KEY_FILE_CNT || !run->cnt || (uint64_t)off + run->cnt > run->end_off ||
		    run->pos > m->len[file] || key_run_len(run->cnt) > m->len[file] - run->pos)
			return -EBADMSG;
		run->file = file;
		off = run->end_off;
	}
	return off <= m->covered.end_off ? 0 : -EBADMSG;
}

int key_manifest_decode(const uint8_t in[KEY_MANIFEST_LEN], uint64_t seed, struct key_manifest *ret)
{
	struct key_coverage *c = &ret->covered;
	struct cursor cur;

	cur_init(&cur, in, KEY_MANIFEST_LEN);
	if (cur_get_le32(&cur) != MAGIC || cur_get_le32(&cur) != VERSION ||
	    cur_get_le64(&cur) != hash_xxh3_seed(in + 16, KEY_MANIFEST_LEN - 16, seed))
		return -EBADMSG;
	ret->salt = cur_get_le64(&cur);
	ret->len[KEY_FILE_MAIN] = cur_get_le64(&cur);
	ret->len[KEY_FILE_RUNS] = cur_get_le64(&cur);
	c->meta_end = cur_get_le32(&cur);
	c->data_end = cur_get_le32(&cur);
	c->end_off = cur_get_le32(&cur);
	c->last_pos = cur_get_le32(&cur);
	c->last_hash = cur_get_le64(&cur);
	c->bad_pos = cur_get_le32(&cur);
	c->bad_off = cur_get_le32(&cur);
	c->bad_end = cur_get_le32(&cur);
	ret->run_cnt = cur_get_le32(&cur);
	c->misplaced_end = cur_get_le32(&cur);
	if (ret->run_cnt > KEY_RUNS_MAX || ret->len[KEY_FILE_MAIN] < KEY_MANIFEST_LEN ||
	    MAX(ret->len[KEY_FILE_MAIN], ret->len[KEY_FILE_RUNS]) > FILE_LEN_MAX ||
	    c->meta_end < FORMAT_HEAD_LEN || MAX(c->last_pos, c->bad_pos) >= c->meta_end ||
	    c->bad_off > c->bad_end || c->bad_end > c->end_off)
		return -EBADMSG;
	cur.pos = RUNS_POS;
	return decode_runs(&cur, ret);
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

void key_blocks_encode(const struct key_run *run, uint32_t first_block, const struct key_entry *v,
		       uint32_t cnt, uint8_t *ret)
{
	for (uint32_t i = 0; i < cnt; i += KEY_BLOCK_ENTRIES) {
		size_t len = (size_t)MIN(cnt - i, KEY_BLOCK_ENTRIES) * KEY_ENTRY_LEN;

		le64_store(ret, hash_xxh3(v + i, len) + run->salt + first_block++);
		memcpy(ret + 8, v + i, len);
		ret += 8 + len;
	}
}

int key_blocks_decode(const struct key_run *run, uint32_t first_block, const uint8_t *in,
		      uint32_t cnt, struct key_entry *ret)
{
	for (uint32_t i = 0; i < cnt; i += KEY_BLOCK_ENTRIES) {
		size_t len = (size_t)MIN(cnt - i, KEY_BLOCK_ENTRIES) * KEY_ENTRY_LEN;

		if (le64_load(in) != hash_xxh3(in + 8, len) + run->salt + first_block++)
			return -EBADMSG;
		memcpy(ret + i, in + 8, len);
		in += 8 + len;
	}
	return 0;
}
