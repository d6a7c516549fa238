/* Encodes the response to a survey. docs/internals/wire-format.md has the layout. */
#include "daemon/mirrors/survey.h"

#include <errno.h>

void survey_put_summary(struct buf *out, const struct survey_summary *s)
{
	buf_put_u8(out, s->is_stewards);
	buf_put_le64(out, s->job_id);
	buf_put_le64(out, (uint64_t)s->offsets_age_ms);
	buf_put_word32(out, s->failure);
	buf_put_word32(out, s->warning);
	buf_put_word32(out, s->progress);
	buf_put_word32(out, s->report);
}

void survey_get_summary(struct cursor *c, struct survey_summary *ret)
{
	ret->is_stewards = cur_get_u8(c);
	ret->job_id = cur_get_le64(c);
	ret->offsets_age_ms = (int64_t)cur_get_le64(c);
	ret->failure = cur_get_word(c, cur_get_le32(c));
	ret->warning = cur_get_word(c, cur_get_le32(c));
	ret->progress = cur_get_word(c, cur_get_le32(c));
	ret->report = cur_get_word(c, cur_get_le32(c));
}

void survey_put_row(struct buf *out, const struct survey_row *row)
{
	const int64_t numbers[] = { row->start,		 row->end,    row->synced_end,
				    row->source_end,	 row->lag_ms, row->fetch_age_ms,
				    row->complete_age_ms };

	buf_put(out, row->topic_id, 16);
	buf_put_le32(out, (uint32_t)row->partition);
	buf_put_u8(out, (uint8_t)row->status);
	buf_put_le32(out, row->leader);
	buf_put_le32(out, (uint32_t)row->epoch);
	for (unsigned i = 0; i < ARRAY_CNT(numbers); i++)
		buf_put_le64(out, (uint64_t)numbers[i]);
	buf_put_word32(out, row->name);
	buf_put_word32(out, row->reason);
}

bool survey_next_row(struct cursor *c, struct survey_row *ret)
{
	int64_t *const numbers[] = { &ret->start,	   &ret->end,	 &ret->synced_end,
				     &ret->source_end,	   &ret->lag_ms, &ret->fetch_age_ms,
				     &ret->complete_age_ms };

	if (!cur_left(c))
		return false;
	cur_copy(c, 16, ret->topic_id);
	ret->partition = (int32_t)cur_get_le32(c);
	ret->status = cur_get_u8(c);
	ret->leader = cur_get_le32(c);
	ret->epoch = (int32_t)cur_get_le32(c);
	for (unsigned i = 0; i < ARRAY_CNT(numbers); i++)
		*numbers[i] = (int64_t)cur_get_le64(c);
	ret->name = cur_get_word(c, cur_get_le32(c));
	ret->reason = cur_get_word(c, cur_get_le32(c));
	if (ret->status >= STATUS_CNT)
		c->err = -EBADMSG;
	return !c->err;
}
