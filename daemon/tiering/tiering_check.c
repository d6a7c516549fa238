/*
 * Finds missing and corrupt objects before a restore needs them.
 *
 * A broker downloads one range per remote.check.interval.ms, of the partitions that it leads, in
 * turn. A *pass* goes through a partition's ranges and then follows its uploads. The first pass of
 * a process starts at a random offset, so that frequent restarts leave no range out for good.
 */
#include "daemon/tiering/tiering_impl.h"

#include "lib/base/hash.h"

/* The partitions that one turn looks at. */
#define VISITS_MAX 4096U
/* Readers of records that are known to be lost cause another repair only after this long. */
#define REPEAT_MS 60000

/* ---- Asking for a repair ---- */

bool tier_is_lost(const struct tier_part *tp, int64_t range)
{
	const struct tier_loss *v = (const void *)tp->repair.losses.data;

	for (size_t i = 0; i < tp->repair.losses.len / sizeof(*v); i++)
		if (v[i].range == range)
			return true;
	return false;
}

bool tier_has_losses(const struct tier_part *tp)
{
	const struct tier_loss *v = (const void *)tp->repair.losses.data;
	const size_t cnt = tp->repair.losses.len / sizeof(*v);

	return cnt && v[cnt - 1].end > part_uploaded(tp->part)->start;
}

bool tier_is_suspect(const struct buf *suspects, int64_t range)
{
	const int64_t *v = (const void *)suspects->data;

	for (size_t i = 0; i < suspects->len / sizeof(*v); i++)
		if (v[i] == range)
			return true;
	return false;
}

void tier_want_repair(struct tiering *all, struct tier_part *tp, int64_t suspect, bool is_asked)
{
	/* If memory runs out, a later check finds the range again. */
	if (suspect >= 0 && !tier_is_suspect(&tp->repair.suspects, suspect))
		buf_put(&tp->repair.suspects, &suspect, sizeof(suspect));
	tp->repair.is_asked = is_asked && (!tp->repair.is_wanted || tp->repair.is_asked);
	tp->repair.is_wanted = true;
	tier_schedule(all, tp, 0);
}

void tier_suspect(struct tiering *all, struct tier_part *tp, const struct tier_name *name)
{
	if (name->kind != TIER_RANGE)
		tier_want_repair(all, tp, -1, false);
	else if (!tier_is_lost(tp, name->start) ||
		 host_round_ms(all->host) - tp->repair.done_ms >= REPEAT_MS)
		tier_want_repair(all, tp, name->start, false);
}

/* ---- Checking one range ---- */

struct check {
	struct job_reader in; /* first */
	struct tier_ref range;
	bool is_intact;
};

static struct check *check_of(struct tier_job *j)
{
	return CONTAINER_OF(j, struct check, in.job);
}

static void on_checked(struct tier_job *j)
{
	const struct check *c = check_of(j);

	j->tp->check.offset = c->range.name.end;
	j->all->checked_bytes += j->req.data.len;
	if (!c->is_intact)
		tier_suspect(j->all, j->tp, &c->range.name);
	job_succeed(j);
}

/* Runs in a helper thread. */
static void hash_range(struct disk *d, void *job)
{
	struct check *c = check_of(job);
	const struct bucket_req *req = &c->in.job.req;

	c->is_intact = req->object_len == c->range.len &&
		       hash_xxh3_seed(req->data.data, req->data.len, tier_seed(&c->in.job.owner)) ==
			       c->range.hash;
}

static void on_range(struct tier_job *j)
{
	job_call(j, hash_range, on_checked);
}

static void find_range(struct tier_job *j)
{
	struct check *c = check_of(j);
	int64_t offset = MAX(j->tp->check.offset, j->remote.extent.start);
	int r = reader_find_range(&c->in, offset, &c->range);

	if (r == -EAGAIN) {
		reader_get_page(&c->in, find_range);
	} else if (r) {
		j->on_damage = on_checked;
		reader_get(&c->in, &c->range.name, 0, c->range.len, on_range);
	} else {
		j->tp->check.offset = j->remote.extent.end;
		job_succeed(j);
	}
}

static void begin(struct tier_job *j)
{
	j->tp->check.is_due = false;
	reader_get_root(&check_of(j)->in, find_range);
}

static void fini(struct tier_job *j)
{
	reader_fini(&check_of(j)->in);
}

const struct tier_job_kind job_check = { "check the uploaded records", LANE_STORE,
					 sizeof(struct check), begin, fini };

/* ---- Scheduling ---- */

static bool has_unchecked(struct tiering *all, struct tier_part *tp)
{
	const struct tier_extent *e = part_uploaded(tp->part);

	if (!part_has_log(tp->part) || !part_is_leader(tp->part) || e->start == e->end)
		return false;
	if (!tp->check.pass_ms) {
		uint64_t random = hash_xxh3(&all->host->now_ms, sizeof(all->host->now_ms));

		tp->check.offset = e->start + (int64_t)(random % (uint64_t)(e->end - e->start));
		tp->check.pass_ms = host_round_ms(all->host);
	} else if (tp->check.offset >= e->end && host_round_ms(all->host) >= tp->check.pass_ms) {
		tp->check.offset = 0;
		tp->check.pass_ms = host_round_ms(all->host) + tier_pass_ms(all);
	}
	return tp->check.offset < e->end;
}

void checks_step(struct tiering *all)
{
	bool is_first = !all->check_ms;

	if (!tier_pass_ms(all) || !all->host->bucket || !all->part_cnt ||
	    !tier_is_due(all, all->check_ms))
		return;
	all->check_ms = host_round_ms(all->host) + all->host->options->config.remote_check_ms;
	for (uint32_t left = is_first ? 0 : MIN(all->part_cnt, VISITS_MAX); left; left--) {
		struct tier_part *tp = LIST_ENTRY(all->checks.next, struct tier_part, check.link);

		list_move(&all->checks, &tp->check.link);
		if (!has_unchecked(all, tp))
			continue;
		tp->check.is_due = true;
		tier_schedule(all, tp, 0);
		return;
	}
}
