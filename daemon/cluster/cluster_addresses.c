/*
 * Where the other brokers are: as --cluster says, as the metadata know, or their log before it is
 * known how much of it counts, and as a broker says of itself. Any of these may be too old.
 */
#include "daemon/cluster/cluster_impl.h"

#include "base/log.h"

#include <stdio.h>

/* So long a broker is looked for at one of two addresses, and then at the other one. */
#define LOOK_MS 500

static void look_at(struct cluster *c, uint32_t node, const char *address)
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
		c->host && c->host->meta
			? metadata_find_broker(metalog_state(c->host->meta), p->node)
			: NULL;

	if (b && !strcmp(p->address, p->other))
		p->other_for = b->incarnation;
}

void places_on_told(struct cluster *c, struct peer *from, const struct wire_message *m)
{
	const struct metadata *md = c->host && c->host->meta ? metalog_state(c->host->meta) : NULL;
	const struct metadata_broker *known = md ? metadata_find_broker(md, m->peer) : NULL;
	char address[ADDRESS_LEN];

	snprintf(address, sizeof(address), "%.*s", (int)MIN(m->len, ADDRESS_LEN - 1),
		 (const char *)m->data);
	if (m->peer == c->self.node)
		snprintf(c->wrong, sizeof(c->wrong),
			 "another broker with node ID %u belongs to this cluster, at %.50s: choose "
			 "another ID or, to replace that broker, write 'remove %u' and then 'add "
			 "%u@%.50s' to cluster/control on another broker's mount",
			 m->peer, address, m->peer, m->peer, c->o->listen);
	if (known && m->peer == from->node) {
		memcpy(from->other, address, sizeof(address));
		from->other_for = known->incarnation;
	}
	if (!known)
		look_at(c, m->peer, address);
}

void places_on_heard(void *ctx, uint32_t node, const char *address)
{
	struct cluster *c = ctx;
	struct peer *p;

	if (!cluster_peer(c, node))
		look_at(c, node, "");
	p = cluster_peer(c, node);
	if (p && *address)
		snprintf(p->heard, sizeof(p->heard), "%s", address);
}

/* Where a broker is looked for, which the metadata or their log know at one address. When all have
 * moved while they were down that one is none, and the metadata cannot change before some have met.
 */
static const char *place_of(const struct cluster *c, const struct peer *p, const char *known,
			    uint64_t registration)
{
	if (!p || !*p->other)
		return known;
	if (registration && p->other_for == registration)
		return p->other;
	if (!registration && p->is_met)
		return p->address;
	return !p->is_met && !quorum_controller(c->host->meta) && c->mono_ms / LOOK_MS % 2
		       ? p->other
		       : known;
}

void places_step(struct cluster *c)
{
	const struct metadata *md = metalog_state(c->host->meta);
	const struct metadata_broker *b;
	struct peer *p;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		p = cluster_peer(c, b->node);
		/* It was met before there were metadata. */
		if (p && p->is_met && !p->other_for)
			places_on_met(c, p);
		if (*b->address && !places_is_taken(md, b->node, b->address))
			look_at(c, b->node, place_of(c, p, b->address, b->incarnation));
	}
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		p = &c->peers[i];
		if (*p->heard && !metadata_find_broker(md, p->node))
			look_at(c, p->node, place_of(c, p, p->heard, 0));
	}
}
