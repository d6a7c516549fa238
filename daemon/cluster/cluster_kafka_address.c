/*
 * Where Kafka's clients find the brokers. Each is told so by its `topicfs kafka`, tells the others
 * at once, and forgets it after a while: so nobody has to notice that one has ended.
 */
#include "daemon/cluster/cluster_impl.h"

#include <stdio.h>

static bool counts(const struct kafka_place *p, int64_t mono_ms)
{
	return *p->address && mono_ms - p->told_ms < KAFKA_PLACE_MS;
}

void kafka_place_put(const struct kafka_place *p, int64_t mono_ms, struct buf *out)
{
	if (counts(p, mono_ms))
		buf_printf(out, " kafka=%s", p->address);
}

static void tell(struct cluster *c, uint32_t node)
{
	wire_put_kafka(&c->out);
	cluster_send_with(c, node, c->host->kafka.address, strlen(c->host->kafka.address));
}

void cluster_tell_kafka(struct cluster *c)
{
	for (unsigned i = 0; i < c->peer_cnt; i++)
		tell(c, c->peers[i].node);
}

void cluster_tell_kafka_to(struct cluster *c, uint32_t node)
{
	if (c->host && counts(&c->host->kafka, c->mono_ms))
		tell(c, node);
}

void cluster_hear_kafka(struct cluster *c, struct peer *p, const struct wire_message *m)
{
	snprintf(p->kafka.address, sizeof(p->kafka.address), "%.*s",
		 (int)MIN(m->len, sizeof(p->kafka.address) - 1), (const char *)m->data);
	p->kafka.told_ms = c->mono_ms;
}
