/*
 * Builds the metadata of 100 brokers and 1,000,000 partitions in 1,000 topics, and prints its
 * memory use and the times of its largest operations as JSON.
 */
#include "raft/metadata/metadata.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define BROKER_CNT 100U
#define TOPIC_CNT 1000U
#define PARTITIONS_EACH 1000U

static int64_t now_ns(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec * 1000000000LL + ts.tv_nsec;
}

/* getrusage() would include the memory that the parent had before the exec. */
static long peak_rss_kib(void)
{
	FILE *status = fopen("/proc/self/status", "re");
	char line[256];
	long kib = 0;

	ASSERT(status);
	while (fgets(line, sizeof(line), status))
		if (!strncmp(line, "VmHWM:", 6))
			kib = strtol(line + 6, NULL, 10);
	fclose(status);
	ASSERT(kib > 0);
	return kib;
}

static void apply(struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_result result;
	struct buf b = { 0 };

	metadata_cmd_encode(cmd, &b);
	ASSERT(!buf_err(&b));
	metadata_apply(md, metadata_applied_index(md) + 1, 1, b.data, b.len, &result);
	ASSERT(!result.err);
	buf_fini(&b);
}

static void fill(struct metadata *md)
{
	for (uint32_t node = 1; node <= BROKER_CNT; node++) {
		struct metadata_cmd cmd = { .kind = METADATA_JOIN, .node = node, .incarnation = 1 };

		snprintf((char *)cmd.directory_id, sizeof(cmd.directory_id), "disk %u", node);
		snprintf(cmd.rack, sizeof(cmd.rack), "r%u", node % 10);
		apply(md, &cmd);
	}
	for (uint32_t i = 0; i < TOPIC_CNT; i++) {
		struct metadata_cmd cmd = { .kind = METADATA_CREATE,
					    .partition_cnt = PARTITIONS_EACH,
					    .mode = 0755 };

		snprintf((char *)cmd.topic_id, sizeof(cmd.topic_id), "topic %u", i);
		snprintf(cmd.name, sizeof(cmd.name), "t%u", i);
		apply(md, &cmd);
	}
}

int main(void)
{
	struct metadata *md = metadata_new((const uint8_t[16]){ 1 });
	struct buf snapshot = { 0 };
	int64_t begin, down, end;

	ASSERT(md);
	fill(md);
	begin = now_ns();
	apply(md, &(struct metadata_cmd){ .kind = METADATA_DOWN, .node = 1, .incarnation = 1 });
	down = now_ns();
	metadata_encode(md, &snapshot);
	metadata_free(md);
	if (buf_err(&snapshot) || metadata_decode(snapshot.data, snapshot.len, &md))
		return 1;
	end = now_ns();
	printf("{\"rss\":%ld,\"down\":%lld,\"snapshot\":%lld}\n", peak_rss_kib(),
	       (long long)(down - begin), (long long)(end - down));
	buf_fini(&snapshot);
	metadata_free(md);
	return 0;
}
