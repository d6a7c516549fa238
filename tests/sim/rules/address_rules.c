/*
 * Restarts brokers at new addresses, which the metadata does not have yet, in a cluster of complete
 * brokers (tests/sim/lib/simcluster.h).
 *
 *   address_rules NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

enum { A, B, C, ALL };

static void move_all(struct program *p)
{
	static const char *const addresses[ALL] = { "127.0.0.2:9301", "127.0.0.2:9302",
						    "127.0.0.2:9303" };

	for (unsigned i = 0; i < ALL; i++) {
		struct fleet_broker *b = &p->c->fleet.v[i];

		if (b->is_up)
			simcluster_kill(p->c, i, false);
		b->options.listen = addresses[i];
		b->options.cluster = "1@127.0.0.2:9301,2@127.0.0.2:9302,3@127.0.0.2:9303";
	}
}

static bool has_moved(struct simcluster *c, unsigned i)
{
	const struct metadata *md = script_metadata(c);
	const struct metadata_broker *b = md ? metadata_find_broker(md, i + 1) : NULL;

	return b && b->is_live && !strcmp(b->address, c->fleet.v[i].options.listen);
}

static uint64_t connection_cnt(const struct simcluster *c)
{
	struct simnet_counts counts;

	simnet_counts(c->fleet.net, &counts);
	return counts.met;
}

/* C announces its address once, before A and B have applied its last registration. */
static void announced_before_the_metadata_is_applied(struct program *p)
{
	struct simcluster *c = p->c;
	uint64_t cnt = connection_cnt(c);

	move_all(p);
	for (unsigned i = 0; i < ALL; i++) {
		simnet_drop_dials(c->fleet.net, A, i, true);
		simnet_drop_dials(c->fleet.net, B, i, true);
		simcluster_start(c, i);
	}
	UNTIL(p, connection_cnt(c) >= cnt + 2);
	simnet_drop_dials(c->fleet.net, A, B, false);
	simnet_drop_dials(c->fleet.net, B, A, false);
	UNTIL(p, has_moved(c, A) && has_moved(c, B));
	simnet_drop_dials(c->fleet.net, A, C, false);
	simnet_drop_dials(c->fleet.net, B, C, false);
	UNTIL(p, has_moved(c, C));
}

/* C hears the controller, but its log is behind, so it applies nothing until it can respond. */
static void announced_to_a_broker_that_is_behind(struct program *p)
{
	struct simcluster *c = p->c;

	simcluster_kill(c, C, false);
	UNTIL(p, !metadata_find_broker(script_metadata(c), C + 1)->is_live);
	move_all(p);
	simnet_drop_dials(c->fleet.net, C, A, true);
	simnet_drop_dials(c->fleet.net, C, B, true);
	for (unsigned i = 0; i < ALL; i++)
		simcluster_start(c, i);
	UNTIL(p, has_moved(c, A) && has_moved(c, B));
	simnet_drop_dials(c->fleet.net, C, A, false);
	simnet_drop_dials(c->fleet.net, C, B, false);
	UNTIL(p, has_moved(c, C));
}

/* The controller hears C, and answers it through a relay, before it knows C's data directory. */
static void heard_before_the_handshake(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned controller;
	uint64_t cnt;

	c->has_no_relays = false;
	move_all(p);
	simcluster_start(c, A);
	simcluster_start(c, B);
	UNTIL(p, has_moved(c, A) && has_moved(c, B));
	controller = simcluster_is_controller(&c->fleet.v[A]) ? A : B;
	cnt = connection_cnt(c);
	simnet_drop_dials(c->fleet.net, A, C, true);
	simnet_drop_dials(c->fleet.net, B, C, true);
	simcluster_start(c, C);
	UNTIL(p, connection_cnt(c) >= cnt + 2);
	simnet_drop_dials(c->fleet.net, controller == A ? B : A, C, false);
	WHILE_MS(p, 10000, c->fleet.v[C].is_up);
	simnet_drop_dials(c->fleet.net, controller, C, false);
	UNTIL(p, has_moved(c, C));
}

/* A handshake takes longer than the first turn of each address. */
static void slow_handshakes(struct program *p)
{
	struct simcluster *c = p->c;
	uint64_t cnt = connection_cnt(c);

	move_all(p);
	simnet_set_links(c->fleet.net, 400000, 0);
	for (unsigned i = 0; i < ALL; i++)
		simcluster_start(c, i);
	UNTIL(p, connection_cnt(c) >= cnt + 6);
	simnet_set_links(c->fleet.net, 0, 0);
	UNTIL(p, has_moved(c, A) && has_moved(c, B) && has_moved(c, C));
}

static const struct script all[] = {
	{ "announced_before_the_metadata_is_applied", announced_before_the_metadata_is_applied,
	  ALL },
	{ "announced_to_a_broker_that_is_behind", announced_to_a_broker_that_is_behind, ALL },
	{ "heard_before_the_handshake", heard_before_the_handshake, ALL },
	{ "slow_handshakes", slow_handshakes, ALL },
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
