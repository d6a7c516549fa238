#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/lib/simshippers.h"
#include "tests/sim/lib/simworkers.h"

#include "daemon/cluster/cluster_impl.h"
#include "raft/metalog/metalog.h"
#include "raft/metalog/quorum.h"
#include "replication/replica/part_replica.h"
#include "shared/backend/backend_topics.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define AGAIN_US 1000000

const char *simcluster_topic(unsigned topic)
{
	static const char *const names[CLUSTER_ALL] = { "kept-a", "kept-b", "short" };

	return names[topic];
}

/* ---- Broker state ---- */

static struct host *host_of(const struct fleet_broker *b)
{
	return b->is_up && b->is_mounted && b->m.fs ? b->m.fs->host : NULL;
}

const struct metadata *simcluster_metadata_of(struct fleet_broker *b)
{
	return host_of(b) ? metalog_state(host_of(b)->meta) : NULL;
}

static const struct metadata_partition *find_partition(const struct metadata *md, unsigned topic)
{
	const struct metadata_topic *t =
		md ? metadata_find_topic(md, simcluster_topic(topic)) : NULL;

	return t && t->partitions ? &t->partitions[0] : NULL;
}

static int member_of(const struct metadata_partition *p, uint32_t node)
{
	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (p->replicas[i] == node)
			return (int)i;
	return -1;
}

bool simcluster_is_insync(struct simcluster *c, unsigned topic, const struct fleet_broker *b,
			  uint32_t *ret_version)
{
	const struct metadata_partition *p = &c->known.parts[topic];
	int i = member_of(p, b->idx + 1);

	*ret_version = p->version;
	return i >= 0 && p->in_sync >> i & 1 && !(p->marked >> i & 1);
}

bool simcluster_shows_whole_log(const struct fleet_broker *b, unsigned topic, bool otherwise)
{
	const struct be_topic *t =
		host_of(b) ? host_topic_find(host_of(b), simcluster_topic(topic)) : NULL;
	const struct part_replica *own = t ? t->parts[0]->replica : NULL;

	return own ? own->r.watermark == own->r.end : otherwise;
}

bool simcluster_has_copy(const struct simcluster *c, unsigned topic, const struct fleet_broker *b)
{
	return member_of(&c->known.parts[topic], b->idx + 1) >= 0;
}

bool simcluster_is_live(struct simcluster *c, const struct fleet_broker *b)
{
	const struct host *own = host_of(b);
	const struct metadata_broker *self =
		own ? metadata_find_broker(metalog_state(own->meta), b->idx + 1) : NULL;

	/* A broker that has registered again is current once it has applied that registration. */
	return self && self->is_live && self->incarnation == own->incarnation &&
	       own->incarnation == c->known.incarnations[b->idx];
}

bool simcluster_is_controller(const struct fleet_broker *b)
{
	const struct host *own = host_of(b);

	return own && quorum_leads(own->meta);
}

/* Whether the broker votes, or is not needed as a voter. */
static bool votes(const struct metadata *md, const struct host *b, uint32_t node)
{
	const struct raft_members *m = metadata_members(md);
	uint64_t id = quorum_id(node, store_directory_id(b->store));
	unsigned others = 0;

	for (unsigned i = 0; i < m->cnt; i++) {
		if (m->v[i].id == id)
			return m->v[i].votes;
		others += m->v[i].votes && quorum_node(m->v[i].id) != node;
	}
	return others >= CLUSTER_VOTERS;
}

/* Whether programs write to topics other than the CLUSTER_TOPICS. */
static bool has_others(const struct simcluster *c)
{
	return c->transactors || c->consumers || c->shippers || c->has_own_topics;
}

/* Whether the node is in sync in all topics, including dead-letter and internal topics. */
static bool has_all(const struct metadata *md, uint32_t node)
{
	for (uint32_t t = 0; t < metadata_topic_cnt(md); t++) {
		const struct metadata_topic *topic = metadata_topic_at(md, t);

		for (uint32_t n = 0; n < topic->partition_cnt; n++) {
			const struct metadata_partition *p = &topic->partitions[n];
			int i = member_of(p, node);

			if (i >= 0 && (!(p->in_sync >> i & 1) || p->marked >> i & 1))
				return false;
		}
	}
	return true;
}

bool simcluster_is_recovered(struct simcluster *c, struct fleet_broker *b)
{
	const struct metadata *md = simcluster_metadata_of(b);

	if (!md || !simcluster_is_live(c, b) || !votes(md, host_of(b), b->idx + 1) ||
	    (has_others(c) && !has_all(md, b->idx + 1)))
		return false;
	for (unsigned t = 0; t < CLUSTER_ALL; t++) {
		const struct metadata_partition *p = find_partition(md, t);
		int i = p ? member_of(p, b->idx + 1) : -1;

		if (!p || (i >= 0 && (!(p->in_sync >> i & 1) || p->marked >> i & 1)))
			return false;
	}
	return true;
}

bool simcluster_is_whole(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		const struct metadata *own = simcluster_metadata_of(&c->fleet.v[i]);

		if (!own || metadata_applied_index(own) != c->known.index ||
		    !simcluster_is_recovered(c, &c->fleet.v[i]))
			return false;
	}
	for (unsigned t = 0; t < CLUSTER_ALL; t++) {
		const struct metadata_partition *p = &c->known.parts[t];

		if (!p->leader || p->marked || p->leaving || p->replica_cnt < MIN(c->cnt, 3) ||
		    p->in_sync != (1U << p->replica_cnt) - 1)
			return false;
	}
	return true;
}

/* Whether the broker still treats its own disk, or that of a follower, as full. */
static bool sees_full_disk(struct host *b)
{
	struct store_stats stats;
	bool is_full;

	store_stats(b->store, &stats);
	is_full = stats.full;
	for (unsigned t = 0; t < CLUSTER_TOPICS; t++) {
		const struct be_topic *topic = host_topic_find(b, simcluster_topic(t));
		const struct part_replica *pr = topic ? topic->parts[0]->replica : NULL;

		/* A replica that has moved away updates its flag only when it has a log again. */
		is_full |= pr && topic->parts[0]->log && pr->r.is_full;
		for (unsigned i = 0; pr && replica_leads(&pr->r) && i < pr->r.set.cnt; i++)
			is_full |= pr->r.peers[i].is_full;
	}
	return is_full;
}

bool simcluster_is_writable(struct simcluster *c)
{
	if (!simcluster_is_whole(c))
		return false;
	for (unsigned i = 0; i < c->cnt; i++)
		if (sees_full_disk(host_of(&c->fleet.v[i])))
			return false;
	return true;
}

bool simcluster_is_settled(struct simcluster *c)
{
	if (!simcluster_is_whole(c))
		return false;
	for (unsigned t = 0; t < CLUSTER_ALL; t++) {
		int64_t end = -1;

		for (unsigned i = 0; i < c->cnt; i++) {
			const struct host *b = host_of(&c->fleet.v[i]);
			struct be_topic *topic = host_topic_find(b->fs->host, simcluster_topic(t));
			const struct part_replica *pr = topic->parts[0]->replica;

			if (!topic->parts[0]->log || member_of(&c->known.parts[t], i + 1) < 0)
				continue;
			if (pr->r.watermark != pr->r.end || (end >= 0 && pr->r.end != end))
				return false;
			end = pr->r.end;
		}
	}
	return true;
}

void simcluster_describe(struct simcluster *c)
{
	if (c->consumers)
		consumers_describe(c);
	if (c->workers)
		workers_describe(c);
	if (c->shippers)
		shippers_describe(c);
	for (unsigned i = 0; i < c->program_cnt; i++) {
		const struct program *p = &c->programs[i];

		if (p->asking != ASKING_NOTHING)
			printf("p%u on %u waits for FUSE request %u of %s since %lld.%06lld\n", i,
			       p->b->idx + 1, p->op, p->path, (long long)p->asked_us / 1000000,
			       (long long)p->asked_us % 1000000);
	}
	for (unsigned i = 0; i < c->cnt; i++) {
		const struct cluster *cl = simnet_owner(c->fleet.net, i);
		const struct host *b = cl ? cl->host : NULL;
		const struct raft *raft = b && b->meta ? quorum_raft(b->meta) : NULL;

		printf("broker %u: %s", i + 1,
		       !c->fleet.v[i].is_up	  ? "down"
		       : c->fleet.v[i].is_mounted ? "serves"
						  : "starts");
		if (raft)
			printf(", role %d, term %llu, applied %llu", (int)raft_role(raft),
			       (unsigned long long)raft_term(raft),
			       (unsigned long long)metadata_applied_index(metalog_state(b->meta)));
		printf("\n");
		for (unsigned t = 0; raft && b->fs && t < CLUSTER_ALL; t++) {
			struct be_topic *topic = host_topic_find(b->fs->host, simcluster_topic(t));
			const struct part_replica *pr = topic ? topic->parts[0]->replica : NULL;
			const struct metadata_partition *p =
				find_partition(metalog_state(b->meta), t);

			if (p)
				printf("  %s: leader %u, epoch %d, version %u, in sync %x, marked "
				       "%x",
				       simcluster_topic(t), p->leader, p->epoch, p->version,
				       p->in_sync, p->marked);
			if (pr)
				printf("; end %lld, stable %lld, watermark %lld, seen %lld",
				       (long long)pr->r.end, (long long)pr->r.stable,
				       (long long)pr->r.watermark, (long long)pr->visible);
			printf("%s\n", topic && !topic->parts[0]->is_open ? "; not open" : "");
		}
	}
}

/* ---- One leader per epoch, one controller per term ---- */

static void claim(struct simcluster *c, uint8_t *who, size_t number, unsigned node,
		  const char *what)
{
	if (number >= 1024)
		return;
	if (who[number] && who[number] != node)
		simcluster_fail(c, "brokers %u and %u are both %s %zu", who[number], node, what,
				number);
	if (!who[number]) {
		c->seen.elected++;
		c->seen.elected_in_cut += c->is_cut;
	}
	who[number] = (uint8_t)node;
}

static void check_broker(struct simcluster *c, struct fleet_broker *b)
{
	const struct host *own = host_of(b);
	const struct raft *raft = own ? quorum_raft(own->meta) : NULL;

	if (raft && raft_role(raft) == RAFT_LEADER)
		claim(c, c->controllers, raft_term(raft), b->idx + 1, "controller of term");
	/* A broker that is shutting down has no file system during its last syncs. */
	for (unsigned t = 0; own && own->fs && t < CLUSTER_TOPICS; t++) {
		struct be_topic *topic = host_topic_find(own->fs->host, simcluster_topic(t));
		const struct part_replica *pr = topic ? topic->parts[0]->replica : NULL;

		if (pr && replica_leads(&pr->r))
			claim(c, c->leaders[t], (size_t)pr->r.set.epoch, b->idx + 1,
			      "leader of epoch");
	}
}

static void learn_metadata(struct simcluster *c, const struct metadata *md)
{
	c->known.index = metadata_applied_index(md);
	for (unsigned i = 0; i < c->cnt; i++) {
		const struct metadata_broker *b = metadata_find_broker(md, i + 1);

		c->known.incarnations[i] = b && b->is_live ? b->incarnation : 0;
	}
	for (unsigned t = 0; t < CLUSTER_ALL; t++) {
		const struct metadata_partition *p = find_partition(md, t);
		uint8_t before = c->known.parts[t].in_sync;

		if (!p)
			continue;
		c->seen.shrank += (before & ~p->in_sync) != 0;
		c->seen.grew += before && (p->in_sync & ~before) != 0;
		if (p->version != c->known.parts[t].version)
			simcluster_note(
				c, "metadata",
				"%s: leader %u of %u %u %u, epoch %d, in sync %x, marked %x",
				simcluster_topic(t), p->leader, p->replicas[0], p->replicas[1],
				p->replicas[2], p->epoch, p->in_sync, p->marked);
		c->known.parts[t] = *p;
	}
}

void simcluster_on_response(struct simcluster *c, struct fleet_broker *b)
{
	const struct metadata *md = simcluster_metadata_of(b);

	if (md && metadata_applied_index(md) > c->known.index)
		learn_metadata(c, md);
}

static void look_at_metadata(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		const struct cluster *cl = simnet_owner(c->fleet.net, i);
		const struct metadata *md =
			cl && cl->host && cl->host->meta ? metalog_state(cl->host->meta) : NULL;

		if (md && metadata_applied_index(md) > c->known.index)
			learn_metadata(c, md);
		if (!c->has_wiped[i] || !simcluster_is_recovered(c, &c->fleet.v[i]))
			continue;
		c->has_wiped[i] = false;
		c->seen.wiped_returned++;
	}
}

void simcluster_check(struct simcluster *c)
{
	look_at_metadata(c);
	for (unsigned i = 0; i < c->cnt; i++)
		if (!c->fleet.v[i].is_dead && c->fleet.v[i].m.now_us >= c->fleet.now_us - 1)
			check_broker(c, &c->fleet.v[i]);
}

/* ---- Log lines ---- */

static void count_truncated(struct simcluster *c, const char *text)
{
	const char *at = strstr(text, "epoch ");
	unsigned epoch = at ? (unsigned)strtoul(at + 6, NULL, 10) : 0;

	c->seen.truncated++;
	for (unsigned t = 0; t < CLUSTER_TOPICS; t++) {
		if (!strstr(text, simcluster_topic(t)))
			continue;
		if (epoch && epoch < 1024 && c->leaders[t][epoch - 1] == c->fleet.running->idx + 1)
			c->seen.truncated_leaders++;
	}
}

void simcluster_on_log(struct simcluster *c, enum log_level level, const char *text)
{
	unsigned i = c->fleet.running->idx;

	if (strstr(text, "truncated from"))
		count_truncated(c, text);
	if (c->consumers && strstr(text, "lowered to"))
		simcluster_fail(c, "an offset is lowered although no records were lost: %s", text);
	if (strstr(text, "is now the coordinator of 1 groups"))
		c->seen.coordinated++;
	if (strstr(text, "commits of the previous coordinator"))
		c->seen.inherited++;
	if (strstr(text, "installed the controller's snapshot"))
		c->seen.snapshots++;
	if (strstr(text, "has rejoined the quorum"))
		c->seen.rejoined++;
	if (strstr(text, "cannot decode a message"))
		simcluster_fail(c, "brokers do not understand each other");
	/* The other brokers have not yet noticed that its previous run is gone. */
	if (strstr(text, "another broker with node ID"))
		c->again_us[i] = c->fleet.now_us + AGAIN_US;
	else if (level == LOG_ERROR && c->is_flipped[i] && !c->is_told[i])
		c->is_told[i] = ++c->seen.told;
	else if (level == LOG_ERROR && !c->is_told[i] && !c->is_damaged[i] &&
		 !strstr(text, "cannot be opened: ESTALE") &&
		 c->full_until_us[i] <= c->fleet.now_us &&
		 !(c->full_until_us[i] && strstr(text, "ENOSPC")))
		simcluster_fail(c, "a broker logs an error");
}

/* ---- What mounts show ---- */

void simcluster_on_size(struct program *p, unsigned topic, int64_t size)
{
	struct part_truth *t = &p->c->parts[topic];
	unsigned i = p->b->idx;

	if (size % CLUSTER_LINE)
		simcluster_fail(p->c, "%s has %lld bytes on mount %u", simcluster_topic(topic),
				(long long)size, i + 1);
	/* Programs do not resume in the order of their responses. */
	if (p->c->is_dark || (t->shown_life[i] == p->life && p->answer < t->shown_answer[i]))
		return;
	if (t->shown_life[i] == p->life && size / CLUSTER_LINE < t->shown[i])
		simcluster_fail(p->c, "mount %u shows %lld records of %s, and has shown %u", i + 1,
				(long long)size / CLUSTER_LINE, simcluster_topic(topic),
				t->shown[i]);
	t->shown[i] = (unsigned)(size / CLUSTER_LINE);
	t->shown_life[i] = p->life;
	t->shown_answer[i] = p->answer;
}

/*
 * Whether record a may be stored after b, although its writer submitted b later. A write that ended
 * without a response can still be in flight when another mount accepts the next write.
 */
static bool may_be_late(const struct writing *a, const struct writing *b)
{
	return a->told < TOLD_WRITTEN && (a->broker != b->broker || a->life != b->life);
}

/* Checks a record that is seen for the first time, and adds it to the model. */
static void learn(struct program *p, unsigned topic, struct record_truth r)
{
	struct part_truth *t = &p->c->parts[topic];
	const char *name = simcluster_topic(topic);
	struct writing *w;

	if (r.writer >= CLUSTER_WRITERS || r.number >= CLUSTER_NUMBERS)
		simcluster_fail(p->c, "record %u of %s is none", t->cnt, name);
	w = &p->c->writings[r.writer][r.number];
	if (w->told == TOLD_NOTHING || w->told == TOLD_REFUSED || w->topic != topic || w->is_there)
		simcluster_fail(p->c, "record %u of %s, %u %u, %s", t->cnt, name, r.writer,
				r.number,
				w->told == TOLD_REFUSED ? "was refused"
				: w->is_there		? "is there twice"
							: "was never written");
	if (r.number < t->last[r.writer] &&
	    !may_be_late(w, &p->c->writings[r.writer][t->last[r.writer]]))
		simcluster_fail(p->c, "record %u of %s, %u %u, comes behind %u %u", t->cnt, name,
				r.writer, r.number, r.writer, t->last[r.writer]);
	w->is_there = true;
	t->last[r.writer] = MAX(t->last[r.writer], r.number);
	ASSERT(t->cnt < CLUSTER_RECORDS);
	t->v[t->cnt++] = r;
}

void simcluster_on_read(struct program *p, unsigned topic, uint64_t pos, size_t len)
{
	const struct part_truth *t = &p->c->parts[topic];
	unsigned at = (unsigned)(pos / CLUSTER_LINE);

	if (len % CLUSTER_LINE)
		simcluster_fail(p->c, "a read at %llu gives %zu bytes", (unsigned long long)pos,
				len);
	for (size_t i = 0; i < len && !p->c->is_dark; i += CLUSTER_LINE, at++) {
		const char *line = (const char *)p->data + i;
		struct record_truth r = { 0 };

		if (line[CLUSTER_LINE - 1] != '\n' ||
		    sscanf(line, "%2u %5u", &r.writer, &r.number) != 2)
			simcluster_fail(p->c, "record %u of %s is \"%.*s\" on mount %u", at,
					simcluster_topic(topic), CLUSTER_LINE - 1, line,
					p->b->idx + 1);
		if (at == t->cnt)
			learn(p, topic, r);
		else if (at > t->cnt || t->v[at].writer != r.writer || t->v[at].number != r.number)
			simcluster_fail(
				p->c, "record %u of %s is %u %u on mount %u, and was %u %u before",
				at, simcluster_topic(topic), r.writer, r.number, p->b->idx + 1,
				t->v[at].writer, t->v[at].number);
	}
}

void simcluster_on_blackout(struct simcluster *c)
{
	c->is_dark = true;
	if (c->shippers)
		shippers_on_blackout(c);
	if (c->workers)
		workers_on_blackout(c);
	if (c->transactors)
		transactors_on_blackout(c);
	for (unsigned w = 0; w < CLUSTER_WRITERS && !c->flushes; w++)
		for (unsigned n = 0; n < CLUSTER_NUMBERS; n++)
			if (c->writings[w][n].told == TOLD_WRITTEN)
				c->writings[w][n].told = TOLD_ASKED;
}

void simcluster_blackout(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		simcluster_kill(c, i, true);
		c->has_lost[i] = true;
	}
	simcluster_on_blackout(c);
}

void simcluster_end_blackout(struct simcluster *c)
{
	if (!c->is_dark)
		return;
	c->is_dark = false;
	/* A visible record is synced. An older release does not sync by default. */
	if (c->flushes || (!c->opts_out && !c->has_older))
		return;
	for (unsigned t = 0; t < CLUSTER_TOPICS; t++)
		c->parts[t] = (struct part_truth){ 0 };
	for (unsigned w = 0; w < CLUSTER_WRITERS; w++)
		for (unsigned n = 0; n < CLUSTER_NUMBERS; n++)
			c->writings[w][n].is_there = false;
}

/* ---- Disks ---- */

#define SEGMENT_MAX 2048

struct segments {
	char names[SEGMENT_MAX][32];
	unsigned cnt;
};

static int take_name(void *ctx, const char *name)
{
	struct segments *s = ctx;
	unsigned at = s->cnt;

	/* A longer name is that of a damaged file, which the broker has set aside. */
	if (!strstr(name, ".data") || strcmp(strstr(name, ".data"), ".data") != 0)
		return 0;
	ASSERT(s->cnt < SEGMENT_MAX && strlen(name) < sizeof(s->names[0]));
	for (; at && strcmp(s->names[at - 1], name) > 0; at--)
		memcpy(s->names[at], s->names[at - 1], sizeof(s->names[0]));
	snprintf(s->names[at], sizeof(s->names[0]), "%s", name);
	s->cnt++;
	return 0;
}

/* Appends the values of the compressed batch that data starts with. Returns its length. */
static size_t expand_batch(struct simcluster *c, const uint8_t *data, size_t len,
			   struct expansion *x, struct buf *out)
{
	struct compressed batch;
	struct wire_batch b;
	const char *why;

	if (wire_get_batch(data, len, &b, &why))
		simcluster_fail(c, "a stored batch is invalid: %s", why);
	batch = (struct compressed){ .bytes = { (const char *)data, b.len },
				     .cnt = b.cnt,
				     .plain_len = b.cnt * CLUSTER_LINE,
				     .sections_len = b.cnt * FORMAT_ENTRY_LEN,
				     .min_ts_ms = b.base_ts_ms,
				     .max_ts_ms = b.max_ts_ms };
	if (compressed_records(x, &batch))
		simcluster_fail(c, "a stored batch cannot be decompressed");
	for (uint32_t i = 0; i < b.cnt; i++)
		buf_printf(out, "%.*s\n", (int)x->recs[i].value_len, x->recs[i].value);
	c->seen.compressed++;
	return b.len;
}

/* A compressed batch starts with a zero byte, which no line contains. */
static void put_lines(struct simcluster *c, const uint8_t *data, size_t len, struct buf *out)
{
	struct expansion x = { 0 };

	for (size_t pos = 0; pos < len;) {
		if (data[pos])
			buf_put_u8(out, data[pos++]);
		else
			pos += expand_batch(c, data + pos, len - pos, &x, out);
	}
	expansion_fini(&x);
}

/* Concatenates the values in all segments of a partition. */
static void get_values(struct simcluster *c, unsigned i, unsigned topic, struct buf *ret)
{
	struct simdisk *sim = c->fleet.v[i].sim;
	/* An empty partition that was opened on a full disk gets its directory with its first
	 * record. In runs with other topics, these topics may be empty too. */
	bool may_be_unused = (topic == CLUSTER_SHORT && c->is_short_empty) || has_others(c);
	struct segments s = { .cnt = 0 };
	char dir[40], path[80];

	buf_init(ret);
	snprintf(dir, sizeof(dir), "%s-0", simcluster_topic(topic));
	if (disk_list(simdisk_disk(sim), dir, take_name, &s) && !may_be_unused)
		simcluster_fail(c, "disk %u has no %s", i + 1, dir);
	for (unsigned k = 0; k < s.cnt; k++) {
		const uint8_t *data;
		size_t len;

		snprintf(path, sizeof(path), "%s/%s", dir, s.names[k]);
		data = simdisk_bytes(sim, path, &len);
		if (topic < CLUSTER_TOPICS)
			put_lines(c, data, len, ret);
		else
			buf_put(ret, data, len);
	}
}

/* Checks that two replicas end with the same bytes, as far as retention has left any. */
static void compare_ends(struct simcluster *c, unsigned topic, const struct buf *a, unsigned i,
			 const struct buf *b)
{
	size_t len = MIN(a->len, b->len);

	/* Retention may have emptied a replica that kept more data across a power loss. */
	if (len && memcmp(a->data + a->len - len, b->data + b->len - len, len) != 0)
		simcluster_fail(c, "the last %zu bytes of %s are others on disk %u", len,
				simcluster_topic(topic), i + 1);
}

static void check_values(struct simcluster *c, unsigned topic)
{
	bool may_evict = c->last_check && *c->fleet.v[0].options.config.bucket.url;
	struct buf all, own;

	buf_init(&all);
	for (unsigned k = 0; topic < CLUSTER_TOPICS && k < c->parts[topic].cnt; k++)
		buf_printf(&all, "%02u %05u\n", c->parts[topic].v[k].writer,
			   c->parts[topic].v[k].number);
	for (unsigned i = 0; i < c->cnt; i++) {
		if (member_of(&c->known.parts[topic], i + 1) < 0)
			continue;
		get_values(c, i, topic, &own);
		if (topic < CLUSTER_TOPICS && own.len != all.len && !may_evict)
			simcluster_fail(c, "disk %u has %zu of %zu bytes of %s", i + 1, own.len,
					all.len, simcluster_topic(topic));
		if (all.len)
			compare_ends(c, topic, &all, i, &own);
		else
			buf_put(&all, own.data, own.len);
		buf_fini(&own);
	}
	buf_fini(&all);
}

/*
 * Whether the report has a fault other than two harmless ones. After a power loss, an index may be
 * stale until a lookup rebuilds it. A directory that was created on a full disk has an incomplete
 * partition.metadata until the next startup.
 */
static bool has_fault(const char *report)
{
	static const char *const mended[] = { "the index will be rebuilt",
					      "/partition.metadata: position 0: is malformed" };

	for (const char *line = strstr(report, "fault: "), *end; line;
	     line = strstr(end, "fault: ")) {
		bool is_mended = false;

		end = line + strcspn(line, "\n");
		for (unsigned i = 0; i < ARRAY_CNT(mended); i++)
			is_mended |= memmem(line, (size_t)(end - line), mended[i],
					    strlen(mended[i])) != NULL;
		if (!is_mended)
			return true;
	}
	return false;
}

void simcluster_check_disks(struct simcluster *c)
{
	struct buf out;

	for (unsigned t = 0; t < CLUSTER_ALL; t++)
		check_values(c, t);
	for (unsigned i = 0; i < c->cnt; i++) {
		buf_init(&out);
		if (simmount_verify(&c->fleet.v[i].m, &out) && has_fault((const char *)out.data))
			simcluster_fail(c, "disk %u has faults: %s", i + 1, (const char *)out.data);
		buf_fini(&out);
	}
}
