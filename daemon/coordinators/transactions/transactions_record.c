#include "daemon/coordinators/transactions/transactions_impl.h"

#include "lib/base/name.h"

#include <errno.h>
#include <stdlib.h>

#define RECORD_VERSION 1
/* The size of the timestamp and lengths that precede a record's bytes. */
#define LENGTHS_LEN 20

/* ---- Keys ---- */

size_t txn_key_encode(const struct txn_key *k, uint8_t ret[TXN_KEY_MAX])
{
	size_t len = strlen(k->name);

	ret[0] = RECORD_VERSION;
	ret[1] = (uint8_t)k->type;
	if (k->type == TXN_KEY_ID) {
		memcpy(ret + 2, k->name, len);
		return 2 + len;
	}
	le32_store(ret + 2, k->slot);
	le32_store(ret + 6, k->idx);
	return 10;
}

int txn_key_decode(const void *data, size_t len, struct txn_key *ret)
{
	const uint8_t *bytes = data;
	struct txn_key k = { 0 };

	if (len < 2)
		return -EBADMSG;
	if (bytes[0] != RECORD_VERSION)
		return -EPROTONOSUPPORT;
	if (bytes[1] < TXN_KEY_ID || bytes[1] > TXN_KEY_STAGE)
		return -ENOENT;
	k.type = (enum txn_key_type)bytes[1];
	if (k.type == TXN_KEY_ID) {
		if (topic_name_check_len((const char *)bytes + 2, len - 2))
			return -EBADMSG;
		memcpy(k.name, bytes + 2, len - 2);
	} else if (len == 10) {
		k.slot = le32_load(bytes + 2);
		k.idx = le32_load(bytes + 6);
	} else {
		return -EBADMSG;
	}
	*ret = k;
	return 0;
}

bool transactions_is_slot_key(const void *key, size_t len)
{
	struct txn_key k;

	return len == TRANSACTIONS_SLOT_KEY_LEN && !txn_key_decode(key, len, &k) &&
	       (k.type == TXN_KEY_STAGE || (k.type == TXN_KEY_PART && !k.idx));
}

/* ---- Entries ---- */

static void put_lengths(struct buf *b, int64_t timestamp_ms, uint32_t key_len, uint32_t value_len,
			uint32_t headers_len)
{
	buf_put_le64(b, (uint64_t)timestamp_ms);
	buf_put_le32(b, key_len);
	buf_put_le32(b, value_len);
	buf_put_le32(b, headers_len);
}

void txn_record_put(struct buf *b, const struct record *r)
{
	put_lengths(b, r->timestamp_ms, r->key_len, r->value_len, r->headers_len);
	if (r->key_len != RECORD_NULL)
		buf_put(b, r->key, r->key_len);
	if (r->value_len != RECORD_NULL)
		buf_put(b, r->value, r->value_len);
	buf_put(b, r->headers, r->headers_len);
}

size_t txn_record_len(const struct record *r)
{
	size_t key_len = r->key_len == RECORD_NULL ? 0 : r->key_len;

	return LENGTHS_LEN + key_len + (r->value_len == RECORD_NULL ? 0 : r->value_len) +
	       r->headers_len;
}

void txn_lines_put(struct buf *b, const struct iovec *iov, int iov_cnt)
{
	/* The start of the current line's value if the line spans pieces; otherwise 0. */
	size_t begin = 0;

	for (int i = 0; i < iov_cnt; i++) {
		const char *at = iov[i].iov_base, *end = at + iov[i].iov_len;

		while (at < end && !b->err) {
			const char *nl = memchr(at, '\n', (size_t)(end - at));
			size_t len = (size_t)((nl ? nl : end) - at);

			if (!begin) {
				put_lengths(b, RECORD_NO_TIMESTAMP, RECORD_NULL, (uint32_t)len, 0);
				begin = b->len;
			}
			buf_put(b, at, len);
			if (!b->err)
				buf_set_le32(b, begin - 8, (uint32_t)(b->len - begin));
			begin = nl ? 0 : begin;
			at += len + (nl != NULL);
		}
	}
}

static bool take(struct cursor *c, uint32_t len, const uint8_t **ret)
{
	*ret = len && len != RECORD_NULL ? cur_get(c, len) : NULL;
	return !c->err;
}

int txn_record_get(struct cursor *c, struct record *ret)
{
	struct record r = { .timestamp_ms = (int64_t)cur_get_le64(c), .offset = -1 };

	r.key_len = cur_get_le32(c);
	r.value_len = cur_get_le32(c);
	r.headers_len = cur_get_le32(c);
	if (c->err || !take(c, r.key_len, &r.key) || !take(c, r.value_len, &r.value) ||
	    !take(c, r.headers_len, &r.headers))
		return -EBADMSG;
	*ret = r;
	return 0;
}

int txn_records(struct cursor *entries, uint32_t cnt, struct record **ret)
{
	struct record *recs = calloc(cnt, sizeof(*recs));
	int r = recs ? 0 : -ENOMEM;

	for (uint32_t i = 0; !r && i < cnt; i++)
		r = txn_record_get(entries, &recs[i]);
	*ret = recs;
	return r;
}
