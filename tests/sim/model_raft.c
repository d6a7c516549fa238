/*
 * Model test of a Raft cluster in virtual time. Messages are lost, delayed, duplicated and
 * reordered. Links are cut in one or both directions. Processes crash and lose unsaved state, the
 * membership changes, and logs are compacted.
 *
 * At all times, there must be at most one leader per term, and all nodes must apply the same
 * entries in the same order. When the faults stop, the members must commit a new entry.
 */
#include "lib/base/hash.h"
#include "raft/core/raft.h"
#include "tests/lib/fixtures/part.h"
#include "tests/lib/fixtures/seeds.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define SEEDS 1000
#define NODES 6U
#define FOUNDERS 3U
#define STEPS 4000U
#define ENTRIES 8192U
#define ELECTION_MS 100
#define HEARTBEAT_MS 20
#define SNAP_LEN 24U /* a snapshot is the checksum of all applied entries, three times */
#define PIECE_LEN 8U

/* Rare events that a batch of seeds must cover for the checks to be meaningful. */
enum rare {
	RARE_ELECTION,
	RARE_TRUNCATION,
	RARE_SNAPSHOT,
	RARE_MEMBERS,
	RARE_LOST_VOTE,
	RARE_DEPOSED,
	RARE_FAILED_WRITE,
	RARE_CNT
};
static const char *const rare_names[RARE_CNT] = {
	"elections",	      "truncations",	       "snapshots installed",
	"changes of members", "terms lost by a death", "leaders deposed",
	"writes that failed",
};
static uint64_t *rare; /* shared by all processes */
static uint64_t seed_now;

struct stored {
	uint64_t term;
	enum raft_entry_kind kind;
	uint32_t len;
	uint8_t data[4 + 9 * NODES]; /* a membership entry is the longest */
};

/* A disk write in flight. */
struct job {
	struct job *next;
	int64_t at_ms;
	uint64_t save, term, vote; /* save is 0 for a write of entries */
	uint64_t write, from, cnt;
	struct stored entries[];
};

struct node {
	struct raft *raft; /* NULL while the node is down */
	int64_t deadline_ms;
	struct job *jobs, **last_job;
	int64_t busy_until_ms;
	/* On its disk: */
	uint64_t term, vote, snap_index, snap_term, snap_sum, cnt;
	struct raft_members snap_members;
	struct stored *log;
	/* The applied state, and a partially received snapshot. */
	uint64_t applied, sum;
	uint8_t coming[SNAP_LEN];
	bool was_leader;
};

struct packet {
	struct packet *next;
	int64_t at_ms;
	struct raft_message m;
	uint8_t piece[PIECE_LEN];
	struct raft_entry entries[];
};

struct world {
	uint64_t rnd;
	int64_t now_ms;
	struct node nodes[NODES + 1]; /* indexed by node ID */
	bool cut[NODES + 1][NODES + 1];
	struct packet *packets;
	bool is_calm;
	uint64_t disk_ms, fault_one_in; /* this seed's disk latency and fault rate */
	uint64_t leader_of[ENTRIES];	/* indexed by term */
	struct {
		uint64_t term, sum;
	} agreed[ENTRIES]; /* by log index; sum covers all entries up to it */
	uint64_t agreed_cnt, proposed;
};

#define CHECK(what)                                                                                \
	do {                                                                                       \
		if (!(what)) {                                                                     \
			fprintf(stderr, "seed %llu: %s:%d: %s\n", (unsigned long long)seed_now,    \
				__FILE__, __LINE__, #what);                                        \
			abort();                                                                   \
		}                                                                                  \
	} while (0)

static uint64_t below(struct world *w, uint64_t max)
{
	w->rnd ^= w->rnd >> 12;
	w->rnd ^= w->rnd << 25;
	w->rnd ^= w->rnd >> 27;
	return (w->rnd * 0x2545f4914f6cdd1dULL >> 11) % max;
}

static void count(enum rare what)
{
	__atomic_add_fetch(&rare[what], 1, __ATOMIC_RELAXED);
}

/* ---- Disks ---- */

static void job_put(struct world *w, struct node *n, struct job *j)
{
	n->busy_until_ms =
		MAX(n->busy_until_ms, w->now_ms) + (int64_t)below(w, w->is_calm ? 6 : w->disk_ms);
	j->at_ms = n->busy_until_ms;
	j->next = NULL;
	*n->last_job = j;
	n->last_job = &j->next;
}

static void job_do(struct node *n, const struct job *j)
{
	if (j->save) {
		n->term = j->term;
		n->vote = j->vote;
		return;
	}
	/* A snapshot that was installed in the meantime makes the write obsolete. */
	if (j->from <= n->snap_index || j->from > n->snap_index + n->cnt + 1)
		return;
	n->cnt = j->from - n->snap_index - 1;
	for (uint64_t i = 0; i < j->cnt; i++)
		n->log[n->cnt++] = j->entries[i];
	CHECK(n->cnt < ENTRIES);
}

static struct job *job_take(struct node *n)
{
	struct job *j = n->jobs;

	n->jobs = j->next;
	if (!n->jobs)
		n->last_job = &n->jobs;
	return j;
}

static void disk_step(struct world *w, struct node *n)
{
	while (n->jobs && n->jobs->at_ms <= w->now_ms) {
		struct job *j = job_take(n);

		if (!j->save && !w->is_calm && !below(w, 400)) {
			/* The write is lost, and so are the writes of entries queued after it. */
			while (n->jobs && !n->jobs->save)
				free(job_take(n));
			raft_on_failed(n->raft, w->now_ms);
			count(RARE_FAILED_WRITE);
			free(j);
			continue;
		}
		job_do(n, j);
		if (j->save)
			raft_on_saved(n->raft, j->save);
		else
			raft_on_written(n->raft, j->write, j->from + j->cnt - 1);
		free(j);
	}
}

/* ---- Actions that Raft requests ---- */

static void send(struct world *w, const struct raft_message *m)
{
	unsigned copies = w->is_calm || below(w, 20) ? 1 : 2;

	if (w->cut[m->from][m->to] || (!w->is_calm && !below(w, 12)))
		return;
	while (copies--) {
		struct packet *p = calloc(1, sizeof(*p) + m->entry_cnt * sizeof(p->entries[0]));
		struct node *from = &w->nodes[m->from];

		CHECK(p);
		p->m = *m;
		p->at_ms = w->now_ms + 1 + (int64_t)below(w, w->is_calm || below(w, 10) ? 8 : 150);
		for (unsigned i = 0; i < m->entry_cnt; i++) {
			p->entries[i] = m->entries[i];
			p->entries[i].data = malloc(m->entries[i].len + 1);
			CHECK(p->entries[i].data);
			if (m->entries[i].len)
				memcpy(p->entries[i].data, m->entries[i].data, m->entries[i].len);
		}
		p->m.entries = p->entries;
		if (m->kind == RAFT_SNAPSHOT) {
			CHECK(m->index == from->snap_index);
			memcpy(p->piece, &from->snap_sum, PIECE_LEN);
			p->m.data = p->piece;
			p->m.total = SNAP_LEN;
			p->m.len = m->offset < SNAP_LEN ? PIECE_LEN : 0;
		}
		p->next = w->packets;
		w->packets = p;
	}
}

static uint64_t sum_of(uint64_t sum, const struct raft_entry *e)
{
	uint64_t v[3] = { sum, e->term, e->len ? hash_xxh3(e->data, e->len) : 0 };

	return hash_xxh3(v, sizeof(v));
}

/* Applies the committed entries, and checks that all nodes apply the same sequence. */
static void apply(struct world *w, struct node *n, uint64_t commit)
{
	while (n->applied < commit) {
		const struct raft_entry *e = raft_entry_at(n->raft, n->applied + 1);

		CHECK(e);
		n->sum = sum_of(n->sum, e);
		n->applied++;
		CHECK(n->applied < ENTRIES);
		if (n->applied > w->agreed_cnt) {
			w->agreed_cnt = n->applied;
			w->agreed[n->applied].term = e->term;
			w->agreed[n->applied].sum = n->sum;
		}
		CHECK(w->agreed[n->applied].term == e->term);
		CHECK(w->agreed[n->applied].sum == n->sum);
	}
}

static void install(struct world *w, struct node *n, const struct raft_message *m)
{
	CHECK(m->offset + m->len <= SNAP_LEN);
	memcpy(n->coming + m->offset, m->data, m->len);
	if (m->offset + m->len < m->total)
		return;
	for (unsigned i = 0; i < SNAP_LEN; i += PIECE_LEN)
		CHECK(!memcmp(n->coming, n->coming + i, PIECE_LEN));
	memcpy(&n->sum, n->coming, sizeof(n->sum));
	CHECK(w->agreed[m->index].sum == n->sum);
	n->applied = n->snap_index = m->index;
	n->snap_term = m->log_term;
	n->snap_sum = n->sum;
	n->snap_members = m->members;
	n->cnt = 0;
	raft_on_installed(n->raft, m->index, m->log_term, &m->members);
	count(RARE_SNAPSHOT);
}

static void write_entries(struct world *w, struct node *n, const struct raft_update *u)
{
	uint64_t cnt = u->write_to - u->write_from + 1;
	struct job *j = calloc(1, sizeof(*j) + cnt * sizeof(j->entries[0]));

	CHECK(j);
	j->write = u->write;
	j->from = u->write_from;
	j->cnt = cnt;
	for (uint64_t i = 0; i < cnt; i++) {
		const struct raft_entry *e = raft_entry_at(n->raft, u->write_from + i);

		j->entries[i] = (struct stored){ .term = e->term, .kind = e->kind, .len = e->len };
		if (e->len)
			memcpy(j->entries[i].data, e->data, e->len);
	}
	if (u->write_from <= n->snap_index + n->cnt)
		count(RARE_TRUNCATION);
	job_put(w, n, j);
}

static void check_leader(struct world *w, struct node *n, uint64_t id)
{
	uint64_t term = raft_term(n->raft);
	bool leads = raft_role(n->raft) == RAFT_LEADER;

	CHECK(term < ENTRIES);
	if (leads) {
		CHECK(!w->leader_of[term] || w->leader_of[term] == id);
		if (!w->leader_of[term])
			count(RARE_ELECTION);
		w->leader_of[term] = id;
	} else if (n->was_leader) {
		count(RARE_DEPOSED);
	}
	n->was_leader = leads;
}

static void serve(struct world *w, struct node *n, uint64_t id)
{
	struct raft_update u;

	for (;;) {
		raft_take(n->raft, &u);
		check_leader(w, n, id);
		for (unsigned i = 0; i < u.message_cnt; i++)
			send(w, &u.messages[i]);
		if (u.save) {
			struct job *j = calloc(1, sizeof(*j));

			CHECK(j);
			j->save = u.save;
			j->term = u.term;
			j->vote = u.vote;
			job_put(w, n, j);
		}
		if (u.write_from)
			write_entries(w, n, &u);
		apply(w, n, u.commit);
		if (!u.piece)
			break;
		install(w, n, u.piece);
	}
	n->deadline_ms = raft_deadline(n->raft);
}

/* ---- Starting and stopping nodes ---- */

static void start(struct world *w, uint64_t id)
{
	struct node *n = &w->nodes[id];
	struct raft_options o = { .id = id,
				  .seed = below(w, UINT64_MAX),
				  .election_ms = ELECTION_MS,
				  .heartbeat_ms = HEARTBEAT_MS };

	n->raft = raft_new(&o, w->now_ms, n->term, n->vote, n->snap_index, n->snap_term,
			   &n->snap_members);
	CHECK(n->raft);
	for (uint64_t i = 0; i < n->cnt; i++)
		CHECK(!raft_load(n->raft, n->log[i].term, n->log[i].kind, n->log[i].data,
				 n->log[i].len));
	n->applied = n->snap_index;
	n->sum = n->snap_sum;
	n->was_leader = false;
	n->busy_until_ms = w->now_ms;
	serve(w, n, id);
}

static void die(struct world *w, struct node *n)
{
	/* A prefix of the writes in flight reaches the disk. */
	for (uint64_t keep = below(w, 4); n->jobs; keep -= keep > 0) {
		struct job *j = job_take(n);

		if (keep)
			job_do(n, j);
		else if (j->save)
			count(RARE_LOST_VOTE);
		free(j);
	}
	raft_free(n->raft);
	n->raft = NULL;
	/* Some of the other nodes notice the crash. */
	for (uint64_t id = 1; id <= NODES; id++)
		if (w->nodes[id].raft && below(w, 2)) {
			raft_on_gone(w->nodes[id].raft, w->now_ms, (uint64_t)(n - w->nodes));
			w->nodes[id].deadline_ms = raft_deadline(w->nodes[id].raft);
		}
}

static void compact(struct node *n)
{
	uint64_t index = MIN(n->applied, n->snap_index + n->cnt), sum = n->snap_sum;
	struct raft_members members = n->snap_members;
	uint64_t cnt = index - n->snap_index;

	if (!cnt || n->jobs)
		return;
	for (uint64_t i = 0; i < cnt; i++) {
		const struct raft_entry *e = raft_entry_at(n->raft, n->snap_index + 1 + i);

		sum = sum_of(sum, e);
		if (e->kind == RAFT_MEMBERS)
			CHECK(!raft_members_decode(e->data, e->len, &members));
	}
	n->snap_term = n->log[cnt - 1].term;
	n->snap_index = index;
	n->snap_sum = sum;
	n->snap_members = members;
	n->cnt -= cnt;
	memmove(n->log, n->log + cnt, n->cnt * sizeof(*n->log));
	raft_compact(n->raft, index);
}

static void change_members(struct world *w, struct node *n)
{
	struct raft_members m = *raft_members(n->raft);
	uint64_t id = 1 + below(w, NODES), index, term;
	unsigned i = 0;

	while (i < m.cnt && m.v[i].id != id)
		i++;
	if (i == m.cnt) {
		m.v[m.cnt].id = id;
		m.v[m.cnt++].votes = !below(w, 3);
	} else if (!m.v[i].votes) {
		m.v[i].votes = true;
	} else {
		m.v[i] = m.v[--m.cnt];
	}
	if (m.cnt < 2)
		return;
	if (!raft_propose_members(n->raft, &m, &index, &term))
		count(RARE_MEMBERS);
}

static void propose(struct world *w)
{
	uint64_t id = 1 + below(w, NODES), index, term;
	struct node *n = &w->nodes[id];

	if (!n->raft || raft_role(n->raft) != RAFT_LEADER)
		return;
	w->proposed++;
	if (!w->is_calm && !below(w, 25))
		change_members(w, n);
	else
		CHECK(!raft_propose(n->raft, &w->proposed, sizeof(w->proposed), &index, &term));
	serve(w, n, id);
}

static void deliver(struct world *w)
{
	struct packet **at = &w->packets;

	while (*at) {
		struct packet *p = *at;
		struct node *n = &w->nodes[p->m.to];

		if (p->at_ms > w->now_ms) {
			at = &p->next;
			continue;
		}
		*at = p->next;
		if (n->raft) {
			CHECK(!raft_on_message(n->raft, w->now_ms, &p->m));
			serve(w, n, p->m.to);
		}
		for (unsigned i = 0; i < p->m.entry_cnt; i++)
			free(p->entries[i].data);
		free(p);
		at = &w->packets; /* new packets were inserted at the front */
	}
}

static void fault(struct world *w)
{
	uint64_t a = 1 + below(w, NODES), b = 1 + below(w, NODES);
	struct node *n = &w->nodes[a];

	switch (below(w, 10)) {
	case 0:
		if (n->raft)
			die(w, n);
		break;
	case 8:
	case 9:
		/* An immediate restart: the node must remember its term and vote. */
		if (n->raft) {
			die(w, n);
			start(w, a);
		}
		break;
	case 1:
	case 2:
		w->cut[a][b] = true;
		break;
	case 3:
		for (uint64_t i = 1; i <= NODES; i++)
			w->cut[a][i] = w->cut[i][a] = true;
		break;
	case 4:
	case 5:
		memset(w->cut, 0, sizeof(w->cut));
		break;
	default:
		if (!n->raft)
			start(w, a);
		break;
	}
}

static void step(struct world *w)
{
	w->now_ms += 1 + (int64_t)below(w, 4);
	if (!w->is_calm && !below(w, w->fault_one_in))
		fault(w);
	if (!below(w, 6))
		propose(w);
	for (uint64_t id = 1; id <= NODES; id++) {
		struct node *n = &w->nodes[id];

		if (!n->raft)
			continue;
		disk_step(w, n);
		if (w->now_ms >= n->deadline_ms)
			raft_tick(n->raft, w->now_ms);
		serve(w, n, id);
		if (!below(w, 300))
			compact(n);
	}
	deliver(w);
}

/* Checks that all members apply an entry that is proposed after the last fault. */
static void check_progress(struct world *w)
{
	struct node *leader = NULL;
	uint64_t index, term, id = 0;
	const struct raft_members *m;

	for (uint64_t i = 1; i <= NODES; i++)
		if (raft_role(w->nodes[i].raft) == RAFT_LEADER &&
		    (!leader || raft_term(w->nodes[i].raft) > raft_term(leader->raft))) {
			leader = &w->nodes[i];
			id = i;
		}
	CHECK(leader && raft_is_settled(leader->raft));
	CHECK(!raft_propose(leader->raft, "end", 3, &index, &term));
	serve(w, leader, id);
	for (unsigned i = 0; i < 400; i++)
		step(w);
	m = raft_members(leader->raft);
	for (unsigned i = 0; i < m->cnt; i++)
		CHECK(w->nodes[m->v[i].id].applied >= index);
	CHECK(w->agreed[index].term == term);
}

static void run_seed(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));
	struct raft_members founders = { .cnt = FOUNDERS };

	CHECK(w);
	seed_now = seed;
	w->rnd = seed * 0x9e3779b97f4a7c15ULL | 1;
	w->disk_ms = below(w, 3) ? 6 : 80;
	w->fault_one_in = below(w, 3) ? 40 : 8;
	for (unsigned i = 0; i < FOUNDERS; i++) {
		founders.v[i].id = i + 1;
		founders.v[i].votes = true;
	}
	for (uint64_t id = 1; id <= NODES; id++) {
		struct node *n = &w->nodes[id];

		n->last_job = &n->jobs;
		n->log = calloc(ENTRIES, sizeof(*n->log));
		CHECK(n->log);
		if (id <= FOUNDERS)
			n->snap_members = founders;
		start(w, id);
	}
	for (unsigned i = 0; i < STEPS; i++)
		step(w);
	w->is_calm = true;
	memset(w->cut, 0, sizeof(w->cut));
	for (uint64_t id = 1; id <= NODES; id++)
		if (!w->nodes[id].raft)
			start(w, id);
	for (unsigned i = 0; i < 1500; i++)
		step(w);
	check_progress(w);
	for (uint64_t id = 1; id <= NODES; id++) {
		die(w, &w->nodes[id]);
		free(w->nodes[id].log);
	}
	while (w->packets) {
		struct packet *p = w->packets;

		w->packets = p->next;
		for (unsigned i = 0; i < p->m.entry_cnt; i++)
			free(p->entries[i].data);
		free(p);
	}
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
