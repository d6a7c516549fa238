#include "programs/kafka/relay/batches.h"

#include "lib/protocol/api.h"
#include "lib/protocol/socket.h"
#include "lib/record/compressed.h"
#include "programs/kafka/limits.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

/* The position of the length in a batch header. */
enum { AT_LEN = 8 };
#define VERDICT_LEN 8U
#define VARINT_MAX_LEN 5U
/* liblz4 copies its output unless there is room for the largest block that the frame allows. */
#define LZ4_BLOCK_MAX (4U * MIB)
/* The length prefix and the version of a piece. */
#define PIECE_HEAD_LEN (FRAME_PREFIX_LEN + 2)
/* The first versions that identify topics by ID, and that allow zstd in Produce. */
enum { TOPIC_ID_SINCE = 13, PRODUCE_ZSTD_SINCE = 7 };

/* The bytes that the cursor has passed since `begin`. */
static struct word since(const struct call *q, size_t begin)
{
	return (struct word){ (const char *)q->in.data + begin, q->in.pos - begin };
}

/* Returns the encoded name or ID of a topic. */
static struct word in_topic(struct call *q)
{
	size_t begin = q->in.pos;

	if (q->version >= TOPIC_ID_SINCE)
		cur_get(&q->in, 16);
	else
		in_text(q);
	return since(q, begin);
}

/* ---- Produce ---- */

/* A request is patched in place until a batch changes its size. It is then copied to `out`. */
struct unpacking {
	struct codecs *codecs;
	struct call q;
	uint8_t *body; /* the bytes of q.in */
	struct buf out;
	size_t copied; /* bytes of the body that `out` replaces */
	/* The bytes that decompression may still produce. Rejected batches use it up too, which
	 * bounds the time for one request. */
	size_t budget;
	bool is_idempotent; /* all accepted batches have sequence numbers */
	bool is_plain;	    /* no batch has been changed */
	bool may_summarize;
	struct buf forms, recs, headers; /* of the batch that is being summarized */
};

/* Parses the fields before the topics. Returns acks. */
static int16_t in_produce_head(struct call *q)
{
	int16_t acks;

	if (q->version >= 3)
		in_text(q); /* transactional ID */
	acks = in_i16(q);
	in_i32(q); /* timeout */
	return acks;
}

static bool has_transactional_id(struct call q)
{
	return q.version >= 3 && in_text(&q).len;
}

static int check_batch(const struct call *q, struct word records, struct wire_batch *ret)
{
	const char *why;

	if (records.len > RECORD_WIRE_HEAD_LEN && records.text[WIRE_AT_MAGIC] < 2)
		return ERROR_UNSUPPORTED_FOR_MESSAGE_FORMAT;
	if (wire_get_batch(records.text, records.len, ret, &why))
		return ERROR_CORRUPT_MESSAGE;
	if (ret->len != records.len)
		return ERROR_INVALID_RECORD;
	if ((ret->attributes & WIRE_COMPRESSION) == WIRE_ZSTD && q->version < PRODUCE_ZSTD_SINCE)
		return ERROR_UNSUPPORTED_COMPRESSION;
	return ERROR_NONE;
}

static void store_verdict(uint8_t *batch, int64_t verdict)
{
	le64_store(batch, htobe64((uint64_t)verdict));
}

/* Appends the summary of b to u->out. u->forms has the decompressed batch, and from `end` on its
 * original. Returns false if there is no original or a record is malformed. */
static bool put_summary(struct unpacking *u, size_t end, const struct wire_batch *b)
{
	const struct word original = { (const char *)u->forms.data + end, u->forms.len - end };
	struct wire_batch plain = *b;
	bool has_keys = true;
	struct compressed c;
	struct record *recs;

	if (!original.len || buf_reserve(&u->recs, b->cnt * sizeof(*recs)))
		return false;
	recs = (struct record *)u->recs.data;
	plain.records = u->forms.data + RECORD_WIRE_HEAD_LEN;
	plain.records_len = end - RECORD_WIRE_HEAD_LEN;
	if (wire_get_records(&plain, &u->headers, recs) ||
	    !compressed_describe(original, recs, b->cnt, &c))
		return false;
	for (uint32_t i = 0; i < b->cnt; i++)
		has_keys = has_keys && recs[i].key_len != RECORD_NULL;
	buf_put_le64(&u->out, htobe64((uint64_t)SOCKET_SUMMARY));
	buf_put_le64(&u->out, (uint64_t)b->producer_id);
	buf_put_le16(&u->out, (uint16_t)b->producer_epoch);
	buf_put_le32(&u->out, (uint32_t)b->base_sequence);
	buf_put_u8(&u->out, has_keys);
	compressed_put(&u->out, &c);
	return true;
}

/* Appends the original of the decompressed batch at `start`, if it has one; see
 * lib/protocol/socket.h.
 */
static void put_original(struct unpacking *u, size_t start, const struct wire_batch *b,
			 struct buf *out)
{
	size_t end = out->len;
	struct wire_batch plain = *b;

	plain.records = out->data + start + RECORD_WIRE_HEAD_LEN;
	plain.records_len = end - start - RECORD_WIRE_HEAD_LEN;
	if (!codecs_took_all(u->codecs) ||
	    plain.records_len < MAX(b->records_len, (size_t)KAFKA_ORIGINAL_MIN) ||
	    plain.records_len > KAFKA_ORIGINAL_MAX || b->len > u->budget ||
	    !wire_is_canonical(&plain))
		return;
	if (compressed_put_original(out, &plain,
				    (struct word){ (const char *)b->records, b->records_len }))
		u->budget -= b->len;
}

/* Appends the decompressed batch and its original. Returns a Kafka error code. */
static int put_unpacked(struct unpacking *u, struct word records, const struct wire_batch *b,
			struct buf *out)
{
	size_t start = out->len, max = MIN(u->budget, (size_t)KAFKA_UNPACKED_MAX), len;
	struct word packed = { (const char *)b->records, b->records_len };
	int r;

	buf_put(out, records.text, RECORD_WIRE_HEAD_LEN);
	if (!max || buf_reserve(out, MIN(max, 4 * packed.len)))
		return ERROR_NOT_LEADER;
	r = codec_unpack(u->codecs, b->attributes & WIRE_COMPRESSION, packed, max, out);
	len = out->len - start;
	u->budget -= MIN(u->budget, len - RECORD_WIRE_HEAD_LEN);
	if (r == -EMSGSIZE && max == KAFKA_UNPACKED_MAX)
		return ERROR_MESSAGE_TOO_LARGE;
	/* The batch may fit when the producer sends it again, without the earlier ones. */
	if (r == -EMSGSIZE || r == -ENOMEM)
		return ERROR_NOT_LEADER;
	if (r)
		return r == -EOPNOTSUPP ? ERROR_UNSUPPORTED_COMPRESSION : ERROR_CORRUPT_MESSAGE;
	buf_set_le32(out, start + AT_LEN, htobe32((uint32_t)(len - RECORD_WIRE_LEN_LEN)));
	store_verdict(out->data + start, (int64_t)records.len);
	put_original(u, start, b, out);
	return ERROR_NONE;
}

/* Like put_unpacked(), but appends only a summary if the batch can have one. */
static int put_summarized(struct unpacking *u, struct word records, const struct wire_batch *b)
{
	int error;

	buf_reset(&u->forms);
	if ((b->attributes & WIRE_COMPRESSION) == WIRE_LZ4)
		buf_reserve(&u->forms, RECORD_WIRE_HEAD_LEN + LZ4_BLOCK_MAX);
	error = put_unpacked(u, records, b, &u->forms);
	if (error || buf_err(&u->forms))
		return error ? error : ERROR_NOT_LEADER;
	if (!put_summary(u, (size_t)wire_batch_len(u->forms.data, u->forms.len), b))
		buf_put(&u->out, u->forms.data, u->forms.len);
	return ERROR_NONE;
}

/* The varint is padded to its full width, so that it can be filled in after the batch. */
static void store_padded_len(const struct call *q, uint8_t *p, uint32_t len)
{
	if (!q->is_flexible) {
		le32_store(p, htobe32(len));
		return;
	}
	for (unsigned i = 0; i < VARINT_MAX_LEN; i++)
		p[i] = (uint8_t)(((uint64_t)len + 1) >> 7 * i & 0x7f) |
		       (i + 1 < VARINT_MAX_LEN ? 0x80 : 0);
}

/* Allocates the expected size at once. Doubling would copy the batches, and would soon exceed the
 * size up to which malloc() reuses memory. */
static void begin_copy(struct unpacking *u)
{
	size_t cap = MIN(5 * u->q.in.len + KAFKA_SCRATCH_BYTES, (size_t)KAFKA_REUSED_BYTES - MIB);

	if (u->may_summarize)
		cap = u->q.in.len + u->q.in.len / 8;
	u->out.data = malloc(cap);
	u->out.cap = u->out.data ? cap : 0;
	socket_frame_begin(&u->out);
}

/* Replaces the records field that starts at `field`. b is valid unless there is an error. */
static int replace_batch(struct unpacking *u, size_t field, struct word records,
			 const struct wire_batch *b, int error)
{
	size_t prefix_len = u->q.is_flexible ? VARINT_MAX_LEN : 4, start;

	if (!u->out.len)
		begin_copy(u);
	buf_put(&u->out, u->body + u->copied, field - u->copied);
	u->copied = u->q.in.pos;
	buf_put_zero(&u->out, prefix_len);
	start = u->out.len;
	/* A summary has no attributes, so the broker could not reject these. */
	if (!error && u->may_summarize && !(b->attributes & (WIRE_TRANSACTIONAL | WIRE_CONTROL)))
		error = put_summarized(u, records, b);
	else if (!error)
		error = put_unpacked(u, records, b, &u->out);
	if (error) {
		u->out.len = start;
		buf_put_zero(&u->out, VERDICT_LEN);
	}
	if (buf_err(&u->out) || u->out.len > FRAME_PREFIX_LEN + SOCKET_FRAME_MAX) {
		u->q.in.err = buf_err(&u->out) ? -ENOMEM : -EBADMSG;
		return error;
	}
	if (error)
		store_verdict(u->out.data + start, -error);
	store_padded_len(&u->q, u->out.data + start - prefix_len, (uint32_t)(u->out.len - start));
	return error;
}

static void unpack_partition(struct unpacking *u)
{
	struct wire_batch b = { 0 };
	struct word records;
	size_t field;
	int error;

	in_i32(&u->q);
	field = u->q.in.pos;
	records = in_bytes(&u->q);
	if (u->q.in.err)
		return;
	error = check_batch(&u->q, records, &b);
	if (error || b.base_offset || b.attributes & WIRE_COMPRESSION)
		u->is_plain = false;
	if (error ? records.len < VERDICT_LEN : b.attributes & WIRE_COMPRESSION)
		error = replace_batch(u, field, records, &b, error);
	else
		store_verdict(u->body + u->q.in.pos - records.len, -error);
	if (!error && (b.producer_id < 0 || b.base_sequence < 0))
		u->is_idempotent = false;
	in_tags(&u->q);
}

int batches_unpack(struct codecs *codecs, struct frame *request)
{
	struct word body = frame_body(request);
	struct unpacking u = { .codecs = codecs,
			       .body = request->bytes.data + FRAME_PREFIX_LEN,
			       .budget = SOCKET_FRAME_MAX - MIB - body.len,
			       .is_idempotent = true,
			       .is_plain = true,
			       .may_summarize = request->may_summarize };
	struct call *q = &u.q;
	int16_t acks;
	int r;

	static_assert(KAFKA_REQUEST_MAX + KAFKA_UNPACKED_MAX + MIB <= SOCKET_FRAME_MAX,
		      "the first batch of a request always fits");
	PRE(body.len <= KAFKA_REQUEST_MAX);
	if (!api_begin(q, body.text, body.len))
		return -EBADMSG;
	/* The broker takes summaries only in a request without a transactional ID. */
	u.may_summarize = u.may_summarize && !has_transactional_id(*q);
	acks = in_produce_head(q);
	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		in_topic(q);
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
			unpack_partition(&u);
		in_tags(q);
	}
	buf_fini(&u.recs);
	buf_fini(&u.headers);
	buf_fini(&u.forms);
	if (u.out.len && !q->in.err)
		buf_put(&u.out, u.body + u.copied, body.len - u.copied);
	r = buf_err(&u.out) ? buf_err(&u.out) : q->in.err;
	if (!r && u.out.len > FRAME_PREFIX_LEN + SOCKET_FRAME_MAX)
		r = -EBADMSG;
	if (!r && u.out.len) {
		socket_frame_end(&u.out, 0);
		buf_fini(&request->bytes);
		request->bytes = u.out;
	} else {
		buf_fini(&u.out);
	}
	request->has_records = true;
	request->is_plain = u.is_plain;
	request->recovery = !acks	      ? RECOVERY_DROP
			    : u.is_idempotent ? RECOVERY_RESEND
					      : RECOVERY_TIME_OUT;
	return r;
}

static void time_out_partition(struct call *q)
{
	out_i32(q, in_i32(q));
	in_bytes(q);
	in_tags(q);
	out_error(q, ERROR_REQUEST_TIMED_OUT);
	out_i64(q, -1); /* base offset */
	if (q->version >= 2)
		out_i64(q, -1); /* log append time */
	if (q->version >= 5)
		out_i64(q, -1); /* log start offset */
	if (q->version >= 8) {
		out_cnt(q, 0); /* per-record errors */
		out_str(q, "lost the connection to the broker; the records may have been stored");
	}
	out_tags(q);
}

int batches_time_out(struct frame *request)
{
	struct word body = frame_body(request);
	struct buf out = { 0 };
	struct call q = { .out = &out };
	int32_t topic_cnt;

	socket_frame_begin(&out);
	api_begin(&q, body.text, body.len);
	in_produce_head(&q);
	topic_cnt = in_cnt(&q);
	out_cnt(&q, MAX(topic_cnt, 0));
	for (; topic_cnt > 0; topic_cnt--) {
		struct word topic = in_topic(&q);
		int32_t cnt = in_cnt(&q);

		buf_put(&out, topic.text, topic.len);
		out_cnt(&q, MAX(cnt, 0));
		for (; cnt > 0; cnt--)
			time_out_partition(&q);
		in_tags(&q);
		out_tags(&q);
	}
	if (q.version >= 1)
		out_i32(&q, 0); /* throttle time */
	out_tags(&q);
	socket_frame_end(&out, 0);
	POST(!q.in.err);
	buf_fini(&request->bytes);
	request->bytes = out;
	return buf_err(&out);
}

/* ---- Fetch ---- */

/* A batch never grows, so the response is compacted in place: writing never overtakes reading. */
struct packing {
	struct codecs *codecs;
	struct call q;
	uint8_t *body; /* the bytes of q.in */
	size_t read, written;
	size_t codec_len; /* the bytes that were to be compressed */
	bool has_records;
	struct buf packed;
	struct buf references; /* struct reference */
};

/* A records field that refers to a piece. The positions are in the packed body. */
struct reference {
	size_t begin, end;
	uint32_t piece;
};

/* Keeps the input up to `end` as it is. */
static void keep(struct packing *p, size_t end)
{
	if (p->written != p->read)
		memmove(p->body + p->written, p->body + p->read, end - p->read);
	p->written += end - p->read;
	p->read = end;
}

static void pack_batch(struct packing *p, size_t len)
{
	uint8_t *head = p->body + p->read;
	enum wire_compression kind = head[WIRE_AT_CODEC] & WIRE_COMPRESSION;
	struct word plain = { (const char *)head + RECORD_WIRE_HEAD_LEN,
			      len - RECORD_WIRE_HEAD_LEN };
	size_t start = p->written;

	if (head[WIRE_AT_MAGIC] & SOCKET_ORIGINAL) {
		head[WIRE_AT_MAGIC] &= (uint8_t)~SOCKET_ORIGINAL;
		keep(p, p->read + len);
		return;
	}
	if (kind == WIRE_ZSTD && p->q.version < SOCKET_FETCH_ZSTD_SINCE)
		kind = WIRE_LZ4;
	p->codec_len += kind == WIRE_PLAIN ? 0 : len;
	buf_reset(&p->packed);
	if (!codec_pack(p->codecs, kind, plain, &p->packed) || p->packed.len >= plain.len)
		kind = WIRE_PLAIN;
	head[WIRE_AT_CODEC] = (uint8_t)((head[WIRE_AT_CODEC] & ~WIRE_COMPRESSION) | kind);
	keep(p, p->read + (kind == WIRE_PLAIN ? len : RECORD_WIRE_HEAD_LEN));
	if (kind != WIRE_PLAIN) {
		memcpy(p->body + p->written, p->packed.data, p->packed.len);
		p->written += p->packed.len;
		p->read += plain.len;
	}
	wire_seal(&(struct buf){ .data = p->body, .len = p->written, .cap = p->written }, start);
}

/* Corrects the length prefix at `field`, for the records from `start` to p->written. */
static void shorten_field(struct packing *p, size_t field, size_t start)
{
	size_t len = p->written - start;
	uint8_t prefix[2 * VARINT_MAX_LEN];
	struct buf out = { .data = prefix, .cap = sizeof(prefix) };
	struct call q = { .out = &out };

	if (p->q.is_flexible)
		out_varint(&q, len + 1);
	else
		out_i32(&q, (int32_t)len);
	memcpy(p->body + field, prefix, out.len);
	if (field + out.len != start)
		memmove(p->body + field + out.len, p->body + start, len);
	p->written = field + out.len + len;
}

static void pack_batches(struct packing *p, size_t end)
{
	while (p->read < end) {
		int64_t len = wire_batch_len(p->body + p->read, end - p->read);

		if (len <= 0 || (size_t)len > end - p->read) {
			p->q.in.err = -EBADMSG;
			return;
		}
		pack_batch(p, (size_t)len);
	}
}

static void pack_records(struct packing *p)
{
	size_t begin = p->q.in.pos, field, start;
	struct word records = in_bytes(&p->q);
	size_t end = p->q.in.pos;

	if (!records.len)
		return;
	p->has_records = true;
	keep(p, begin);
	field = p->written;
	keep(p, end - records.len);
	start = p->written;
	if (records.len == SOCKET_PIECE_LEN) {
		const struct reference r = { field, start + records.len,
					     be32toh(le32_load(records.text)) };

		buf_put(&p->references, &r, sizeof(r));
		return;
	}
	pack_batches(p, end);
	if (p->written - start != records.len)
		shorten_field(p, field, start);
}

static void pack_partition(struct packing *p)
{
	struct call *q = &p->q;

	/* Index, error, high watermark, last stable offset and log start offset. */
	cur_get(&q->in, 4 + 2 + 8 + 8 + (q->version >= 5 ? 8 : 0));
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		cur_get(&q->in, 8 + 8); /* an aborted transaction */
		in_tags(q);
	}
	if (q->version >= 11)
		in_i32(q); /* preferred read replica */
	pack_records(p);
	in_tags(q);
}

/* Queues the body from `pos` up to a reference, and then the piece. The piece is not copied: its
 * own header is overwritten with the last bytes before the records. */
static int put_piece(const struct packing *p, size_t pos, const struct reference *r,
		     struct pieces *pieces, struct frames *out)
{
	struct frame *piece = pieces && r->piece < pieces->cnt ? pieces->v[r->piece] : NULL;
	struct frame *before = piece ? frame_new() : NULL;
	struct call q = { .is_flexible = p->q.is_flexible };

	if (!before)
		return piece ? -ENOMEM : -EBADMSG;
	q.out = &before->bytes;
	if (!pos)
		socket_frame_begin(q.out);
	buf_put(q.out, p->body + pos, r->begin - pos);
	out_cnt(&q, (int32_t)(piece->bytes.len - PIECE_HEAD_LEN));
	if (buf_err(q.out)) {
		frame_free(before);
		return -ENOMEM;
	}
	/* A partition's other fields precede its records, and are longer than that header. */
	q.out->len -= PIECE_HEAD_LEN;
	memcpy(piece->bytes.data, q.out->data + q.out->len, PIECE_HEAD_LEN);
	pieces->v[r->piece] = NULL;
	frames_put(out, before);
	frames_put(out, piece);
	return 0;
}

/* Takes the response. The bytes after its last reference become the last fragment. */
static int put_fragments(const struct packing *p, struct pieces *pieces, struct frame *response,
			 struct frames *out)
{
	const struct reference *v = (const struct reference *)p->references.data;
	size_t cnt = p->references.len / sizeof(*v), pos = 0;
	struct frames all;
	int r = 0;

	frames_init(&all);
	for (size_t i = 0; !r && i < cnt; pos = v[i++].end)
		r = put_piece(p, pos, &v[i], pieces, &all);
	response->bytes.len = FRAME_PREFIX_LEN + p->written;
	if (cnt)
		buf_consume(&response->bytes, FRAME_PREFIX_LEN + pos);
	if (response->bytes.len)
		frames_put(&all, response);
	else
		frame_free(response);
	if (!r)
		le32_store(frames_first(&all)->bytes.data,
			   htobe32((uint32_t)(all.len - FRAME_PREFIX_LEN)));
	while (!r && all.cnt)
		frames_put(out, frames_take(&all));
	frames_clear(&all);
	return r;
}

int batches_pack(struct codecs *codecs, struct frame *request, struct pieces *pieces,
		 struct frame *response, struct frames *out)
{
	struct packing p = { .codecs = codecs,
			     .q = { .version = request->version,
				    .is_flexible = request->is_flexible },
			     .body = response->bytes.data + FRAME_PREFIX_LEN };
	struct call *q = &p.q;
	size_t queued = out->len;
	int r;

	p.codec_len = pieces ? pieces->codec_len : 0;
	cur_init(&q->in, p.body, frame_body(response).len);
	in_i32(q); /* correlation ID */
	in_tags(q);
	/* Throttle time, error and session ID. */
	cur_get(&q->in, 4 + (q->version >= 7 ? 2 + 4 : 0));
	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		in_topic(q);
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
			pack_partition(&p);
		in_tags(q);
	}
	buf_fini(&p.packed);
	request->has_records = p.has_records;
	r = q->in.err ? -EBADMSG : buf_err(&p.references);
	if (!r) {
		keep(&p, q->in.len);
		r = put_fragments(&p, pieces, response, out);
	} else {
		frame_free(response);
	}
	request->is_plain = socket_may_skip_codec(p.codec_len, out->len - queued);
	buf_fini(&p.references);
	return r;
}

int pieces_add(struct pieces *pieces, struct codecs *codecs, struct frame *frame)
{
	struct packing p = { .codecs = codecs, .body = frame->bytes.data + FRAME_PREFIX_LEN };

	cur_init(&p.q.in, p.body, frame_body(frame).len);
	p.q.version = in_i16(&p.q);
	p.read = p.written = p.q.in.pos;
	if (!p.q.in.err)
		pack_batches(&p, p.q.in.len);
	buf_fini(&p.packed);
	if (p.q.in.err || pieces->cnt == SOCKET_PIECES_MAX) {
		frame_free(frame);
		return -EBADMSG;
	}
	frame->bytes.len = FRAME_PREFIX_LEN + p.written;
	pieces->codec_len += p.codec_len;
	pieces->v[pieces->cnt++] = frame;
	return 0;
}

void pieces_clear(struct pieces *pieces)
{
	while (pieces->cnt)
		frame_free(pieces->v[--pieces->cnt]);
}
