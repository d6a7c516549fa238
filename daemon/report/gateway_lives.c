#include "daemon/report/gateway_lives.h"

/* A supervisor gets this long to restart a gateway, and a busy gateway to send its report. */
#define DISCONNECTED_MS 5000
#define SILENT_MS 10000

struct gateway_life *gateway_lives_find(struct gateway_lives *all, uint64_t instance)
{
	for (unsigned i = 0; instance && i < GATEWAY_LIVES_MAX; i++)
		if (all->v[i].instance == instance)
			return &all->v[i];
	return NULL;
}

/* How well an entry suits a new gateway. A replacement may listen on another port. */
enum fit { FIT_NONE, FIT_OTHER_KIND, FIT_FREE, FIT_DEAD, FIT_SAME_PORT };

static enum fit fit_of(const struct gateway_life *l, const struct gateway_report *r)
{
	if (l->is_connected)
		return FIT_NONE;
	if (l->instance && l->kind == r->kind && l->port == r->port)
		return FIT_SAME_PORT;
	if (!l->instance || l->has_ended)
		return FIT_FREE;
	return l->kind == r->kind ? FIT_DEAD : FIT_OTHER_KIND;
}

static struct gateway_life *add(struct gateway_lives *all, const struct gateway_report *r)
{
	struct gateway_life *best = all->v;

	for (struct gateway_life *l = all->v; l < all->v + GATEWAY_LIVES_MAX; l++)
		if (fit_of(l, r) > fit_of(best, r))
			best = l;
	*best = (struct gateway_life){ .instance = r->instance, .kind = r->kind, .port = r->port };
	return best;
}

void gateway_lives_on_report(struct gateway_lives *all, const struct gateway_report *r)
{
	struct gateway_life *l = gateway_lives_find(all, r->instance) ?: add(all, r);

	l->is_connected = true;
	l->has_ended |= r->is_ending;
	if (!r->is_stalled)
		l->owes_ms = 0;
}

bool gateway_life_is_overdue(const struct gateway_life *l, int64_t now_ms)
{
	return l->owes_ms && !l->has_ended &&
	       now_ms - l->owes_ms >= (l->is_connected ? SILENT_MS : DISCONNECTED_MS);
}
