#include "tests/sim/lib/simcluster.h"

#include "shared/backend/backend_transactions.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static uint64_t seed = 1;
static bool prints;
static void (*look)(struct simcluster *c);

static const char *at_sign;

static void spread(struct program *p)
{
	script_spread(p, at_sign + 1);
}

static void play(void **state)
{
	const struct script *s = *state;
	struct simcluster *c = test_calloc(1, sizeof(*c));

	/* One extra slot, for a broker that is not a member of the cluster. */
	simcluster_init(c, seed, s->brokers + 1, prints);
	c->cnt = s->brokers;
	/* A script cuts a link to lose its messages, so they must not be relayed. */
	c->has_no_relays = true;
	*strrchr(c->list, ',') = '\0';
	for (unsigned i = 0; i <= c->cnt; i++)
		c->fleet.v[i].options.config.session_timeout_ms = SCRIPT_SESSION_MS;
	for (unsigned i = 0; i < c->cnt; i++)
		simcluster_start(c, i);
	/* Wait for all brokers, so that the topics get the replicas that the scripts expect. */
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	if (look)
		look(c);
	at_sign = strchr(s->name, '@');
	if (at_sign) {
		simcluster_program(c, spread, 0);
		simcluster_must(c, simcluster_is_idle, "the coordinators are not spread");
	}
	simcluster_program(c, s->fn, 0);
	simcluster_must(c, simcluster_is_idle, "a script does not end");
	simcluster_finish(c);
	simcluster_fini(c);
	test_free(c);
}

int script_main(int argc, char **argv, const struct script *all, unsigned cnt,
		void (*ready)(struct simcluster *c))
{
	struct CMUnitTest *tests = calloc(cnt, sizeof(*tests));
	bool spreads = argc > 1 || getenv("TOPICFS_LONG");
	unsigned test_cnt = 0;
	int r;

	if (!tests)
		return 1;
	for (unsigned i = 0; i < cnt; i++)
		if (spreads || !strchr(all[i].name, '@'))
			tests[test_cnt++] =
				(struct CMUnitTest){ .name = all[i].name,
						     .test_func = play,
						     .initial_state = (void *)(uintptr_t)&all[i] };
	prints = argc > 1;
	look = ready;
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	if (argc > 2)
		seed = strtoull(argv[2], NULL, 10);
	r = _cmocka_run_group_tests("scripts", tests, test_cnt, NULL, NULL);
	free(tests);
	return r;
}

const struct metadata *script_metadata(struct simcluster *c)
{
	const struct metadata *best = NULL;

	for (unsigned i = 0; i < c->cnt; i++) {
		const struct metadata *md = simcluster_metadata_of(&c->fleet.v[i]);

		if (md && (!best || metadata_applied_index(md) > metadata_applied_index(best)))
			best = md;
	}
	return best;
}

unsigned script_leader(struct simcluster *c, const char *topic, unsigned partition)
{
	const struct metadata *md = script_metadata(c);
	const struct metadata_topic *t = md ? metadata_find_topic(md, topic) : NULL;

	return t && t->partition_cnt > partition && t->partitions[partition].leader
		       ? t->partitions[partition].leader - 1
		       : c->cnt;
}

unsigned script_coordinator(struct simcluster *c)
{
	return script_leader(c, "__consumer_offsets", c->home);
}

static bool have_settled(struct simcluster *c)
{
	const struct metadata *md = script_metadata(c);
	const struct metadata_topic *t = metadata_find_topic(md, "__consumer_offsets");

	for (uint32_t i = 0; t && i < t->partition_cnt; i++)
		if (t->partitions[i].leaving ||
		    t->partitions[i].leader != metadata_preferred(&t->partitions[i]))
			return false;
	return metadata_is_spread(md) && simcluster_is_whole(c);
}

void script_spread(struct program *p, const char *name)
{
	struct open_file own = program_put_aside(p);
	struct fleet_broker *mount = p->b;

	MUST(p, !program_open_at(p, program_mount(p), NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !program_write(p, "spread\n", 7) && !program_close(p));
	p->b = mount;
	program_take_up(p, &own);
	UNTIL(p, have_settled(p->c));
	p->c->home =
		transaction_hash(name) %
		metadata_find_topic(script_metadata(p->c), "__consumer_offsets")->partition_cnt;
}

enum script_copy script_copy(struct simcluster *c, const char *topic, unsigned partition,
			     unsigned broker)
{
	const struct metadata_partition *p =
		&metadata_find_topic(script_metadata(c), topic)->partitions[partition];

	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (p->replicas[i] == broker + 1)
			return p->in_sync >> i & 1 ? IN_SYNC : OLD_COPY;
	return NO_COPY;
}

void script_make_topic(struct program *p, const char *name, unsigned partitions)
{
	struct fleet_broker *b = program_mount(p);
	char text[40];

	snprintf(text, sizeof(text), "num.partitions=%u\n", partitions);
	MUST(p, !program_mkdir(p, b, name) && !program_config(p, b, name, text));
}

void script_put(struct program *p, const char *path, const char *text)
{
	MUST(p, !program_open_at(p, program_mount(p), NODE_TOPICS, path, O_WRONLY));
	MUST(p, !program_write(p, text, strlen(text)));
	program_close(p);
}

int script_cat(struct program *p, unsigned i, uint64_t dir, const char *path, struct buf *out)
{
	int r = program_open_at(p, &p->c->fleet.v[i], dir, path, O_RDONLY);

	buf_reset(out);
	if (r)
		return r;
	while ((r = program_read(p, out->len)) > 0)
		buf_put(out, p->data, (size_t)r);
	program_close(p);
	return r;
}

bool script_saw(const struct simcluster *c, const char *text)
{
	return memmem(c->history.data, c->history.len, text, strlen(text));
}

void script_use_store(struct program *p)
{
	fleet_use_store(&p->c->fleet);
	for (unsigned i = 0; i < p->c->cnt; i++) {
		simcluster_kill(p->c, i, false);
		script_start(p, i);
		UNTIL(p, simcluster_is_whole(p->c));
	}
}

unsigned script_another(const struct simcluster *c, unsigned a, unsigned b)
{
	unsigned i = 0;

	while (i == a || i == b)
		i++;
	ASSERT(i < c->cnt);
	return i;
}
