/*
 * Chooses each peer's address. The sources are --cluster, the metadata, the entries of the metadata
 * log that are not applied yet, and the peer itself. Any of them may be outdated.
 */
#include "daemon/cluster/cluster_impl.h"

#include "lib/base/log.h"
#include "lib/net/address.h"

#include <stdio.h>

/* If a broker has two possible addresses, they are tried in turn. A switch aborts a handshake, so
 * the turns double from the minimum to the maximum, and then start again. */
#define TURN_MIN_MS 500
#define TURN_MAX_MS 4000

static void set_address(struct cluster *c, uint32_t node, const char *address)
{
	if (cluster_meet_at(c, node, address))
		LOG_AT(LOG_WARN, address, 0, "cannot use this address for broker %u", node);
}

bool places_is_taken(const struct metadata *md, uint32_t node, const char *address)
{
	const struct metadata_broker *b = metadata_find_broker(md, node);

	if (b && b->duty != DUTY_REMOVED)
		return false;
	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++)
		if (b->duty != DUTY_REMOVED && !strcmp(b->address, address))
			return true;
	return false;
}

void places_on_met(const struct cluster *c, struct peer *p)
{
	const struct metadata_broker *b =
		c->host && c->host->meta ? metadata_find_broker(host_metadata(c->host), p->node)
					 : NULL;

	if (b && !strcmp(p->address, p->other))
		p->other_for = b->incarnation;
}

void places_on_told(struct cluster *c, struct peer *from, const struct wire_message *m)
{
	const struct metadata *md = c->host && c->host->meta ? host_metadata(c->host) : NULL;
	const struct metadata_broker *known = md ? metadata_find_broker(md, m->peer) : NULL;
	char address[ADDRESS_LEN];

	snprintf(address, sizeof(address), "%.*s", (int)MIN(m->len, ADDRESS_LEN - 1),
		 (const char *)m->data);
	if (m->peer == c->self.node)
		snprintf(c->wrong, sizeof(c->wrong),
			 "another broker with node ID %u belongs to this cluster, at %.70s: choose "
			 "another ID or, to replace that broker, write 'remove %u' and then 'add "
			 "%u@%.50s' to cluster/control on another broker's mount",
			 m->peer, address, m->peer, m->peer,
			 strlen(c->o->listen) > 50 ? "HOST:PORT" : c->o->listen);
	if (m->peer == from->node) {
		memcpy(from->other, address, sizeof(address));
		from->has_announced = true;
		if (known)
			from->other_for = known->incarnation;
	}
	if (!known)
		set_address(c, m->peer, address);
}

void places_on_message(const struct cluster *c, struct peer *from)
{
	const struct metadata_broker *b;

	if (from->is_met || !from->has_announced || !c->host || !c->host->meta)
		return;
	b = metadata_find_broker(host_metadata(c->host), from->node);
	if (b)
		from->other_for = b->incarnation;
}

void places_on_heard(void *ctx, uint32_t node, const char *address)
{
	struct cluster *c = ctx;
	struct peer *p;

	if (!cluster_peer(c, node))
		set_address(c, node, "");
	p = cluster_peer(c, node);
	if (p && *address)
		snprintf(p->heard, sizeof(p->heard), "%s", address);
}

static bool is_turn_of_other(const struct cluster *c)
{
	int64_t at_ms = (c->mono_ms - c->opened_ms) % (2LL * (2 * TURN_MAX_MS - TURN_MIN_MS));
	int64_t turn_ms = TURN_MIN_MS;

	for (; at_ms >= 2 * turn_ms; turn_ms *= 2)
		at_ms -= 2 * turn_ms;
	return at_ms >= turn_ms;
}

/* Chooses between a peer's address in the metadata or its log (`known`) and its alternative. If all
 * brokers moved while they were down, `known` is wrong, and the metadata cannot be updated until a
 * majority has connected. */
static const char *choose_address(const struct cluster *c, const struct peer *p, const char *known,
				  uint64_t registration)
{
	if (!p || !*p->other)
		return known;
	if (registration && p->other_for == registration)
		return p->other;
	if (!registration && p->is_met)
		return p->address;
	if (!registration && p->has_announced)
		return p->other;
	if (!p->is_met && !quorum_controller(c->host->meta) && is_turn_of_other(c))
		return p->other;
	return known;
}

void places_step(struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_broker *b;
	struct peer *p;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		p = cluster_peer(c, b->node);
		/* The peer connected before the metadata was loaded. */
		if (p && p->is_met && !p->other_for)
			places_on_met(c, p);
		if (*b->address && !places_is_taken(md, b->node, b->address))
			set_address(c, b->node, choose_address(c, p, b->address, b->incarnation));
	}
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		p = &c->peers[i];
		if (*p->heard && !metadata_find_broker(md, p->node))
			set_address(c, p->node, choose_address(c, p, p->heard, 0));
	}
}
