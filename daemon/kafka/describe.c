/*
 * Metadata and DescribeCluster. Clients see the gateways as brokers. If a partition's leader has no
 * gateway, the responding gateway is reported as the leader.
 */
#include "daemon/kafka/gateways.h"
#include "daemon/kafka/handlers.h"
#include "protocol/place.h"

#include <errno.h>

/* Authorized operations are not reported. */
#define NO_OPERATIONS INT32_MIN
/* DescribeCluster's endpoint type. There are no separate controllers. */
#define ENDPOINT_BROKERS 1

/* ---- Brokers ---- */

/* Kafka shows a cluster ID in URL-safe base64 without padding. */
static void out_cluster_id(struct request *r)
{
	static const char digits[] =
		"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
	uint8_t id[17] = { 0 };
	char text[22];

	memcpy(id, metadata_cluster_id(metalog_state(r->host->meta)), 16);
	for (unsigned i = 0; i < sizeof(text); i++) {
		unsigned bit = i * 6, pair = (unsigned)id[bit / 8] << 8 | id[bit / 8 + 1];

		text[i] = digits[pair >> (10 - bit % 8) & 63];
	}
	out_text(&r->q, (struct word){ text, sizeof(text) });
}

static bool is_listed(const struct call *q, const struct gateway *g)
{
	return g->place.len && (q->key == API_METADATA || !g->is_down);
}

static void out_brokers(struct call *q, const struct gateways *all)
{
	int32_t cnt = 0;

	for (uint32_t i = 0; i < all->cnt; i++)
		cnt += is_listed(q, &all->v[i]);
	out_cnt(q, cnt);
	for (const struct gateway *g = all->v; g < all->v + all->cnt; g++) {
		if (!is_listed(q, g))
			continue;
		out_i32(q, g->id);
		place_put(q, g->place);
		if (q->key != API_METADATA || q->version >= 1)
			out_str(q, *g->rack ? g->rack : NULL);
		if (q->key != API_METADATA && q->version >= 2)
			out_i8(q, 0); /* not fenced */
		out_tags(q);
	}
}

/*
 * Returns false, and closes the connection, if the client must ask another broker. A rejoining
 * broker has only the metadata that it saved before it restarted. Without a quorum the metadata is
 * good enough for reading old records, but it would send a client that has just got NOT_LEADER
 * straight back here.
 */
static bool get_gateways(struct request *r, struct gateways *ret)
{
	struct connection *c = r->connection;
	struct host *host = r->host;

	if (!c || parts_are_rejoining(host->parts) ||
	    (c->was_redirected && host->cluster && !host->ops->controller(host)) ||
	    gateways_get(c, ret)) {
		r->q.in.err = -ENOTCONN;
		return false;
	}
	c->was_redirected = false;
	return true;
}

void describe_cluster(struct request *r)
{
	struct call *q = &r->q;
	int8_t type = ENDPOINT_BROKERS;
	struct gateways all;

	in_i8(q); /* whether to include authorized operations */
	if (q->version >= 1)
		type = in_i8(q);
	if (!get_gateways(r, &all))
		return;
	out_i32(q, 0); /* throttle time */
	out_error(q, type == ENDPOINT_BROKERS ? ERROR_NONE : ERROR_MISMATCHED_ENDPOINT_TYPE);
	out_str(q, NULL);
	if (q->version >= 1)
		out_i8(q, type);
	out_cluster_id(r);
	out_i32(q, all.self); /* the controller: any gateway accepts admin requests */
	out_brokers(q, &all);
	out_i32(q, NO_OPERATIONS);
	out_tags(q);
	gateways_fini(&all);
}

/* ---- Topics ---- */

/* `which` has one bit for each replica. */
static void out_replicas(struct call *q, const struct metadata_partition *mp, unsigned which)
{
	which &= (1U << mp->replica_cnt) - 1;
	out_cnt(q, __builtin_popcount(which));
	for (unsigned i = 0; i < mp->replica_cnt; i++)
		if (which >> i & 1)
			out_i32(q, (int32_t)mp->replicas[i]);
}

static unsigned offline_replicas(const struct gateways *all, const struct metadata_partition *mp)
{
	unsigned which = 0;

	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		const struct gateway *g = gateways_find(all, mp->replicas[i]);

		which |= g && g->is_broker_down ? 1U << i : 0;
	}
	return which;
}

/* placed is NULL on a standalone broker. */
static void out_partition(struct request *r, const struct gateways *all,
			  const struct be_partition *p, const struct metadata_partition *placed)
{
	const struct metadata_partition self = { .replicas = { (uint32_t)all->self },
						 .replica_cnt = 1,
						 .in_sync = 1,
						 .leader = (uint32_t)all->self };
	const struct metadata_partition *mp = placed && !all->is_alone ? placed : &self;
	bool is_offline = (placed && !placed->leader) || part_is_offline(p);
	int32_t leader = gateways_has(all, mp->leader) ? (int32_t)mp->leader : all->self;
	struct call *q = &r->q;

	out_error(q, is_offline ? ERROR_LEADER_NOT_AVAILABLE : ERROR_NONE);
	out_i32(q, (int32_t)p->number);
	out_i32(q, is_offline ? -1 : leader);
	if (q->version >= 7)
		out_i32(q, placed ? placed->epoch : request_leader_epoch(r, p));
	out_replicas(q, mp, ~0U);
	out_replicas(q, mp, mp->in_sync);
	if (q->version >= 5)
		out_replicas(q, mp, offline_replicas(all, mp));
	out_tags(q);
}

/* t is NULL after an error. */
static void out_topic(struct request *r, const struct gateways *all, const struct topic_key *key,
		      const struct be_topic *t, int error)
{
	const struct metadata_topic *mt =
		t ? metadata_find_topic_id(metalog_state(r->host->meta), t->id) : NULL;
	struct call *q = &r->q;

	out_error(q, error);
	if (t)
		out_str(q, t->name);
	else if (key->name.text || q->version >= 12)
		out_text(q, key->name);
	else
		out_str(q, "");
	if (q->version >= 10)
		buf_put(q->out, t ? t->id : key->id, sizeof(key->id));
	if (q->version >= 1)
		out_i8(q, t && t->internal ? 1 : 0);
	out_cnt(q, t ? (int32_t)t->part_cnt : 0);
	for (uint32_t i = 0; t && i < t->part_cnt; i++)
		out_partition(r, all, t->parts[i],
			      r->host->cluster && mt && mt->partitions ? &mt->partitions[i] : NULL);
	if (q->version >= 8)
		out_i32(q, NO_OPERATIONS);
	out_tags(q);
}

/* Like cluster/partitions in the mount, the list of all topics is public. */
static void out_all_topics(struct request *r, const struct gateways *all)
{
	struct metadata *md = metalog_state(r->host->meta);
	const struct metadata_topic *mt;

	out_cnt(&r->q, (int32_t)metadata_topic_cnt(md));
	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++)
		out_topic(r, all, &(struct topic_key){ 0 }, host_topic_by_id(r->host, mt->id), 0);
}

static void in_topic(struct call *q, struct topic_key *ret)
{
	*ret = (struct topic_key){ 0 };
	if (q->version >= 10)
		in_id(q, ret->id);
	ret->name = in_text(q);
	if (ret->name.text)
		memset(ret->id, 0, sizeof(ret->id));
	else if (q->version < 10)
		ret->name.text = "";
	in_tags(q);
}

/* Counts the requested topics, and writes them if `all` is set. A topic that is requested twice is
 * listed once, so that a small request cannot cause a huge response. */
static int32_t list_topics(struct request *r, struct call topics, const struct gateways *all)
{
	uint64_t pass = ++r->front->metadata_cnt;
	int32_t listed_cnt = 0;

	for (int32_t cnt = in_cnt(&topics); cnt > 0; cnt--) {
		struct topic_key key;
		struct be_topic *t;
		int error;

		in_topic(&topics, &key);
		error = request_topic(r, &key, 0, &t);
		if (t && t->listed == pass)
			continue;
		if (t)
			t->listed = pass;
		if (all)
			out_topic(r, all, &key, t, error);
		listed_cnt++;
	}
	return listed_cnt;
}

/* Starts to create the missing topics. If that fails, they are reported as unknown. */
static void create_topics(struct request *r, struct call topics)
{
	const struct be_caller caller = { .uid = r->who.uid, .gid = r->who.gid };
	uint32_t mode = 0777U & ~(uint32_t)r->connection->umask;

	for (int32_t cnt = in_cnt(&topics); cnt > 0; cnt--) {
		char name[TOPIC_TEXT_LEN];
		struct topic_key key;
		struct be_why why;

		in_topic(&topics, &key);
		if (topic_name_of(key.name, name) && !host_topic_find(r->host, name))
			request_count(r, r->host->ops->topic_create(r->host, name, &caller, mode,
								    request_token(r), &why));
	}
}

void describe_metadata(struct request *r)
{
	struct call *q = &r->q;
	const struct call topics = *q;
	int32_t cnt = in_cnt(q);
	struct topic_key key;
	struct gateways all;
	bool creates;

	if (cnt > (int32_t)REQUEST_PARTITIONS_MAX)
		q->in.err = -EMSGSIZE;
	for (int32_t i = 0; i < cnt && !q->in.err; i++)
		in_topic(q, &key);
	creates = q->version < 4 || in_i8(q);
	if (q->in.err || !get_gateways(r, &all))
		return;
	/* r->state marks the second run. */
	if (creates && !r->state)
		create_topics(r, topics);
	if (request_is_waiting(r)) {
		r->state = r;
		request_restart(r);
		gateways_fini(&all);
		return;
	}
	if (q->version >= 3)
		out_i32(q, 0); /* throttle time */
	out_brokers(q, &all);
	if (q->version >= 2)
		out_cluster_id(r);
	if (q->version >= 1)
		out_i32(q, all.self); /* the controller */
	if (cnt < 0 || (!cnt && !q->version)) {
		out_all_topics(r, &all);
	} else {
		out_cnt(q, list_topics(r, topics, NULL));
		list_topics(r, topics, &all);
	}
	if (q->version >= 8 && q->version <= 10)
		out_i32(q, NO_OPERATIONS);
	if (q->version >= 13)
		out_error(q, ERROR_NONE);
	out_tags(q);
	gateways_fini(&all);
}
