/*
 * The addresses of the brokers' Kafka gateways. `topicfs kafka` announces its address to its
 * broker, which forwards it to the peers at once. Announcements expire, so a gateway's exit need
 * not be detected.
 */
#include "daemon/cluster/cluster_impl.h"

#include <stdio.h>

static bool is_valid(const struct kafka_place *p, int64_t mono_ms)
{
	return *kafka_place_get(p, mono_ms);
}

void kafka_place_put(const struct kafka_place *p, int64_t mono_ms, struct buf *out)
{
	if (is_valid(p, mono_ms))
		buf_printf(out, " kafka=%s", p->address);
}

static void announce(struct cluster *c, uint32_t node)
{
	wire_put_kafka(&c->out);
	cluster_send_with(c, node, c->host->kafka.address, strlen(c->host->kafka.address));
}

void cluster_tell_kafka(struct cluster *c)
{
	for (unsigned i = 0; i < c->peer_cnt; i++)
		announce(c, c->peers[i].node);
}

void cluster_tell_kafka_to(struct cluster *c, uint32_t node)
{
	if (c->host && is_valid(&c->host->kafka, c->mono_ms))
		announce(c, node);
}

void cluster_hear_kafka(struct cluster *c, struct peer *p, const struct wire_message *m)
{
	snprintf(p->kafka.address, sizeof(p->kafka.address), "%.*s",
		 (int)MIN(m->len, sizeof(p->kafka.address) - 1), (const char *)m->data);
	p->kafka.told_ms = c->mono_ms;
}
