#include "fusefs/write/rdwr.h"

#include "fusefs/write/produce.h"

#include "lib/record/json.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#define ANSWERS_MAX MIB

int rdwr_open(struct handle *h)
{
	if (!h->can_read || !h->can_write)
		return 0;
	h->rdwr = calloc(1, sizeof(*h->rdwr));
	return h->rdwr ? 0 : -ENOMEM;
}

int rdwr_resume(struct handle *h, bool had_answers)
{
	int r = rdwr_open(h);

	if (h->rdwr)
		h->rdwr->is_lost = had_answers;
	return r;
}

/* An append whose final offset is not known yet. */
struct owed_answer {
	const struct be_partition *p;
	struct part_appended done;
	uint32_t cnt; /* its records have the next entries in rdwr.owed_times */
};

void rdwr_close(struct handle *h)
{
	if (h->rdwr) {
		buf_fini(&h->rdwr->answers);
		buf_fini(&h->rdwr->owed);
		buf_fini(&h->rdwr->owed_times);
	}
	free(h->rdwr);
	h->rdwr = NULL;
}

/* Discards the acknowledgements. The next read reports the loss. */
static void lose_answers(struct rdwr *rw)
{
	rw->is_lost = true;
	buf_reset(&rw->answers);
	rw->given = 0;
}

static void put_answer(struct handle *h, const struct be_partition *p,
		       const struct part_appended *done, uint32_t idx, int64_t own_ms)
{
	struct rdwr *rw = h->rdwr;
	bool is_own = own_ms != RECORD_NO_TIMESTAMP && !done->is_stamped;

	if (rw->answers.len - rw->given > ANSWERS_MAX)
		lose_answers(rw);
	json_put_ack(&rw->answers, h->topic->name, p->number, done->offset + idx,
		     is_own ? own_ms : done->timestamp_ms);
	if (buf_err(&rw->answers))
		lose_answers(rw);
}

void rdwr_answer(struct handle *h, const struct be_partition *p, const struct part_appended *done,
		 uint32_t idx, int64_t own_ms)
{
	struct owed_answer owed = { p, *done, 0 };
	struct rdwr *rw = h->rdwr;

	if (!rw)
		return;
	/* Keep the acknowledgements in record order. */
	if (!rw->owed.len && !buf_err(&rw->owed) &&
	    !(done->is_provisional && (done->offset < 0 || producer_of(h)->waits))) {
		put_answer(h, p, done, idx, own_ms);
		return;
	}
	if (!idx)
		buf_put(&rw->owed, &owed, sizeof(owed));
	buf_put(&rw->owed_times, &own_ms, sizeof(own_ms));
	if (!buf_err(&rw->owed))
		((struct owed_answer *)(rw->owed.data + rw->owed.len))[-1].cnt++;
}

void rdwr_collect_offsets(struct handle *h)
{
	struct owed_answer *v = h->rdwr ? (struct owed_answer *)h->rdwr->owed.data : NULL;

	for (size_t i = 0; v && i < h->rdwr->owed.len / sizeof(*v); i++)
		if (v[i].done.is_provisional)
			v[i].done.is_provisional =
				!part_answer(v[i].p, v[i].done.ticket, &v[i].done);
}

void rdwr_on_answered(struct handle *h, bool is_stored)
{
	struct rdwr *rw = h->rdwr;
	const struct owed_answer *v;
	const int64_t *own_ms;
	size_t cnt;

	if (!rw)
		return;
	rdwr_collect_offsets(h);
	v = (const struct owed_answer *)rw->owed.data;
	own_ms = (const int64_t *)rw->owed_times.data;
	cnt = rw->owed.len / sizeof(*v);
	if (buf_err(&rw->owed) || buf_err(&rw->owed_times)) {
		lose_answers(rw);
		cnt = 0;
	}
	for (size_t i = 0; i < cnt; own_ms += v[i++].cnt) {
		if (v[i].done.is_provisional && is_stored)
			lose_answers(rw);
		for (uint32_t k = 0; !v[i].done.is_provisional && k < v[i].cnt; k++)
			put_answer(h, v[i].p, &v[i].done, k, own_ms[k]);
	}
	buf_reset(&rw->owed);
	buf_reset(&rw->owed_times);
}

bool rdwr_has_answers(const struct handle *h)
{
	return h->rdwr->given < h->rdwr->answers.len || h->rdwr->is_lost;
}

/* The number of bytes of the last read that the client has seeked back over. */
static size_t unused(const struct rdwr *rw, uint64_t off)
{
	return off < rw->file_pos && rw->file_pos - off < rw->read_len
		       ? (size_t)(rw->file_pos - off)
		       : 0;
}

static void has_read(struct rdwr *rw, size_t len, uint64_t off)
{
	/* A read at end of file does not replace the last read. */
	if (!len && off == rw->file_pos)
		return;
	rw->file_pos = off + len;
	rw->read_len = len;
	rw->written_len = 0;
}

void rdwr_read_answers(struct fs_req *req, struct handle *h, size_t size, uint64_t off)
{
	struct rdwr *rw = h->rdwr;
	size_t len, old;

	if (rw->is_lost) {
		rw->is_lost = false;
		fs_refuse_handle(
			req, -ESTALE, h,
			"acknowledgements were discarded: they were not read, or memory ran out");
		return;
	}
	rw->given -= MIN(unused(rw, off), rw->given);
	len = MIN(size, rw->answers.len - rw->given);
	fs_reply_buf(req, rw->answers.data + rw->given, len);
	old = rw->given;
	rw->given += len;
	has_read(rw, len, off);
	/* Drop old data, but keep the last read. Do not wait until everything is read, because that
	 * never happens if the client always has a write in flight. */
	if (len && old >= rw->answers.len / 2) {
		buf_consume(&rw->answers, old);
		rw->given -= old;
	}
}

uint64_t rdwr_text_pos(struct handle *h, size_t text_len, size_t size, uint64_t off)
{
	struct rdwr *rw = h->rdwr;
	uint64_t pos = rw->given + (off - rw->file_pos);

	if (off == rw->file_pos - rw->written_len) /* the write was rejected */
		pos = rw->given;
	else if (off < rw->file_pos && rw->file_pos - off > rw->given)
		pos = off;
	rw->given = pos + MIN(size, text_len - MIN(pos, text_len));
	has_read(rw, (size_t)(rw->given - pos), off);
	return pos;
}

void rdwr_rewind_text(struct handle *h)
{
	h->rdwr->given = 0;
}

void rdwr_wrote(struct handle *h, uint64_t off, size_t len, int flags)
{
	struct rdwr *rw = h->rdwr;
	size_t back;

	if (!rw)
		return;
	/* A position inside the last read may also be the end of the file. A program that seeks to
	 * the end has asked for the size first, and an append always starts there. */
	back = flags & O_APPEND || (h->node && h->node->told_size == off) ? 0 : unused(rw, off);
	if (h->mode == READ_TEXT)
		rw->given -= MIN(back, rw->given);
	else if (back && back < rw->given && rw->answers.data[rw->given - back - 1] == '\n')
		rw->given -= back;
	rw->file_pos = off + len;
	rw->read_len = 0;
	rw->written_len = len;
}
