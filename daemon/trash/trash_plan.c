/* docs/internals/files.md#deleting-and-the-trash has the reasons for these choices. */
#include "daemon/trash/trash_plan.h"

#include "lib/base/sort.h"
#include "lib/quota/tally.h"
#include "replication/replica/part_inspect.h"
#include "store/log/plog.h"
#include "store/tier/extent.h"

/* The partitions that one plan checks for records. */
#define PROBES_MAX 1024U
/* The partly used blocks of a segment's files. */
#define SEGMENT_OVERHEAD (8 * KIB)

struct candidate {
	struct trash_victim victim;
	struct be_topic *topic; /* NULL for a group */
	uint32_t uid;
	uint64_t size; /* in partitions, or in bytes for EVICT_DISK */
	bool is_cold;  /* most of it is only in the object store */
};

static struct candidate candidate_of(struct host *host, const struct trash_entry *e)
{
	struct candidate c = { .victim = { .life = e->state->life, .is_topic = e->topic },
			       .topic = e->topic ? host_stored_topic(host, e->id) : NULL,
			       .uid = e->on.uid,
			       .size = e->topic ? e->topic->partition_cnt : 1 };

	memcpy(c.victim.id, e->id, 16);
	return c;
}

static void add_victim(struct trash_plan *plan, struct candidate c, enum eviction reason)
{
	c.victim.reason = reason;
	if (plan->cnt < TRASH_PLAN_MAX)
		plan->victims[plan->cnt++] = c.victim;
}

static int oldest_first(const void *a, const void *b)
{
	const struct candidate *x = a, *y = b;

	return (x->victim.life > y->victim.life) - (x->victim.life < y->victim.life);
}

/* Returns the number of candidates, or 0 if some are missing for lack of memory. */
static size_t sort(struct buf *list, int (*compare)(const void *, const void *))
{
	buf_sort(list, sizeof(struct candidate), compare);
	return buf_err(list) ? 0 : list->len / sizeof(struct candidate);
}

/* ---- The limits of an owner ---- */

enum content { CONTENT_UNKNOWN, CONTENT_NONE, CONTENT_RECORDS };

/* Only a view that is newer than the deletion shows that a partition is empty. */
static enum content probe(struct be_topic *t, unsigned *budget)
{
	struct topic_probe *at = &t->probe;
	bool is_pending = false;
	struct be_why why;

	if (at->life != t->life)
		*at = (struct topic_probe){ .life = t->life, .since = parts_round(t->all) };
	for (uint32_t i = at->empty_cnt; !at->has_records && i < t->part_cnt && *budget; i++) {
		struct be_partition *p = t->parts[i];
		bool is_open;

		if (part_state(p) == PART_OFFLINE)
			break;
		--*budget;
		is_open = !part_open(&(struct read_ctx){ .since = at->since }, p, &why);
		at->has_records = is_open && part_view(p)->start < part_view(p)->end;
		is_pending |= !is_open || !part_end_is(p, END_COMPLETE);
		at->empty_cnt += !is_pending;
	}
	return at->has_records		      ? CONTENT_RECORDS
	       : at->empty_cnt == t->part_cnt ? CONTENT_NONE
					      : CONTENT_UNKNOWN;
}

/* Of topics or of groups, by owner. */
struct usage {
	struct tally entries, sizes;
	uint64_t entries_max; /* of all owners */
	uint64_t size_max;    /* of each owner */
};

static void charge(struct usage *u, const struct candidate *c)
{
	tally_add(&u->entries, c->uid, 1);
	tally_add(&u->sizes, c->uid, c->size);
}

static void refund(struct usage *u, const struct candidate *c)
{
	tally_subtract(&u->entries, c->uid, 1);
	tally_subtract(&u->sizes, c->uid, c->size);
}

/* If there are too many entries in total, the owners with at least the average number lose some. */
static bool is_over(const struct usage *u, uint32_t uid)
{
	return tally_get(&u->sizes, uid) > u->size_max ||
	       (u->entries.total > u->entries_max &&
		tally_get(&u->entries, uid) * u->entries.cnt >= u->entries.total);
}

static void usage_fini(struct usage *u)
{
	tally_fini(&u->entries);
	tally_fini(&u->sizes);
}

/* An entry with records is purged only if such entries alone exceed a limit. */
static void plan_excess(struct buf *list, struct usage all, struct trash_plan *plan)
{
	struct candidate *v = (void *)list->data;
	size_t cnt = list->len / sizeof(*v), valuable_cnt = 0;
	unsigned budget = PROBES_MAX;
	struct usage valuable = all;
	bool has_excess = false;

	for (size_t i = 0; i < cnt; i++) {
		charge(&all, &v[i]);
		has_excess |= is_over(&all, v[i].uid) || i == all.entries_max;
	}
	cnt = has_excess ? sort(list, oldest_first) : 0;
	for (size_t i = 0; i < cnt; i++) {
		enum content content = v[i].topic ? probe(v[i].topic, &budget) : CONTENT_RECORDS;

		if (content == CONTENT_NONE && is_over(&all, v[i].uid)) {
			add_victim(plan, v[i], EVICT_EMPTY);
			refund(&all, &v[i]);
		} else if (content == CONTENT_RECORDS) {
			charge(&valuable, &v[i]);
			v[valuable_cnt++] = v[i];
		}
	}
	for (size_t i = 0; i < valuable_cnt; i++) {
		if (!is_over(&valuable, v[i].uid))
			continue;
		add_victim(plan, v[i], EVICT_EXCESS);
		refund(&valuable, &v[i]);
	}
	usage_fini(&all);
	usage_fini(&valuable);
}

/* Whether a replica must leave a draining broker, and cannot. */
static bool blocks_drain(const struct metadata *md, const struct metadata_topic *t)
{
	for (uint32_t i = 0; t->partitions && i < t->partition_cnt; i++) {
		const struct metadata_partition *p = &t->partitions[i];
		bool drains = false, is_stuck = !p->leader;

		for (unsigned k = 0; k < p->replica_cnt; k++) {
			const struct metadata_broker *b = metadata_find_broker(md, p->replicas[k]);

			drains |= b->duty == DUTY_DRAINS;
			is_stuck |= b->duty == DUTY_KEEPS && !b->is_live;
		}
		if (drains && is_stuck)
			return true;
	}
	return false;
}

void trash_plan_limits(struct host *host, uint64_t partitions_max, struct trash_plan *plan)
{
	const struct metadata *md = host_metadata(host);
	const struct usage none = { .entries_max = metadata_trash_max(md),
				    .size_max = partitions_max };
	int64_t retention_ms = host->config.trash_retention_ms;
	struct buf topics = { 0 }, groups = { 0 };
	struct trash_entry e;

	for (uint32_t i = 0; metadata_trash_at(md, i, &e); i++) {
		struct candidate c = candidate_of(host, &e);

		if (!retention_ms ||
		    store_steady_ms(host->store) - retention_ms >= e.state->changed_ms)
			add_victim(plan, c, EVICT_EXPIRED);
		else if (e.topic && blocks_drain(md, e.topic))
			add_victim(plan, c, EVICT_DRAIN);
		else
			buf_put(e.topic ? &topics : &groups, &c, sizeof(c));
	}
	plan_excess(&topics, none, plan);
	plan_excess(&groups, none, plan);
	buf_fini(&topics);
	buf_fini(&groups);
}

/* ---- A full disk ---- */

struct shortage {
	uint64_t bytes;	       /* to be freed; 0: the disk is not too full */
	uint64_t useful_bytes; /* freeing less than this is not worth a loss of records */
	bool rejects_writes;
};

static struct shortage shortage_of(const struct host *host)
{
	uint64_t free_percent = 100 - (uint64_t)host->config.trash_disk_percent;
	struct shortage ret = { 0 };
	uint64_t target, writable;
	struct store_stats st;
	struct disk_space s;

	if (disk_space(host->disk, &s))
		return ret;
	store_stats(host->store, &st);
	writable = st.full ? st.reserve_bytes + st.reserve_bytes / 8 : 0;
	target = MAX(s.total_bytes / 100 * free_percent, writable);
	ret.rejects_writes = s.free_bytes < writable;
	ret.useful_bytes = s.total_bytes / 100;
	if (ret.rejects_writes)
		ret.useful_bytes = MIN(ret.useful_bytes, writable - s.free_bytes);
	if (s.free_bytes < target)
		ret.bytes = MAX(target - s.free_bytes, ret.useful_bytes);
	return ret;
}

uint64_t trash_local_bytes(const struct be_topic *t)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++)
		bytes += part_log_bytes(t->parts[i]) +
			 (uint64_t)part_log(t->parts[i]).segment_cnt * SEGMENT_OVERHEAD;
	return bytes;
}

static bool is_cold(const struct be_topic *t)
{
	int64_t cold_cnt = 0, local_cnt = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		const struct tier_extent *remote = part_uploaded(t->parts[i]);
		int64_t start = part_log(t->parts[i]).start;

		local_cnt += part_written(t->parts[i]) - start;
		if (remote && remote->start < start)
			cold_cnt += start - remote->start;
	}
	return cold_cnt > local_cnt;
}

static int largest_first(const void *a, const void *b)
{
	const struct candidate *x = a, *y = b;

	if (x->is_cold != y->is_cold)
		return x->is_cold - y->is_cold;
	return x->size != y->size ? x->size < y->size ? 1 : -1 : oldest_first(a, b);
}

void trash_plan_disk(struct host *host, struct trash_plan *plan)
{
	const struct shortage s = shortage_of(host);
	uint64_t left = 0, freed = 0;
	const struct candidate *v;
	struct buf list = { 0 };
	struct trash_entry e;
	size_t cnt;

	for (uint32_t i = 0; s.bytes && metadata_trash_at(host_metadata(host), i, &e) && e.topic;
	     i++) {
		struct candidate c = candidate_of(host, &e);

		/* Of the entries that would be enough on their own, the oldest comes first. */
		c.size = MIN(trash_local_bytes(c.topic), s.bytes);
		c.is_cold = is_cold(c.topic);
		if (c.is_cold && !s.rejects_writes)
			continue;
		buf_put(&list, &c, sizeof(c));
		left += c.is_cold ? 0 : c.size;
	}
	cnt = sort(&list, largest_first);
	v = (const void *)list.data;
	/* A cold topic is the last resort, and must free useful space on its own. */
	for (size_t i = 0; i < cnt && freed < s.bytes && !(v[i].is_cold && freed); i++) {
		if (!v[i].size || (v[i].is_cold ? v[i].size : left) < s.useful_bytes)
			continue;
		add_victim(plan, v[i], EVICT_DISK);
		freed += v[i].size;
		left -= MIN(left, v[i].size);
	}
	plan->wanted_bytes = s.bytes;
	buf_fini(&list);
}
