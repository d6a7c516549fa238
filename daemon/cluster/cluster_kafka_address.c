/*
 * The addresses of the brokers' Kafka gateways. `topicfs kafka` announces its address to its
 * broker, which forwards it to the peers at once. Announcements expire, so a gateway's exit need
 * not be detected.
 */
#include "daemon/cluster/cluster_impl.h"

#include <stdio.h>

static bool is_valid(const struct kafka_place *p, int64_t mono_ms)
{
	return *kafka_place_get(p, mono_ms)->address;
}

void kafka_place_put(const struct kafka_place *p, struct buf *out)
{
	if (*p->address)
		buf_printf(out, " kafka=%s", p->address);
	if (*p->listeners)
		buf_printf(out, " listeners=%s", p->listeners);
}

const struct kafka_place *cluster_last_gateway(struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	return p && *p->kafka.address ? &p->kafka : NULL;
}

static void announce(struct cluster *c, uint32_t node)
{
	const struct kafka_place *own = &c->host->kafka;

	wire_put_kind(&c->out, WIRE_KAFKA);
	buf_put_str(&c->out, own->address);
	if (*own->listeners)
		buf_printf(&c->out, " %s", own->listeners);
	cluster_send(c, node);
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
	const char *text = m->len ? (const char *)m->data : "";
	const char *space = memchr(text, ' ', m->len);
	size_t len = space ? (size_t)(space - text) : m->len;
	struct word list = space ? (struct word){ space + 1, m->len - len - 1 } : word_of("");

	snprintf(p->kafka.address, sizeof(p->kafka.address), "%.*s",
		 (int)MIN(len, sizeof(p->kafka.address) - 1), text);
	snprintf(p->kafka.listeners, sizeof(p->kafka.listeners), "%.*s",
		 place_is_list(list) ? (int)list.len : 0, list.text);
	p->kafka.told_ms = c->mono_ms;
}
