#include "daemon/kafka/pressure.h"

#include "lib/base/metrics.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

/* The shortest time between two reports about one process. */
#define REPORT_MS 10000

static const uint64_t *events_of(const struct pressure *p, const struct host *host,
				 enum pressure_source source)
{
	return source == PRESSURE_BROKER ? host->memory.events : p->reported[source];
}

static void report(struct pressure *p, struct host *host, enum pressure_source source)
{
	static const char *const names[PRESSURE_SOURCE_CNT] = { "broker", "Kafka gateway",
								"HTTP gateway" };
	const uint64_t *total = events_of(p, host, source);
	uint64_t events[MEMORY_EVENT_CNT];
	char what[160], text[256];

	for (unsigned i = 0; i < MEMORY_EVENT_CNT; i++) {
		events[i] = total[i] - p->logged[source][i];
		p->logged[source][i] = total[i];
	}
	memory_print_events(events, what, sizeof(what));
	snprintf(text, sizeof(text), "the %s is short of memory; it has %s", names[source], what);
	LOG_AT(LOG_WARN, "memory", 0, "%s", text);
	host->ops->note(host, -ENOBUFS, 0, "cluster/socket", text);
}

void pressure_tick(struct pressure *p, struct host *host, int64_t mono_ms)
{
	host_set_state(host, &p->partitions, UINT32_MAX,
		       parts_report_memory(host->parts, memory_spare_bytes(&host->memory)));
	timers_wake_at(&host->timers, memory_step(&host->memory, mono_ms));
	for (enum pressure_source source = 0; source < PRESSURE_SOURCE_CNT; source++) {
		if (!memcmp(events_of(p, host, source), p->logged[source],
			    sizeof(p->logged[source])))
			continue;
		if (!timers_is_due(&host->timers, p->next_ms[source]))
			continue;
		p->next_ms[source] = mono_ms + REPORT_MS;
		report(p, host, source);
	}
}

void pressure_metrics(const struct pressure *p, const struct host *host, struct buf *out)
{
	static const char *const uses[MEMORY_USE_CNT] = { "requests", "responses", "state" };
	static const char *const processes[PRESSURE_SOURCE_CNT] = { "broker", "kafka", "http" };
	static const char *const actions[MEMORY_EVENT_CNT] = { "reduced", "delayed", "closed" };

	metrics_number(out, "topicfs_memory_budget_bytes", "gauge", "bytes",
		       "The broker's memory budget.", host->memory.limit);
	metrics_family(out, "topicfs_memory_used_bytes", "gauge", "bytes",
		       "Memory that counts against the broker's budget.");
	for (unsigned use = 0; use < MEMORY_USE_CNT; use++)
		buf_printf(out, "topicfs_memory_used_bytes{use=\"%s\"} %" PRIu64 "\n", uses[use],
			   host->memory.held[use].total);
	metrics_family(out, "topicfs_memory_pressure", "counter", "",
		       "Reduced fetches, delayed requests and closed connections.");
	for (enum pressure_source source = 0; source < PRESSURE_SOURCE_CNT; source++)
		for (unsigned i = 0; i < MEMORY_EVENT_CNT; i++)
			buf_printf(out,
				   "topicfs_memory_pressure_total{process=\"%s\",action=\"%s\"} "
				   "%" PRIu64 "\n",
				   processes[source], actions[i], events_of(p, host, source)[i]);
}
