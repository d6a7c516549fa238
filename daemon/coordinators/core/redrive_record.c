#include "daemon/coordinators/core/redrive_record.h"

#include "lib/base/limits.h"

#include <errno.h>
#include <stdlib.h>

#define RECORD_VERSION 1
#define RANGE_LEN 20U

static int open_value(struct cursor *in, const void *data, size_t len)
{
	cur_init(in, data, len);
	return cur_get_u8(in) == RECORD_VERSION ? 0 : in->err ?: -EPROTONOSUPPORT;
}

static void put_range(const struct redrive_range *range, struct buf *out)
{
	buf_put_le32(out, range->partition);
	buf_put_le64(out, (uint64_t)range->from);
	buf_put_le64(out, (uint64_t)range->to);
}

static bool get_range(struct cursor *in, struct redrive_range *ret)
{
	ret->partition = cur_get_le32(in);
	ret->from = (int64_t)cur_get_le64(in);
	ret->to = (int64_t)cur_get_le64(in);
	return ret->partition < PARTITION_CNT_MAX && ret->from >= 0 && ret->from <= ret->to;
}

/* ---- Runs ---- */

void redrive_run_fini(struct redrive_run *run)
{
	identity_fini(&run->who);
	free(run->ranges);
	*run = (struct redrive_run){};
}

static bool has_extension(const struct redrive_run *run)
{
	return *run->options.group || *run->options.to || run->options.sends_outdated ||
	       run->outdated_cnt;
}

void redrive_run_encode(const struct redrive_run *run, struct buf *out)
{
	buf_put_u8(out, RECORD_VERSION);
	buf_put_le64(out, run->id);
	buf_put_u8(out, run->state);
	buf_put(out, run->topic_id, 16);
	buf_put_le64(out, (uint64_t)run->started_ms);
	buf_put_le64(out, run->total);
	buf_put_word16(out, word_of(run->error));
	buf_put_le32(out, run->who.uid);
	buf_put_le32(out, run->who.gid);
	buf_put_le32(out, run->who.group_cnt);
	buf_put_le32(out, run->range_cnt);
	for (uint32_t i = 0; i < run->who.group_cnt; i++)
		buf_put_le32(out, run->who.groups[i]);
	for (uint32_t i = 0; i < run->range_cnt; i++)
		put_range(&run->ranges[i], out);
	if (!has_extension(run))
		return;
	buf_put_word16(out, word_of(run->options.group));
	buf_put_word16(out, word_of(run->options.to));
	buf_put_u8(out, run->options.sends_outdated);
	buf_put_le64(out, run->outdated_cnt);
}

static int get_extension(struct cursor *in, struct redrive_run *run)
{
	struct redrive_options *o = &run->options;
	uint8_t flag;

	cur_copy_str(in, cur_get_le16(in), sizeof(o->group) - 1, o->group);
	cur_copy_str(in, cur_get_le16(in), sizeof(o->to) - 1, o->to);
	flag = cur_get_u8(in);
	o->sends_outdated = flag;
	run->outdated_cnt = cur_get_le64(in);
	return in->err || cur_left(in) || flag > 1 || !has_extension(run) ? -EBADMSG : 0;
}

int redrive_run_decode(const void *data, size_t len, struct redrive_run *ret)
{
	struct cursor in;
	int err = open_value(&in, data, len);

	*ret = (struct redrive_run){};
	if (err)
		return err;
	ret->id = cur_get_le64(&in);
	ret->state = cur_get_u8(&in);
	cur_copy(&in, 16, ret->topic_id);
	ret->started_ms = (int64_t)cur_get_le64(&in);
	ret->total = cur_get_le64(&in);
	cur_copy_str(&in, cur_get_le16(&in), sizeof(ret->error) - 1, ret->error);
	ret->who.uid = cur_get_le32(&in);
	ret->who.gid = cur_get_le32(&in);
	ret->who.group_cnt = cur_get_le32(&in);
	ret->range_cnt = cur_get_le32(&in);
	if (in.err || ret->state > REDRIVE_CANCELED ||
	    cur_left(&in) < 4ULL * ret->who.group_cnt + (uint64_t)RANGE_LEN * ret->range_cnt)
		return -EBADMSG;
	ret->who.groups = calloc(ret->who.group_cnt + 1, sizeof(*ret->who.groups));
	ret->ranges = calloc(ret->range_cnt + 1, sizeof(*ret->ranges));
	if (!ret->who.groups || !ret->ranges)
		return -ENOMEM;
	for (uint32_t i = 0; i < ret->who.group_cnt; i++)
		ret->who.groups[i] = cur_get_le32(&in);
	for (uint32_t i = 0; i < ret->range_cnt; i++)
		if (!get_range(&in, &ret->ranges[i]))
			return -EBADMSG;
	return cur_left(&in) ? get_extension(&in, ret) : 0;
}

/* ---- Steps ---- */

void redrive_step_encode(const struct redrive_step *step, bool is_decided, struct buf *out)
{
	buf_put_u8(out, RECORD_VERSION);
	buf_put_le64(out, step->run_id);
	buf_put_le64(out, step->sent_cnt);
	if (!is_decided || !step->lane_cnt)
		return;
	buf_put_le64(out, (uint64_t)step->sender);
	put_range(&step->range, out);
	buf_put_u8(out, (uint8_t)step->lane_cnt);
	buf_put_le16(out, (uint16_t)step->entry_cnt);
	for (uint32_t i = 0; i < step->lane_cnt; i++) {
		buf_put(out, step->lanes[i].topic_id, 16);
		buf_put_le32(out, step->lanes[i].partition);
		buf_put_le64(out, (uint64_t)step->lanes[i].from);
	}
	for (uint32_t i = 0; i < step->entry_cnt; i++) {
		buf_put_le64(out, (uint64_t)step->entries[i].offset);
		buf_put_u8(out, step->entries[i].lane);
	}
}

static bool get_lanes(struct cursor *in, struct redrive_step *step)
{
	for (uint32_t i = 0; i < step->lane_cnt; i++) {
		struct redrive_lane *lane = &step->lanes[i];

		cur_copy(in, 16, lane->topic_id);
		lane->partition = cur_get_le32(in);
		lane->from = (int64_t)cur_get_le64(in);
		if (lane->from < 0)
			return false;
	}
	return true;
}

static bool get_entries(struct cursor *in, struct redrive_step *step)
{
	int64_t next = step->range.from;

	for (uint32_t i = 0; i < step->entry_cnt; i++) {
		struct redrive_entry *e = &step->entries[i];

		e->offset = (int64_t)cur_get_le64(in);
		e->lane = cur_get_u8(in);
		if (e->offset < next || e->offset >= step->range.to ||
		    (e->lane >= step->lane_cnt && e->lane != REDRIVE_NO_LANE))
			return false;
		next = e->offset + 1;
	}
	return true;
}

int redrive_step_decode(const void *data, size_t len, struct redrive_step *ret)
{
	struct cursor in;
	int err = open_value(&in, data, len);

	if (err)
		return err;
	ret->run_id = cur_get_le64(&in);
	ret->sent_cnt = cur_get_le64(&in);
	ret->lane_cnt = ret->entry_cnt = 0;
	if (!cur_left(&in))
		return in.err;
	ret->sender = (int64_t)cur_get_le64(&in);
	if (ret->sender < 0 || !get_range(&in, &ret->range))
		return -EBADMSG;
	ret->lane_cnt = cur_get_u8(&in);
	ret->entry_cnt = cur_get_le16(&in);
	if (!ret->lane_cnt || ret->lane_cnt > REDRIVE_LANES_MAX ||
	    ret->entry_cnt > REDRIVE_ENTRIES_MAX || !get_lanes(&in, ret) || !get_entries(&in, ret))
		return -EBADMSG;
	return cur_left(&in) ? -EBADMSG : in.err;
}
