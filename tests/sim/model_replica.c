/*
 * Model test of the replicas of one partition in virtual time. Fetches, responses and proposals are
 * lost, delayed, duplicated and reordered. Brokers are killed, lose power and their unsynced data,
 * pause, run out of disk space, lose their disk or wait for it, or keep leading while isolated.
 * Leaders and replicas also change at random. A model controller maintains the metadata by the
 * rules of docs/internals/replication.md, and each broker learns of changes with a delay.
 *
 * These invariants must hold at all times:
 * - Records below a high watermark are the same on all replicas, and never change.
 * - A new leader has all of those records.
 * - Every in-sync replica shows all acknowledged records, unless its read barrier is pending.
 * - Records acknowledged by fsync survive a power loss on all replicas.
 * - If the topic syncs, at most as many members as the slack lack a committed record on their disk.
 *   Those records survive a power loss on all replicas, together with the loss of one disk.
 *
 * When the faults stop, appends must succeed, and all replicas must rejoin the ISR under load. A
 * stalled drive must then delay no commit, if the slack allows that.
 */
#include "tests/sim/model_replica.h"
#include "tests/lib/fixtures/part.h"
#include "tests/lib/fixtures/seeds.h"

#include <string.h>
#include <sys/mman.h>

#define SEEDS 1500
#define STEPS 3000U
#define CALM_STEPS 1500U
#define LAG_MS 300
#define ASK_MS 1000 /* a follower repeats a fetch after this long without a response */

static const char *const rare_names[RARE_CNT] = {
	"logs cut",
	"logs begun anew",
	"appends to a leader that was deposed and did not know",
	"marked members that caught up",
	"members taken back that had died meanwhile",
	"members dropped since they lagged",
	"elections among marked members only",
	"of these, committed records lost that nobody had synced",
	"replicas removed",
	"leaders that gave up since their disk was full",
	"steps in which a member had not synced a committed record",
	"quorums that a leader reported",
	"elections without a missing member",
	"the same, where a survivor lacked committed records",
	"disks lost",
	"power losses after which a member never returned",
};
static uint64_t *rare; /* shared by all processes */

void model_count(enum rare what)
{
	__atomic_add_fetch(&rare[what], 1, __ATOMIC_RELAXED);
}

/* ---- Messages ---- */

static void send(struct world *w, uint32_t from, const struct packet *p)
{
	unsigned copies = w->is_calm || below(w, 20) ? 1 : 2;

	if (!w->is_calm && (w->cut[from][p->to] || !below(w, 15)))
		return;
	for (unsigned i = 0; i < PACKETS && copies; i++) {
		struct packet *q = &w->packets[i];

		if (q->at_ms)
			continue;
		*q = *p;
		/* After the faults stop, messages arrive in order. */
		q->at_ms = w->now_ms + 3;
		if (!w->is_calm)
			q->at_ms += (int64_t)below(w, below(w, 10) ? 6 : 200);
		copies--;
	}
	CHECK(!copies || !w->is_calm);
}

/* ---- Invariants ---- */

/*
 * Whether the end offset that this replica reports covers all acknowledged records. A leader that
 * cannot commit reports the high watermark that it has.
 */
static bool shows_answered(const struct world *w, const struct replica *r)
{
	return r->watermark >= w->answered || replica_is_unsure(r) ||
	       (replica_leads(r) && replica_sound_cnt(r) < r->set.min_insync);
}

static void check_shown(struct world *w)
{
	struct replica_set *s = controller_set(w);

	for (unsigned i = 0; i < s->cnt && w->is_exact; i++) {
		const struct node *n = &w->nodes[s->v[i].node - 1];

		if (s->v[i].in_sync && !s->v[i].is_marked && n->is_open && !n->is_stale)
			CHECK(shows_answered(w, &n->r));
	}
}

static void check_slack(struct world *w)
{
	const struct replica_set *s = controller_set(w);
	unsigned behind = 0;

	for (unsigned i = 0; w->syncs && i < s->cnt; i++)
		behind += s->v[i].in_sync && (!s->v[i].is_marked || s->v[i].has_synced) &&
			  w->nodes[s->v[i].node - 1].stable < w->agreed_cnt;
	CHECK(behind <= s->slack);
	if (behind)
		model_count(RARE_SLACK_USED);
}

static void check_node(struct world *w, struct node *n)
{
	const struct replica *r = &n->r;

	if (!n->is_open || n->is_stale)
		return;
	CHECK(r->watermark <= n->end);
	for (int64_t i = MAX(n->checked, n->start); i < r->watermark; i++) {
		if (i >= w->agreed_cnt) {
			CHECK(i == w->agreed_cnt);
			CHECK(w->place[n->log[i].number] == i);
			w->agreed[w->agreed_cnt++] = n->log[i];
		}
		CHECK(is_same(&w->agreed[i], &n->log[i]));
	}
	n->checked = MAX(n->checked, r->watermark);
	if (!replica_leads(r))
		return;
	CHECK(r->synced <= r->watermark);
	w->answered = MAX(w->answered, r->watermark);
	/* If the topic syncs, even the loss of all power must keep the committed records. */
	w->synced = MAX(w->synced, r->syncs ? r->watermark : replica_stable_end(r));
}

static void check_new_leader(const struct world *w, const struct node *n)
{
	if (n->is_stale)
		return;
	CHECK(n->end >= w->agreed_cnt);
	for (int64_t i = n->start; i < w->agreed_cnt; i++)
		CHECK(is_same(&w->agreed[i], &n->log[i]));
}

static void check_told(struct world *w, const struct node *n, int64_t watermark)
{
	if (n->is_stale || watermark < 0)
		return;
	if (watermark < n->r.elected_end) {
		/* This is allowed only while nothing can be committed. */
		CHECK(replica_sound_cnt(&n->r) < n->r.set.min_insync);
		return;
	}
	if (n->r.set.epoch == controller_set(w)->epoch)
		CHECK(watermark >= w->told);
	w->told = MAX(w->told, watermark);
}

/* ---- Logs ---- */

static int32_t epoch_before(const struct node *n, int64_t end)
{
	return end > n->start && end <= n->end ? n->log[end - 1].epoch : -1;
}

static void on_log(struct world *w, struct node *n)
{
	CHECK(n->start <= n->end && n->stable <= n->end);
	replica_on_log(&n->r, n->start, n->end, n->stable);
	n->is_touched = true;
	check_node(w, n);
}

/* Truncates the log to `end`. Records appended after it start out unsynced. */
static void cut_log(struct node *n, int64_t end)
{
	n->end = end;
	n->stable = MIN(n->stable, end);
	n->checked = MIN(n->checked, end);
	n->sync_ms = -1;
}

/* Finds the newest epoch that is not above `epoch`, and its end offset. */
static void find_epoch_end(const struct node *n, int32_t epoch, int32_t *ret_epoch,
			   int64_t *ret_end)
{
	int64_t end = n->end;

	while (end > n->start && n->log[end - 1].epoch > epoch)
		end--;
	*ret_epoch = epoch_before(n, end);
	*ret_end = end;
}

static void sync_step(struct world *w, struct node *n)
{
	if (n->sync_ms >= 0 && w->now_ms >= MAX(n->sync_ms, n->stall_ms)) {
		n->stable = n->sync_end;
		n->sync_ms = -1;
		n->asked_ms = INT64_MIN;
		on_log(w, n);
	}
	if (n->sync_ms < 0 && (replica_wants_sync(&n->r) || (!w->is_calm && !below(w, 500)))) {
		n->sync_ms = w->now_ms + (w->is_calm ? 15 : (int64_t)below(w, w->sync_ms));
		n->sync_end = n->end;
	}
}

static bool is_full(const struct world *w, const struct node *n)
{
	return w->now_ms < n->full_ms;
}

/* ---- Leaders ---- */

static void append(struct world *w, struct node *n)
{
	unsigned insync;

	if (n->end >= RECORDS - 1 || w->number >= RECORDS - 1)
		return;
	if (replica_check(&n->r, &insync)) {
		/* The leader may have to step down. */
		n->is_touched = true;
		return;
	}
	if (n->r.set.epoch != controller_set(w)->epoch)
		model_count(RARE_DEPOSED);
	w->place[++w->number] = n->end;
	n->log[n->end++] = (struct record){ n->r.set.epoch, w->number };
	if (!below(w, 20))
		replica_want_stable(&n->r, n->end);
	on_log(w, n);
}

static void answer(struct world *w, struct node *n, const struct replica_fetch *f)
{
	struct packet p = { .kind = ANSWER, .to = f->node };
	struct replica_answer *a = &p.answer;
	int32_t cut_epoch;
	int64_t cut_end, from;

	n->is_kept[f->node - 1] = false;
	find_epoch_end(n, f->last_epoch, &cut_epoch, &cut_end);
	if (!replica_on_fetch(&n->r, w->now_ms, f, epoch_before(n, f->end), cut_epoch, cut_end, a))
		return;
	n->is_touched = true;
	/* The follower's log has been compared with the leader's, or is empty. */
	if (!a->is_cut && (f->end > n->start || !f->end) && f->epoch >= w->lost_epoch)
		w->nodes[f->node - 1].is_stale = false;
	check_node(w, n);
	if (!a->is_cut && !replica_has_news(&n->r, f)) {
		n->is_kept[f->node - 1] = true;
		n->kept[f->node - 1] = *f;
		return;
	}
	check_told(w, n, a->watermark);
	from = MAX(a->end, a->start);
	while (!a->is_cut && replica_is_fed(&n->r, f) && p.cnt < BATCH && from + p.cnt < n->end) {
		p.records[p.cnt] = n->log[from + p.cnt];
		p.cnt++;
	}
	send(w, id_of(w, n), &p);
}

static void lead(struct world *w, struct node *n)
{
	struct packet p = { .kind = PROPOSAL };

	for (unsigned i = 0; i < NODES; i++)
		if (n->is_kept[i] && replica_has_news(&n->r, &n->kept[i]))
			answer(w, n, &n->kept[i]);
	if (!below(w, 500)) {
		/* Apply retention. */
		int64_t to = MIN(n->r.watermark, n->stable) - (int64_t)below(w, 50);

		n->start = MAX(n->start, to);
		on_log(w, n);
	}
	if (!n->is_touched && w->now_ms < replica_deadline(&n->r))
		return;
	if (replica_propose(&n->r, w->now_ms, &p.proposal))
		send(w, id_of(w, n), &p);
	n->is_touched = false;
	CHECK(replica_deadline(&n->r) > w->now_ms);
	check_node(w, n);
}

/* ---- Followers ---- */

static void ask(struct world *w, struct node *n)
{
	struct packet p = { .kind = FETCH, .to = n->r.set.leader };

	if (n->asked_ms != INT64_MIN && w->now_ms - n->asked_ms < (w->is_calm ? ASK_MS : 50))
		return;
	n->asked_ms = w->now_ms;
	if (replica_fetch(&n->r, epoch_before(n, n->end), &p.fetch))
		send(w, id_of(w, n), &p);
}

static void on_answer(struct world *w, struct node *n, const struct packet *p)
{
	const struct replica_answer *a = &p->answer;
	int32_t epoch;
	int64_t own_end, to;

	find_epoch_end(n, a->cut_epoch, &epoch, &own_end);
	to = replica_on_answer(&n->r, a, epoch_before(n, n->end), own_end);
	if (to < 0)
		return;
	if (to == a->start && (to != n->start || to != n->end)) {
		if (to)
			model_count(RARE_ANEW);
		n->start = to;
		cut_log(n, to);
		n->stable = to;
	} else if (to < n->end) {
		model_count(RARE_CUT);
		/* Visible records may be truncated only if all replicas have lost them. */
		CHECK(to >= n->r.watermark || n->is_stale);
		cut_log(n, to);
	}
	/* A full disk may still accept a few records. */
	for (unsigned i = 0; i < p->cnt && (!is_full(w, n) || below(w, 4)); i++)
		n->log[n->end++] = p->records[i];
	if (!a->is_cut && a->epoch >= w->lost_epoch)
		n->is_stale = false;
	on_log(w, n);
	if (!a->is_cut)
		replica_on_watermark(&n->r, a->watermark);
	n->start = MAX(n->start, MIN(a->start, MIN(n->r.watermark, n->stable)));
	on_log(w, n);
	n->asked_ms = INT64_MIN;
}

/* ---- Starting and stopping brokers ---- */

static void learn(struct world *w, struct node *n)
{
	const struct replica_set *s = &w->sets[n->known];
	bool led = replica_leads(&n->r);
	int32_t epoch = n->r.set.epoch;
	uint32_t id = id_of(w, n);

	replica_on_set(&n->r, s, s->leader == n->r.self ? n->peers : NULL, w->now_ms);
	n->is_touched = true;
	n->asked_ms = INT64_MIN;
	if (!controller_member(&w->sets[n->known], id) && n->end) {
		n->start = 0;
		cut_log(n, 0);
		if (n->is_open)
			on_log(w, n);
	}
	if (replica_leads(&n->r) && (!led || s->epoch != epoch) &&
	    s->epoch == controller_set(w)->epoch)
		check_new_leader(w, n);
	check_node(w, n);
}

static void start(struct world *w, struct node *n)
{
	n->is_up = true;
	n->incarnation++;
	n->still_ms = n->away_ms = 0;
	n->open_ms = w->now_ms + (int64_t)below(w, 20);
	n->sync_ms = -1;
	memset(n->is_kept, 0, sizeof(n->is_kept));
	replica_init(&n->r, id_of(w, n), n->incarnation, LAG_MS);
	replica_on_flush(&n->r, w->syncs, w->seed % 8 == 5 ? 1 : w->seed % 8 == 6 ? 5 : 0);
	controller_on_start(w, n);
	learn(w, n);
}

static void die(struct world *w, struct node *n, bool has_power)
{
	if (n->is_open)
		n->watermark = w->is_exact ? n->r.watermark
					   : (int64_t)below(w, (uint64_t)n->r.watermark + 1);
	n->is_up = n->is_open = false;
	if (has_power)
		return;
	n->has_lost = true;
	cut_log(n, n->stable + (int64_t)below(w, (uint64_t)(n->end - n->stable) + 1));
}

static void node_step(struct world *w, struct node *n)
{
	if (!n->is_up || w->now_ms < n->still_ms)
		return;
	if (w->now_ms >= n->away_ms) {
		n->silent_ms = w->now_ms;
		while (n->known < w->set_cnt - 1 && !below(w, 3)) {
			/* Learn the next version, or skip to the newest as with a snapshot. */
			n->known = below(w, 10) ? n->known + 1 : w->set_cnt - 1;
			learn(w, n);
		}
	}
	if (!n->is_open && w->now_ms >= n->open_ms) {
		n->is_open = true;
		on_log(w, n);
		replica_on_watermark(&n->r, n->watermark);
	}
	if (!n->is_open)
		return;
	sync_step(w, n);
	replica_on_disk(&n->r, is_full(w, n));
	if (replica_leads(&n->r))
		lead(w, n);
	else
		ask(w, n);
}

/* Returns the next message that is due, or NULL if there is none. */
static struct packet *next_packet(struct world *w)
{
	struct packet *next = NULL;

	for (unsigned i = 0; i < PACKETS; i++) {
		struct packet *p = &w->packets[i];

		if (p->at_ms && p->at_ms <= w->now_ms && (!next || p->at_ms < next->at_ms) &&
		    (!p->to || w->nodes[p->to - 1].still_ms <= w->now_ms))
			next = p;
	}
	return next;
}

static void deliver(struct world *w)
{
	for (struct packet *at; (at = next_packet(w));) {
		struct packet p = *at;
		struct node *n = p.to ? &w->nodes[p.to - 1] : NULL;

		at->at_ms = 0;
		if (!n)
			controller_on_proposal(w, &p.proposal);
		else if (n->is_open && p.kind == FETCH)
			answer(w, n, &p.fetch);
		else if (n->is_open)
			on_answer(w, n, &p);
	}
}

/* Whether the promise of durability covers the loss of any one disk now. */
static bool may_lose_disk(struct world *w)
{
	const struct replica_set *s = controller_set(w);
	unsigned cnt = 0;

	for (unsigned i = 0; i < s->cnt; i++) {
		if (s->v[i].in_sync && s->v[i].is_marked && !s->v[i].has_synced)
			return false;
		cnt += s->v[i].in_sync;
	}
	return w->syncs && cnt >= 2 && s->min_insync >= 2;
}

static void replace_disk(struct world *w, struct node *n)
{
	model_count(RARE_DISK_LOST);
	die(w, n, false);
	n->is_blank = true;
	n->start = n->watermark = 0;
	cut_log(n, 0);
	start(w, n);
}

static void fault(struct world *w)
{
	struct node *n = &w->nodes[below(w, NODES)];
	uint64_t a = below(w, NODES + 1), b = below(w, NODES + 1);

	if (!below(w, w->power_one_in)) {
		/* A power loss of one broker, or of all brokers. */
		for (unsigned i = 0, all = !below(w, 3); i < NODES; i++)
			if ((all || n == &w->nodes[i]) && !w->nodes[i].has_lost)
				die(w, &w->nodes[i], false);
		if (!below(w, 4) && may_lose_disk(w))
			replace_disk(w, n);
		else if (below(w, 2))
			start(w, n);
		return;
	}
	switch (below(w, 10)) {
	case 0:
		if (n->is_up)
			die(w, n, true);
		if (below(w, 2))
			start(w, n);
		break;
	case 1:
		n->still_ms = w->now_ms + (int64_t)below(w, 240);
		n->away_ms = n->still_ms;
		break;
	case 2:
		n->away_ms = w->now_ms + (int64_t)below(w, 600);
		break;
	case 3:
		w->cut[a][b] = true;
		break;
	case 4:
		memset(w->cut, 0, sizeof(w->cut));
		break;
	case 5:
		n->full_ms = w->now_ms + (int64_t)below(w, 600);
		break;
	case 6:
		n->stall_ms = w->now_ms + (int64_t)below(w, 600);
		break;
	default:
		if (!n->is_up)
			start(w, n);
		break;
	}
}

static void step(struct world *w)
{
	w->now_ms += 1 + (int64_t)below(w, 3);
	if (!w->is_calm && !below(w, w->fault_one_in))
		fault(w);
	controller_step(w);
	for (unsigned i = 0; i < NODES; i++) {
		struct node *n = &w->nodes[i];

		node_step(w, n);
		if (n->is_open && w->now_ms >= n->still_ms && !w->is_quiet &&
		    (w->is_calm || !below(w, 3)))
			append(w, n);
	}
	deliver(w);
	check_shown(w);
	check_slack(w);
}

/* All brokers lose power, and one replica never returns. Returns it, or NULL if the others could
 * not continue without it. */
static struct node *lose_site(struct world *w, unsigned enough)
{
	const struct replica_set *s = controller_set(w);

	if (!may_lose_disk(w) || s->cnt <= enough || below(w, 2))
		return NULL;
	model_count(RARE_DISASTER);
	for (unsigned i = 0; i < NODES; i++)
		if (!w->nodes[i].has_lost)
			die(w, &w->nodes[i], false);
	return &w->nodes[s->v[below(w, s->cnt)].node - 1];
}

/*
 * Stops the faults and restarts dead brokers. Some may stay down if enough replicas remain and one
 * of them is eligible to lead.
 */
static void begin_calm(struct world *w)
{
	struct replica_set *s;
	unsigned up = 0, enough;
	bool can_lead = false;
	struct node *gone;

	w->is_calm = true;
	for (unsigned i = 0; i < PACKETS; i++) {
		if (w->packets[i].at_ms && w->packets[i].kind == PROPOSAL)
			controller_on_proposal(w, &w->packets[i].proposal);
		w->packets[i].at_ms = 0;
	}
	s = controller_set(w);
	/* The minimum may still rise as replicas join the ISR. */
	enough = w->is_min_set ? s->min_insync : s->cnt / 2 + 1;
	gone = lose_site(w, enough);
	for (unsigned i = 0; i < s->cnt; i++) {
		bool is_up = w->nodes[s->v[i].node - 1].is_up;

		up += is_up;
		can_lead |= is_up && s->v[i].in_sync && !s->v[i].is_marked;
	}
	for (unsigned i = 0; i < NODES; i++) {
		struct node *n = &w->nodes[i];

		if (!n->is_up && n != gone && !(can_lead && up >= enough))
			start(w, n);
		n->still_ms = n->away_ms = n->full_ms = n->stall_ms = 0;
		n->silent_ms = n->is_up ? w->now_ms : n->silent_ms;
	}
}

static void run_ms(struct world *w, int64_t ms)
{
	for (int64_t until = w->now_ms + ms; w->now_ms < until;)
		step(w);
}

/*
 * Checks that all live replicas are in sync. A new append must be committed, and synced on request,
 * well within the retry interval. This shows that no step waits for a timer.
 */
static void check_progress(struct world *w)
{
	const struct replica_set *s = controller_set(w);
	struct node *leader = &w->nodes[s->leader - 1];
	unsigned insync;

	CHECK(s->leader && leader->r.set.version == s->version);
	for (unsigned i = 0; i < s->cnt; i++) {
		CHECK(s->v[i].in_sync == w->nodes[s->v[i].node - 1].is_up);
		CHECK(!s->v[i].in_sync || !s->v[i].is_marked);
	}
	w->is_quiet = true;
	run_ms(w, 2 * ASK_MS);
	CHECK(!replica_check(&leader->r, &insync) && s->slack == s->wanted_slack);
	if (s->slack && leader->r.flush_cnt != 1)
		w->nodes[s->v[below(w, s->cnt)].node - 1].stall_ms = w->now_ms + ASK_MS / 4 + 10;
	append(w, leader);
	run_ms(w, ASK_MS / 4);
	CHECK(leader->r.watermark == leader->end);
	replica_want_stable(&leader->r, leader->end);
	run_ms(w, ASK_MS / 4);
	CHECK(leader->r.synced == leader->end);
}

static void begin(struct world *w)
{
	w->now_ms = 1;
	w->is_exact = below(w, 4);
	w->syncs = below(w, 3);
	w->fault_one_in = below(w, 3) ? 40 : 10;
	w->power_one_in = below(w, 2) ? 3 : 20;
	w->sync_ms = (uint64_t[]){ 10, 60, 800 }[below(w, 3)];
	controller_begin(w);
	for (unsigned i = 0; i < NODES; i++)
		start(w, &w->nodes[i]);
}

static void run_seed(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));

	if (!w)
		abort();
	w->seed = seed;
	w->rnd = seed * 0x9e3779b97f4a7c15ULL | 1;
	begin(w);
	for (unsigned i = 0; i < STEPS; i++)
		step(w);
	begin_calm(w);
	for (unsigned i = 0; i < CALM_STEPS; i++)
		step(w);
	check_progress(w);
	free(w);
}

int main(int argc, char **argv)
{
	int r;

	rare = mmap(NULL, RARE_CNT * sizeof(*rare), PROT_READ | PROT_WRITE,
		    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (rare == MAP_FAILED)
		return 1;
	r = seeds_main(argc, argv, part_if_short(SEEDS), run_seed);
	for (unsigned i = 0; i < RARE_CNT; i++) {
		printf("# %s: %llu\n", rare_names[i], (unsigned long long)rare[i]);
		/* A single seed need not cover every event. */
		if (!rare[i] && argc < 2)
			r = 1;
	}
	return r;
}
