/*
 * Planning consists of passes, and each pass pursues one goal. It first lists the partitions of
 * every broker. Each pair of a giving and a taking broker then has a cursor into the giver's list,
 * which only advances. A pass therefore looks at a replica at most once per broker, and usually far
 * less often. The passes are repeated until they change nothing.
 */
#include "raft/metadata/balance.h"

#include "lib/base/sort.h"

#include <errno.h>
#include <stdlib.h>

/* The replicas and brokers that one step looks at. */
#define STEP_WORK 200000U
/* Bounds the time. Each round of passes improves the plan, and a few rounds are usual. */
#define ROUNDS_MAX 32U
#define NONE UINT32_MAX

enum goal { GOAL_SPREAD, GOAL_REPLICAS, GOAL_BYTES, GOAL_LEADERS, GOAL_NONE };
enum stage { STAGE_COUNT, STAGE_LIST, STAGE_MOVE };

static_assert(BROKERS_MAX <= UINT8_MAX + 1, "a broker's index fits into a byte");

struct partition {
	uint64_t bytes;
	uint32_t topic, number;
	uint8_t from[FACTOR_MAX], to[FACTOR_MAX]; /* indexes of brokers */
	uint8_t cnt;				  /* 0: it is left alone */
};

struct topic {
	uint8_t id[16];
	uint32_t first, cnt; /* its partitions, among those of all topics */
};

struct broker {
	struct balance_broker is;
	uint32_t host, rack; /* the index of the first broker that has the same one */
	uint32_t first, cnt; /* its list in balance.lists */
	bool is_done;	     /* it has nothing more to give in this pass */
};

/* The entries of the giver's list that were passed from the front, and from the back. */
struct pair {
	uint32_t front, back;
};

struct ranked {
	uint64_t bytes;
	uint32_t idx;
};

struct balance {
	struct broker brokers[BROKERS_MAX];
	uint32_t broker_cnt, host_cnt, rack_cnt;
	struct topic *topics; /* sorted by ID */
	uint32_t topic_cnt;
	/* Shuffled by `stride`, so that a broker gives away a sample of all its topics. */
	struct partition *parts;
	uint32_t part_cnt, stride;
	struct ranked *by_size; /* all partitions, largest first */
	uint32_t *lists;	/* indexes of partitions, by broker; finally those of the moves */
	struct pair *pairs;
	uint64_t slack_bytes;
	enum goal goal;
	enum stage stage;
	uint32_t cursor; /* the next partition of GOAL_SPREAD or STAGE_LIST */
	uint32_t work, round, move_cnt;
	bool has_begun, has_changed;
};

/* ---- Input ---- */

static void add_broker(struct balance *b, const struct metadata *md,
		       const struct metadata_broker *m)
{
	uint32_t idx = b->broker_cnt++;
	struct broker *new = &b->brokers[idx];

	*new = (struct broker){ .is.node = m->node, .host = idx, .rack = idx };
	for (uint32_t i = 0; i < idx; i++) {
		const struct metadata_broker *other =
			metadata_find_broker(md, b->brokers[i].is.node);

		if (metadata_same_host(m, other))
			new->host = b->brokers[i].host;
		if (*m->rack && !strcmp(m->rack, other->rack))
			new->rack = b->brokers[i].rack;
	}
	b->host_cnt += new->host == idx;
	b->rack_cnt += new->rack == idx;
}

static int compare_node(const void *node, const void *broker)
{
	uint32_t x = *(const uint32_t *)node, y = ((const struct broker *)broker)->is.node;

	return (x > y) - (x < y);
}

static struct partition *partition_of(const struct balance *b, const struct topic *t,
				      uint32_t number)
{
	return &b->parts[(uint64_t)(t->first + number) * b->stride % b->part_cnt];
}

/* Gets the replicas that are not leaving, padded with 0. Returns false if there are too many. */
static bool get_staying(const struct metadata_partition *mp, uint32_t ret[FACTOR_MAX])
{
	unsigned cnt = 0;

	memset(ret, 0, FACTOR_MAX * sizeof(*ret));
	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		if (mp->leaving >> i & 1)
			continue;
		if (cnt == FACTOR_MAX)
			return false;
		ret[cnt++] = mp->replicas[i];
	}
	return true;
}

static void copy_replicas(const struct balance *b, const struct metadata_partition *mp,
			  unsigned factor, struct partition *p)
{
	uint32_t nodes[FACTOR_MAX];

	if (!get_staying(mp, nodes) || (factor < FACTOR_MAX && nodes[factor]))
		return;
	for (unsigned i = 0; i < factor; i++) {
		const struct broker *found =
			bsearch(&nodes[i], b->brokers, b->broker_cnt, sizeof(*found), compare_node);

		if (!found)
			return;
		p->from[i] = p->to[i] = (uint8_t)(found - b->brokers);
	}
	p->cnt = (uint8_t)factor;
}

/* Returns the number of replicas. */
static size_t copy_partitions(struct balance *b, const struct metadata *md)
{
	size_t replica_cnt = 0;

	for (uint32_t i = 0; i < b->topic_cnt; i++) {
		const struct metadata_topic *mt = metadata_find_topic_id(md, b->topics[i].id);
		unsigned factor = metadata_factor(md, mt);

		for (uint32_t k = 0; k < mt->partition_cnt; k++) {
			struct partition *p = partition_of(b, &b->topics[i], k);

			p->topic = i;
			p->number = k;
			copy_replicas(b, &mt->partitions[k], factor, p);
			replica_cnt += p->cnt;
		}
	}
	return replica_cnt;
}

static void list_topics(struct balance *b, const struct metadata *md)
{
	const struct metadata_topic *mt;

	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++) {
		struct topic *t = &b->topics[b->topic_cnt];

		if (!mt->partitions || metadata_has_one_leader(md, mt))
			continue;
		*t = (struct topic){ .first = b->part_cnt, .cnt = mt->partition_cnt };
		memcpy(t->id, mt->id, 16);
		b->part_cnt += t->cnt;
		b->topic_cnt++;
	}
	qsort(b->topics, b->topic_cnt, sizeof(*b->topics), order_id);
	b->stride = metadata_stride(MAX(b->part_cnt, 1U));
}

int balance_new(const struct metadata *md, struct balance **ret)
{
	struct balance *b = calloc(1, sizeof(*b));
	const struct metadata_broker *m;

	if (!b)
		return -ENOMEM;
	for (uint32_t i = 0; (m = metadata_broker_at(md, i)) && b->broker_cnt < BROKERS_MAX; i++)
		if (m->duty == DUTY_KEEPS)
			add_broker(b, md, m);
	b->topics = calloc(metadata_topic_cnt(md) + 1, sizeof(*b->topics));
	if (!b->topics)
		goto free_plan;
	list_topics(b, md);
	b->parts = calloc(b->part_cnt + 1, sizeof(*b->parts));
	b->by_size = calloc(b->part_cnt + 1, sizeof(*b->by_size));
	b->pairs = calloc((size_t)b->broker_cnt * b->broker_cnt + 1, sizeof(*b->pairs));
	if (!b->parts || !b->by_size || !b->pairs)
		goto free_plan;
	b->lists = calloc(copy_partitions(b, md) + 1, sizeof(*b->lists));
	if (!b->lists)
		goto free_plan;
	*ret = b;
	return 0;

free_plan:
	balance_free(b);
	return -ENOMEM;
}

void balance_free(struct balance *b)
{
	if (!b)
		return;
	free(b->topics);
	free(b->parts);
	free(b->by_size);
	free(b->lists);
	free(b->pairs);
	free(b);
}

void balance_set_bytes(struct balance *b, const uint8_t topic_id[16], uint32_t partition,
		       uint64_t bytes)
{
	const struct topic *t = bsearch(topic_id, b->topics, b->topic_cnt, sizeof(*t), order_id);

	PRE(!b->has_begun);
	if (t && partition < t->cnt)
		partition_of(b, t, partition)->bytes = bytes;
}

static int compare_size(const void *left, const void *right)
{
	const struct ranked *x = left, *y = right;

	if (x->bytes != y->bytes)
		return x->bytes > y->bytes ? -1 : 1;
	return (x->idx > y->idx) - (x->idx < y->idx);
}

/* Adds up the loads, and sorts the partitions by size. */
static void begin(struct balance *b)
{
	uint32_t front = 0, back = b->part_cnt;
	uint64_t total = 0;

	for (uint32_t i = 0; i < b->part_cnt; i++) {
		const struct partition *p = &b->parts[i];

		b->by_size[p->bytes ? front++ : --back] = (struct ranked){ p->bytes, i };
		for (unsigned k = 0; k < p->cnt; k++) {
			struct balance_load *load = &b->brokers[p->from[k]].is.before;

			load->replicas++;
			load->leaders += !k;
			load->bytes += p->bytes;
			total += p->bytes;
		}
	}
	qsort(b->by_size, front, sizeof(*b->by_size), compare_size);
	for (uint32_t i = 0; i < b->broker_cnt; i++)
		b->brokers[i].is.after = b->brokers[i].is.before;
	b->slack_bytes = MAX(total / MAX(b->broker_cnt, 1U) / 10, (uint64_t)BALANCE_SLACK_BYTES);
	b->has_begun = true;
}

/* ---- One partition ---- */

static uint32_t find_slot(const uint8_t *brokers, unsigned cnt, uint32_t broker)
{
	for (unsigned i = 0; i < cnt; i++)
		if (brokers[i] == broker)
			return i;
	return NONE;
}

static unsigned copy_cnt(const struct partition *p)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < p->cnt; i++)
		cnt += find_slot(p->from, p->cnt, p->to[i]) == NONE;
	return cnt;
}

/* Rates a broker for one slot of the partition, as metadata_placement.c does. 0 is best. */
static unsigned overlap(const struct balance *b, const struct partition *p, uint32_t slot,
			uint32_t broker)
{
	unsigned sum = 0;

	for (unsigned i = 0; i < p->cnt; i++) {
		const struct broker *other = &b->brokers[p->to[i]];

		if (i == slot)
			continue;
		sum |= other->host == b->brokers[broker].host ? 2 : 0;
		sum |= other->rack == b->brokers[broker].rack ? 1 : 0;
	}
	return sum;
}

/* Whether the broker can take that slot. Old and new replicas exist together during a move. */
static bool is_possible(const struct partition *p, uint32_t slot, uint32_t broker)
{
	struct partition after;

	if (find_slot(p->to, p->cnt, broker) != NONE)
		return false;
	if (2U * p->cnt <= REPLICA_MAX)
		return true;
	after = *p;
	after.to[slot] = (uint8_t)broker;
	return p->cnt + copy_cnt(&after) <= REPLICA_MAX;
}

static bool can_move(const struct balance *b, const struct partition *p, uint32_t giver,
		     uint32_t taker)
{
	uint32_t slot = find_slot(p->to, p->cnt, giver);

	return slot != NONE && is_possible(p, slot, taker) &&
	       overlap(b, p, slot, taker) <= overlap(b, p, slot, giver);
}

static void move(struct balance *b, struct partition *p, uint32_t giver, uint32_t taker)
{
	struct balance_load *less = &b->brokers[giver].is.after;
	struct balance_load *more = &b->brokers[taker].is.after;
	uint32_t slot = find_slot(p->to, p->cnt, giver);

	PRE(slot < p->cnt);
	p->to[slot] = (uint8_t)taker;
	less->replicas--;
	more->replicas++;
	less->leaders -= !slot;
	more->leaders += !slot;
	less->bytes -= p->bytes;
	more->bytes += p->bytes;
	b->has_changed = true;
}

/* ---- Hosts and racks ---- */

static bool is_spread(const struct balance *b, const struct partition *p)
{
	uint32_t hosts = 0, racks = 0;

	for (unsigned i = 0; i < p->cnt; i++) {
		bool is_new_host = true, is_new_rack = true;

		for (unsigned k = 0; k < i; k++) {
			is_new_host &= b->brokers[p->to[k]].host != b->brokers[p->to[i]].host;
			is_new_rack &= b->brokers[p->to[k]].rack != b->brokers[p->to[i]].rack;
		}
		hosts += is_new_host;
		racks += is_new_rack;
	}
	return hosts == MIN((uint32_t)p->cnt, b->host_cnt) &&
	       racks == MIN((uint32_t)p->cnt, b->rack_cnt);
}

/* Makes the move that gains the most. Among equals, it is the one that evens out the replica counts
 * the most. Returns false if no move gains anything. */
static bool spread(struct balance *b, struct partition *p)
{
	uint32_t giver = NONE, taker = NONE;
	int64_t best_gap = 0;
	int best_gain = 0;

	for (uint32_t slot = 0; slot < p->cnt; slot++) {
		unsigned now = overlap(b, p, slot, p->to[slot]);

		for (uint32_t i = 0; now && i < b->broker_cnt; i++, b->work++) {
			int gain = (int)now - (int)overlap(b, p, slot, i);
			int64_t gap = (int64_t)b->brokers[p->to[slot]].is.after.replicas -
				      (int64_t)b->brokers[i].is.after.replicas;

			if (gain < MAX(best_gain, 1) || (gain == best_gain && gap <= best_gap) ||
			    !is_possible(p, slot, i))
				continue;
			best_gain = gain;
			best_gap = gap;
			giver = p->to[slot];
			taker = i;
		}
	}
	if (best_gain)
		move(b, p, giver, taker);
	return best_gain;
}

/* ---- Replicas, bytes and leaders ---- */

static struct pair *pair_of(const struct balance *b, uint32_t giver, uint32_t taker)
{
	return &b->pairs[giver * b->broker_cnt + taker];
}

static struct partition *listed(const struct balance *b, uint32_t broker, uint32_t idx)
{
	return &b->parts[b->lists[b->brokers[broker].first + idx]];
}

/* The next partition in the giver's list, or NULL. */
static struct partition *next_offer(struct balance *b, uint32_t giver, uint32_t taker)
{
	struct pair *pair = pair_of(b, giver, taker);

	b->work++;
	return pair->front < b->brokers[giver].cnt ? listed(b, giver, pair->front++) : NULL;
}

static void give_replica(struct balance *b, uint32_t giver, uint32_t taker)
{
	struct partition *p = next_offer(b, giver, taker);

	while (p && !can_move(b, p, giver, taker))
		p = next_offer(b, giver, taker);
	if (p)
		move(b, p, giver, taker);
}

static void give_leader(struct balance *b, uint32_t giver, uint32_t taker)
{
	struct partition *p;

	while ((p = next_offer(b, giver, taker))) {
		uint32_t slot = find_slot(p->to, p->cnt, taker);

		if (p->to[0] != giver || slot == NONE)
			continue;
		p->to[0] = (uint8_t)taker;
		p->to[slot] = (uint8_t)giver;
		b->brokers[giver].is.after.leaders--;
		b->brokers[taker].is.after.leaders++;
		b->has_changed = true;
		return;
	}
}

/* The smallest partition that the giver can give, or NULL. */
static struct partition *smallest_offer(struct balance *b, uint32_t giver, uint32_t taker)
{
	struct pair *pair = pair_of(b, giver, taker);

	for (uint32_t cnt = b->brokers[giver].cnt; pair->back < cnt; pair->back++, b->work++) {
		struct partition *p = listed(b, giver, cnt - 1 - pair->back);

		if (can_move(b, p, giver, taker))
			return p;
	}
	return NULL;
}

/*
 * The heavy broker gives the largest replica that clearly narrows the gap. Unless it has more
 * replicas, it takes the light broker's smallest one in exchange. An exchange of two replicas of
 * similar size is not worth the copying.
 */
static void give_bytes(struct balance *b, uint32_t heavy, uint32_t light)
{
	const struct balance_load *more = &b->brokers[heavy].is.after;
	const struct balance_load *less = &b->brokers[light].is.after;
	bool is_exchange = more->replicas <= less->replicas;
	struct partition *small = is_exchange ? smallest_offer(b, light, heavy) : NULL, *large;
	uint64_t returned = small ? small->bytes : 0, gap = more->bytes - less->bytes;

	while ((small || !is_exchange) && (large = next_offer(b, heavy, light)) &&
	       large->bytes - large->bytes / 4 > returned) {
		if (large->bytes - returned > gap - gap / 4 || !can_move(b, large, heavy, light))
			continue;
		move(b, large, heavy, light);
		if (small)
			move(b, small, light, heavy);
		return;
	}
	pair_of(b, heavy, light)->front = b->brokers[heavy].cnt;
}

static uint64_t weight(const struct balance *b, uint32_t broker)
{
	const struct balance_load *load = &b->brokers[broker].is.after;

	if (b->goal == GOAL_BYTES)
		return load->bytes;
	return b->goal == GOAL_LEADERS ? load->leaders : load->replicas;
}

/* The lightest broker that is light enough, and that may still accept something from the giver. */
static uint32_t find_taker(const struct balance *b, uint32_t giver)
{
	uint64_t slack = b->goal == GOAL_BYTES ? b->slack_bytes : 1;
	uint32_t taker = NONE;

	for (uint32_t i = 0; i < b->broker_cnt; i++)
		if (weight(b, i) + slack < weight(b, giver) &&
		    pair_of(b, giver, i)->front < b->brokers[giver].cnt &&
		    (taker == NONE || weight(b, i) < weight(b, taker)))
			taker = i;
	return taker;
}

/* Tries one move from the heaviest broker. Returns false at the end of the pass. */
static bool even_out(struct balance *b)
{
	uint32_t giver = NONE, taker;

	b->work += b->broker_cnt;
	for (uint32_t i = 0; i < b->broker_cnt; i++)
		if (!b->brokers[i].is_done && (giver == NONE || weight(b, i) > weight(b, giver)))
			giver = i;
	if (giver == NONE)
		return false;
	taker = find_taker(b, giver);
	if (taker == NONE)
		b->brokers[giver].is_done = true;
	else if (b->goal == GOAL_REPLICAS)
		give_replica(b, giver, taker);
	else if (b->goal == GOAL_BYTES)
		give_bytes(b, giver, taker);
	else
		give_leader(b, giver, taker);
	return true;
}

/* ---- Passes ---- */

static void clear_lists(struct balance *b)
{
	uint32_t first = 0;

	memset(b->pairs, 0, sizeof(*b->pairs) * b->broker_cnt * b->broker_cnt);
	for (struct broker *each = b->brokers; each < b->brokers + b->broker_cnt; each++) {
		each->first = first;
		each->cnt = 0;
		each->is_done = false;
		first += (uint32_t)each->is.after.replicas;
	}
}

static void list_partition(struct balance *b, uint32_t idx)
{
	const struct partition *p = &b->parts[idx];

	for (unsigned i = 0; i < p->cnt && (!i || b->goal != GOAL_LEADERS); i++) {
		struct broker *broker = &b->brokers[p->to[i]];

		b->lists[broker->first + broker->cnt++] = idx;
	}
}

static void list_moves(struct balance *b)
{
	for (uint32_t i = 0; i < b->part_cnt; i++) {
		const struct partition *p = &b->parts[i];

		if (p->cnt && (p->to[0] != p->from[0] || copy_cnt(p)))
			b->lists[b->move_cnt++] = i;
	}
}

/* The first three goals affect each other, so they form one round. Leaders affect none of them. */
static void end_pass(struct balance *b)
{
	b->stage = STAGE_COUNT;
	b->cursor = 0;
	if (b->goal < GOAL_BYTES) {
		b->goal++;
		return;
	}
	if (b->has_changed && ++b->round < ROUNDS_MAX) {
		b->goal = b->goal == GOAL_BYTES ? GOAL_SPREAD : GOAL_LEADERS;
	} else {
		b->goal++;
		b->round = 0;
	}
	b->has_changed = false;
	if (b->goal == GOAL_NONE)
		list_moves(b);
}

/* Returns false at the end of the pass. */
static bool advance(struct balance *b)
{
	b->work += FACTOR_MAX;
	if (b->goal == GOAL_SPREAD) {
		struct partition *p = &b->parts[b->cursor];

		if (b->cursor == b->part_cnt)
			return false;
		b->cursor += is_spread(b, p) || !spread(b, p);
	} else if (b->stage == STAGE_COUNT) {
		clear_lists(b);
		b->stage = STAGE_LIST;
	} else if (b->stage == STAGE_MOVE) {
		return even_out(b);
	} else if (b->cursor == b->part_cnt) {
		b->stage = STAGE_MOVE;
	} else {
		list_partition(b, b->goal == GOAL_BYTES ? b->by_size[b->cursor].idx : b->cursor);
		b->cursor++;
	}
	return true;
}

bool balance_step(struct balance *b)
{
	if (!b->has_begun)
		begin(b);
	for (b->work = 0; b->goal != GOAL_NONE && b->work < STEP_WORK;)
		if (!advance(b))
			end_pass(b);
	return b->goal == GOAL_NONE;
}

/* ---- Output ---- */

uint32_t balance_move_cnt(const struct balance *b)
{
	PRE(b->goal == GOAL_NONE);
	return b->move_cnt;
}

void balance_get_move(const struct balance *b, uint32_t idx, struct balance_move *ret)
{
	const struct partition *p;

	PRE(idx < balance_move_cnt(b));
	p = &b->parts[b->lists[idx]];
	*ret = (struct balance_move){ .to.partition = p->number,
				      .copy_cnt = copy_cnt(p),
				      .bytes = p->bytes };
	memcpy(ret->to.topic_id, b->topics[p->topic].id, 16);
	for (unsigned i = 0; i < p->cnt; i++) {
		ret->from[i] = b->brokers[p->from[i]].is.node;
		ret->to.nodes[i] = b->brokers[p->to[i]].is.node;
	}
}

const struct balance_broker *balance_broker_at(const struct balance *b, uint32_t idx)
{
	return idx < b->broker_cnt ? &b->brokers[idx].is : NULL;
}

bool balance_is_current(const struct metadata *md, const struct balance_move *m)
{
	const struct metadata_topic *t = metadata_find_topic_id(md, m->to.topic_id);
	const struct metadata_partition *mp = t ? &t->partitions[m->to.partition] : NULL;
	uint32_t nodes[FACTOR_MAX];

	return mp && !mp->leaving && get_staying(mp, nodes) &&
	       !memcmp(nodes, m->from, sizeof(nodes));
}
