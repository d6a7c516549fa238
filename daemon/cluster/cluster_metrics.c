/*
 * The cluster's part of /metrics. Only one broker counts each fact, so that sums over all brokers
 * are correct: the leader counts a partition, and the controller counts a session.
 */
#include "daemon/cluster/cluster_delays.h"
#include "daemon/cluster/cluster_impl.h"
#include "daemon/config/version.h"
#include "replication/replica/part_inspect.h"

#include "lib/base/metrics.h"

struct partition_counts {
	unsigned offline, opening;
	unsigned led, under_replicated, under_min_isr; /* of those that this broker leads */
};

static void count_partition(const struct be_partition *p, struct partition_counts *counts)
{
	const struct replica *r = part_leader_state(p);
	unsigned in_sync;

	if (!part_is_replicated(p))
		return;
	counts->offline += part_state(p) == PART_OFFLINE;
	counts->opening += part_log(p).is_opening;
	if (!r)
		return;
	in_sync = replica_sound_cnt(r);
	counts->led++;
	counts->under_replicated += in_sync < r->set.cnt;
	counts->under_min_isr += in_sync < r->set.min_insync;
}

static struct partition_counts count_partitions(const struct host *host)
{
	struct partition_counts counts = { 0 };

	for (size_t i = 0; i < host->topics.cnt; i++) {
		const struct be_topic *t = host->topics.v[i].what;

		for (uint32_t k = 0; t && k < t->part_cnt; k++)
			count_partition(t->parts[k], &counts);
	}
	return counts;
}

static bool lags(const struct metadata_partition *mp, uint32_t node, unsigned factor)
{
	unsigned sound = mp->in_sync & ~mp->marked;

	if (!mp->leader || (unsigned)__builtin_popcount(sound) >= factor)
		return false;
	return metadata_replica(mp, node) & ~sound;
}

unsigned cluster_lagging_cnt(const struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_topic *t;
	unsigned cnt = 0;

	for (uint32_t i = 0; !is_mount(c) && (t = metadata_live_topic_at(md, i)); i++) {
		unsigned factor = metadata_factor(md, t);

		for (uint32_t k = 0; t->partitions && k < t->partition_cnt; k++)
			cnt += lags(&t->partitions[k], c->self.node, factor);
	}
	return cnt;
}

/* Without a quorum no session can end, so the connections are the better evidence. */
bool cluster_is_up(const struct cluster *c, const struct metadata_broker *b)
{
	return c->host->parts->has_no_quorum ? cluster_is_reachable(c, b->node) : b->is_live;
}

static void put_partitions(struct cluster *c, struct buf *out)
{
	const struct parts *all = c->host->parts;
	struct partition_counts counts = count_partitions(c->host);

	metrics_number(out, "topicfs_leader_partitions", "gauge", "",
		       "Partitions that this broker leads.", counts.led);
	metrics_number(out, "topicfs_under_replicated_partitions", "gauge", "",
		       "Partitions led by this broker that have out-of-sync replicas.",
		       counts.under_replicated);
	metrics_number(out, "topicfs_under_min_isr_partitions", "gauge", "",
		       "Partitions led by this broker that reject appends because fewer than "
		       "min.insync.replicas are in sync.",
		       counts.under_min_isr);
	metrics_number(out, "topicfs_offline_partitions", "gauge", "",
		       "Partitions in the cluster that have no leader, as seen by this broker.",
		       counts.offline);
	metrics_number(out, "topicfs_opening_partitions", "gauge", "",
		       "Local replicas whose log is not open yet.", counts.opening);
	metrics_number(out, "topicfs_leader_elections", "counter", "",
		       "Times that this broker became the leader of a partition.",
		       all->copies.elections);
	metrics_number(out, "topicfs_isr_shrinks", "counter", "",
		       "Times that the ISR shrank for a partition led by this broker.",
		       all->copies.shrinks);
	metrics_number(out, "topicfs_isr_expands", "counter", "",
		       "Times that the ISR expanded for a partition led by this broker.",
		       all->copies.expands);
	metrics_number(out, "topicfs_replica_truncations", "counter", "",
		       "Times that a local replica was truncated or reset to match its leader.",
		       all->copies.truncations);
	metrics_number(out, "topicfs_replication_in_bytes", "counter", "bytes",
		       "Bytes of batches fetched from leaders.", all->copies.in_bytes);
	metrics_number(out, "topicfs_replication_out_bytes", "counter", "bytes",
		       "Bytes of batches sent to followers.", all->copies.out_bytes);
	metrics_number(out, "topicfs_replication_compression_input_bytes", "counter", "bytes",
		       "Bytes of records that were compressed for other brokers.",
		       c->compression_input);
	metrics_number(out, "topicfs_replication_compression_output_bytes", "counter", "bytes",
		       "Bytes that were sent in their place.", c->compression_output);
}

static void put_brokers(struct cluster *c, struct buf *out)
{
	const struct metadata_broker *b;
	unsigned up = 0, down = 0, connected = 0, relayed = 0;

	for (uint32_t i = 0; (b = metadata_broker_at(host_metadata(c->host), i)); i++) {
		up += cluster_is_up(c, b);
		down += !cluster_is_up(c, b) && b->duty != DUTY_REMOVED;
	}
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		connected += c->peers[i].is_met && !net_is_mount(c->peers[i].node);
		relayed += c->peers[i].is_relayed;
	}
	metrics_family(out, "topicfs_brokers", "gauge", "",
		       "Brokers by state, as listed in cluster/brokers.");
	buf_printf(out, "topicfs_brokers{state=\"up\"} %u\n", up);
	buf_printf(out, "topicfs_brokers{state=\"down\"} %u\n", down);
	metrics_number(out, "topicfs_peers_connected", "gauge", "",
		       "Other brokers that this one is connected to.", connected);
	metrics_number(out, "topicfs_peers_relayed", "gauge", "",
		       "Other brokers that this one reaches only through a third broker.", relayed);
	metrics_number(out, "topicfs_stop_waiting", "gauge", "",
		       "1 if a planned stop of this broker waits for other brokers.",
		       c->stop != STOP_NONE && c->stop != STOP_SAFE);
	metrics_number(out, "topicfs_wire_version", "gauge", "",
		       "The newest wire protocol version that all brokers are known to support.",
		       cluster_common_version(c));
	metrics_number(out, "topicfs_finalized_wire_version", "gauge", "",
		       "The wire version whose formats the cluster may write.",
		       metadata_version(host_metadata(c->host)));
	metrics_number(out, "topicfs_sessions_lost", "counter", "",
		       "Times that this broker, as the controller, declared a broker dead.",
		       c->sessions_lost);
}

static void put_metadata(struct cluster *c, struct buf *out)
{
	uint64_t applied = metadata_applied_index(host_metadata(c->host));

	metrics_number(out, "topicfs_active_controller", "gauge", "",
		       "1 if this broker is the controller.", quorum_leads(c->host->meta));
	metrics_number(out, "topicfs_voter", "gauge", "",
		       "1 if this broker votes in the metadata quorum.",
		       cluster_votes(c, &c->self));
	metrics_number(out, "topicfs_controller_node", "gauge", "",
		       "Node ID of the controller, or 0 if none is known.", cluster_controller(c));
	metrics_number(
		out, "topicfs_has_quorum", "gauge", "",
		"1 if this broker has joined a quorum and is in contact with its controller.",
		cluster_controller(c) && c->host->ready);
	metrics_number(out, "topicfs_controller_elections", "counter", "",
		       "Times that this broker became the controller.", c->elections);
	metrics_number(out, "topicfs_unsynced_internal_elections", "counter", "",
		       "Elections that this controller proposed after internal.election.delay.ms.",
		       c->internal_elections);
	metrics_number(out, "topicfs_metadata_applied_records", "gauge", "",
		       "Metadata log records that this broker has applied.", applied);
	metrics_number(out, "topicfs_metadata_lag_records", "gauge", "",
		       "Committed metadata log records that this broker has not applied yet.",
		       MAX(c->committed, applied) - applied);
}

static void put_rejected(struct cluster *c, struct buf *out)
{
	const char *reason;

	metrics_family(out, "topicfs_peers_rejected", "counter", "",
		       "Peer connections that this broker dropped, by reason.");
	for (unsigned i = 0;; i++) {
		uint64_t cnt = net_rejected(c->net, i, &reason);

		if (!reason)
			return;
		buf_printf(out, "topicfs_peers_rejected_total{reason=\"%s\"} %llu\n", reason,
			   (unsigned long long)cnt);
	}
}

const struct cert_list *cluster_certs(const struct cluster *c)
{
	return net_certs(c->net);
}

void cluster_metrics(struct cluster *c, struct buf *out)
{
	put_partitions(c, out);
	fitness_metrics(c, out);
	delays_metrics(c, out);
	probes_metrics(c, out);
	put_brokers(c, out);
	put_metadata(c, out);
	put_rejected(c, out);
}

const char *cluster_refusal(struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	return p ? p->refused : "";
}

/* The address of a broker that went down recently is listed too. Clients try it, then others. */
const struct kafka_place *cluster_gateway(struct cluster *c, uint32_t node, bool *ret_is_down)
{
	const struct metadata_broker *b = metadata_find_broker(host_metadata(c->host), node);
	const struct peer *p = cluster_peer(c, node);
	/* A broker that is cut off keeps the others' addresses, so that clients can leave it. */
	int64_t heard_ms = c->host->parts->has_no_quorum ? c->controller_ms : c->mono_ms;

	*ret_is_down = !b || !cluster_is_up(c, b);
	if (node == c->self.node)
		return kafka_place_get(&c->host->kafka, c->mono_ms);
	return kafka_place_get(p ? &p->kafka : NULL, heard_ms);
}

static const char *release_of(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	if (node == c->self.node)
		return TOPICFS_VERSION;
	return p && *p->state.release ? p->state.release : "unknown";
}

static void put_broker(struct cluster *c, const struct metadata_broker *b, struct buf *out)
{
	bool is_down;
	const struct kafka_place *gateway = cluster_gateway(c, b->node, &is_down);

	buf_printf(out, "id=%u address=%s state=%s rack=%s", b->node, b->address,
		   is_down		    ? "down"
		   : b->duty == DUTY_DRAINS ? "draining"
					    : "up",
		   b->rack);
	kafka_place_put(gateway, out);
	buf_printf(out, " version=%s\n", release_of(c, b->node));
}

void cluster_brokers(struct cluster *c, struct buf *out)
{
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(host_metadata(c->host), i)); i++)
		if (b->duty != DUTY_REMOVED)
			put_broker(c, b, out);
}
