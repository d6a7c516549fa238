/*
 * Appends at an expected offset; see conditional.h.
 *
 * An open file expects the offset in its name plus producer.appended_cnt. That count includes the
 * write in flight, because the relay saves it before the write waits. A failure takes it back.
 * A key's file also counts the offsets that other keys have taken, once the leader has told them.
 */
#include "fusefs/write/conditional.h"

#include "shared/backend/backend_topics.h"

#include <errno.h>
#include <stdio.h>

int conditional_reject_partial(struct handle *h, const char *unit, struct be_why *why)
{
	producer_of(h)->tail_err = -EINVAL;
	return why_fail(
		why, -EINVAL,
		"a write at an expected offset must end with a complete %s: reopen the file, and "
		"write each record at once, with one call",
		unit);
}

static int64_t expected_offset(const struct handle *h)
{
	return (int64_t)((uint64_t)h->view.from.value + producer_of(h)->appended_cnt);
}

bool conditional_needs_fetch(struct read_ctx *rc, const struct fs *fs, const struct handle *h)
{
	struct be_why why;
	int answer;

	/* A retry would forget what the previous process has already done for this write. */
	if (!h->key || (fs->relay && fs->relay->again_cnt) || relay_has_written(fs, h, &answer))
		return false;
	return !part_open_to_append(h->part, &why) &&
	       part_key_prepare(rc, h->part, h->key->key, expected_offset(h)) == -EAGAIN;
}

int conditional_append(struct fs *fs, struct handle *h, const struct record *recs, uint32_t cnt,
		       struct part_appended *ret, struct be_why *why)
{
	struct producer *pr = producer_of(h);
	/* The low bits of the file handle are its slot, which a later file reuses. */
	const struct part_condition c = { .offset = expected_offset(h),
					  .writer = (uint32_t)h->fh,
					  .is_by_key = h->key };
	int r;

	PRE(!pr->pending_cnt);
	r = relay_append(fs, h->part, PART_RECORDS(recs, cnt), &c, ret, why);
	if (r)
		return r;
	pr->pending = *ret;
	pr->pending_cnt = cnt;
	if (h->key && !ret->is_provisional)
		pr->pending_cnt += (uint64_t)(ret->offset - c.offset);
	pr->appended_cnt += pr->pending_cnt;
	return 0;
}

static int write_lines(struct fs *fs, struct handle *h, const char *data, size_t len,
		       struct be_why *why)
{
	int r;

	if (!len || data[len - 1] != '\n')
		return conditional_reject_partial(h, "line and its newline", why);
	r = refused_write(fs, h, data, len, why);
	/* A retry of a rejected write must not store its valid lines alone. */
	refused_forget(h);
	return r;
}

int conditional_write(struct fs *fs, struct handle *h, const char *data, size_t len,
		      struct be_why *why)
{
	int r;

	/* After the start of a long line has failed, bash still writes its newline. */
	if (producer_of(h)->tail_err)
		return why_fail(
			why, -EINVAL,
			"an earlier write ended inside a record, and this one may be its rest: "
			"reopen the file, and write each record with one call");
	/* The first piece of a split write is also longer than this. */
	if (len > ATOMIC_WRITE_MAX) {
		producer_of(h)->tail_err = -EMSGSIZE;
		return why_fail(
			why, -EMSGSIZE,
			"a write at an expected offset is limited to %u bytes, because the kernel "
			"splits longer writes",
			ATOMIC_WRITE_MAX);
	}
	if (h->view.format == VIEW_MSG)
		r = batch_append_msg(fs, h, data, len, why);
	else if (h->view.format == VIEW_BATCH)
		r = batch_append_wire(fs, h, data, len, why);
	else
		r = write_lines(fs, h, data, len, why);
	if (r || producer_of(h)->pending_cnt)
		return r;
	/* Success would claim that the offset has been compared. */
	return why_fail(why, -EINVAL, "a write at an expected offset must contain a record");
}
