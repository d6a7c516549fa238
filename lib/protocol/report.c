#include "lib/protocol/report.h"

#include <errno.h>

static_assert(GATEWAY_EVENT_CNT == GATEWAY_THIN_DROPPED + 1, "append a new event to the report");

enum { FLAG_ENDING = 1, FLAG_STALLED = 2 };

static void put_events(struct buf *out, const struct gateway_events *e)
{
	buf_put_le32(out, e->cnt);
	short_text_put(out, e->last);
}

static void get_events(struct cursor *c, struct gateway_events *ret)
{
	ret->cnt = cur_get_le32(c);
	short_text_get(c, ret->last, sizeof(ret->last));
}

void gateway_report_encode(const struct gateway_report *r, struct buf *out)
{
	buf_put_u8(out, (uint8_t)r->kind);
	buf_put_le16(out, r->port);
	for (unsigned i = 0; i < GATEWAY_THIN_DROPPED; i++)
		put_events(out, &r->events[i]);
	short_text_put(out, r->oidc_failure);
	cert_list_encode(&r->certs, out);
	buf_put_le64(out, r->instance);
	buf_put_u8(out, (r->is_ending ? FLAG_ENDING : 0) | (r->is_stalled ? FLAG_STALLED : 0));
	put_events(out, &r->events[GATEWAY_THIN_DROPPED]);
	short_text_put(out, r->mismatch);
}

int gateway_report_decode(const void *data, size_t len, struct gateway_report *ret)
{
	struct gateway_report r = { 0 };
	struct cursor c = cur_of(data, len);
	uint8_t kind, flags;

	kind = cur_get_u8(&c);
	r.port = cur_get_le16(&c);
	for (unsigned i = 0; i < GATEWAY_THIN_DROPPED; i++)
		get_events(&c, &r.events[i]);
	short_text_get(&c, r.oidc_failure, sizeof(r.oidc_failure));
	cert_list_decode(&c, &r.certs);
	r.instance = cur_get_le64(&c);
	flags = cur_get_u8(&c);
	r.is_ending = flags & FLAG_ENDING;
	r.is_stalled = flags & FLAG_STALLED;
	if (cur_left(&c))
		get_events(&c, &r.events[GATEWAY_THIN_DROPPED]);
	if (cur_left(&c))
		short_text_get(&c, r.mismatch, sizeof(r.mismatch));
	if (c.err || kind >= GATEWAY_KIND_CNT || !r.instance)
		return -EBADMSG;
	r.kind = (enum gateway_kind)kind;
	*ret = r;
	return 0;
}

void gateway_status_encode(const struct gateway_status *s, struct buf *out)
{
	buf_put_le64(out, s->generation);
	buf_put_word32(out, s->controller);
	buf_put_word32(out, s->brokers);
}

int gateway_status_decode(const void *data, size_t len, struct gateway_status *ret)
{
	struct gateway_status s;
	struct cursor c = cur_of(data, len);

	s.generation = cur_get_le64(&c);
	s.controller = cur_get_word(&c, cur_get_le32(&c));
	s.brokers = cur_get_word(&c, cur_get_le32(&c));
	if (c.err)
		return -EBADMSG;
	*ret = s;
	return 0;
}
