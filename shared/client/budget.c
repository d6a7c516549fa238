#include "shared/client/budget.h"

#include "lib/base/clock.h"
#include "shared/client/cgroup.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>

/* The default limit is this share of the machine or cgroup. A broker takes half. */
#define DEFAULT_SHARE 4U
/* The shortest time between two reports. */
#define REPORT_MS 10000

void budget_init(struct budget *b, uint64_t limit)
{
	pthread_mutex_init(&b->lock, NULL);
	memory_init(&b->memory, limit ? limit : cgroup_usable_memory() / DEFAULT_SHARE);
	b->socket_bytes = memory_socket_bytes(&b->memory);
	b->reported_ms = 0;
}

void budget_fini(struct budget *b)
{
	memory_fini(&b->memory);
	pthread_mutex_destroy(&b->lock);
}

void budget_limit_socket(const struct budget *b, int fd)
{
	setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &b->socket_bytes, sizeof(b->socket_bytes));
}

int32_t budget_fetch_bytes(struct budget *b, uint32_t uid, int32_t wanted)
{
	uint64_t bytes;

	if (wanted <= 0)
		return wanted;
	pthread_mutex_lock(&b->lock);
	bytes = memory_fetch_bytes(&b->memory, uid, (uint64_t)wanted);
	pthread_mutex_unlock(&b->lock);
	return (int32_t)bytes;
}

void budget_charge(struct budget *b, uint32_t uid, size_t before, size_t after)
{
	if (before == after)
		return;
	pthread_mutex_lock(&b->lock);
	memory_charge(&b->memory, MEMORY_RESPONSES, uid, after);
	memory_release(&b->memory, MEMORY_RESPONSES, uid, before);
	pthread_mutex_unlock(&b->lock);
}

bool budget_set_state(struct budget *b, uint32_t uid, size_t *charged, size_t bytes)
{
	bool fits;

	if (bytes == *charged)
		return true;
	pthread_mutex_lock(&b->lock);
	fits = bytes < *charged || bytes <= memory_spare_bytes(&b->memory);
	if (fits) {
		memory_charge(&b->memory, MEMORY_STATE, uid, bytes);
		memory_release(&b->memory, MEMORY_STATE, uid, *charged);
		*charged = bytes;
	}
	pthread_mutex_unlock(&b->lock);
	return fits;
}

void budget_report(struct budget *b, const char *name, const struct mount *m)
{
	uint64_t events[MEMORY_EVENT_CNT];
	struct refusal r = { 0 };
	struct buf line = { 0 };
	char text[160];

	if (llabs(clock_read_ms(CLOCK_REALTIME) - b->reported_ms) < REPORT_MS)
		return;
	pthread_mutex_lock(&b->lock);
	memcpy(events, b->memory.events, sizeof(events));
	memset(b->memory.events, 0, sizeof(events));
	pthread_mutex_unlock(&b->lock);
	if (!events[MEMORY_REDUCED] && !events[MEMORY_WAITED] && !events[MEMORY_EVICTED])
		return;
	b->reported_ms = clock_read_ms(CLOCK_REALTIME);
	memory_print_events(events, text, sizeof(text));
	fprintf(stderr, "topicfs %s: short of memory; %s\n", name, text);
	buf_printf(&line, "pressure %s", name);
	for (unsigned i = 0; i < MEMORY_EVENT_CNT; i++)
		buf_printf(&line, " %u", (unsigned)MIN(events[i], (uint64_t)UINT32_MAX));
	buf_put_u8(&line, '\n');
	/* A broker that does not trust the gateway rejects the line. */
	if (m)
		mount_write(m, &line, &r, "cluster/control");
	buf_fini(&line);
}
