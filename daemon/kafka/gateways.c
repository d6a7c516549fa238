#include "daemon/kafka/gateways.h"

#include "lib/protocol/place.h"

#include <errno.h>
#include <stdlib.h>

static void add(struct gateways *all, const struct connection *c, uint32_t node, const char *rack)
{
	struct host *host = c->front->host;
	struct gateway *g = &all->v[all->cnt++];
	const struct kafka_place *announced;

	*g = (struct gateway){ .id = (int32_t)node, .rack = rack };
	announced = host->ops->gateway(host, node, &g->is_broker_down);
	g->place = word_of(announced->address);
	g->is_down = place_take_ended(&g->place) || g->is_broker_down;
	/* After a restart of this broker, its gateway takes a moment to register again. */
	if (node == host->options->node && *c->place && (!g->place.len || g->is_down)) {
		g->place = word_of(c->place);
		g->is_down = g->is_broker_down;
	}
	if (g->place.len && word_is(g->place, c->place))
		all->self = g->id;
	if (*c->listener)
		g->place = all->self == g->id ? word_of(c->address)
					      : place_find_listener(word_of(announced->listeners),
								    c->listener);
}

int gateways_get(const struct connection *c, struct gateways *ret)
{
	struct host *host = c->front->host;
	const struct metadata *md = host_metadata(host);
	const struct metadata_broker *b;
	uint32_t cnt = 0;

	while (host->cluster && metadata_broker_at(md, cnt))
		cnt++;
	*ret = (struct gateways){ .v = calloc(cnt + 1, sizeof(*ret->v)) };
	if (!ret->v)
		return -ENOMEM;
	for (uint32_t i = 0; i < cnt && (b = metadata_broker_at(md, i)); i++)
		if (b->duty != DUTY_REMOVED)
			add(ret, c, b->node, b->rack);
	if (!host->cluster)
		add(ret, c, host->options->node, host->options->rack);
	if (ret->self)
		return 0;
	ret->is_alone = true;
	ret->self = place_node_id(word_of(c->address));
	ret->v[0] = (struct gateway){ .id = ret->self, .place = word_of(c->address), .rack = "" };
	ret->cnt = 1;
	return 0;
}

void gateways_add_fenced(struct gateways *all, const struct connection *c)
{
	const struct host *host = c->front->host;

	all->lists_fenced = true;
	for (struct gateway *g = all->v; g < all->v + all->cnt; g++) {
		const struct kafka_place *last =
			g->place.len ? NULL : host->ops->last_gateway(host, (uint32_t)g->id);

		if (!last)
			continue;
		g->place = word_of(last->address);
		place_take_ended(&g->place);
		if (*c->listener)
			g->place = place_find_listener(word_of(last->listeners), c->listener);
		g->is_down |= g->place.len > 0;
	}
}

void gateways_fini(struct gateways *all)
{
	free(all->v);
}

const struct gateway *gateways_find(const struct gateways *all, uint32_t node)
{
	for (uint32_t i = 0; i < all->cnt; i++)
		if (all->v[i].id == (int32_t)node)
			return &all->v[i];
	return NULL;
}

bool gateways_has(const struct gateways *all, uint32_t node)
{
	const struct gateway *g = gateways_find(all, node);

	return g && g->place.len && !g->is_down;
}
