#include "fusefs/read/range_tail.h"

#include "fusefs/read/reader.h"
#include "fusefs/session.h"
#include "lib/base/word_parse.h"

#include <errno.h>

/* A shorter range is rendered in about the time that it takes to read a command line. */
#define RANGE_MIN_BYTES MIB
#define DEFAULT_LINE_CNT 10U
#define LINE_CNT_MAX INT32_MAX
/* Each attempt goes this many times as far back as the one before. */
#define GROWTH 8
/* The cost of one lookup in a partition, in the unit of part_work(). */
#define LOOKUP_WORK 64

/* ---- The command line ---- */

/* A count with a sign or a unit is not accepted. */
static bool take_count(struct word text, uint64_t *line_cnt)
{
	uint64_t cnt;

	if (word_parse_uint(text, LINE_CNT_MAX, &cnt))
		return false;
	*line_cnt = MAX(*line_cnt, cnt);
	return true;
}

/* `option` lacks its first dash. Takes the option's value from `rest` if it is a separate word. */
static bool take_option(struct word option, struct word *rest, uint64_t *line_cnt)
{
	if (word_take_prefix(&option, "-lines="))
		return take_count(option, line_cnt);
	if (word_take_prefix(&option, "-follow") || take_count(option, line_cnt))
		return true;
	while (word_take_prefix(&option, "f") || word_take_prefix(&option, "F") ||
	       word_take_prefix(&option, "q") || word_take_prefix(&option, "v"))
		continue;
	if (!word_take_prefix(&option, "n"))
		return !option.len;
	return take_count(option.len ? option : word_take_item(rest, '\0'), line_cnt);
}

/* Whether the command reads only the files that it names, and at most their last *ret lines. */
static bool parse_command(struct word rest, uint64_t *ret)
{
	const struct word program = word_take_item(&rest, '\0');
	bool has_file = false;

	*ret = DEFAULT_LINE_CNT;
	/* A script that is called tail has its interpreter here. */
	if (!program.len || strcmp(basename(program.text), "tail") != 0)
		return false;
	while (rest.len) {
		struct word word = word_take_item(&rest, '\0');

		if (word_take_prefix(&word, "+"))
			return false;
		if (!word_take_prefix(&word, "-"))
			has_file = true;
		else if (!word.len || !take_option(word, &rest, ret))
			return false;
	}
	return has_file;
}

static bool is_worthwhile(const struct handle *h)
{
	uint64_t bytes = 0;

	if (h->mode != READ_WINDOW || h->view.has_at || h->key || h->view.format == VIEW_BATCH ||
	    (h->view.format == VIEW_LINES && !h->topic->wants_keys))
		return false;
	for (uint32_t i = 0; i < (h->part ? 1 : h->topic->part_cnt); i++) {
		const struct part_view *v = part_view(range_part(h, i));

		bytes += v->end_pos - v->start_pos;
	}
	return bytes >= RANGE_MIN_BYTES;
}

int range_tail_decide(struct range_tail *t, struct fs_req *req, struct handle *h, int32_t opener)
{
	struct word command = { 0 };

	if (t->is_decided)
		return 0;
	if (fs_is_kernels(req) && req->caller.pid == opener && !h->frontier && is_worthwhile(h) &&
	    reader_program(req, h) == PROGRAM_TAIL && session_command_line(opener, &command) &&
	    req->attempts.cnt < SESSION_COMMAND_TRIES_MAX)
		return -EINPROGRESS;
	t->is_decided = true;
	if (command.len && parse_command(command, &t->line_cnt))
		t->distance = (int64_t)t->line_cnt + 1;
	return 0;
}

/* ---- The cut ---- */

void range_tail_begin(struct range_tail *t)
{
	t->probed_cnt = t->cut_cnt = 0;
	t->time_ms = INT64_MIN;
	t->has_probe = false;
	t->rendered_cnt = 0;
}

/* Any time gives a valid cut. The latest one that leaves a whole distance in some partition gives
 * the shortest file. */
static int probe(struct range_tail *t, struct range_walk *w, uint32_t idx)
{
	const struct batch *b;
	const int err = part_batch(range_part(w->h, idx), w->stop[idx] - t->distance, &b);
	int64_t i;

	if (err)
		return err == -ENODATA ? 0 : err;
	i = w->stop[idx] - t->distance - b->head.base_offset;
	if (i >= b->head.cnt || !b->head.cnt)
		return 0;
	t->time_ms = MAX(t->time_ms, b->recs[MAX(i, 0)].timestamp_ms);
	t->has_probe = true;
	return 0;
}

/* Advances the attempt by one partition. */
static int step(struct range_tail *t, struct range_walk *w, int64_t *first)
{
	const bool is_probing = t->probed_cnt < w->cnt;
	const uint32_t idx = is_probing ? t->probed_cnt : t->cut_cnt;
	struct be_partition *part = range_part(w->h, idx);
	const struct time_span newer = { t->time_ms, INT64_MAX };
	const uint64_t work = part_work(part);
	int err = 0;

	/* No time span includes the largest timestamp. The cut is abandoned only before it has
	 * moved any offset. */
	if (is_probing ? part_view(part)->max_ts_ms == INT64_MAX : !t->has_probe)
		t->distance = 0;
	else if (is_probing && w->stop[idx] - first[idx] > t->distance)
		err = probe(t, w, idx);
	else if (!is_probing && first[idx] < w->stop[idx])
		err = part_find_time(part, &newer, true, first[idx], w->stop[idx],
				     work + (uint64_t)w->work_left, &first[idx]);
	w->work_left -= LOOKUP_WORK + (int64_t)(MAX(part_work(part), work) - work);
	if (!err)
		++*(is_probing ? &t->probed_cnt : &t->cut_cnt);
	return err;
}

int range_tail_cut(struct range_tail *t, struct range_walk *w, int64_t *first)
{
	int err = 0;

	/* In a single partition, every offset is a cut. */
	if (w->cnt == 1 && t->distance && !t->cut_cnt++) {
		if (*w->stop - *first <= t->distance)
			t->distance = 0;
		else
			*first = *w->stop - t->distance;
	}
	while (!err && t->distance && t->cut_cnt < w->cnt)
		err = w->work_left > 0 ? step(t, w, first) : -EINPROGRESS;
	return err;
}

bool range_tail_is_enough(struct range_tail *t)
{
	if (!t->distance || t->rendered_cnt > t->line_cnt)
		return true;
	t->distance = t->distance < INT64_MAX / GROWTH ? t->distance * GROWTH : 0;
	return false;
}
