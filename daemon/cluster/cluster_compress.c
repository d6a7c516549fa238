/*
 * Compresses fetched records and forwarded appends between brokers (replica.compression.enable).
 *
 * A response or an append that overtakes an earlier one would have to be repeated. While a peer has
 * such a message in a queue, its uncompressed ones therefore pass through that queue too. Messages
 * of other types never wait.
 */
#include "daemon/cluster/cluster_impl.h"
#include "daemon/cluster/wire_compressed.h"

#include "lib/base/log.h"

/* Shorter data is not worth the trips to two helper threads. */
#define COMPRESSED_MIN (1U * KIB)
/* A peer's connection is not read while its messages in the queue expand to more than this. */
#define EXPANDING_MAX (4U * MIB)

/* ---- Sending ---- */

static bool is_enabled(const struct cluster *c, const struct peer *p)
{
	int64_t setting = c->o->config.replica_compression;
	const struct metadata_broker *b;

	if (!setting || is_mount(c) || p->via)
		return false;
	if (setting != COMPRESS_BETWEEN_RACKS)
		return true;
	b = *c->o->rack ? metadata_find_broker(host_metadata(c->host), p->node) : NULL;
	return b && *b->rack && strcmp(b->rack, c->o->rack) != 0;
}

bool compress_is_wanted(const struct cluster *c, uint32_t node, size_t len)
{
	const struct peer *p = cluster_peer(c, node);

	return len >= COMPRESSED_MIN && len <= WIRE_EXPANDED_MAX && p && is_enabled(c, p);
}

static int pack(struct codecs *codecs, const void *data, size_t len, struct buf *out)
{
	return codec_pack(codecs, WIRE_ZSTD, (struct word){ data, len }, out) ? 0 : -ENOMEM;
}

static void enqueue(struct cluster *c, struct peer *p, struct word data, bool compresses)
{
	struct codec_item *it = c->compressing.last;

	PRE(c->out.len <= UINT8_MAX);
	/* Followers often get the same batches. */
	if (!compresses || !it || !it->convert || it->in.len != data.len ||
	    memcmp(it->in.data, data.text, data.len) != 0)
		it = codec_queue_put(&c->compressing, compresses ? pack : NULL, data, data.len);
	if (!it || buf_reserve(&it->recipients, sizeof(uint32_t) + 1 + c->out.len))
		return;
	buf_put_le32(&it->recipients, p->node);
	buf_put_u8(&it->recipients, (uint8_t)c->out.len);
	buf_put(&it->recipients, c->out.data, c->out.len);
	p->compressing_cnt++;
	p->compressing_len += *c->out.data == WIRE_RECORDS ? data.len : 0;
}

void compress_send(struct cluster *c, uint32_t node, const void *data, size_t len, bool compresses)
{
	struct peer *p = cluster_peer(c, node);

	if (!p || buf_err(&c->out) || (!compresses && !p->compressing_cnt)) {
		cluster_send_with(c, node, data, len);
		return;
	}
	enqueue(c, p, (struct word){ data, len }, compresses);
	buf_reset(&c->out);
}

static void send_item(struct cluster *c, struct peer *p, struct word head,
		      const struct codec_item *it)
{
	/* The peer may have restarted in the meantime. */
	bool is_compressed =
		it->convert && !it->err && it->out.len < it->in.len && is_enabled(c, p);
	const struct buf *data = is_compressed ? &it->out : &it->in;

	PRE(p->compressing_cnt);
	p->compressing_cnt--;
	p->compressing_len -= *head.text == WIRE_RECORDS ? it->in.len : 0;
	if (it->convert) {
		c->compression_input += it->in.len;
		c->compression_output += data->len;
	}
	if (is_compressed)
		wire_put_compressed(&c->out, head, (uint32_t)it->in.len);
	else
		buf_put(&c->out, head.text, head.len);
	cluster_send_with(c, p->node, data->data, data->len);
}

void compress_flush(struct cluster *c)
{
	struct codec_item *it;
	struct cursor to;

	while ((it = codec_queue_next(&c->compressing, c->host->disk))) {
		for (cur_init(&to, it->recipients.data, it->recipients.len); cur_left(&to);) {
			struct peer *p = cluster_peer(c, cur_get_le32(&to));
			size_t len = cur_get_u8(&to);

			send_item(c, p, (struct word){ cur_get(&to, len), len }, it);
		}
		codec_item_free(it);
	}
}

/* ---- Receiving ---- */

static void log_undecodable(const struct peer *p, int err)
{
	LOG_AT(LOG_WARN, p->address, err, "cannot decompress a message from broker %u", p->node);
}

bool compress_defers(struct cluster *c, struct peer *p, struct word message)
{
	const struct wire_message *m = &c->in;
	struct codec_item *it = NULL;
	struct wire_compressed z;

	if (!c->host || !c->host->meta)
		return false;
	if (p->expanding_len && (m->kind == WIRE_RECORDS || m->kind == WIRE_APPEND))
		it = codec_queue_put(&c->expanding, NULL, message, message.len);
	else if (m->kind != WIRE_COMPRESSED)
		return false;
	else if (wire_get_compressed(m->data, m->len, &z))
		log_undecodable(p, -EBADMSG);
	else
		it = codec_queue_put(&c->expanding, wire_expand,
				     (struct word){ (const char *)m->data, m->len }, z.data_len);
	/* A deferred message would bypass the checks of a mount's permissions. */
	ASSERT(!net_is_mount(p->node));
	if (it) {
		it->node = p->node;
		p->expanding_len += it->plain_len;
		net_pause(c->net, p->node, p->expanding_len > EXPANDING_MAX);
	}
	return true;
}

void compress_deliver(struct cluster *c)
{
	struct codec_item *it;

	while ((it = codec_queue_next(&c->expanding, c->host->disk))) {
		const struct buf *message = it->convert ? &it->out : &it->in;
		struct peer *p = cluster_peer(c, it->node);
		int r = it->err ? it->err : wire_get(message->data, message->len, &c->in);

		p->expanding_len -= it->plain_len;
		net_pause(c->net, p->node, p->expanding_len > EXPANDING_MAX);
		if (r)
			log_undecodable(p, r);
		else
			parts_on_message(c, p->node, &c->in);
		codec_item_free(it);
	}
}
