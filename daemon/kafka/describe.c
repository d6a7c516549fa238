/*
 * Metadata, DescribeTopicPartitions and DescribeCluster. Clients see the gateways as brokers. If a
 * partition's leader has no gateway, the responding gateway is reported as the leader.
 */
#include "daemon/kafka/gateways.h"
#include "daemon/kafka/handlers.h"
#include "lib/protocol/place.h"

#include "lib/base/array.h"
#include "lib/base/sort.h"
#include "raft/metadata/access/acls.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The most partitions in a DescribeTopicPartitions response; the same as Kafka's default. */
#define PAGE_MAX 2000
/* The usual Metadata responses per connection on an isolated broker. A client starts with fewer. */
#define STALE_RESPONSES 3U
/* In place of the authorized operations, if the client did not ask for them. */
#define NO_OPERATIONS INT32_MIN
/* DescribeCluster's endpoint types. There are no separate controllers. */
#define ENDPOINT_BROKERS 1
#define ENDPOINT_CONTROLLERS 2

/* ---- Authorized operations ---- */

/* The authorized operations in a response have one bit for each operation. */
static int32_t cluster_operations(const struct request *r)
{
	const unsigned anyone = 1U << ACL_CREATE | 1U << ACL_DESCRIBE | 1U << ACL_DESCRIBE_CONFIGS |
				1U << ACL_IDEMPOTENT_WRITE;
	const struct acl_object cluster = host_cluster_object(r->host);
	int32_t all = 0;

	for (enum acl_op op = ACL_CREATE; op < ACL_OP_END; op++)
		if (op != ACL_DELETE &&
		    host_allows(r->host, &r->who, &cluster, op, anyone >> op & 1 ? 0 : MAY_OWN))
			all |= 1 << op;
	return all;
}

static int32_t topic_operations(const struct request *r, const struct be_topic *t)
{
	static const struct {
		enum acl_op op;
		unsigned want;
	} checks[] = { { ACL_READ, MAY_READ | MAY_SEARCH },
		       { ACL_DESCRIBE_CONFIGS, MAY_READ | MAY_SEARCH },
		       { ACL_WRITE, MAY_WRITE | MAY_SEARCH },
		       { ACL_CREATE, 0 },
		       { ACL_DESCRIBE, 0 },
		       { ACL_DELETE, MAY_OWN },
		       { ACL_ALTER, MAY_OWN },
		       { ACL_ALTER_CONFIGS, MAY_OWN } };
	int32_t all = 0;

	for (unsigned i = 0; i < ARRAY_CNT(checks); i++)
		if (!(t->internal && checks[i].want & (MAY_WRITE | MAY_OWN)) &&
		    host_allows(r->host, &r->who, ACL_OBJECT(ACL_TOPIC, t), checks[i].op,
				checks[i].want))
			all |= 1 << checks[i].op;
	return all;
}

/* ---- Brokers ---- */

static void out_cluster_id(struct request *r)
{
	char text[CLUSTER_ID_TEXT_LEN + 1];

	host_cluster_id_text(r->host, text);
	out_str(&r->q, text);
}

static bool is_listed(const struct call *q, const struct gateways *all, const struct gateway *g)
{
	bool lingers = q->key == API_METADATA && (!all->hides_down || g->id == all->self);

	if (all->lists_fenced && g->is_down)
		return true;
	return g->place.len && (lingers || !g->is_down);
}

static void out_brokers(struct call *q, const struct gateways *all)
{
	int32_t cnt = 0;

	for (uint32_t i = 0; i < all->cnt; i++)
		cnt += is_listed(q, all, &all->v[i]);
	out_cnt(q, cnt);
	for (const struct gateway *g = all->v; g < all->v + all->cnt; g++) {
		if (!is_listed(q, all, g))
			continue;
		out_i32(q, g->id);
		place_put(q, g->place.len ? g->place : word_of(":0"));
		if (q->key != API_METADATA || q->version >= 1)
			out_str(q, *g->rack ? g->rack : NULL);
		if (q->key != API_METADATA && q->version >= 2)
			out_i8(q, (int8_t)g->is_down); /* fenced */
		out_tags(q);
	}
}

/* A rejoining broker has only the metadata that it saved before it restarted. */
bool describe_get_gateways(struct request *r, struct gateways *ret)
{
	struct connection *c = r->connection;
	struct host *host = r->host;

	if (!c || parts_are_rejoining(host->parts) || gateways_get(c, ret)) {
		r->q.in.err = -ENOTCONN;
		return false;
	}
	return true;
}

static void reject_endpoint(struct call *q, int8_t type)
{
	out_i32(q, 0); /* throttle time */
	out_error(q, type == ENDPOINT_CONTROLLERS ? ERROR_MISMATCHED_ENDPOINT_TYPE
						  : ERROR_UNSUPPORTED_ENDPOINT_TYPE);
	out_str(q, "topicfs has only broker endpoints; use --bootstrap-server");
	out_i8(q, ENDPOINT_BROKERS);
	out_str(q, ""); /* the cluster ID */
	out_i32(q, -1); /* the controller */
	out_cnt(q, 0);
	out_i32(q, NO_OPERATIONS);
	out_tags(q);
}

void describe_cluster(struct request *r)
{
	struct call *q = &r->q;
	int8_t type = ENDPOINT_BROKERS;
	bool has_operations = in_i8(q);
	struct gateways all;

	if (q->version >= 1)
		type = in_i8(q);
	if (type != ENDPOINT_BROKERS) {
		reject_endpoint(q, type);
		return;
	}
	if (!describe_get_gateways(r, &all))
		return;
	if (q->version >= 2 && in_i8(q))
		gateways_add_fenced(&all, r->connection);
	out_i32(q, 0); /* throttle time */
	out_error(q, ERROR_NONE);
	out_str(q, NULL);
	if (q->version >= 1)
		out_i8(q, type);
	out_cluster_id(r);
	out_i32(q, all.self); /* the controller: any gateway accepts admin requests */
	out_brokers(q, &all);
	out_i32(q, has_operations ? cluster_operations(r) : NO_OPERATIONS);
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

/* The placement of a topic's partitions, or NULL on a standalone broker. */
static const struct metadata_partition *placement(const struct request *r, const struct be_topic *t)
{
	const struct metadata_topic *mt = metadata_find_topic_id(host_metadata(r->host), t->id);

	return r->host->cluster && mt ? mt->partitions : NULL;
}

static void out_partition(struct request *r, const struct gateways *all,
			  const struct be_partition *p, const struct metadata_partition *placed)
{
	bool is_metadata = r->q.key == API_METADATA;
	const struct metadata_partition self = { .replicas = { (uint32_t)all->self },
						 .replica_cnt = 1,
						 .in_sync = 1,
						 .leader = (uint32_t)all->self };
	const struct metadata_partition *mp = placed && !all->is_alone ? placed : &self;
	bool is_offline = (placed && !placed->leader) || part_state(p) == PART_OFFLINE ||
			  (all->hides_leaders && r->host->ops->is_cut_off(r->host, p));
	int32_t leader = gateways_has(all, mp->leader) ? (int32_t)mp->leader : all->self;
	unsigned offline = offline_replicas(all, mp);
	/* The stored ISR keeps dead replicas to stay at min.insync.replicas. Kafka calls those
	 * eligible leader replicas, and monitors expect the ISR to shrink. */
	unsigned eligible = !parts_have_quorum(r->host->parts) ? 0 : mp->in_sync & offline;
	struct call *q = &r->q;

	out_error(q, is_offline && is_metadata ? ERROR_LEADER_NOT_AVAILABLE : ERROR_NONE);
	out_i32(q, (int32_t)p->number);
	out_i32(q, is_offline ? -1 : leader);
	if (!is_metadata || q->version >= 7)
		out_i32(q, placed ? placed->epoch : request_leader_epoch(r, p));
	out_replicas(q, mp, ~0U);
	out_replicas(q, mp, mp->in_sync & ~eligible);
	if (!is_metadata) {
		out_replicas(q, mp, eligible);
		out_cnt(q, 0); /* the last known eligible leader replicas */
	}
	if (!is_metadata || q->version >= 5)
		out_replicas(q, mp, offline);
	out_tags(q);
}

static void out_partitions(struct request *r, const struct gateways *all, const struct be_topic *t,
			   uint32_t from, uint32_t to)
{
	const struct metadata_partition *placed = from < to ? placement(r, t) : NULL;

	out_cnt(&r->q, (int32_t)(to - from));
	for (uint32_t i = from; i < to; i++)
		out_partition(r, all, t->parts[i], placed ? &placed[i] : NULL);
}

/* ---- Metadata ---- */

struct metadata_view {
	struct gateways all;
	bool has_operations; /* of topics */
	bool is_over_quota;  /* missing topics could not be created for that reason */
};

/* t is NULL after an error. */
static void out_topic(struct request *r, const struct metadata_view *v, const struct topic_key *key,
		      const struct be_topic *t, int error)
{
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
	out_partitions(r, &v->all, t, 0, t ? t->part_cnt : 0);
	if (q->version >= 8)
		out_i32(q, t && v->has_operations ? topic_operations(r, t) : NO_OPERATIONS);
	out_tags(q);
}

static void out_all_topics(struct request *r, const struct metadata_view *v)
{
	const struct metadata *md = host_metadata(r->host);
	const struct metadata_topic *mt;
	int32_t cnt = 0;

	for (uint32_t i = 0; (mt = metadata_live_topic_at(md, i)); i++)
		cnt += request_sees(r, mt);
	out_cnt(&r->q, cnt);
	for (uint32_t i = 0; (mt = metadata_live_topic_at(md, i)); i++)
		if (request_sees(r, mt))
			out_topic(r, v, &(struct topic_key){ 0 }, host_topic_by_id(r->host, mt->id),
				  0);
}

static void in_topic(struct call *q, struct topic_key *ret)
{
	*ret = (struct topic_key){ 0 };
	if (q->version >= 10)
		in_id(q, ret->id);
	ret->name = in_text(q);
	/* The ID wins. The Java client sends an empty name with it. */
	if (q->version >= 12 && (le64_load(ret->id) || le64_load(ret->id + 8)))
		ret->name = (struct word){ 0 };
	else if (ret->name.text)
		memset(ret->id, 0, sizeof(ret->id));
	else if (q->version < 10)
		ret->name.text = "";
	in_tags(q);
}

/* As in Kafka, a login creates a topic by looking it up only if a rule allows that. */
static bool lacks_create_rule(const struct request *r, const char *name)
{
	return host_confines(r->host, &r->who) &&
	       acls_decide(host_access(r->host), &r->who, ACL_NEW(ACL_TOPIC, name), ACL_CREATE,
			   0) == ACL_ALLOWED_BY_MODE;
}

static bool may_create(const struct request *r, struct word text)
{
	char name[TOPIC_TEXT_LEN];

	return topic_name_of(text, name) && !lacks_create_rule(r, name) &&
	       host_allows(r->host, &r->who, ACL_NEW(ACL_TOPIC, name), ACL_CREATE, 0);
}

/* Counts the requested topics, and writes them if `v` is set. A topic that is requested twice is
 * listed once, so that a small request cannot cause a huge response. */
static int32_t list_topics(struct request *r, struct call topics, bool creates,
			   const struct metadata_view *v)
{
	uint64_t pass = ++r->front->metadata_cnt;
	int32_t listed_cnt = 0;

	for (int32_t cnt = in_cnt(&topics); cnt > 0; cnt--) {
		struct topic_key key;
		struct be_topic *t;
		int error;

		in_topic(&topics, &key);
		error = request_topic(r, &key, ACL_DESCRIBE, 0, &t);
		if (error == ERROR_UNKNOWN_TOPIC_OR_PARTITION && creates &&
		    !may_create(r, key.name))
			error = ERROR_TOPIC_AUTHORIZATION_FAILED;
		if (t && t->listed == pass)
			continue;
		if (t)
			t->listed = pass;
		if (v && v->is_over_quota && error == ERROR_UNKNOWN_TOPIC_OR_PARTITION)
			error = ERROR_POLICY_VIOLATION;
		if (v)
			out_topic(r, v, &key, t, error);
		listed_cnt++;
	}
	return listed_cnt;
}

/* Starts to create the missing topics. If that fails, they are reported as unknown. */
static void create_topics(struct request *r, struct call topics)
{
	const struct be_caller caller = { .uid = r->who.uid, .gid = r->who.gid };
	uint32_t mode = 0777U & ~(uint32_t)request_umask(r);

	for (int32_t cnt = in_cnt(&topics); cnt > 0; cnt--) {
		char name[TOPIC_TEXT_LEN];
		struct topic_key key;
		struct be_why why;

		in_topic(&topics, &key);
		if (!topic_name_of(key.name, name) || host_topic_find(r->host, name))
			continue;
		if (lacks_create_rule(r, name)) {
			snprintf(why.text, sizeof(why.text),
				 "the topic %s does not exist, and a login needs a `create` ACL to "
				 "create it automatically",
				 name);
			r->host->ops->note(r->host, -EACCES, r->who.uid, "topics", why.text);
		} else if (request_permits(r, ACL_NEW(ACL_TOPIC, name), ACL_CREATE, 0)) {
			request_count(r, r->host->ops->topic_create(r->host, name, &caller, mode,
								    request_token(r), &why));
		}
	}
}

/* Whether the user's partition quota has no room for another topic. */
static bool is_over_quota(const struct request *r)
{
	struct host *host = r->host;
	uint64_t limit = limiter_limit(&host->limiter, r->who.uid, QUOTA_PARTITIONS);

	return metadata_owned_partition_cnt(host_metadata(host), r->who.uid) +
		       (uint64_t)host->topic_defaults.num_partitions >
	       limit;
}

/*
 * An isolated broker cannot tell whether the others are down or have a quorum without it. Its
 * metadata lets a client read committed records, but sends a client whose requests fail straight
 * back here. Such a client keeps asking. It is first told that the partitions have no leader, so
 * that it has no reason to reconnect at once, and its next request closes the connection. It then
 * tries the other brokers. Returns false to close the connection.
 */
static bool count_stale_response(struct request *r, struct gateways *all)
{
	struct connection *c = r->connection;

	if (!r->host->ops->is_isolated(r->host))
		c->stale_cnt = 0;
	else if (r->front->has_silent_rejection)
		c->stale_cnt = MAX(c->stale_cnt, STALE_RESPONSES) + 1;
	else
		c->stale_cnt++;
	r->front->has_silent_rejection = false;
	all->hides_leaders = c->stale_cnt > STALE_RESPONSES;
	return c->stale_cnt <= STALE_RESPONSES + 1;
}

void describe_metadata(struct request *r)
{
	struct call *q = &r->q;
	const struct call topics = *q;
	int32_t cnt = in_cnt(q);
	struct topic_key key;
	bool allows_creation, creates, has_operations;
	struct metadata_view v;

	if (cnt > (int32_t)REQUEST_PARTITIONS_MAX)
		q->in.err = -EMSGSIZE;
	for (int32_t i = 0; i < cnt && !q->in.err; i++)
		in_topic(q, &key);
	allows_creation = q->version < 4 || in_i8(q);
	creates = allows_creation && r->host->config.auto_create_topics;
	has_operations = q->version >= 8 && q->version <= 10 && in_i8(q);
	v.has_operations = q->version >= 8 && in_i8(q);
	if (q->in.err || !describe_get_gateways(r, &v.all))
		return;
	if (!count_stale_response(r, &v.all)) {
		q->in.err = -ENOTCONN;
		gateways_fini(&v.all);
		return;
	}
	v.is_over_quota = creates && is_over_quota(r);
	/* r->state marks the second run. */
	if (creates && !r->state && !r->host->ops->is_isolated(r->host))
		create_topics(r, topics);
	if (request_is_waiting(r)) {
		r->state = r;
		request_restart(r);
		gateways_fini(&v.all);
		return;
	}
	if (q->version >= 3)
		out_i32(q, 0); /* throttle time */
	/* This is how Java's admin client asks for the brokers, and it then waits for each of them.
	 * librdkafka does not allow topic creation in that request. A broker without a quorum lists
	 * the others, so that the client can leave it. */
	v.all.hides_down =
		q->version >= 4 && !cnt && allows_creation && parts_have_quorum(r->host->parts);
	out_brokers(q, &v.all);
	if (q->version >= 2)
		out_cluster_id(r);
	if (q->version >= 1)
		out_i32(q, v.all.self); /* the controller */
	if (cnt < 0 || (!cnt && !q->version)) {
		out_all_topics(r, &v);
	} else {
		out_cnt(q, list_topics(r, topics, creates, NULL));
		list_topics(r, topics, creates, &v);
	}
	if (q->version >= 8 && q->version <= 10)
		out_i32(q, has_operations ? cluster_operations(r) : NO_OPERATIONS);
	if (q->version >= 13)
		out_error(q, ERROR_NONE);
	out_tags(q);
	gateways_fini(&v.all);
}

/* ---- DescribeTopicPartitions ---- */

/* A topic and a partition in the order of names. */
struct page_position {
	struct word topic; /* its text is NULL if there is no such position */
	int32_t partition;
};

struct page {
	struct buf names; /* struct word; sorted and unique, from `start` on */
	struct page_position start, next;
	int32_t limit;
	bool is_all;
};

static struct word *names_of(const struct page *p, size_t *ret_cnt)
{
	*ret_cnt = p->names.len / sizeof(struct word);
	return (struct word *)(void *)p->names.data;
}

static void in_page(struct call *q, struct page *p)
{
	int32_t cnt = in_cnt(q);
	struct topic_key key;

	if (cnt > (int32_t)REQUEST_PARTITIONS_MAX)
		q->in.err = -EMSGSIZE;
	p->is_all = cnt <= 0;
	for (; cnt > 0 && !q->in.err; cnt--) {
		in_topic_key(q, false, &key);
		in_tags(q);
		buf_put(&p->names, &key.name, sizeof(key.name));
	}
	p->limit = in_i32(q);
	p->limit = p->limit < 1 ? 1 : MIN(p->limit, PAGE_MAX);
	if (in_i8(q) >= 0) {
		in_topic_key(q, false, &key);
		p->start = (struct page_position){ key.name, in_i32(q) };
		in_tags(q);
	}
}

/* Each topic has a partition, so a page and its next position span at most limit + 2 topics. As in
 * Metadata, it has only visible topics. */
static void list_from_start(struct request *r, struct page *p)
{
	const struct metadata *md = host_metadata(r->host);
	uint32_t first, end = metadata_live_topic_cnt(md);
	const struct metadata_topic *mt;

	first = ARRAY_SEARCH(
		i, 0, end,
		order_word((struct word[]){ word_of(metadata_live_topic_at(md, i)->name) },
			   &p->start.topic) < 0);
	end = first + (uint32_t)p->limit + 2;
	for (; first < end && (mt = metadata_live_topic_at(md, first)); first++) {
		const struct word name = { mt->name, strlen(mt->name) };

		if (request_sees(r, mt))
			buf_put(&p->names, &name, sizeof(name));
		else
			end++;
	}
}

static bool is_start_valid(const struct page *p)
{
	size_t cnt;
	const struct word *v = names_of(p, &cnt);
	bool has_start = p->is_all || !p->start.topic.text;

	for (size_t i = 0; i < cnt && !has_start; i++)
		has_start = !order_word(&v[i], &p->start.topic);
	return has_start && p->start.partition >= 0;
}

static void sort_from_start(struct page *p)
{
	size_t cnt, left = 0;
	struct word *v = names_of(p, &cnt);

	if (cnt)
		qsort(v, cnt, sizeof(*v), order_word);
	for (size_t i = 0; i < cnt; i++)
		if (order_word(&v[i], &p->start.topic) >= 0 &&
		    (!left || order_word(&v[i], &v[left - 1])))
			v[left++] = v[i];
	p->names.len = left * sizeof(*v);
}

/* t is NULL after an error. */
static void out_page_topic(struct request *r, const struct gateways *all, struct word name,
			   const struct be_topic *t, int error, const uint32_t range[2])
{
	static const uint8_t no_id[16];
	struct call *q = &r->q;

	out_error(q, error);
	out_text(q, name);
	buf_put(q->out, t ? t->id : no_id, sizeof(no_id));
	out_i8(q, t && t->internal ? 1 : 0);
	out_partitions(r, all, t, range[0], range[1]);
	out_i32(q, t ? topic_operations(r, t) : NO_OPERATIONS);
	out_tags(q);
}

static int find_page_topic(struct request *r, const struct page *p, struct word name,
			   struct be_topic **ret)
{
	if (!p->is_all)
		return request_topic(r, &(struct topic_key){ .name = name }, ACL_DESCRIBE, 0, ret);
	*ret = host_topic_find(r->host, name.text);
	return *ret ? ERROR_NONE : ERROR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Counts the topics of the page and sets p->next. Also writes them if `all` is set. */
static int32_t list_page(struct request *r, struct page *p, const struct gateways *all)
{
	uint32_t left = (uint32_t)p->limit;
	size_t cnt, i;
	const struct word *v = names_of(p, &cnt);

	p->next = (struct page_position){ 0 };
	for (i = 0; i < cnt && left; i++) {
		uint32_t range[2] = { 0, 0 };
		struct be_topic *t;
		int error = find_page_topic(r, p, v[i], &t);

		if (t && !order_word(&v[i], &p->start.topic))
			range[0] = MIN((uint32_t)p->start.partition, t->part_cnt);
		if (t)
			range[1] = MIN(range[0] + left, t->part_cnt);
		if (t && range[1] < t->part_cnt)
			p->next = (struct page_position){ v[i], (int32_t)range[1] };
		left -= range[1] - range[0];
		if (all)
			out_page_topic(r, all, v[i], t, error, range);
	}
	if (!p->next.topic.text && i < cnt)
		p->next.topic = v[i];
	return (int32_t)i;
}

/* The response has no error field of its own. */
static void out_invalid_page(struct request *r, const struct page *p)
{
	size_t cnt;
	const struct word *v = names_of(p, &cnt);

	out_cnt(&r->q, (int32_t)cnt);
	for (size_t i = 0; i < cnt; i++)
		out_page_topic(r, NULL, v[i], NULL, ERROR_INVALID_REQUEST, (uint32_t[2]){ 0, 0 });
}

static void out_page(struct request *r, struct page *p, const struct gateways *all)
{
	struct call *q = &r->q;

	out_i32(q, 0); /* throttle time */
	if (is_start_valid(p)) {
		if (p->is_all)
			list_from_start(r, p);
		sort_from_start(p);
		out_cnt(q, list_page(r, p, NULL));
		list_page(r, p, all);
	} else {
		out_invalid_page(r, p);
	}
	out_i8(q, p->next.topic.text ? 1 : -1);
	if (p->next.topic.text) {
		out_text(q, p->next.topic);
		out_i32(q, p->next.partition);
		out_tags(q);
	}
	out_tags(q);
}

void describe_topic_partitions(struct request *r)
{
	struct page p = { 0 };
	struct gateways all;

	in_page(&r->q, &p);
	if (!r->q.in.err && describe_get_gateways(r, &all)) {
		out_page(r, &p, &all);
		gateways_fini(&all);
	}
	if (buf_err(&p.names))
		r->q.in.err = -ENOMEM;
	buf_fini(&p.names);
}
