/* Converts Kafka's acknowledgments to lines for a queue's `ack` file, and writes them. */
#include "programs/kafka/share/exchange.h"

#include "programs/kafka/limits.h"

#include <errno.h>

enum ack_type { TYPE_GAP, TYPE_ACCEPT, TYPE_RELEASE, TYPE_REJECT, TYPE_RENEW };

/* A gap is an offset without a record. Kafka takes it out of the queue too. */
static const char *const verbs[] = { "accept", "accept", "release", "reject", "renew" };

struct ack_batch {
	int64_t first, last;
	struct word types; /* one for all offsets, or one for each */
};

static struct ack_batch in_batch(struct call *q)
{
	struct ack_batch b = { .first = in_i64(q) };

	b.last = in_i64(q);
	b.types = in_bytes(q);
	in_tags(q);
	return b;
}

size_t acknowledge_skip(struct call *q)
{
	size_t pos = q->in.pos;
	int32_t cnt = in_cnt(q);

	for (int32_t i = 0; i < cnt && !q->in.err; i++)
		in_batch(q);
	return cnt > 0 ? pos : 0;
}

static bool is_valid(const struct exchange *x, const struct ack_batch *b, int64_t min_off)
{
	if (b->first < min_off || b->last < b->first || b->last == INT64_MAX ||
	    (b->types.len != 1 && b->types.len != (uint64_t)(b->last - b->first) + 1))
		return false;
	for (size_t i = 0; i < b->types.len; i++)
		if ((uint8_t)b->types.text[i] > (x->renews ? TYPE_RENEW : TYPE_REJECT))
			return false;
	return true;
}

static void put_batch(const struct session_topic *t, int32_t number, const struct ack_batch *b,
		      struct buf *out)
{
	for (size_t i = 0, end; i < b->types.len && out->len <= KAFKA_SHARE_ACK_BYTES; i = end) {
		uint8_t type = (uint8_t)b->types.text[i];

		for (end = i + 1; end < b->types.len && b->types.text[end] == b->types.text[i];)
			end++;
		buf_printf(out, "%s %s %d %lld..%lld holder=%s%s\n", verbs[type], t->ref.name,
			   number, (long long)b->first + (long long)i,
			   end == b->types.len ? (long long)b->last + 1
					       : (long long)b->first + (long long)end,
			   t->holder,
			   type == TYPE_REJECT ? " reason=rejected by a share consumer" : "");
	}
}

/* Returns a Kafka error code, and appends nothing after an error. */
static int put_lines(const struct exchange *x, struct share_part *p, struct buf *out)
{
	const struct session_topic *t = session_topic_at(x->session, p->topic_idx);
	struct call in = *x->q;
	int64_t min_off = 0;
	bool good = true;

	in.in.pos = p->acks_pos;
	p->lines_pos = out->len;
	for (int32_t cnt = in_cnt(&in); good && cnt > 0; cnt--) {
		struct ack_batch b = in_batch(&in);

		good = is_valid(x, &b, min_off);
		if (good && !x->may_renew && memchr(b.types.text, TYPE_RENEW, b.types.len)) {
			out->len = p->lines_pos;
			return ERROR_INVALID_RECORD_STATE;
		}
		if (good) {
			put_batch(t, p->key.number, &b, out);
			min_off = b.last + 1;
		}
	}
	if (buf_err(out))
		return ERROR_KAFKA_STORAGE;
	if (!good || out->len > KAFKA_SHARE_ACK_BYTES)
		out->len = p->lines_pos;
	p->lines_len = out->len - p->lines_pos;
	return p->lines_len ? ERROR_NONE : ERROR_INVALID_REQUEST;
}

/* Only these errors guarantee that no line took effect. Any other can also come from storing the
 * result or a dead letter. */
static int ack_error_of(int err)
{
	switch (err) {
	case ESTALE:
	case EMEDIUMTYPE:
		return ERROR_INVALID_RECORD_STATE;
	case ENOENT:
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	case EINVAL:
		return ERROR_INVALID_REQUEST;
	default:
		return ERROR_REQUEST_TIMED_OUT;
	}
}

/* Lines that do not fit into one write take several. If a later one fails, the result is neither
 * done nor not done, so it is reported as unknown. */
static int write_lines(const struct exchange *x, const struct buf *lines, size_t pos, size_t len,
		       struct refusal *r)
{
	for (size_t done = 0; done < len;) {
		struct buf piece = { .data = lines->data + pos + done,
				     .len = MIN(len - done, (size_t)ATOMIC_WRITE_MAX) };

		while (piece.data[piece.len - 1] != '\n')
			piece.len--;
		if (!mount_write(&client_of(x->q)->kafka->mount, &piece, r, "groups/%s/ack",
				 x->session->group))
			return done ? ERROR_REQUEST_TIMED_OUT : ack_error_of(r->err);
		done += piece.len;
	}
	return ERROR_NONE;
}

/* One write has all partitions, because each write takes a round trip to the replicas. If the queue
 * rejects it, each partition gets its own write and its own result. */
void acknowledge_all(struct exchange *x)
{
	bool is_decided = false, may_be_done;
	struct refusal r = { 0 };
	struct buf lines = { 0 };
	int error = ERROR_NONE;

	for (struct share_part *p = exchange_begin(x); p != exchange_end(x); p++)
		if (p->acks_pos && !p->ack_error)
			p->ack_error = put_lines(x, p, &lines);
	if (lines.len <= ATOMIC_WRITE_MAX) {
		error = write_lines(x, &lines, 0, lines.len, &r);
		is_decided = !error || (error == ERROR_REQUEST_TIMED_OUT &&
					refusal_outcome(r.err) != OUTCOME_NOT_DONE);
	}
	may_be_done = error == ERROR_REQUEST_TIMED_OUT;
	for (struct share_part *p = exchange_begin(x); p != exchange_end(x); p++) {
		if (!p->lines_len)
			continue;
		if (!is_decided && !(error && p->lines_len == lines.len))
			error = write_lines(x, &lines, p->lines_pos, p->lines_len, &r);
		p->ack_error = error && may_be_done ? ERROR_REQUEST_TIMED_OUT : error;
		if (p->ack_error == ERROR_REQUEST_TIMED_OUT && !*x->ack_why.detail)
			x->ack_why = r;
	}
	buf_fini(&lines);
}
