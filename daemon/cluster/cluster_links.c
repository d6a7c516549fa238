/*
 * Routes messages around broken links. If two brokers cannot reach each other and a third one
 * reaches both, the third one relays their messages. Without that, a partial network partition
 * stalls the mount that cannot reach a leader, and a leader that cannot reach the controller never
 * learns that it was replaced.
 *
 * Each broker sends every other one a heartbeat that lists the brokers it hears directly. A link
 * works if each end hears the other. A message is relayed at most once, so it cannot loop.
 *
 * Routing affects progress only. A change of route can lose and reorder messages, which every
 * protocol between brokers tolerates. It never duplicates one: a sender counts the rejections of an
 * append to learn that none of its attempts is still in flight (part_append_send.c).
 *
 * A heartbeat also has the sender's wall clock, which protects expiry (store/jobs/retention.c), its
 * metadata index, which shows a broker without a quorum that it has missed changes, and its sync
 * time (cluster_delays.c).
 */
#include "daemon/cluster/cluster_delays.h"
#include "daemon/cluster/cluster_impl.h"

#include "lib/base/clock.h"
#include "lib/base/log.h"
#include "lib/base/sort.h"

#include <stdlib.h>

#define HEARTBEAT_MAX_MS 300
/* A link is broken after this many heartbeat intervals of silence. */
#define MISSED_MAX 3
/* In a larger cluster, two brokers without a vote exchange heartbeats less often. Each broker then
 * sends about as many as in a cluster of this size. */
#define SMALL_CLUSTER 16U
/* A delayed heartbeat looks like a clock that went back. A step back of more than CLOCK_STEP_MS
 * counts once the heartbeats of CLOCK_CONFIRM_MS have shown it. */
#define CLOCK_STEP_MS 500
#define CLOCK_CONFIRM_MS 3000

static int64_t heartbeat_ms(const struct cluster *c)
{
	return MIN(c->o->config.session_timeout_ms / SESSION_SHARE, HEARTBEAT_MAX_MS);
}

static bool is_large(const struct cluster *c)
{
	return metadata_broker_at(host_metadata(c->host), SMALL_CLUSTER);
}

static int64_t interval_ms(const struct cluster *c, const struct peer *p)
{
	unsigned factor = 1;

	if (!is_large(c) || cluster_votes(c, &c->self) || cluster_votes(c, &p->self))
		return heartbeat_ms(c);
	while (metadata_broker_at(host_metadata(c->host), factor * SMALL_CLUSTER))
		factor++;
	return factor * heartbeat_ms(c);
}

static bool can_relay(const struct cluster *c, const struct peer *p)
{
	return !net_is_mount(p->node) && p->is_met;
}

/* The peer's link to the node, according to its last heartbeat. */
static enum wire_link link_of(const struct peer *p, uint32_t node)
{
	return wire_find_link(p->links.data, p->links.len, node);
}

static enum wire_link own_link(const struct cluster *c, const struct peer *p)
{
	if (!can_relay(c, p) || c->mono_ms - p->heard_ms >= MISSED_MAX * interval_ms(c, p))
		return WIRE_LINK_NONE;
	return p->hears_us ? WIRE_LINK_WORKS : WIRE_LINK_HEARD;
}

/* The broker that is to relay messages to p; 0: they are sent directly. */
static uint32_t find_relay(const struct cluster *c, const struct peer *p)
{
	/* A new connection gets time for its first heartbeats. */
	if (p->link == WIRE_LINK_WORKS || net_is_mount(p->node) || *p->refused ||
	    (p->is_met && c->mono_ms - p->met_ms < MISSED_MAX * interval_ms(c, p)))
		return 0;
	/* In a large cluster, other brokers list a dead one for several seconds. */
	if (p->is_gone && is_large(c))
		return 0;
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		const struct peer *via = &c->peers[i];

		if (via->link == WIRE_LINK_WORKS && link_of(via, p->node) == WIRE_LINK_WORKS)
			return via->node;
	}
	return 0;
}

/* After a crash the others' heartbeats offer a route for a moment. That is not worth a warning. */
static void log_route(struct cluster *c, struct peer *p)
{
	bool is_relayed = p->via && c->mono_ms - p->direct_ms >= MISSED_MAX * heartbeat_ms(c);

	if (is_relayed && !p->is_relayed)
		LOG_AT(LOG_WARN, p->address, 0,
		       "the link to broker %u is down; broker %u relays its messages", p->node,
		       p->via);
	else if (!is_relayed && p->is_relayed)
		LOG_AT(LOG_INFO, p->address, 0, "messages to broker %u are no longer relayed",
		       p->node);
	p->is_relayed = is_relayed;
}

static void take_clock(const struct cluster *c, struct peer *p, int64_t skew_ms)
{
	bool is_back = p->has_clock && p->skew_ms - skew_ms > CLOCK_STEP_MS;

	if (is_back && !p->is_back)
		p->back_ms = c->mono_ms;
	p->is_back = is_back && c->mono_ms - p->back_ms < CLOCK_CONFIRM_MS;
	if (!p->is_back)
		p->skew_ms = skew_ms;
	p->has_clock = true;
}

/* The last clock of a broker that is down still counts, because it advances with mono_ms. */
static void share_clocks(const struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	struct store_clocks others = { .state = CLOCKS_NONE };
	int64_t skews[METADATA_BROKER_MAX];
	unsigned cnt = 0, other_cnt = 0;

	for (unsigned i = 0; i < c->peer_cnt && cnt < ARRAY_CNT(skews); i++) {
		const struct peer *p = &c->peers[i];
		const struct metadata_broker *b = metadata_find_broker(md, p->node);

		if (net_is_mount(p->node) || (b && b->duty == DUTY_REMOVED))
			continue;
		other_cnt += b && b->duty == DUTY_KEEPS;
		if (p->has_clock)
			skews[cnt++] = p->skew_ms;
	}
	qsort(skews, cnt, sizeof(*skews), order_i64);
	if (cnt)
		others =
			(struct store_clocks){ CLOCKS_KNOWN, skews[(cnt - 1) / 2], skews[cnt / 2] };
	else if (other_cnt)
		others.state = CLOCKS_AWAITED;
	store_set_clocks(c->host->store, &others);
}

/* has_changed: also those that are not due. */
static void send_heartbeats(struct cluster *c, bool has_changed)
{
	/* The uncorrected clock. Otherwise one wrong clock could come back as a second vote. */
	const struct wire_readings own = {
		.wall_ms = MAX(clock_read_ms(CLOCK_REALTIME), 0),
		.applied = metadata_applied_index(host_metadata(c->host)),
		.sync_us = delays_sync_us(c),
	};
	struct buf links = { 0 };

	for (unsigned i = 0; i < c->peer_cnt; i++)
		if (c->peers[i].link != WIRE_LINK_NONE)
			wire_put_link(&links, c->peers[i].node, c->peers[i].link);
	wire_put_readings(&links, &own);
	for (unsigned i = 0; i < c->peer_cnt && !buf_err(&links); i++) {
		struct peer *p = &c->peers[i];
		size_t len = links.len;

		if (!can_relay(c, p) ||
		    (!has_changed &&
		     c->mono_ms - p->beat_ms <= interval_ms(c, p) - heartbeat_ms(c)))
			continue;
		p->beat_ms = c->mono_ms;
		if (cluster_peer_version(c, p->node) < SINCE_SYNC_TIMES)
			len -= WIRE_SYNC_TIME_LEN;
		wire_put_kind(&c->out, WIRE_LINKS);
		cluster_send_direct(c, p->node, links.data, len);
	}
	buf_fini(&links);
	c->heartbeat_ms = c->mono_ms;
	share_clocks(c);
}

void links_step(struct cluster *c)
{
	bool has_changed = false;

	for (unsigned i = 0; i < c->peer_cnt && !is_mount(c); i++) {
		struct peer *p = &c->peers[i];
		enum wire_link link = own_link(c, p);

		if (link != p->link) {
			has_changed = !is_large(c);
			p->beat_ms = INT64_MIN / 2;
		}
		p->link = link;
	}
	for (unsigned i = 0; i < c->peer_cnt && !is_mount(c); i++) {
		struct peer *p = &c->peers[i];

		p->via = find_relay(c, p);
		if (p->via)
			p->parted_ms = c->mono_ms;
		else
			p->direct_ms = c->mono_ms;
		log_route(c, p);
	}
	delays_step(c);
	if (has_changed || c->mono_ms >= links_deadline(c))
		send_heartbeats(c, has_changed);
}

int64_t links_deadline(const struct cluster *c)
{
	return is_mount(c) ? INT64_MAX : c->heartbeat_ms + heartbeat_ms(c);
}

void links_on_heartbeat(struct cluster *c, struct peer *p, const struct wire_message *m)
{
	struct wire_readings readings;

	if (wire_find_readings(m->data, m->len, &readings)) {
		bool is_first = !p->has_clock;

		if (!net_is_mount(p->node))
			c->applied_elsewhere = MAX(c->applied_elsewhere, readings.applied);
		p->readings_ms = c->mono_ms;
		p->sync_us = readings.sync_us;
		take_clock(c, p, readings.wall_ms - host_mono_us() / 1000);
		if (is_first && c->host && c->host->meta)
			share_clocks(c);
	}
	/* Without memory the peer appears to have no links. */
	buf_reset(&p->links);
	buf_put(&p->links, m->data, m->len);
	p->hears_us = link_of(p, c->self.node) != WIRE_LINK_NONE;
}

struct peer *links_on_relay(struct cluster *c, const struct peer *p, const struct wire_message *m)
{
	bool has_arrived = m->relay.to == c->self.node;
	struct peer *other = cluster_peer(c, has_arrived ? m->relay.from : m->relay.to);

	if (!other || net_is_mount(other->node) || other == p)
		return NULL;
	if (has_arrived)
		return other;
	if (m->relay.from == p->node && can_relay(c, other)) {
		wire_put_relay(&c->out, &m->relay);
		cluster_send_direct(c, other->node, m->data, m->len);
	}
	return NULL;
}
