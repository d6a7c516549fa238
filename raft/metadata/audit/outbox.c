#include "raft/metadata/audit/outbox.h"

#include "lib/base/array.h"
#include "lib/base/fund.h"

#include <errno.h>
#include <stdlib.h>

void audit_outbox_fini(struct audit_outbox *o)
{
	audit_outbox_trim(o, UINT64_MAX);
}

void audit_outbox_put(struct audit_outbox *o, int64_t time_ms, uint32_t weight, const void *text,
		      uint32_t len)
{
	struct audit_record *r = fund_calloc(1, sizeof(*r) + len);

	*r = (struct audit_record){ .time_ms = time_ms, .weight = weight, .len = len };
	memcpy(r->text, text, len);
	ARRAY_RESERVE_FUNDED(o->v, o->cnt, o->cap, 16);
	o->v[o->cnt++] = r;
	o->weight += weight;
}

void audit_outbox_trim(struct audit_outbox *o, uint64_t end_seq)
{
	uint32_t cnt = 0;

	for (; cnt < o->cnt && audit_outbox_seq(o, cnt) < end_seq; cnt++) {
		o->weight -= o->v[cnt]->weight;
		free(o->v[cnt]);
	}
	o->trimmed_cnt += cnt;
	o->cnt -= cnt;
	if (o->cnt) {
		memmove(o->v, o->v + cnt, o->cnt * sizeof(struct audit_record *));
		return;
	}
	POST(!o->weight);
	free(o->v);
	o->v = NULL;
	o->cap = 0;
}

uint32_t audit_outbox_resume(const struct audit_outbox *o, uint64_t last_seq, int64_t last_ms)
{
	uint64_t idx = last_seq - audit_outbox_seq(o, 0);

	return idx < o->cnt && o->v[idx]->time_ms == last_ms ? (uint32_t)idx + 1 : 0;
}

void audit_outbox_encode(const struct audit_outbox *o, struct buf *out)
{
	buf_put_le64(out, audit_outbox_seq(o, 0));
	buf_put_le32(out, o->cnt);
	for (uint32_t i = 0; i < o->cnt; i++) {
		buf_put_le32(out, o->v[i]->weight);
		buf_put_le64(out, (uint64_t)o->v[i]->time_ms);
		buf_put_le32(out, o->v[i]->len);
		buf_put(out, o->v[i]->text, o->v[i]->len);
	}
}

void audit_outbox_decode(struct cursor *c, struct audit_outbox *o)
{
	uint64_t first_seq = cur_get_le64(c);
	uint32_t cnt = cur_get_le32(c);

	if (!first_seq || first_seq > INT64_MAX)
		c->err = -EBADMSG;
	else
		o->trimmed_cnt = first_seq - 1;
	while (!c->err && o->cnt < cnt) {
		uint32_t weight = cur_get_le32(c);
		int64_t time_ms = (int64_t)cur_get_le64(c);
		uint32_t len = cur_get_le32(c);
		const void *text = cur_get(c, len);

		if (c->err || !len || time_ms < 0)
			c->err = -EBADMSG;
		else
			audit_outbox_put(o, time_ms, weight, text, len);
	}
}
