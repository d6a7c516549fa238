/*
 * Replication on links with a long round trip or a low rate. All times are virtual.
 *
 *   streaming NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

#include "daemon/cluster/cluster_impl.h"
#include "replication/replica/part_replica.h"

#include <fcntl.h>
#include <stdio.h>

#define DELAY_US 20000LL
#define LINE_LEN (32U * KIB)
#define PARTITIONS 24U

static struct cluster *cluster_of(struct simcluster *c, unsigned i)
{
	return simnet_owner(c->fleet.net, i);
}

static struct simnet_counts counts(struct simcluster *c)
{
	struct simnet_counts n;

	simnet_counts(c->fleet.net, &n);
	return n;
}

static int64_t committed(struct simcluster *c, unsigned partition)
{
	struct host *host = cluster_of(c, script_leader(c, "bulk", partition))->host;

	return host_topic_find(host, "bulk")->parts[partition]->replica->r.watermark;
}

static void write_on(struct program *p, unsigned mount, unsigned partition, unsigned cnt,
		     size_t len)
{
	static char line[LINE_LEN];
	char name[16];

	memset(line, 'x', len);
	line[len - 1] = '\n';
	snprintf(name, sizeof(name), "%u", partition);
	MUST(p, !program_open(p, &p->c->fleet.v[mount], "bulk", name, O_WRONLY));
	while (cnt--)
		MUST(p, !program_write(p, line, len));
	program_close(p);
}

static void write_lines(struct program *p, unsigned partition, unsigned cnt, size_t len)
{
	write_on(p, script_leader(p->c, "bulk", partition), partition, cnt, len);
}

/* Creates a topic whose writers do not wait for the followers, and commits one record. */
static void begin(struct program *p, unsigned partitions, int64_t bytes_per_ms)
{
	/* A slow sync would look like another round trip. */
	for (unsigned i = 0; i < p->c->cnt; i++)
		p->c->fleet.v[i].is_steady = true;
	script_make_topic(p, "bulk", partitions);
	MUST(p, !program_config(p, program_mount(p), "bulk", "acks=1\nsegment.bytes=4000000\n"));
	program_sleep(p, 500000);
	simnet_set_links(p->c->fleet.net, DELAY_US, bytes_per_ms);
	write_lines(p, 0, 1, 10);
	UNTIL(p, committed(p->c, 0) == 1);
}

static void end(struct program *p)
{
	simnet_set_links(p->c->fleet.net, 0, 0);
	MUST(p, !program_rmdir(p, program_mount(p), "bulk"));
}

static void each_append_takes_one_round_trip(struct program *p)
{
	int64_t written_us;

	begin(p, 1, 0);
	write_lines(p, 0, 10, 10);
	written_us = p->c->fleet.now_us;
	/* A response in flight commits nothing. */
	WHILE_MS(p, DELAY_US / 1000, committed(p->c, 0) < 11);
	UNTIL(p, committed(p->c, 0) == 11);
	MUST(p, p->c->fleet.now_us - written_us < 2 * DELAY_US + DELAY_US / 2);
	end(p);
}

/* The leader finds the loss, and then sends the backlog once and in a few round trips. */
static void a_backlog_follows_a_loss(struct program *p)
{
	struct simcluster *c = p->c;
	int64_t resumed_us;
	uint64_t bytes;

	begin(p, 1, 0);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .lose = 1 });
	write_lines(p, 0, 1, 10);
	program_sleep(p, 5000);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ 0 });
	write_lines(p, 0, 200, LINE_LEN);
	WHILE_MS(p, 100, committed(c, 0) == 1);
	bytes = counts(c).bytes;
	UNTIL(p, committed(c, 0) > 1);
	resumed_us = c->fleet.now_us;
	UNTIL(p, committed(c, 0) == 202);
	MUST(p, c->fleet.now_us - resumed_us < 6 * DELAY_US);
	MUST(p, counts(c).bytes - bytes < 2 * 210 * LINE_LEN);
	end(p);
}

/* Each link needs longer than a session timeout for the records. */
static void heartbeats_pass_on_a_full_link(struct program *p)
{
	struct simcluster *c = p->c;
	uint64_t index;

	begin(p, PARTITIONS, 4000);
	index = metadata_applied_index(script_metadata(c));
	for (unsigned i = 1; i < PARTITIONS; i++)
		write_lines(p, i, 16, LINE_LEN);
	for (unsigned i = 1; i < PARTITIONS; i++)
		UNTIL(p, committed(c, i) == 16);
	MUST(p, counts(c).max_queued < 700 * KIB);
	MUST(p, metadata_applied_index(script_metadata(c)) == index);
	end(p);
}

static void a_waiting_partition_is_deleted(struct program *p)
{
	const struct parts *all;

	begin(p, 1, 4000);
	all = cluster_of(p->c, script_leader(p->c, "bulk", 0))->host->parts;
	write_lines(p, 0, 150, LINE_LEN);
	MUST(p, !list_is_empty(&all->feed_queues));
	MUST(p, !program_rmdir(p, program_mount(p), "bulk"));
	UNTIL(p, list_is_empty(&all->feed_queues));
}

static void set_compression(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++)
		c->fleet.v[i].options.config.replica_compression = true;
}

/* Short records are not compressed. If one overtook a long one, it would be sent again. */
static void compression_keeps_the_order(struct program *p)
{
	struct simcluster *c = p->c;
	int64_t written_us;
	uint64_t bytes;

	set_compression(c);
	begin(p, 1, 0);
	/* Only about half of the rounds give a short record the chance. */
	for (int64_t first = 1; first < 12 * 48; first += 48) {
		bytes = counts(c).bytes;
		for (unsigned i = 0; i < 40; i++)
			write_lines(p, 0, 1, i % 2 ? 10 : LINE_LEN);
		written_us = c->fleet.now_us;
		UNTIL(p, committed(c, 0) == first + 40);
		MUST(p, c->fleet.now_us - written_us < FETCH_RETRY_MS * 1000 / 2);
		write_on(p, (script_leader(c, "bulk", 0) + 1) % c->cnt, 0, 8, LINE_LEN);
		UNTIL(p, committed(c, 0) == first + 48);
		MUST(p, counts(c).bytes - bytes < 4 * LINE_LEN);
	}
	end(p);
}

/* The followers have no readers, and the writer does not wait for them. */
static void an_append_takes_two_messages_per_follower(struct program *p)
{
	struct simcluster *c = p->c;
	const unsigned cnt = 50;
	uint64_t sent;

	/* The number of probes depends on the time, and not on the appends. */
	for (unsigned i = 0; i < c->cnt; i++)
		c->fleet.v[i].options.config.broker_lag_ms = 0;
	begin(p, 1, 0);
	simnet_set_links(c->fleet.net, 100, 0);
	program_sleep(p, 11000000);
	sent = counts(c).sent;
	for (unsigned i = 1; i <= cnt; i++) {
		write_lines(p, 0, 1, 10);
		while (committed(c, 0) <= i)
			program_sleep(p, 100);
	}
	MUST(p, counts(c).sent - sent < 5 * cnt);
	end(p);
}

static int64_t watermark_on(struct simcluster *c, unsigned broker)
{
	return host_topic_find(cluster_of(c, broker)->host, "bulk")->parts[0]->replica->r.watermark;
}

static void only_a_reader_hurries_the_high_watermark(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned reader, other;
	int64_t began_us;

	begin(p, 1, 0);
	simnet_set_links(c->fleet.net, 100, 0);
	reader = (script_leader(c, "bulk", 0) + 1) % c->cnt;
	other = (reader + 1) % c->cnt;
	program_sleep(p, 11000000);
	write_lines(p, 0, 1, 10);
	while (committed(c, 0) < 2)
		program_sleep(p, 100);
	began_us = c->fleet.now_us;
	MUST(p, !program_open(p, &c->fleet.v[reader], "bulk", "0", O_RDONLY));
	MUST(p, program_size(p) == 20);
	program_close(p);
	MUST(p, c->fleet.now_us - began_us < 5000 && watermark_on(c, other) == 1);
	UNTIL(p, watermark_on(c, other) == 2);
	MUST(p, c->fleet.now_us - began_us < 100000);
	end(p);
}

int main(int argc, char **argv)
{
	static const struct script all[] = {
		{ "each_append_takes_one_round_trip", each_append_takes_one_round_trip, 3 },
		{ "a_backlog_follows_a_loss", a_backlog_follows_a_loss, 3 },
		{ "heartbeats_pass_on_a_full_link", heartbeats_pass_on_a_full_link, 3 },
		{ "a_waiting_partition_is_deleted", a_waiting_partition_is_deleted, 3 },
		{ "compression_keeps_the_order", compression_keeps_the_order, 3 },
		{ "an_append_takes_two_messages_per_follower",
		  an_append_takes_two_messages_per_follower, 3 },
		{ "only_a_reader_hurries_the_high_watermark",
		  only_a_reader_hurries_the_high_watermark, 3 },
	};

	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
