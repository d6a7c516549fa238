/*
 * The texts of the mount that the broker knows: config, status, cluster/.
 */
#include "daemon/broker/control.h"
#include "daemon/broker/follower.h"
#include "daemon/cluster/cluster_fitness.h"
#include "daemon/cluster/cluster_stop.h"
#include "daemon/cluster/wire.h"
#include "daemon/config/version.h"
#include "daemon/registry/schemas.h"
#include "daemon/tiering/tiering.h"
#include "lib/record/json_text.h"
#include "replication/replica/part_inspect.h"
#include "shared/backend/backend_lines.h"

#include "lib/base/name.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* A status file can have 65,536 lines, and buf_printf() takes several times as long. */
static inline void put_field(struct buf *out, const char *label, int64_t value)
{
	buf_put(out, label, strlen(label));
	json_text_put_i64(out, value);
}

static void put_leader(struct buf *out, uint32_t partition, uint32_t leader, int32_t epoch)
{
	put_field(out, "partition=", partition);
	put_field(out, " leader=", leader);
	put_field(out, " epoch=", epoch);
}

static void put_ends(struct buf *out, int64_t start, int64_t end, int64_t size)
{
	put_field(out, " elr= start=", start);
	put_field(out, " end=", end);
	put_field(out, " hw=", end);
	put_field(out, " size=", size);
}

static void put_nodes(struct buf *out, const char *label, const struct metadata_partition *mp,
		      unsigned which)
{
	const char *comma = "";

	buf_put_str(out, label);
	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		if (!(which >> i & 1))
			continue;
		put_field(out, comma, mp->replicas[i]);
		comma = ",";
	}
}

/* Without a local record to go by, "empty" would be a guess. */
static bool knows_ends(struct be_partition *p)
{
	return part_end_is(p, END_KNOWN) &&
	       (part_end_is(p, END_FRESH) || (part_has_log(p) && part_view(p)->end));
}

/* Of a partition in a cluster; offsets and size are those that this broker knows. */
static void put_placed(struct be_partition *p, const struct metadata_partition *mp, struct buf *out)
{
	const struct part_view *v = part_view(p);

	put_leader(out, p->number, mp->leader, mp->epoch);
	put_nodes(out, " replicas=", mp, ~0U);
	put_nodes(out, " isr=", mp, mp->in_sync);
	if (knows_ends(p))
		put_ends(out, v->start, v->end, (int64_t)(v->end_pos - v->start_pos));
	else
		put_ends(out, -1, -1, -1);
}

static void put_standalone(const struct broker *b, struct be_partition *p,
			   const struct part_size *size, struct buf *out)
{
	const struct part_view *v = part_view(p);
	unsigned node = b->host.options->node;

	put_leader(out, p->number, node, size->leader_epoch);
	put_field(out, " replicas=", node);
	put_field(out, " isr=", node);
	put_ends(out, v->start, v->end, (int64_t)(b->follower ? size->data_bytes : size->bytes));
}

/* Asks for the offsets of all partitions that are read remotely, in one round trip. -EAGAIN. */
static int refresh(struct read_ctx *rc, struct be_topic *t)
{
	int r = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++)
		r = part_refresh(rc, t->parts[i]) ? -EAGAIN : r;
	return r;
}

/* -EAGAIN: its logs are not open yet. */
static int put_status(struct read_ctx *rc, struct broker *b, struct be_topic *t, const char *prefix,
		      struct buf *out)
{
	const struct metadata_topic *mt = metadata_find_topic_id(host_metadata(&b->host), t->id);
	bool is_placed = b->host.cluster && mt && mt->partitions;
	/* The name says whether any other topic is internal. */
	bool shows_internal =
		mt && mt->is_internal != (topic_name_is_internal(t->name) ||
					  metadata_role_of_name(t->name) != ROLE_NONE);
	char instance[40] = "";
	struct part_size size;
	struct be_why why;
	int r = part_open_logs(rc, t);

	if (r)
		return r;
	if (!*prefix)
		snprintf(instance, sizeof(instance), " topic_instance=%016llx",
			 (unsigned long long)node_ino(
				 &(struct where){ .kind = NODE_TOPIC, .topic = t }));
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		struct be_partition *p = t->parts[i];

		/* What telling the last records fails with the next append meets too. */
		if (!is_placed && (part_open(rc, p, &why) || part_size(p, &size)))
			continue;
		if (*prefix)
			buf_printf(out, "topic=%s ", t->name);
		if (is_placed)
			put_placed(p, &mt->partitions[i], out);
		else
			put_standalone(b, p, &size, out);
		buf_put_str(out, instance);
		part_log_status(p, out);
		if (part_state(p) != PART_ONLINE)
			buf_printf(out, " state=%s", part_state_name(part_state(p)));
		tiering_status(b->host.tiering, p, !is_placed || knows_ends(p), out);
		key_erasure_status(b, p, out);
		if (shows_internal)
			buf_printf(out, " internal=%s", mt->is_internal ? "true" : "false");
		if (is_placed)
			cluster_put_unfit(b->host.cluster, mt, i, out);
		if (mt && p->is_mirror)
			buf_printf(
				out, " mirror=%s",
				metadata_find_link_serial(host_metadata(&b->host), mt->mirror->link)
					->name);
		/* Keys may contain spaces, so they end the line. */
		for (uint32_t k = 0; k < t->hot_key_cnt; k++)
			buf_printf(out, "%s%s", k ? "," : " unordered=", t->hot_keys[k]);
		buf_put_u8(out, '\n');
	}
	return 0;
}

/* The line of a broker that is alone. */
static void put_self(struct broker *b, struct buf *out)
{
	buf_printf(out, "id=%u address= state=up rack=%s", b->host.options->node,
		   b->host.options->rack);
	kafka_place_put(kafka_place_get(&b->host.kafka, b->host.mono_us / 1000), out);
	buf_printf(out, " version=%s\n", TOPICFS_VERSION);
}

static void put_controller(struct broker *b, struct buf *out)
{
	struct cluster *c = b->host.cluster;
	unsigned lagging = c ? cluster_lagging_cnt(c) : 0;
	uint32_t blocker = c ? cluster_stop_blocker(c) : 0;
	char id[CLUSTER_ID_TEXT_LEN + 1];

	/* The Kafka gateway of 0.5.0 offers transaction.version 2 only if it reads gateways=new. */
	buf_printf(out, "id=%u term=%llu gateways=new%s",
		   c ? cluster_controller(c) : b->host.options->node,
		   (unsigned long long)metalog_term(b->host.meta),
		   b->host.parts->is_rejoining ? " state=rejoining" : "");
	if (lagging)
		buf_printf(out, " lagging=%u", lagging);
	follower_put_status(b->follower, out);
	if (!b->host.parts->is_rejoining && cluster_lacks_coordinator(&b->host))
		buf_put_str(out, " coordinators=unreachable");
	if (c)
		cluster_put_stop(c, out);
	host_cluster_id_text(&b->host, id);
	buf_printf(out, " revision=%llu",
		   (unsigned long long)metadata_applied_index(host_metadata(&b->host)));
	buf_printf(out, " cluster=%s%s", id,
		   !b->follower && metadata_version(host_metadata(&b->host)) < wire_newest()
			   ? " upgrade=unfinalized"
			   : "");
	if (blocker)
		buf_printf(out, " waits_for=%u", blocker);
	buf_put_u8(out, '\n');
}

/* A client-only mount has its files below /proc/self, which other processes cannot use. The
 * supervisor has the same descriptor, and a path through it stays valid after a crash or reload. */
static void put_socket(const struct broker *b, struct buf *out)
{
	static const char self[] = "/proc/self";
	const char *path = b->socket_path;

	if (!path)
		return;
	buf_printf(out, "id=%016llx path=", (unsigned long long)b->streams.socket_id);
	if (!strncmp(path, self, strlen(self)))
		buf_printf(out, "/proc/%d%s\n", b->host.options->relay ? getppid() : getpid(),
			   path + strlen(self));
	else
		buf_printf(out, "%s\n", path);
}

/* Returns the number of own settings. */
static unsigned put_config(struct broker *b, struct be_topic *t, struct buf *out)
{
	const struct metadata_topic *mt = metadata_find_topic_id(host_metadata(&b->host), t->id);
	struct topic_config c;

	if (!mt)
		return 0;
	broker_topic_config(b, mt, &c);
	topic_config_print(&c, out);
	/* That omits the inherited value true. */
	if (c.sync && !c.set[TOPIC_SYNC])
		buf_put_str(out, "sync=true\n");
	return setting_count(c.set, 0, TOPIC_SETTING_CNT);
}

unsigned be_config_list(struct host *host, struct be_topic *t, struct be_group *g, struct buf *out)
{
	const struct metadata *md = host_metadata(host);
	const struct metadata_group *mg = g ? metadata_find_group_id(md, g->id) : NULL;
	struct group_config c;

	if (!mg)
		return g ? 0 : put_config(broker_of(host), t, out);
	group_config_merge(&mg->own, metadata_version(md), &c);
	group_config_print(&c, g->name, out);
	return setting_count(c.set, 0, GROUP_SETTING_CNT);
}

int be_text(struct read_ctx *rc, struct host *host, enum be_text what, struct be_topic *t,
	    struct buf *out)
{
	struct broker *b = broker_of(host);
	const struct metadata *md = host_metadata(&b->host);
	const struct metadata_topic *mt;
	int r = 0;

	switch (what) {
	case BE_TEXT_CONFIG:
		put_config(b, t, out);
		break;
	case BE_TEXT_STATUS:
		r = refresh(rc, t);
		if (!r)
			r = put_status(rc, b, t, "", out);
		break;
	case BE_TEXT_PARTITIONS:
		for (uint32_t i = 0; (mt = metadata_live_topic_at(md, i)); i++)
			r = refresh(rc, host_topic_find(&b->host, mt->name)) ? -EAGAIN : r;
		for (uint32_t i = 0; !r && (mt = metadata_live_topic_at(md, i)); i++)
			r = put_status(rc, b, host_topic_find(&b->host, mt->name), "topic", out);
		break;
	case BE_TEXT_BROKERS:
		if (b->host.cluster)
			cluster_brokers(b->host.cluster, out);
		else
			put_self(b, out);
		break;
	case BE_TEXT_CONTROLLER:
		put_controller(b, out);
		break;
	case BE_TEXT_JOBS:
		control_jobs(b, out);
		break;
	case BE_TEXT_SCHEMAS:
		schemas_text(&b->host, out);
		break;
	case BE_TEXT_SOCKET:
		put_socket(b, out);
		break;
	case BE_TEXT_SETTINGS:
		shared_settings_text(&b->host, out);
		break;
	case BE_TEXT_OVERRIDES:
		broker_settings_text(b, out);
		break;
	case BE_TEXT_PLAN:
		if (b->host.cluster)
			cluster_put_plan(b->host.cluster, out);
		break;
	case BE_TEXT_BACKUP:
		r = tiering_backup_text(rc, b->host.tiering, out);
		break;
	case BE_TEXT_METRICS:
		broker_metrics(b, out);
		break;
	case BE_TEXT_GROUP_CONFIG:
	case BE_TEXT_GROUP_STATE:
	case BE_TEXT_GROUP_LAG:
		return -EINVAL; /* the coordinator's */
	}
	return r ? r : buf_err(out);
}
