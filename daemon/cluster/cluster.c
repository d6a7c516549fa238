#include "daemon/cluster/cluster_impl.h"
#include "daemon/config/version.h"
#include "daemon/coordinators/groups/coordinator.h"

#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "lib/base/producer_id.h"
#include "lib/net/tcp.h"
#include "replication/driver.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define TEND_MS 20

/* ---- Peers ---- */

static int add_peer(struct cluster *c, uint32_t node, const char *address, struct peer **ret)
{
	struct peer *p = cluster_peer(c, node);

	if (!p && c->peer_cnt == CLUSTER_MAX)
		return -ENOSPC;
	if (!p) {
		p = &c->peers[c->peer_cnt++];
		*p = (struct peer){ .node = node,
				    .session_ms = INT64_MIN / 2,
				    .ended_ms = INT64_MIN / 2 };
	}
	c->peer_hints[node % ARRAY_CNT(c->peer_hints)] = (uint16_t)(p - c->peers);
	*ret = p;
	if (!strcmp(p->address, address))
		return 0;
	snprintf(p->address, sizeof(p->address), "%s", address);
	return net_peer(c->net, node, address);
}

int cluster_meet_at(struct cluster *c, uint32_t node, const char *address)
{
	struct peer *p;

	return node == c->self.node ? 0 : add_peer(c, node, address, &p);
}

/* Parses "11@127.0.0.1:9311,12@...", which options.c has validated. */
static int add_listed(struct cluster *c, char *sentence)
{
	const char *at = c->o->cluster;
	int r = 0;

	c->list_hash = 0;
	while (!r && *at) {
		size_t len = strcspn(at, ",");
		char address[ADDRESS_LEN];
		struct peer *p;
		unsigned node;

		if (sscanf(at, "%u@%255[^,]", &node, address) != 2)
			return -EINVAL;
		if (len - strcspn(at, "@") > ADDRESS_LEN)
			return sentence_refuse(
				sentence, "invalid address of broker %u: " NET_ADDRESS_RULE, node);
		c->list_hash += hash_xxh3(at, len); /* a sum, so that the order does not matter */
		c->listed_cnt++;
		if (node != c->o->node) {
			r = add_peer(c, node, address, &p);
			if (!r) {
				p->is_listed = true;
				snprintf(p->other, sizeof(p->other), "%s", address);
			} else if (r == -EINVAL)
				sentence_refuse(
					sentence, "invalid address %.150s: " NET_ADDRESS_RULE "%s",
					address,
					c->o->certs ? ""
						    : "; a non-loopback address requires --certs");
		}
		at += len + (at[len] == ',');
	}
	return r;
}

static bool admit(void *ctx, const struct net_self *peer, char ret_sentence[SENTENCE_MAX])
{
	struct cluster *c = ctx;
	const struct peer *known = cluster_peer(c, peer->node);

	if (known && known->is_met && net_is_mount(peer->node) &&
	    memcmp(peer->directory_id, known->self.directory_id, 16) != 0)
		snprintf(ret_sentence, SENTENCE_MAX,
			 "another mount with the same name is already connected");
	else if (c->host && c->host->meta &&
		 peer->version < metadata_version(host_metadata(c->host)))
		snprintf(ret_sentence, SENTENCE_MAX,
			 "the cluster's upgrade is finalized: install the newer release");
	else if (peer->node == c->self.node || !peer->node)
		snprintf(ret_sentence, SENTENCE_MAX, "this broker already has node ID %u",
			 c->self.node);
	else if (!metadata_is_zero(peer->cluster_id) && !metadata_is_zero(c->self.cluster_id) &&
		 memcmp(peer->cluster_id, c->self.cluster_id, 16) != 0)
		snprintf(ret_sentence, SENTENCE_MAX, "%s",
			 net_is_mount(peer->node)
				 ? "this mount was connected to a different cluster: restart it"
				 : "the data directory belongs to another cluster: use an empty "
				   "directory to join this one");
	/* This also catches a copy of the data directory. If the same broker has restarted, its old
	 * connection is found to be closed in a moment. */
	else if (known && known->is_met &&
		 (memcmp(peer->directory_id, known->self.directory_id, 16) != 0 ||
		  peer->incarnation != known->self.incarnation))
		snprintf(ret_sentence, SENTENCE_MAX, "another broker with node ID %u is running",
			 peer->node);
	else
		return true;
	return false;
}

/* ---- Startup ---- */

void cluster_introduce(struct cluster *c)
{
	memset(c->self.cluster_id, 0, 16);
	if (!c->is_empty)
		memcpy(c->self.cluster_id, store_cluster_id(c->store), 16);
	net_introduce(c->net, &c->self);
}

int cluster_open(const struct broker_options *o, struct store *s, struct cluster **ret,
		 char *sentence)
{
	struct cluster *c = calloc(1, sizeof(*c));
	int r;

	*sentence = '\0';
	if (!c)
		return -ENOMEM;
	c->o = o;
	c->store = s;
	store_set_horizon(s, 0); /* until the coordinators have reported */
	c->opened_ms = host_mono_us() / 1000;
	c->self.version = (uint16_t)wire_newest();
	/* Every release accepts this offer and responds, which reveals a peer that is too old. */
	c->self.older = (uint16_t)(wire_newest() - 1);
	c->self.required = WIRE_OLDEST;
	c->self.node = o->node;
	c->self.incarnation = store_incarnation(s);
	memcpy(c->self.directory_id, store_directory_id(s), 16);
	codec_queue_init(&c->compressing);
	codec_queue_init(&c->expanding);
	r = quorum_is_empty(s, &c->is_empty);
	if (!r)
		r = tcp_open(is_mount(c) ? NULL : o->listen, o->certs, o->name, &c->self, admit, c,
			     &c->net, sentence);
	if (!r) {
		cluster_introduce(c);
		r = is_mount(c) ? mounts_dial(c, sentence) : add_listed(c, sentence);
	}
	if (r && !*sentence)
		snprintf(sentence, SENTENCE_MAX, "cannot join the cluster: %s", log_errno_name(r));
	if (r)
		cluster_free(c);
	else
		*ret = c;
	return r;
}

void cluster_free(struct cluster *c)
{
	if (!c)
		return;
	net_free(c->net);
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		buf_fini(&c->peers[i].links);
		buf_fini(&c->peers[i].fitness.replicas);
	}
	buf_fini(&c->fitness.replicas);
	plan_end(&c->rebalance.planning);
	plan_end(&c->dry_run.planning);
	buf_fini(&c->dry_run.text);
	buf_fini(&c->rewritten);
	buf_fini(&c->out);
	buf_fini(&c->changes);
	codec_queue_fini(&c->compressing);
	codec_queue_fini(&c->expanding);
	free(c);
}

void cluster_use_sender(struct cluster *c, struct sender_pool *sender)
{
	tcp_use_sender(c->net, sender);
}

void cluster_on_no_input(struct cluster *c)
{
	tcp_on_no_input(c->net, host_mono_us() / 1000);
}

int cluster_fd(const struct cluster *c)
{
	return net_fd(c->net);
}

void cluster_send_state(struct cluster *c, uint32_t node)
{
	struct wire_state s = { .is_empty = c->is_empty,
				.list_hash = c->list_hash,
				.is_manual = c->o->config.finalizes_manually };

	snprintf(s.release, sizeof(s.release), "%s", TOPICFS_VERSION);
	wire_put_state(&c->out, &s);
	cluster_send(c, node);
}

/* Sends all known addresses. A starting broker must respond to the controller, which may not be in
 * its --cluster list. */
static void send_peer_addresses(struct cluster *c, uint32_t node)
{
	wire_put_peer(&c->out, c->self.node);
	cluster_send_with(c, node, c->o->listen, strlen(c->o->listen));
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		const struct peer *p = &c->peers[i];

		if (p->node == node || !*p->address)
			continue;
		wire_put_peer(&c->out, p->node);
		cluster_send_with(c, node, p->address, strlen(p->address));
	}
}

/* A broker that was unreachable during its removal gets no more metadata, so notify it directly. It
 * accepts this notice only from brokers. */
static void notify_removed(struct cluster *c, uint32_t node)
{
	const struct metadata *md = c->host && c->host->meta ? host_metadata(c->host) : NULL;
	const struct metadata_broker *known = md ? metadata_find_broker(md, node) : NULL;

	if (is_mount(c) || !known || known->duty != DUTY_REMOVED ||
	    quorum_has_node(metadata_members(md), node))
		return;
	wire_put_removed(&c->out, metadata_applied_index(md));
	cluster_send(c, node);
}

static void end_removed(struct cluster *c)
{
	if (c->host->is_removed)
		return;
	c->host->is_removed = true;
	LOG_AT(LOG_WARN, "cluster", 0,
	       "this broker was removed from the cluster and is shutting down");
}

static void on_proposed(struct cluster *c, const struct peer *p, const struct wire_message *m)
{
	if (members_has_founder(c) && !members_is_duplicate(c, p))
		scope_take_proposal(c, m);
}

static void on_raft(struct cluster *c, struct peer *p, const struct raft_message *m)
{
	bool is_report = m->kind == RAFT_APPENDED || m->kind == RAFT_SNAPSHOT_ACK;

	if (is_report)
		feed_on_report(c, p, m);
	if (net_is_mount(p->node))
		return;
	if (m->kind == RAFT_APPEND || m->kind == RAFT_SNAPSHOT) {
		if (!feed_accepts(c, p, m))
			return;
		c->controller_ms = c->mono_ms;
	}
	if (m->kind == RAFT_APPEND)
		c->committed = MAX(c->committed, m->commit);
	else if (m->kind == RAFT_ASK_PREVOTE || is_report)
		notify_removed(c, p->node);
	quorum_on_message(c->host->meta, c->mono_ms, m);
}

/* Decodes a message into c->in. False: it is dropped. */
static bool decode(struct cluster *c, const struct peer *p, const void *data, size_t len)
{
	struct wire_message *m = &c->in;

	if (wire_get(data, len, m)) {
		LOG_AT(LOG_WARN, p->address, 0, "cannot decode a message from %s",
		       net_is_mount(p->node) ? "a mount" : "the broker at this address");
		return false;
	}
	if (net_is_mount(p->node) && !mounts_may_say(p, m)) {
		LOG_AT(LOG_WARN, "cluster", 0,
		       "ignored a message of kind %d from a client-only mount: only brokers may "
		       "send it",
		       (int)m->kind);
		return false;
	}
	return true;
}

/* Handles the messages that need no metadata. */
static void dispatch_early(struct cluster *c, struct peer *p, const struct wire_message *m)
{
	if (m->kind == WIRE_STATE) {
		p->state = m->state;
		p->has_state = true;
		if (m->state.is_empty && !c->is_empty)
			cluster_send_state(c, p->node);
	} else if (m->kind == WIRE_PEER) {
		places_on_told(c, p, m);
	} else if (m->kind == WIRE_REMOVED) {
		c->removed = MAX(c->removed, m->removed);
	} else if (m->kind == WIRE_KAFKA) {
		cluster_hear_kafka(c, p, m);
	}
}

static void dispatch(struct cluster *c, struct peer *p, const struct wire_message *m,
		     const struct id_scope *scope)
{
	struct metalog *meta = c->host ? c->host->meta : NULL;

	dispatch_early(c, p, m);
	if (!meta)
		return;
	switch (m->kind) {
	case WIRE_STATE:
	case WIRE_PEER:
	case WIRE_REMOVED:
	case WIRE_KAFKA:
	case WIRE_LINKS:
	case WIRE_RELAY:
	case WIRE_COMPRESSED:
		break;
	case WIRE_UNFIT:
		fitness_on_message(c, p, m);
		break;
	case WIRE_STOP:
		stop_on_message(c, p, &m->stop);
		break;
	case WIRE_PROBE:
		probes_on_message(c, p, &m->probe);
		break;
	case WIRE_RAFT:
		on_raft(c, p, &m->raft);
		break;
	case WIRE_PROPOSE:
		on_proposed(c, p, m);
		break;
	case WIRE_SESSION:
		p->session = m->session;
		p->session_ms = c->mono_ms;
		break;
	case WIRE_EVERYWHERE:
		if (m->everywhere.term >= metadata_applied_term(metalog_state(meta)))
			cluster_on_everywhere(c, m->everywhere.applied);
		break;
	case WIRE_FETCH:
	case WIRE_RECORDS:
	case WIRE_APPEND:
	case WIRE_APPENDED:
	case WIRE_CLAIM:
	case WIRE_TRIM:
	case WIRE_TRIMMED:
	case WIRE_QUERY:
	case WIRE_RESULT:
	case WIRE_DAMAGE:
	case WIRE_REPAIR:
	case WIRE_MOVE:
		parts_on_message(c, p->node, m);
		break;
	case WIRE_FORWARDED:
		if (c->host->fs)
			c->host->ops->on_forwarded(c->host, p->node, &m->forwarded, m->data,
						   m->len);
		break;
	case WIRE_ASK_SIZES:
	case WIRE_SIZES:
		plan_on_message(c, p->node, m);
		break;
	case WIRE_REMOTE:
		cluster_on_remote(c, p->node, scope, &m->remote, m->data, m->len);
		break;
	case WIRE_KIND_END:
		break;
	}
}

static void on_message(struct cluster *c, struct peer *p, const struct net_event *e)
{
	const struct wire_message *m = &c->in;

	p->heard_ms = c->mono_ms;
	if (!decode(c, p, e->data, e->len) || (e->scope && !scope_restrict(c, e->scope, &c->in)))
		return;
	if (compress_defers(c, p, (struct word){ (const char *)e->data, e->len }))
		return;
	if (m->kind == WIRE_LINKS)
		links_on_heartbeat(c, p, m);
	if (m->kind == WIRE_RELAY) {
		p = links_on_relay(c, p, m);
		if (!p || !decode(c, p, m->data, m->len))
			return;
	}
	p->is_gone = false;
	dispatch(c, p, m, e->scope);
}

static void on_peer_refused(struct cluster *c, struct peer *p, const char *sentence)
{
	const struct metadata *md = c->host && c->host->meta ? host_metadata(c->host) : NULL;

	snprintf(p->refused, sizeof(p->refused), "%s", sentence);
	if (md && places_is_taken(md, p->node, p->address) && add_peer(c, p->node, "", &p))
		LOG_AT(LOG_WARN, p->address, 0,
		       "cannot stop connecting to broker %u at this address", p->node);
}

static void on_refused(struct cluster *c, const struct net_event *e)
{
	if (!*c->refused)
		c->refused_ms = c->mono_ms;
	/* A mount may not know the broker's node ID yet. */
	if (e->node)
		snprintf(c->refused, sizeof(c->refused),
			 "broker %u rejected the connection: %.270s", e->node, e->sentence);
	else
		snprintf(c->refused, sizeof(c->refused), "a broker rejected the connection: %.270s",
			 e->sentence);
}

/* An empty directory may still find a raised cluster, so cluster_meet() waits as for a rejection.
 */
static void on_too_old(struct cluster *c)
{
	c->has_met_too_old = true;
	if (!c->is_empty || *c->refused)
		return;
	c->refused_ms = c->mono_ms;
	snprintf(c->refused, sizeof(c->refused), OLDER_CLUSTER_TEXT);
}

static void on_event(struct cluster *c, const struct net_event *e)
{
	struct peer *p = cluster_peer(c, e->node);

	if (e->kind == NET_REFUSED)
		on_refused(c, e);
	else if (e->kind == NET_TOO_OLD)
		on_too_old(c);
	/* An unknown peer may be added to the cluster later. */
	if (!p &&
	    ((e->kind != NET_MEETS && e->kind != NET_MESSAGE) || add_peer(c, e->node, "", &p)))
		return;
	switch (e->kind) {
	case NET_MEETS:
		c->refused[0] = p->refused[0] = '\0';
		p->is_met = true;
		p->is_gone = false;
		p->self = e->peer;
		p->met_ms = c->mono_ms;
		p->stop_intent = WIRE_STAYS;
		p->stop_round = 0;
		p->via = 0;
		places_on_met(c, p);
		probes_on_met(c, p);
		c->told_node = 0;
		cluster_send_state(c, p->node);
		if (!is_mount(c))
			send_peer_addresses(c, p->node);
		notify_removed(c, p->node);
		cluster_tell_kafka_to(c, p->node);
		break;
	case NET_MESSAGE:
		places_on_message(c, p);
		on_message(c, p, e);
		break;
	case NET_GONE:
		p->is_gone = true;
		p->is_met = false;
		LOG_AT(LOG_WARN, p->address, 0, "broker %u is down", p->node);
		if (c->host)
			quorum_on_gone(c->host->meta, c->mono_ms,
				       quorum_id(p->node, p->self.directory_id));
		break;
	case NET_PARTS:
		p->is_met = false;
		p->parted_ms = c->mono_ms;
		break;
	case NET_REFUSED:
		on_peer_refused(c, p, e->sentence);
		break;
	case NET_TOO_OLD:
	case NET_NONE:
		break;
	}
}

static void take_events(struct cluster *c)
{
	struct net_event e;

	c->mono_ms = host_mono_us() / 1000;
	net_step(c->net, c->mono_ms);
	while (net_next(c->net, &e))
		on_event(c, &e);
}

/* A rejection is final only after a session timeout. Until then, the peers may not have noticed
 * that this broker's previous process has exited. */
static bool is_refused(const struct cluster *c)
{
	return *c->refused && c->mono_ms - c->refused_ms > c->o->config.session_timeout_ms + 500;
}

int cluster_meet(struct cluster *c, char *sentence)
{
	take_events(c);
	if (is_refused(c))
		return sentence_refuse(sentence, "%s", c->refused);
	return c->is_empty ? cluster_find(c, sentence) : 0;
}

int cluster_check_number(const struct cluster *c, char *sentence)
{
	return *c->wrong ? sentence_refuse(sentence, "%s", c->wrong) : 0;
}

/* ---- The quorum ---- */

static void send_raft(void *ctx, uint32_t node, const struct raft_message *m)
{
	struct cluster *c = ctx;

	wire_put_raft(&c->out, m);
	cluster_send(c, feed_route(c, m));
}

static void send_proposal(void *ctx, uint32_t node, const void *cmd, size_t len)
{
	struct cluster *c = ctx;

	wire_put_kind(&c->out, WIRE_PROPOSE);
	buf_put(&c->out, cmd, len);
	cluster_send(c, node);
}

static void on_confirmed(struct completion *token, int err, const struct be_why *why)
{
	parts_on_confirmed(CONTAINER_OF(token, struct cluster, confirmed)->host->parts, err);
}

static void on_registered(struct completion *token, int err, const struct be_why *why)
{
	struct cluster *c = CONTAINER_OF(token, struct cluster, registered);

	/* Retry on other errors. A wiped broker may only now have learned its last incarnation. */
	if (err == -EPERM)
		c->is_unregistered = true;
	else if (err == -EINVAL)
		snprintf(c->wrong, sizeof(c->wrong), "%.*s", SENTENCE_MAX - 1, why->text);
	else if (err && cluster_register(c))
		LOG_AT(LOG_WARN, "cluster", err, "cannot register this broker");
}

static void complete_change(void *ctx, struct completion *token, uint64_t index, int err,
			    const char *sentence)
{
	struct cluster *c = ctx;
	struct be_why why = { .unique = host_unique(c->host, index) };

	snprintf(why.text, sizeof(why.text), "%s", sentence);
	complete(token, err, &why);
}

static void replaced(void *ctx)
{
	struct cluster *c = ctx;

	c->host->ops->on_metadata_replaced(c->host);
	cluster_on_placed(c, NULL);
}

void cluster_serve(struct cluster *c, struct host *host, struct quorum_options *ret)
{
	int64_t session_ms = c->o->config.session_timeout_ms;

	c->host = host;
	c->registered.done = on_registered;
	c->confirmed.done = on_confirmed;
	/* The incarnation is unique among this directory's runs, even after restoring a backup. */
	*ret = (struct quorum_options){ .node = c->self.node,
					.founds = c->founds,
					.incarnation =
						MAX((uint64_t)host->wall_ms, c->self.incarnation),
					.election_ms = MAX(session_ms / 3, 50),
					.heartbeat_ms = MAX(session_ms / 20, 10),
					.timeout_ms = c->o->config.request_timeout_ms,
					.ctx = c,
					.send = send_raft,
					.propose = send_proposal,
					.answer = complete_change,
					.replaced = replaced,
					.insync_changed = parts_on_insync,
					.heard = places_on_heard };
	if (disk_random(host->disk, &ret->seed, sizeof(ret->seed)))
		ret->seed = (uint64_t)host->wall_ms;
	host->parts->self = c->self.node;
	/* The sender ID is unique among all runs of all brokers, even after a directory is
	 * wiped. */
	host->parts->sender = (int64_t)((uint64_t)(c->self.node & ~NET_MOUNT_BIT) << 32 |
					(ret->seed & UINT32_MAX)) &
			      PRODUCER_ID_INTERNAL_MASK;
}

int cluster_register(struct cluster *c)
{
	struct host *host = c->host;
	struct metadata_cmd cmd = { .kind = METADATA_JOIN, .node = c->self.node };
	const struct metadata_broker *self =
		metadata_find_broker(host_metadata(host), c->self.node);
	char sentence[SENTENCE_MAX];
	int r;

	if (is_mount(c) || c->awaits_raise)
		return 0;
	/* Exceed every earlier incarnation, even those in entries that are not replicated here yet.
	 * A wiped directory knows none of them, so the clock in seconds is a lower bound. */
	host->incarnation = MAX(host->incarnation, quorum_registration(host->meta)) + 1;
	host->incarnation = MAX(host->incarnation, self ? self->incarnation + 1 : 0);
	host->incarnation = MAX(host->incarnation, (uint64_t)(host->now_ms / 1000));
	cmd.incarnation = host->incarnation;
	loss_describe(c, self, &cmd);
	memcpy(cmd.directory_id, c->self.directory_id, 16);
	snprintf(cmd.address, sizeof(cmd.address), "%s", c->o->listen);
	snprintf(cmd.rack, sizeof(cmd.rack), "%s", c->o->rack);
	cmd.defaults_to_producer = c->founds && !metadata_is_cluster(host_metadata(host));
	r = metalog_propose(host->meta, &cmd, host->now_ms, &c->registered, sentence);
	/* Retry later after a failure, because a full disk may get space again. */
	c->is_unregistered = r && r != -EINPROGRESS;
	return r == -ENOMEM ? r : 0;
}

bool cluster_is_formed(const struct cluster *c)
{
	const struct raft_members *m = raft_members(quorum_raft(c->host->meta));
	unsigned votes = 0;

	for (unsigned i = 0; i < m->cnt; i++)
		votes += m->v[i].votes;
	return !c->founds || votes >= MIN(c->listed_cnt, CLUSTER_VOTERS);
}

/* Sends a session heartbeat to the controller: periodically, and after applying new entries. */
static void send_heartbeat(struct cluster *c, bool is_leaving)
{
	uint32_t node = quorum_controller(c->host->meta);
	uint64_t applied = metadata_applied_index(host_metadata(c->host));
	struct wire_session s = { .incarnation = c->host->incarnation,
				  .applied = applied,
				  .is_leaving = is_leaving };

	if (!node || node == c->self.node || is_mount(c))
		return;
	if (node == c->told_node && applied == c->told_applied && !is_leaving &&
	    c->mono_ms - c->told_ms < c->o->config.session_timeout_ms / SESSION_SHARE)
		return;
	c->told_node = node;
	c->told_applied = applied;
	c->told_ms = c->mono_ms;
	wire_put_session(&c->out, &s);
	cluster_send(c, node);
}

/* A broker registers again if it has lost records, if its session has timed out, or if it was
 * removed and added again. It then leads only partitions for which it is newly elected. */
static bool has_to_register(const struct cluster *c)
{
	const struct metadata_broker *self =
		metadata_find_broker(host_metadata(c->host), c->self.node);

	return c->host->parts->has_lost || c->host->parts->has_torn_log ||
	       (self && self->duty != DUTY_REMOVED &&
		(c->is_unregistered ||
		 (!self->is_live && self->incarnation == c->host->incarnation)));
}

/* Whether the local metadata shows that this broker is removed and no longer a voter. At startup
 * the metadata must catch up first, because the broker may have been added again. */
static bool is_dismissed(const struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_broker *self = metadata_find_broker(md, c->self.node);
	const struct raft_members *m = metadata_members(md);

	if (!self || self->duty != DUTY_REMOVED ||
	    (!c->host->ready && (!c->committed || metadata_applied_index(md) < c->committed)))
		return false;
	for (unsigned i = 0; i < m->cnt; i++)
		if (quorum_node(m->v[i].id) == c->self.node && m->v[i].votes)
			return false;
	return true;
}

/* Peers send a removal notice only once, perhaps before the local metadata is loaded. */
static void check_removed(struct cluster *c)
{
	bool is_notified =
		c->removed && c->removed >= metadata_applied_index(host_metadata(c->host));

	if (!is_notified && !is_dismissed(c))
		return;
	c->removed = 0;
	if (c->host->ready)
		end_removed(c);
	else if (c->waits_ms != -2)
		LOG_AT(LOG_WARN, "cluster", 0,
		       "this broker was removed from the cluster: to add it again, write 'add "
		       "%u@%s' to cluster/control on another broker's mount",
		       c->self.node, c->o->listen);
	c->waits_ms = -2;
}

/* The periodic work visits every peer, so it is done less often in a large cluster. */
static int64_t tend_ms(const struct cluster *c)
{
	return MAX((int64_t)c->peer_cnt, TEND_MS);
}

int cluster_step(struct cluster *c)
{
	struct host *host = c->host;
	int r;

	/* A fetch ends a measurement of the round trip. */
	host->parts->mono_us = host->mono_us;
	take_events(c);
	compress_deliver(c);
	r = quorum_step(host->meta, host->now_ms, c->mono_ms);
	if (r)
		return -EIO;
	probes_step(c);
	if (c->has_changed_brokers)
		cluster_on_placed(c, NULL);
	c->has_changed_brokers = false;
	if (has_to_register(c) && cluster_register(c))
		return -EIO;
	if (versions_raise(c))
		return -EIO;
	check_removed(c);
	rejoin_step(c);
	send_heartbeat(c, false);
	feed_step(c);
	mounts_step(c);
	parts_replica_step(host->parts, host->mono_us);
	fitness_step(c);
	groups_step(c);
	parts_propose(c);
	if (c->mono_ms - c->routed_ms >= tend_ms(c) || c->mono_ms >= links_deadline(c)) {
		c->routed_ms = c->mono_ms;
		links_step(c);
		versions_step(c);
	}
	if (c->mono_ms - c->tended_ms >= tend_ms(c) || c->leads || quorum_leads(host->meta)) {
		c->tended_ms = c->mono_ms;
		lead_step(c);
		parts_tell_moves(c);
		if (host->groups)
			coordinator_place(host->groups);
		places_step(c);
	}
	rebalance_step(c);
	dry_run_step(c);
	compress_flush(c);
	net_flush(c->net);
	return 0;
}

int64_t cluster_deadline(const struct cluster *c)
{
	int64_t due = MIN(quorum_deadline(c->host->meta), net_deadline(c->net));

	if (parts_are_late(c->host->parts) || plan_is_computing(&c->rebalance.planning) ||
	    plan_is_computing(&c->dry_run.planning))
		return c->mono_ms;

	due = MIN(MIN(due, links_deadline(c)), parts_update_deadline(c->host->parts));
	due = MIN(MIN(due, c->probes.due_ms), c->host->parts->lease.release_ms);
	return MIN(due, c->mono_ms + c->o->config.session_timeout_ms / SESSION_SHARE);
}

void cluster_leave(struct cluster *c)
{
	if (!c->host || !c->host->meta)
		return;
	parts_send_updates(c->host->parts);
	send_heartbeat(c, true);
	net_step(c->net, c->mono_ms);
	net_hang_up(c->net);
}
